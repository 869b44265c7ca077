questions:
- variable: image.ui
