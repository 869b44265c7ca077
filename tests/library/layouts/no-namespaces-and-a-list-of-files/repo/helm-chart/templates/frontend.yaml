{{- if .Values.frontend.create }}
kind: Deployment
{{- end }}
