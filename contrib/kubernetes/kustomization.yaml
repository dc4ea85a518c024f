# Runs three members with mutual TLS: kubectl apply --kustomize contrib/kubernetes
# docs/kubernetes.md explains how to create the image, the Secrets and the ConfigMap first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: raftkv
resources:
  - services.yaml
  - statefulset.yaml
  - disruption-budget.yaml
  - verify.yaml
images:
  - name: raftkv
    newName: registry.example.org/raftkv
    newTag: 0.14.0
