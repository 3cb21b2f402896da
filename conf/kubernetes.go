package conf

// Options of clusters on Kubernetes. Only the commands act on them.
var (
	KubernetesClusterID                 = Option[string]{Key: "kubernetes.cluster-id", Type: text(), Optional: true, Doc: "Cluster name. Unset: generated at launch"}
	KubernetesNamespace                 = Option[string]{Key: "kubernetes.namespace", Type: text(), Optional: true, Doc: "Unset: the context's"}
	KubernetesConfigFile                = Option[string]{Key: "kubernetes.config.file", Type: text(), Optional: true, Doc: "Kubeconfig. Unset: KUBECONFIG, ~/.kube/config or in-cluster credentials"}
	KubernetesContext                   = Option[string]{Key: "kubernetes.context", Type: text(), Optional: true, Doc: "Kubeconfig context"}
	KubernetesImage                     = Option[string]{Key: "kubernetes.container.image.ref", Type: text(), Optional: true, Doc: "Unset: flink-go:VERSION", Older: []string{"kubernetes.container.image"}}
	KubernetesImagePullPolicy           = Option[string]{Key: "kubernetes.container.image.pull-policy", Type: enum("IfNotPresent", "Always", "Never"), Default: "IfNotPresent", Doc: "Pull policy"}
	KubernetesImagePullSecrets          = Option[[]string]{Key: "kubernetes.container.image.pull-secrets", Type: list(), Optional: true, Doc: "Registry credentials"}
	KubernetesServiceAccount            = Option[string]{Key: "kubernetes.service-account", Type: text(), Optional: true, Doc: "Unset: one is created"}
	KubernetesJobManagerServiceAccount  = Option[string]{Key: "kubernetes.jobmanager.service-account", Type: text(), Optional: true, Doc: "JobManager's account", Else: []string{"kubernetes.service-account"}}
	KubernetesTaskManagerServiceAccount = Option[string]{Key: "kubernetes.taskmanager.service-account", Type: text(), Optional: true, Doc: "TaskManagers' account", Else: []string{"kubernetes.service-account"}}
	KubernetesJobManagerCPU             = Option[float64]{Key: "kubernetes.jobmanager.cpu.amount", Type: number(0.001, 1024), Default: 1, Doc: "CPU request", Older: []string{"kubernetes.jobmanager.cpu"}}
	KubernetesTaskManagerCPU            = Option[float64]{Key: "kubernetes.taskmanager.cpu.amount", Type: number(-1, 32768), Default: -1, Doc: "CPU request; -1: one per slot", Older: []string{"kubernetes.taskmanager.cpu"}}
	KubernetesJobManagerCPULimitFactor  = Option[float64]{Key: "kubernetes.jobmanager.cpu.limit-factor", Type: number(1, 1000), Default: 1, Doc: "Limit over request"}
	KubernetesTaskManagerCPULimitFactor = Option[float64]{Key: "kubernetes.taskmanager.cpu.limit-factor", Type: number(1, 1000), Default: 1, Doc: "Limit over request"}
	KubernetesJobManagerLabels          = Option[map[string]string]{Key: "kubernetes.jobmanager.labels", Type: dict(), Optional: true, Doc: "Pod labels"}
	KubernetesJobManagerAnnotations     = Option[map[string]string]{Key: "kubernetes.jobmanager.annotations", Type: dict(), Optional: true, Doc: "Pod annotations"}
	KubernetesJobManagerNodeSelector    = Option[map[string]string]{Key: "kubernetes.jobmanager.node-selector", Type: dict(), Optional: true, Doc: "Node labels"}
	KubernetesTaskManagerLabels         = Option[map[string]string]{Key: "kubernetes.taskmanager.labels", Type: dict(), Optional: true, Doc: "Pod labels"}
	KubernetesTaskManagerAnnotations    = Option[map[string]string]{Key: "kubernetes.taskmanager.annotations", Type: dict(), Optional: true, Doc: "Pod annotations"}
	KubernetesTaskManagerNodeSelector   = Option[map[string]string]{Key: "kubernetes.taskmanager.node-selector", Type: dict(), Optional: true, Doc: "Node labels"}
	KubernetesPodTemplate               = Option[string]{Key: "kubernetes.pod-template-file.default", Type: text(), Optional: true, Doc: "Pod template", Older: []string{"kubernetes.pod-template-file"}}
	KubernetesJobManagerPodTemplate     = Option[string]{Key: "kubernetes.pod-template-file.jobmanager", Type: text(), Optional: true, Doc: "JobManager's template", Else: []string{"kubernetes.pod-template-file.default"}}
	KubernetesTaskManagerPodTemplate    = Option[string]{Key: "kubernetes.pod-template-file.taskmanager", Type: text(), Optional: true, Doc: "TaskManagers' template", Else: []string{"kubernetes.pod-template-file.default"}}
	KubernetesSecrets                   = Option[map[string]string]{Key: "kubernetes.secrets", Type: dict(), Optional: true, Doc: "Secrets to mount: name:path"}
	KubernetesEnvSecretKeyRef           = Option[[]string]{Key: "kubernetes.env.secretKeyRef", Type: listOf(";"), Optional: true, Doc: "Variables from Secrets: env:NAME,secret:NAME,key:KEY"}
	KubernetesRestServiceType           = Option[string]{Key: "kubernetes.rest-service.exposed.type", Type: enum("ClusterIP", "NodePort", "LoadBalancer", "Headless_ClusterIP"), Default: "ClusterIP", Doc: "Service type"}
	KubernetesRestServiceAnnotations    = Option[map[string]string]{Key: "kubernetes.rest-service.annotations", Type: dict(), Optional: true, Doc: "Service annotations"}
)

func kubernetesSection() section {
	return section{"Kubernetes", []definition{
		KubernetesClusterID, KubernetesNamespace, KubernetesConfigFile, KubernetesContext,
		KubernetesImage, KubernetesImagePullPolicy, KubernetesImagePullSecrets,
		KubernetesServiceAccount, KubernetesJobManagerServiceAccount, KubernetesTaskManagerServiceAccount,
		KubernetesJobManagerCPU, KubernetesTaskManagerCPU,
		KubernetesJobManagerCPULimitFactor, KubernetesTaskManagerCPULimitFactor,
		KubernetesJobManagerLabels, KubernetesJobManagerAnnotations, KubernetesJobManagerNodeSelector,
		KubernetesTaskManagerLabels, KubernetesTaskManagerAnnotations, KubernetesTaskManagerNodeSelector,
		KubernetesPodTemplate, KubernetesJobManagerPodTemplate, KubernetesTaskManagerPodTemplate,
		KubernetesSecrets, KubernetesEnvSecretKeyRef, KubernetesRestServiceType, KubernetesRestServiceAnnotations,
	}}
}
