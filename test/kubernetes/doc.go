// Package kubernetes tests the CLI, the image and the Helm chart on a real Kubernetes cluster, which
// test/e2e/servers/kubernetes.sh starts. The tests have the build tag e2e and need root. Each has its own namespace,
// which enforces the restricted Pod Security Standard.
package kubernetes
