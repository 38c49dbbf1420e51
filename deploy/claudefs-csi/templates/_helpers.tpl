{{- define "claudefs.image" -}}
image: {{ quote .Values.image }}
imagePullPolicy: {{ quote .Values.imagePullPolicy }}
{{- end }}

{{- define "claudefs.args" -}}
- {{ join "," .Values.servers | print "--servers=" | quote }}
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

{{/* After `helm upgrade --reuse-values`, a value that the installed chart lacked is unset. */}}
{{- define "claudefs.snapshots" -}}
{{- $wanted := toString .Values.snapshots }}
{{- $found := .Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1" }}
{{- if or (eq $wanted "true") (and $found (ne $wanted "false")) }}true{{ end }}
{{- end }}

{{- define "claudefs.noSnapshots" -}}
Snapshots are off. They need the snapshot CRDs, and with `helm template` also snapshots=true.
{{- end }}

{{/* Helm reads a number in a values file as a float. */}}
{{- define "claudefs.parameter" -}}
{{ kindIs "float64" . | ternary (int64 .) . }}
{{- end }}

{{/* The names of the sidecars that run, as JSON. */}}
{{- define "claudefs.sidecars" -}}
{{- $names := list }}
{{- range $name, $image := .Values.sidecars }}
{{- if and $image (or (ne $name "snapshotter") (include "claudefs.snapshots" $)) }}
{{- $names = append $names $name }}
{{- end }}
{{- end }}
{{- toJson $names }}
{{- end }}

{{/* For (list $ SIDECAR): its HTTP port, if any. Probes alone take no port of the host. */}}
{{- define "claudefs.port" -}}
{{- $values := (first .).Values }}
{{- $onHost := eq (toString $values.controller.hostNetwork) "true" }}
{{- if or ($values.metrics).enabled (and $values.probes (not $onHost)) }}
{{- with get (($values.metrics).ports | default dict) (last .) }}{{ int . }}{{ end }}
{{- end }}
{{- end }}

{{/* For a list of options. The command waits for 10 s. */}}
{{- define "claudefs.probe" -}}
exec: {command: {{ concat (list "claudefs-csi" "probe") . | toJson }}}
timeoutSeconds: 15
{{- end }}

{{- define "claudefs.driverProbes" -}}
{{- $probe := include "claudefs.probe" (print "--endpoint=" . | list) -}}
startupProbe:
  {{- nindent 2 $probe }}
  periodSeconds: 2
  failureThreshold: 150
livenessProbe:
  {{- nindent 2 $probe }}
  periodSeconds: 30
  failureThreshold: 4
{{- end }}
