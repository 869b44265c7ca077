{{- if .Values.controller }}
kind: Deployment
metadata:
  name: controller
{{- end }}
