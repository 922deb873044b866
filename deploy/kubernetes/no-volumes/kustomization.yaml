# Data servers without persistent volumes, for caches. The data survives as long as one server does.
# The sentinels keep their volumes, so they can tell which server still has the data.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [../base]
patches:
  - target: {kind: StatefulSet, name: ^vedette$}
    patch: |
      - op: remove
        path: /spec/volumeClaimTemplates
      - op: add
        path: /spec/template/spec/volumes
        value:
          - name: data
            emptyDir: {}
