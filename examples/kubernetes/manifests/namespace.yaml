apiVersion: v1
kind: Namespace
metadata:
  name: tserf
  labels:
    pod-security.kubernetes.io/enforce: restricted
