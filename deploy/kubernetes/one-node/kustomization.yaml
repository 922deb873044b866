# Allows all pods on one node, for testing with kind or minikube. Do not use in production.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
patches:
  - target: {kind: StatefulSet}
    patch: |
      - op: remove
        path: /spec/template/spec/affinity
