apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# kubernetes/autoscaler.yaml follows when the hosts are enrolled.
resources:
  - kubernetes/nats.yaml
  - kubernetes/hosts.yaml
images:
  - name: manes
    newName: registry.example.com/manes
    newTag: 0.6.0
configMapGenerator:
  - name: nats
    files: [nats.conf]
  - name: manes-project
    files: [project/manes.toml]
