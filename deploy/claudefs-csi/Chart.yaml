apiVersion: v2
name: claudefs-csi
description: The CSI driver of ClaudeFS
version: 0.2.1
appVersion: "0.2"
kubeVersion: ">=1.26.0-0"
