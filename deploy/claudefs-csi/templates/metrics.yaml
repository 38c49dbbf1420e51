{{- if (.Values.metrics).enabled }}
{{- $name := print .Release.Name "-controller" }}
{{- range $sidecar := include "claudefs.sidecars" . | fromJsonArray }}
{{- with include "claudefs.port" (list $ $sidecar) }}
---
# One Service for each sidecar, because the annotation names one port.
apiVersion: v1
kind: Service
metadata:
  name: {{ print $.Release.Name "-" $sidecar | quote }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {app: {{ $name }}}
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: {{ quote . }}}
spec:
  clusterIP: None
  selector: {app: {{ $name }}}
  ports: [{name: metrics, port: {{ . }}}]
{{- end }}
{{- end }}
{{- end }}
