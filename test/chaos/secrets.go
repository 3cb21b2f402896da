package main

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/test/chaos/site"
)

// ownCertificate stands for the certificate of a host's daemon.
const ownCertificate = "own"

func (r *run) makeSecrets() error {
	return r.trying("certs", "--dir", "new", "jm1@jm1", "jm2@jm2", "jm3@jm3")()
}

func (r *run) installFirstSecrets() error {
	return errors.Join(r.makeSecrets(),
		r.install("ca.pem", "new"), r.install("rest.token", "new"), r.install(ownCertificate, "new"))
}

// rotateSecrets replaces the CA, the certificates and at times the token by the steps of docs/security.md.
func (r *run) rotateSecrets(rng *rand.Rand) error {
	if err := errors.Join(os.RemoveAll("old"), os.Rename("new", "old"), r.makeSecrets()); err != nil {
		return err
	}
	if rng.IntN(2) == 0 {
		if err := r.site.Shell("cp old/rest.token new"); err != nil {
			return err
		}
	}
	for _, step := range []func() error{
		func() error {
			return errors.Join(r.install("ca.pem", "old", "new"), r.install("rest.token", "old", "new"))
		},
		func() error {
			return errors.Join(r.install(ownCertificate, "new"), r.install("rest.token", "new", "old"))
		},
		func() error { return errors.Join(r.install("ca.pem", "new"), r.install("rest.token", "new")) },
	} {
		if err := step(); err != nil {
			return err
		}
		r.pause(r.scaled(3 * time.Second))
	}
	return nil
}

// install joins the files of a name from some folders, and puts the result on one host after the other.
func (r *run) install(name string, folders ...string) error {
	for _, n := range r.nodes() {
		file := name
		if name == ownCertificate {
			file = "taskmanager.pem"
			if n.isJobManager() {
				file = "jobmanager-" + n.Name + ".pem"
			}
		}
		if err := r.using([]*node{n}, true, func() error { return n.Shell(installScript(file, folders)) }); err != nil {
			return err
		}
	}
	if name == ownCertificate {
		return nil
	}
	return r.site.Shell(installScript(name, folders))
}

func installScript(file string, folders []string) string {
	return "cat " + strings.Join(folders, "/"+file+" ") + "/" + file + " >local/next; sync local/next; " +
		"mv local/next local/certs/" + file + "; sync local/certs"
}

// reload does what systemctl reload does, once the daemon has had the time to handle signals.
func (r *run) reload(rng *rand.Rand) error {
	if err := r.awaitCluster(); err != nil {
		return err
	}
	n := oneOf(rng, r.nodes()...)
	r.log("%s: %v", n, syscall.SIGHUP)
	site.Signal(syscall.SIGHUP, n.PID()...)
	return nil
}
