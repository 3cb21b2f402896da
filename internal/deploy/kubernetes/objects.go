package kubernetes

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/deploy"
	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/lazy"
)

// clusterID names a cluster's Deployment, and is the prefix of its other objects. The Helm chart uses the same names
// and labels, so that the CLI finds its releases too.
type clusterID string

// idPattern leaves room for suffixes in a name of 63 characters.
var idPattern = lazy.Regexp(`^[a-z]([-a-z0-9]{0,43}[a-z0-9])?$`)

func parseID(id string) (clusterID, error) {
	if !idPattern().MatchString(id) {
		return "", fmt.Errorf("%s %q: want at most 45 lowercase letters, digits and inner dashes, starting with a letter",
			conf.KubernetesClusterID.Key, clip.Name(id))
	}
	return clusterID(id), nil
}

// newID makes a unique id from the name of a program.
func newID(program string) clusterID {
	name := regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(program), "-")
	name = strings.TrimRight(clip.Prefix(strings.TrimLeft(name, "-0123456789"), 32), "-")
	if name == "" {
		name = "flink-go"
	}
	return clusterID(name + "-" + strings.ToLower(rand.Text()[:6]))
}

func (id clusterID) name(suffix string) string { return string(id) + "-" + suffix }

// labels are those of the cluster's objects. component is "" for all but pods.
func (id clusterID) labels(component string) labels.Set {
	set := labels.Set{"app": string(id), "type": "flink-go"}
	if component != "" {
		set["component"] = component
	}
	return set
}

// marks tells whether an object with these labels belongs to the cluster.
func (id clusterID) marks(set labels.Set) bool { return id.labels("").AsSelector().Matches(set) }

// part is an object that a cluster's Deployment owns.
type part struct {
	kind   kind
	suffix string
}

var (
	jobManagerSecret  = part{secrets, jobManager.name}
	taskManagerSecret = part{secrets, taskManager.name}
	clientSecret      = part{secrets, "client"}
	metricsSecret     = part{secrets, "metrics"}
	restService       = part{services, "rest"}
	account           = part{serviceAccounts, jobManager.name}
	accountRole       = part{roles, jobManager.name}
	accountBinding    = part{roleBindings, jobManager.name}

	// parts are in the order of their creation.
	parts = []part{
		account, accountRole, accountBinding,
		jobManagerSecret, taskManagerSecret, clientSecret, metricsSecret, restService,
	}
)

// launch holds the objects of a new cluster.
type launch struct {
	id          clusterID
	conf        *conf.Config
	deployment  *appsv1.Deployment
	taskManager *corev1.Pod
	bundles     deploy.Bundles
	ownAccount  bool
}

// newLaunch reads and checks everything that the user has given, so that bad input creates nothing.
func newLaunch(c *conf.Config, spec deploy.Spec, namespace, image string) (*launch, error) {
	l := &launch{id: newID(spec.Name), conf: c}
	var err error
	if id := conf.KubernetesClusterID.Get(c); id != "" {
		if l.id, err = parseID(id); err != nil {
			return nil, err
		}
	}
	pod, err := jobManagerPod(c, l.id, image)
	if err != nil {
		return nil, err
	}
	// A JobManager that stores nothing would lose its jobs by moving, so it waits longer for its node.
	if spec.Settings[conf.HighAvailabilityStorageDir.Key] != "" {
		leaveLostNode(&pod.Spec)
	}
	if l.ownAccount = pod.Spec.ServiceAccountName == ""; l.ownAccount {
		pod.Spec.ServiceAccountName = l.id.name(account.suffix)
	}
	l.deployment = &appsv1.Deployment{
		Name: string(l.id), Labels: l.id.labels(""),
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(0)), // until the objects that its pod needs exist
			Selector: &metav1.LabelSelector{MatchLabels: l.id.labels(jobManager.name)},
			Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType},
			Template: corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec},
		},
	}
	if l.taskManager, err = taskManagerPod(c, l.id, image); err != nil {
		return nil, err
	}
	if spec.Settings, err = l.settings(spec.Settings, namespace); err != nil {
		return nil, err
	}
	volumes := append(volumesOf(pod, l.taskManager), conf.ClusterVolumes.Get(c)...)
	spec.Settings[conf.ClusterVolumes.Key] = conf.ClusterVolumes.Type.Format(volumes)
	service := l.id.name(restService.suffix)
	qualified := service + "." + namespace
	l.bundles, err = spec.Bundles(service, qualified, qualified+".svc", qualified+".svc.cluster.local")
	return l, err
}

// settings adapts the cluster's configuration to its pods.
func (l *launch) settings(given map[string]string, namespace string) (map[string]string, error) {
	settings := merged(given, map[string]string{
		conf.KubernetesClusterID.Key:  string(l.id),
		conf.KubernetesNamespace.Key:  namespace,
		conf.RestPort.Key:             strconv.Itoa(restPort),
		conf.RestBindPort.Key:         strconv.Itoa(restPort),
		conf.JobManagerProbePort.Key:  strconv.Itoa(probePort),
		conf.TaskManagerProbePort.Key: strconv.Itoa(probePort),
	})
	// It is the container's limit, from which the TaskManager derives its budget.
	delete(settings, taskManager.memory.Key)
	variables, err := secretVariables(l.conf)
	if err != nil || len(variables) == 0 {
		return settings, err
	}
	var inherited []string
	for _, variable := range variables {
		inherited = append(inherited, "+"+variable.Name)
	}
	settings[conf.WorkerEnv.Key] = conf.WorkerEnv.Type.Format(slices.Concat(inherited, conf.WorkerEnv.Get(l.conf)))
	return settings, nil
}

// owned returns the other objects, once the Deployment has been created and has a UID.
func (l *launch) owned() (map[part]metav1.Object, error) {
	owner := []metav1.OwnerReference{ // kubectl drain refuses a pod whose owner is not its controller
		{APIVersion: "apps/v1", Kind: "Deployment", Name: string(l.id), UID: l.deployment.UID, Controller: new(true)},
	}
	meta := func(p part) metav1.ObjectMeta {
		return metav1.ObjectMeta{Name: l.id.name(p.suffix), Labels: l.id.labels(""), OwnerReferences: owner}
	}
	secret := func(p part, bundle []byte) *corev1.Secret {
		return &corev1.Secret{ObjectMeta: meta(p), Immutable: new(true), Data: map[string][]byte{bundleFile: bundle}}
	}
	l.taskManager.OwnerReferences = owner
	forJobManager := secret(jobManagerSecret, l.bundles.JobManager)
	var err error
	if forJobManager.Data[podFile], err = json.Marshal(l.taskManager); err != nil {
		return nil, err
	}
	for name, value := range conf.ContainerizedMasterEnv.Get(l.conf) {
		forJobManager.Data[masterEnv+name] = []byte(value)
	}

	service := &corev1.Service{ObjectMeta: meta(restService), Spec: corev1.ServiceSpec{
		Type:     corev1.ServiceType(conf.KubernetesRestServiceType.Get(l.conf)),
		Selector: l.id.labels(jobManager.name),
		Ports:    []corev1.ServicePort{{Name: "rest", Port: restPort, TargetPort: intstr.FromInt32(restPort)}},
	}}
	name := "postgres"
	for _, key := range []conf.Option[conf.Ports]{conf.PostgresPort, conf.SQLGatewayPostgresPort} {
		if ports := key.Get(l.conf); len(ports) > 0 && ports[0].From != 0 {
			port := int32(ports[0].From) // In a pod, the first one is free.
			service.Spec.Ports = append(service.Spec.Ports,
				corev1.ServicePort{Name: name, Port: port, TargetPort: intstr.FromInt32(port)})
			name = "postgres-flink"
		}
	}
	service.Annotations = conf.KubernetesRestServiceAnnotations.Get(l.conf)
	if service.Spec.Type == "Headless_ClusterIP" {
		service.Spec.Type, service.Spec.ClusterIP = corev1.ServiceTypeClusterIP, corev1.ClusterIPNone
	}

	forClients := secret(clientSecret, l.bundles.Client)
	if len(l.bundles.AdminToken) > 0 { // for other clients than the CLI, as in the Helm chart
		forClients.Data[authorityFile], forClients.Data[restTokenFile] = l.bundles.Authority, l.bundles.AdminToken
	}

	objects := map[part]metav1.Object{
		jobManagerSecret:  forJobManager,
		taskManagerSecret: secret(taskManagerSecret, l.bundles.TaskManager),
		clientSecret:      forClients,
		restService:       service,
	}
	if len(l.conf.MetricReporters()) > 0 && len(l.bundles.ViewToken) > 0 {
		objects[metricsSecret] = &corev1.Secret{ObjectMeta: meta(metricsSecret), Immutable: new(true),
			Data: map[string][]byte{authorityFile: l.bundles.Authority, metricsTokenFile: l.bundles.ViewToken}}
	}
	if !l.ownAccount {
		return objects, nil
	}
	objects[account] = &corev1.ServiceAccount{ObjectMeta: meta(account)}
	objects[accountRole] = &rbacv1.Role{ObjectMeta: meta(accountRole), Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"create", "delete", "list", "watch"}},
		{
			APIGroups: []string{"apps"}, Resources: []string{"deployments"}, Verbs: []string{"delete"},
			ResourceNames: []string{string(l.id)},
		},
	}}
	objects[accountBinding] = &rbacv1.RoleBinding{
		ObjectMeta: meta(accountBinding),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: l.id.name(accountRole.suffix)},
		Subjects: []rbacv1.Subject{
			{Kind: rbacv1.ServiceAccountKind, Name: l.id.name(account.suffix), Namespace: l.deployment.Namespace},
		},
	}
	return objects, nil
}
