# Allows all pods on one node, for testing with kind or minikube. Do not use in production.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
patches:
  - target: {kind: StatefulSet}
    patch: |
      - op: remove
        path: /spec/template/spec/affinity
      - op: add # the tag "latest" would otherwise ignore an image that was loaded into the node
        path: /spec/template/spec/containers/0/imagePullPolicy
        value: IfNotPresent
