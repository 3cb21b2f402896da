package kubernetes

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/flink-go/flink-go/conf"
)

const (
	// mainContainer is the container of a pod template that runs flink-go. The name is Flink's.
	mainContainer = "flink-main-container"
	imageUser     = 9999

	restPort    = 8081
	probePort   = 8082
	metricsPort = 9249 // the reporter's default

	// lostNodeSeconds is how long a pod stays on a node that is reported as lost. Kubernetes' default is 300.
	lostNodeSeconds = 30

	// Keys of Secrets, named as flink-go certs names its files.
	authorityFile    = "ca.pem"
	restTokenFile    = "rest.token"
	metricsTokenFile = "metrics.token"

	// launchDir is where a pod finds the Secret of its role.
	launchDir   = "/var/run/flink-go"
	bundleFile  = "bundle"
	podFile     = "taskmanager-pod.json"
	masterEnv   = "env."
	slotMemory  = 1 << 30
	podIPEnv    = "FLINK_POD_IP"
	podIPSymbol = "$(" + podIPEnv + ")"
)

// role holds the options in which JobManagers and TaskManagers differ.
type role struct {
	name, title                       string
	cpu, cpuLimitFactor               conf.Option[float64]
	memory                            conf.Option[conf.MemorySize]
	labels, annotations, nodeSelector conf.Option[map[string]string]
	template, serviceAccount          conf.Option[string]
}

var (
	jobManager = role{
		name: "jobmanager", title: "JobManager",
		cpu: conf.KubernetesJobManagerCPU, cpuLimitFactor: conf.KubernetesJobManagerCPULimitFactor,
		memory: conf.JobManagerMemoryProcessSize,
		labels: conf.KubernetesJobManagerLabels, annotations: conf.KubernetesJobManagerAnnotations,
		nodeSelector: conf.KubernetesJobManagerNodeSelector,
		template:     conf.KubernetesJobManagerPodTemplate, serviceAccount: conf.KubernetesJobManagerServiceAccount,
	}
	taskManager = role{
		name: "taskmanager", title: "TaskManager",
		cpu: conf.KubernetesTaskManagerCPU, cpuLimitFactor: conf.KubernetesTaskManagerCPULimitFactor,
		memory: conf.TaskManagerMemoryProcessSize,
		labels: conf.KubernetesTaskManagerLabels, annotations: conf.KubernetesTaskManagerAnnotations,
		nodeSelector: conf.KubernetesTaskManagerNodeSelector,
		template:     conf.KubernetesTaskManagerPodTemplate, serviceAccount: conf.KubernetesTaskManagerServiceAccount,
	}
)

func jobManagerPod(c *conf.Config, id clusterID, image string) (*corev1.Pod, error) {
	pod, main, err := basePod(c, id, image, jobManager)
	if err != nil {
		return nil, err
	}
	pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
	pod.Spec.AutomountServiceAccountToken = cmp.Or(pod.Spec.AutomountServiceAccountToken, new(true))
	main.Args = append(main.Args,
		define(conf.JobManagerRPCAddress.Key, podIPSymbol), define(conf.RestAddress.Key, podIPSymbol))
	main.Ports = append(main.Ports, corev1.ContainerPort{Name: "rest", ContainerPort: restPort})
	// In the pod itself, the values would be readable by more people, and $(NAME) in them would be expanded.
	for _, name := range slices.Sorted(maps.Keys(conf.ContainerizedMasterEnv.Get(c))) {
		main.Env = append(main.Env, fromSecret(name, id.name(jobManager.name), masterEnv+name))
	}
	setResources(c, main, jobManager, jobManager.cpu.Default, jobManager.memory.Default)
	return pod, nil
}

// taskManagerPod lacks the pod's name and the JobManager's address, which the driver adds.
func taskManagerPod(c *conf.Config, id clusterID, image string) (*corev1.Pod, error) {
	pod, main, err := basePod(c, id, image, taskManager)
	if err != nil {
		return nil, err
	}
	pod.Spec.RestartPolicy = corev1.RestartPolicyNever // the ResourceManager replaces it, with backoff
	pod.Spec.AutomountServiceAccountToken = cmp.Or(pod.Spec.AutomountServiceAccountToken, new(false))
	leaveLostNode(&pod.Spec)
	main.Args = append(main.Args, define(conf.TaskManagerHost.Key, podIPSymbol))
	slots := conf.TaskManagerNumberOfTaskSlots.Get(c)
	setResources(c, main, taskManager, float64(slots), conf.MemorySize(slots)*slotMemory)
	return pod, nil
}

// basePod starts from the role's template. Options that are set override the template, which overrides the defaults.
// The defaults meet the restricted Pod Security Standard.
func basePod(c *conf.Config, id clusterID, image string, r role) (*corev1.Pod, *corev1.Container, error) {
	pod, err := readTemplate(r.template.Get(c))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", r.template.Key, err)
	}
	pod.Labels = merged(pod.Labels, r.labels.Get(c), id.labels(r.name))
	pod.Annotations = merged(map[string]string{"kubectl.kubernetes.io/default-container": mainContainer},
		pod.Annotations, r.annotations.Get(c))

	spec := &pod.Spec
	spec.NodeSelector = merged(spec.NodeSelector, r.nodeSelector.Get(c))
	spec.ServiceAccountName = cmp.Or(r.serviceAccount.Get(c), spec.ServiceAccountName)
	spec.EnableServiceLinks = cmp.Or(spec.EnableServiceLinks, new(false))
	grace := conf.TaskManagerHandOffTimeout.Get(c) + conf.ClusterServicesShutdownTimeout.Get(c)
	spec.TerminationGracePeriodSeconds = cmp.Or(spec.TerminationGracePeriodSeconds, new(int64(grace/time.Second)))
	spec.SecurityContext = cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{
		RunAsUser: new(int64(imageUser)), RunAsGroup: new(int64(imageUser)), FSGroup: new(int64(imageUser)),
	})
	spec.SecurityContext.RunAsNonRoot = cmp.Or(spec.SecurityContext.RunAsNonRoot, new(true))
	spec.SecurityContext.SeccompProfile = cmp.Or(spec.SecurityContext.SeccompProfile,
		&corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault})
	for _, name := range conf.KubernetesImagePullSecrets.Get(c) {
		spec.ImagePullSecrets = append(spec.ImagePullSecrets, corev1.LocalObjectReference{Name: name})
	}

	if mainOf(pod) == nil {
		spec.Containers = slices.Insert(spec.Containers, 0, corev1.Container{Name: mainContainer})
	}
	main := mainOf(pod)
	main.Image = cmp.Or(conf.KubernetesImage.Get(c), main.Image, image)
	if policy, set := conf.KubernetesImagePullPolicy.Lookup(c); set || main.ImagePullPolicy == "" {
		main.ImagePullPolicy = corev1.PullPolicy(policy)
	}
	main.Args = []string{r.name, "--bundle", launchDir + "/" + bundleFile}
	main.TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
	main.SecurityContext = cmp.Or(main.SecurityContext, &corev1.SecurityContext{})
	security := main.SecurityContext
	security.AllowPrivilegeEscalation = cmp.Or(security.AllowPrivilegeEscalation, new(false))
	security.ReadOnlyRootFilesystem = cmp.Or(security.ReadOnlyRootFilesystem, new(true))
	security.Capabilities = cmp.Or(security.Capabilities, &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}})
	main.StartupProbe = cmp.Or(main.StartupProbe, probe("/livez", 2, 150))
	main.LivenessProbe = cmp.Or(main.LivenessProbe, probe("/livez", 10, 6))
	main.ReadinessProbe = cmp.Or(main.ReadinessProbe, probe("/readyz", 2, 3))
	main.Env = append(main.Env, corev1.EnvVar{
		Name: podIPEnv, ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "status.podIP"}},
	})
	variables, err := secretVariables(c)
	if err != nil {
		return nil, nil, err
	}
	main.Env = append(main.Env, variables...)
	mountVolumes(c, spec, main, id.name(r.name))
	return pod, main, nameMetricsPort(c, pod)
}

// leaveLostNode has a pod evicted soon after its node is lost. The template's tolerations win, because Kubernetes uses
// the first that matches.
func leaveLostNode(spec *corev1.PodSpec) {
	for _, taint := range []string{corev1.TaintNodeNotReady, corev1.TaintNodeUnreachable} {
		spec.Tolerations = append(spec.Tolerations, corev1.Toleration{
			Key: taint, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute,
			TolerationSeconds: new(int64(lostNodeSeconds)),
		})
	}
}

// nameMetricsPort declares the first reporter's port, which a PodMonitor selects by name, unless the template does.
func nameMetricsPort(c *conf.Config, pod *corev1.Pod) error {
	reporters := c.MetricReporters()
	if len(reporters) == 0 {
		return nil
	}
	ports, err := reporters[0].Ports(metricsPort)
	if err != nil {
		return err
	}
	port := corev1.ContainerPort{Name: "metrics", ContainerPort: int32(ports[0].From)}
	declared := func(p corev1.ContainerPort) bool { return p.Name == port.Name || p.ContainerPort == port.ContainerPort }
	for _, container := range pod.Spec.Containers {
		if slices.ContainsFunc(container.Ports, declared) {
			return nil
		}
	}
	main := mainOf(pod)
	if port.ContainerPort != 0 { // 0 is any free port
		main.Ports = append(main.Ports, port)
	}
	return nil
}

func mountVolumes(c *conf.Config, spec *corev1.PodSpec, main *corev1.Container, launchSecret string) {
	mount := func(name, path string, source corev1.VolumeSource) {
		spec.Volumes = append(spec.Volumes, corev1.Volume{Name: name, VolumeSource: source})
		main.VolumeMounts = append(main.VolumeMounts, corev1.VolumeMount{Name: name, MountPath: path})
	}
	mount("flink-go-launch", launchDir, corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: launchSecret}})
	if !slices.ContainsFunc(main.VolumeMounts, func(m corev1.VolumeMount) bool { return m.MountPath == "/tmp" }) {
		mount("flink-go-tmp", "/tmp", corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}})
	}
	paths := conf.KubernetesSecrets.Get(c)
	for i, name := range slices.Sorted(maps.Keys(paths)) {
		secret := &corev1.SecretVolumeSource{SecretName: name}
		if spec.SecurityContext.FSGroup != nil {
			secret.DefaultMode = new(int32(0o440)) // keys and tokens must not be world-readable
		}
		mount("flink-go-secret-"+strconv.Itoa(i), paths[name], corev1.VolumeSource{Secret: secret})
	}
}

// readTemplate reads a Pod manifest, of which the labels, annotations and spec count. "" is an empty template.
func readTemplate(path string) (*corev1.Pod, error) {
	var template, pod corev1.Pod
	if path == "" {
		return &pod, nil
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := yaml.UnmarshalStrict(b, &template); err != nil {
		return nil, fmt.Errorf("%s is not a Pod manifest: %w", path, err)
	}
	if template.Kind != "" && template.Kind != "Pod" {
		return nil, fmt.Errorf("%s is a %s, not a Pod", path, template.Kind)
	}
	pod.Labels, pod.Annotations, pod.Spec = template.Labels, template.Annotations, template.Spec
	return &pod, nil
}

func mainOf(pod *corev1.Pod) *corev1.Container {
	for i := range pod.Spec.Containers {
		if pod.Spec.Containers[i].Name == mainContainer {
			return &pod.Spec.Containers[i]
		}
	}
	return nil
}

// setResources uses cpu and memory where neither an option nor the template has a value.
func setResources(c *conf.Config, main *corev1.Container, r role, cpu float64, memory conf.MemorySize) {
	resources := &main.Resources
	resources.Requests, resources.Limits = merged(resources.Requests), merged(resources.Limits)
	absent := func(name corev1.ResourceName) bool {
		_, requested := resources.Requests[name]
		_, limited := resources.Limits[name]
		return !requested && !limited
	}
	cores := func(n float64) resource.Quantity {
		return *resource.NewMilliQuantity(int64(math.Round(n*1000)), resource.DecimalSI)
	}
	amount, set := r.cpu.Lookup(c)
	if set = set && amount > 0; set {
		cpu = amount
	}
	if set || absent(corev1.ResourceCPU) {
		resources.Requests[corev1.ResourceCPU] = cores(cpu)
		resources.Limits[corev1.ResourceCPU] = cores(cpu * r.cpuLimitFactor.Get(c))
	}
	size, set := r.memory.Lookup(c)
	if set = set && size > 0; set {
		memory = size
	}
	if set || absent(corev1.ResourceMemory) {
		bytes := *resource.NewQuantity(int64(memory), resource.BinarySI)
		resources.Requests[corev1.ResourceMemory], resources.Limits[corev1.ResourceMemory] = bytes, bytes
	}
}

func probe(path string, periodSeconds, failures int32) *corev1.Probe {
	return &corev1.Probe{
		HTTPGet:       &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(probePort)},
		PeriodSeconds: periodSeconds, TimeoutSeconds: 5, FailureThreshold: failures,
	}
}

// secretVariables parses kubernetes.env.secretKeyRef.
func secretVariables(c *conf.Config) ([]corev1.EnvVar, error) {
	var all []corev1.EnvVar
	for i, entry := range conf.KubernetesEnvSecretKeyRef.Get(c) {
		parts := strings.Split(entry, ",")
		fields := map[string]string{}
		for _, part := range parts {
			key, value, _ := strings.Cut(part, ":")
			fields[strings.TrimSpace(key)] = strings.TrimSpace(value)
		}
		if len(parts) != 3 || fields["env"] == "" || fields["secret"] == "" || fields["key"] == "" {
			return nil, fmt.Errorf("%s: entry %d: want env:NAME,secret:NAME,key:KEY", conf.KubernetesEnvSecretKeyRef.Key, i+1)
		}
		all = append(all, fromSecret(fields["env"], fields["secret"], fields["key"]))
	}
	return all, nil
}

func fromSecret(variable, secret, key string) corev1.EnvVar {
	ref := &corev1.SecretKeySelector{Name: secret, Key: key}
	return corev1.EnvVar{Name: variable, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: ref}}
}

func define(key, value string) string { return "-D" + key + "=" + value }

// merged returns a new map in which later layers win.
func merged[M ~map[K]V, K comparable, V any](layers ...M) M {
	all := M{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	return all
}
