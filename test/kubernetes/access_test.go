//go:build e2e

package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The permissions that docs/kubernetes.md lists for a client that launches clusters.
const (
	launchRules = `
  {apiGroups: [apps], resources: [deployments], verbs: [get, create, patch, delete]},
  {apiGroups: [""], resources: [secrets, services, serviceaccounts], verbs: [get, create]},
  {apiGroups: [""], resources: [pods], verbs: [create, delete, list, watch]},
  {apiGroups: [""], resources: [events], verbs: [list]},`
	rbacRule    = `{apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [get, create]},`
	forwardRule = `{apiGroups: [""], resources: [pods/portforward], verbs: [get, create]},`
)

// grant creates the ServiceAccount "user" with these rules, and returns a kubeconfig that acts as it.
func (n *namespace) grant(rules string) string {
	n.t.Helper()
	const metadata = `metadata: {name: user, labels: {fixture: "yes"}}`
	n.apply(`{apiVersion: v1, kind: ServiceAccount, ` + metadata + `}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, ` + metadata + `, rules: [` + rules + `]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, ` + metadata + `,
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: user},
  subjects: [{kind: ServiceAccount, name: user}]}`)
	user := "system:serviceaccount:" + n.name + ":user"
	n.await("the binding", func() error {
		_, err := n.try("kubectl", "-n", n.name, "auth", "can-i", "create", "deployments", "--as", user)
		return err
	})
	admin, err := os.ReadFile(filepath.Join(shared.dir, "kubeconfig"))
	n.check(err)
	return n.write("kubeconfig", strings.Replace(string(admin), "user: {token:", `user: {as: "`+user+`", token:`, 1))
}

// The user may create the Deployment and the ServiceAccount, but not the Role, so the launch fails halfway.
func TestDeniedLaunchLeavesNothing(t *testing.T) {
	t.Parallel()
	c := newNamespace(t).session("denied")
	_, err := c.try(c.args("cluster start", "-D", "kubernetes.config.file="+c.grant(launchRules))...)
	c.check(contains(fmt.Sprint(err), `cannot create resource "roles"`, "RBAC"))
	c.awaitCollection()
}

func TestClientInAPod(t *testing.T) {
	t.Parallel()
	n := newNamespace(t)
	n.grant(launchRules + rbacRule)
	n.check(loadCounterImage())
	n.apply(`{apiVersion: v1, kind: Pod, metadata: {name: client, labels: {fixture: "yes"}}, spec: {
  serviceAccountName: user, restartPolicy: Never,
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}},
  containers: [{name: client, image: "` + counterImage + `",
    securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}},
    args: [run, -t, kubernetes-per-job,
      -D, kubernetes.jobmanager.cpu=0.02, -D, kubernetes.jobmanager.cpu.limit-factor=100,
      -D, kubernetes.taskmanager.cpu=0.02, -D, kubernetes.taskmanager.cpu.limit-factor=100,
      ` + counterInImage + `, -count, "3"]}]}}`)
	n.kubectl("wait", "pod/client", "--for=jsonpath={.status.containerStatuses[0].state.terminated}",
		"--timeout", patience.String())
	exit := n.kubectl("get", "pod/client", "-o", "jsonpath=exit={.status.containerStatuses[0].state.terminated.exitCode}.")
	n.check(contains(n.kubectl("logs", "client")+exit, "record 2 ", "exit=0."))
	n.check(n.leftovers())
}
