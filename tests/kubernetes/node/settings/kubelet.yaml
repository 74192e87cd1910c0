apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
protectKernelDefaults: true
oomScoreAdj: 0
makeIPTablesUtilChains: false
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: /var/lib/plugins
# Changed Secrets reach the pods sooner than after the usual minute.
syncFrequency: 20s
# Nothing could be pulled again, and the machine's disk is not the cluster's to manage.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
