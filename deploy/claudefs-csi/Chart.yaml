apiVersion: v2
name: claudefs-csi
description: The CSI driver of ClaudeFS
version: 0.6.0
appVersion: "0.6"
kubeVersion: ">=1.26.0-0"
