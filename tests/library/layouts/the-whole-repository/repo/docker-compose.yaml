services: {web: {image: web}}
