{{- define "claudefs.image" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ quote .Values.imagePullPolicy }}
{{- end }}

{{- define "claudefs.args" -}}
- {{ join "," .Values.servers | required "set servers to the metadata servers" | print "--servers=" | quote }}
- {{ print "--root=" .Values.root | quote }}
- {{ print "--name=" .Values.driverName | quote }}
- --period={{ int64 .Values.periodSeconds }}
{{- end }}

{{- define "claudefs.unprivileged" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "claudefs.snapshots" -}}
{{ if .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}true{{ end }}
{{- end }}
