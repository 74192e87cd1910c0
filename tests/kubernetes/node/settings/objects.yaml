# `volumes.py` is the provisioner.
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: folders
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
provisioner: photondb.test/folders
allowVolumeExpansion: true
---
# In a namespace with the label held=true, new pods get no node. Unlike `kubectl cordon`, that leaves other tests alone.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: held}
spec:
  validations: [{expression: "false"}]
  matchConstraints:
    namespaceSelector: {matchLabels: {held: "true"}}
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods/binding]}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: held}
spec: {policyName: held, validationActions: [Deny]}
