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
      {{- with .Values.controller.affinity }}
      affinity: {{ toJson . }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {app: {{ $name }}}}
      {{- end }}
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
          {{- if .Values.probes }}
          {{- include "claudefs.driverProbes" "/csi/csi.sock" | nindent 10 }}
          {{- end }}
          args:
            - controller
            - --endpoint=/csi/csi.sock
            - --run-dir=/var/tmp/run
            {{- include "claudefs.args" . | nindent 12 }}
            {{- range $volume, $path := .Values.staticVolumes }}
            {{- if $path }}
            - {{ print "--static=" $volume "=" $path | quote }}
            {{- end }}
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
        {{- range $sidecar := include "claudefs.sidecars" . | fromJsonArray }}
        {{- $port := include "claudefs.port" (list $ $sidecar) }}
        - name: {{ $sidecar }}
          image: {{ get $.Values.sidecars $sidecar | quote }}
          {{- include "claudefs.unprivileged" $ | nindent 10 }}
          resources: {{ toJson $.Values.controller.resources }}
          {{- if $port }}
          ports: [{containerPort: {{ $port }}}]
          {{- if $.Values.probes }}
          livenessProbe:
            httpGet: {path: /healthz/leader-election, port: {{ $port }}}
            periodSeconds: 30
            timeoutSeconds: 15
            failureThreshold: 4
          {{- end }}
          {{- end }}
          args:
            - --csi-address=/csi/csi.sock
            - --leader-election
            - --timeout=120s
            {{- if eq $sidecar "provisioner" }}
            - --extra-create-metadata
            {{- else if eq $sidecar "resizer" }}
            - --handle-volume-inuse-error=false
            {{- else if eq $sidecar "snapshotter" }}
            # Otherwise it watches group snapshots, which the driver and its role do not have.
            - --feature-gates=CSIVolumeGroupSnapshot=false
            {{- end }}
            {{- if $port }}
            - --http-endpoint=:{{ $port }}
            {{- end }}
            {{- range get ($.Values.sidecarArgs | default dict) $sidecar | default list }}
            - {{ quote . }}
            {{- end }}
          volumeMounts: [{name: socket, mountPath: /csi}]
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {medium: Memory}}
        {{- if .Values.tls.enabled }}
        - {name: ca, secret: {secretName: {{ quote .Values.tls.caSecret }}, defaultMode: 0440}}
        {{- end }}
