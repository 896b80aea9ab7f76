apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: tserf

resources:
  - manifests/namespace.yaml
  - manifests/agents.yaml
  - manifests/api.yaml

# To use a registry, add newName to each image.
images:
  - name: tserf
    newTag: local
  - name: tserf-api
    newTag: local

# The generated names contain a hash of the content, so a change starts a rolling update.
configMapGenerator:
  - name: agent
    files: [agent.yaml]

secretGenerator:
  - name: keyring
    files: [keyring.json]
