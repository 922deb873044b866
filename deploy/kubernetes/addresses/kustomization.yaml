# Announces IP addresses instead of hostnames, for clients that cannot use the cluster's DNS.
# Servers and sentinels still use hostnames to reach each other.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
patches:
  - target: {kind: StatefulSet, name: ^vedette-sentinel$}
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --sentinel
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: announce-hostnames
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: "no"
