apiVersion: storage.k8s.io/v1
kind: CSIDriver
{{- if not (include "claudefs.snapshots" .) }}
# {{ include "claudefs.noSnapshots" . }}
{{- end }}
metadata:
  name: {{ quote .Values.driverName }}
spec:
  attachRequired: false
  fsGroupPolicy: File
  seLinuxMount: true
  # The kubelet's periodic calls repair dead mounts.
  requiresRepublish: true
{{- if .Values.storageClass.name }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .Values.storageClass.name }}
  annotations:
    storageclass.kubernetes.io/is-default-class: {{ quote .Values.storageClass.default }}
provisioner: {{ quote .Values.driverName }}
allowVolumeExpansion: true
reclaimPolicy: {{ quote .Values.storageClass.reclaimPolicy }}
mountOptions: {{ toJson .Values.storageClass.mountOptions }}
{{- with .Values.storageClass.parameters }}
parameters:
  {{- range $key, $value := . }}
  {{ quote $key }}: {{ include "claudefs.parameter" $value | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- if and .Values.snapshotClass.name (include "claudefs.snapshots" .) }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ quote .Values.snapshotClass.name }}
driver: {{ quote .Values.driverName }}
deletionPolicy: {{ quote .Values.snapshotClass.deletionPolicy }}
{{- end }}
