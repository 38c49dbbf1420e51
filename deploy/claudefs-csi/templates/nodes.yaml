{{- $node := .Values.node }}
{{- $kubelet := clean $node.kubeletDir }}
{{- $driver := .Values.driverName }}
{{- $endpoint := print $kubelet "/plugins/" $driver ".sock" }}
{{- range $role := list "node" "mounter" }}
{{- $name := print $.Release.Name "-" $role }}
{{- $tls := and $.Values.tls.enabled (eq $role "node") }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}
spec:
  {{- if eq $role "mounter" }}
  # The clients end with this pod, so an upgrade must not replace it.
  updateStrategy: {type: OnDelete}
  {{- end }}
  selector:
    matchLabels: {app: {{ $name }}}
  template:
    metadata:
      labels: {app: {{ $name }}}
      annotations: {cluster-autoscaler.kubernetes.io/enable-ds-eviction: "false"}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- if eq $role "mounter" }}
      # A client reads the groups and capabilities of its callers from /proc.
      hostPID: true
      terminationGracePeriodSeconds: 300
      {{- end }}
      imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
      nodeSelector: {{ toJson $node.nodeSelector }}
      tolerations: {{ toJson $node.tolerations }}
      containers:
        - name: {{ $role }}
          {{- include "claudefs.image" $ | nindent 10 }}
          securityContext: {privileged: true}
          resources: {{ toJson (get $.Values $role).resources }}
          terminationMessagePath: /tmp/termination-log
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          {{- if and $.Values.probes (eq $role "node") }}
          {{- include "claudefs.driverProbes" $endpoint | nindent 10 }}
          {{- else if $.Values.probes }}
          # No liveness probe: a restart would end every mount of the node.
          readinessProbe:
            {{- include "claudefs.probe" list | nindent 12 }}
          {{- end }}
          args:
            - {{ $role }}
            {{- if eq $role "node" }}
            - --node-id=$(NODE)
            - {{ print "--endpoint=" $endpoint | quote }}
            - {{ print "--registration=" $kubelet "/plugins_registry/" $driver ".sock" | quote }}
            {{- include "claudefs.args" $ | nindent 12 }}
            {{- /* YAML reads off as false. An upgrade with --reuse-values lacks the key. */}}
            {{- if and (hasKey $.Values "fencing") (ne (toString $.Values.fencing) "new") }}
            - --fencing={{ $.Values.fencing | default "off" }}
            {{- end }}
            {{- end }}
            {{- if $tls }}
            - --tls=/etc/claudefs/tls
            {{- end }}
          volumeMounts:
            - {name: kubelet, mountPath: {{ quote $kubelet }}, mountPropagation: Bidirectional}
            - {name: run, mountPath: /run/claudefs-csi}
            - {name: control, mountPath: /run/claudefs}
            - {name: cache, mountPath: /var/cache/claudefs-csi}
            {{- if eq $role "mounter" }}
            - {name: dev, mountPath: /dev}
            {{- else if $tls }}
            - {name: tls, mountPath: /etc/claudefs/tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: kubelet, hostPath: {path: {{ quote $kubelet }}, type: Directory}}
        - {name: run, hostPath: {path: {{ print "/run/claudefs-csi/" $driver | quote }}, type: DirectoryOrCreate}}
        - {name: control, hostPath: {path: /run/claudefs, type: DirectoryOrCreate}}
        - {name: cache, hostPath: {path: {{ print $node.cacheDir "/" $driver | quote }}, type: DirectoryOrCreate}}
        {{- if eq $role "mounter" }}
        - {name: dev, hostPath: {path: /dev}}
        {{- else if $tls }}
        - {name: tls, secret: {secretName: {{ quote $.Values.tls.nodeSecret }}, defaultMode: 0400}}
        {{- end }}
{{- end }}
