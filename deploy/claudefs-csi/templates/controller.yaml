{{- $name := print .Release.Name "-controller" }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
spec:
  replicas: {{ int .Values.controller.replicas }}
  # Controllers with different static volumes would undo each other's changes.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
    spec:
      serviceAccountName: {{ $name }}
      priorityClassName: system-cluster-critical
      hostNetwork: {{ .Values.controller.hostNetwork }}
      dnsPolicy: ClusterFirstWithHostNet
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.controller.nodeSelector }}
      tolerations: {{ toJson .Values.controller.tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: controller
          {{- include "claudefs.image" . | nindent 10 }}
          {{- include "claudefs.unprivileged" . | nindent 10 }}
          resources: {{ toJson .Values.controller.resources }}
          args:
            - controller
            - --endpoint=/csi/csi.sock
            - --run-dir=/var/tmp/run
            {{- include "claudefs.args" . | nindent 12 }}
            {{- range $volume, $path := .Values.staticVolumes }}
            - {{ print "--static=" $volume "=" $path | quote }}
            {{- end }}
            {{- if .Values.tls.enabled }}
            - --ca=/etc/claudefs/ca
            - --certificate-seconds={{ int64 .Values.tls.certificateSeconds }}
            {{- end }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: tmp, mountPath: /var/tmp}
            {{- if .Values.tls.enabled }}
            - {name: ca, mountPath: /etc/claudefs/ca, readOnly: true}
            {{- end }}
        {{- range $sidecar, $image := .Values.sidecars }}
        {{- if and $image (or (ne $sidecar "snapshotter") (include "claudefs.snapshots" $)) }}
        - name: {{ $sidecar }}
          image: {{ quote $image }}
          {{- include "claudefs.unprivileged" $ | nindent 10 }}
          resources: {{ toJson $.Values.controller.resources }}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=120s
            {{- if eq $sidecar "resizer" }}
            - --handle-volume-inuse-error=false
            {{- end }}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- if .Values.tls.enabled }}
        - {name: ca, secret: {secretName: {{ quote .Values.tls.caSecret }}, defaultMode: 0440}}
        {{- end }}
