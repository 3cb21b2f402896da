package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/leader/founding"
)

// dirName returns the name of the working directory of the JobManager at an RPC address.
func (p memberPlan) dirName(c *conf.Config, address string) string {
	name, set := conf.JobManagerResourceID.Lookup(c)
	switch {
	case set:
	case p.replicated:
		name = p.id
	case p.persistent:
		name = address // a JobManager restarted at this address reuses the directory
	default:
		name = resourceName(address)
	}
	return "jm_" + fileName(name)
}

// machine describes the JobManager with this RPC address and working directory.
func (x Extensions) machine(c *conf.Config, address, dir string) (founding.Machine, error) {
	m := founding.Machine{
		Conf: c, Storage: x.Storage, LoadDir: x.LoadRegistry, Address: address,
		Checkpoints: checkpointDefaults(c, defaultCheckpointDir(c)).Directory,
	}
	if !usesHome(c) {
		m.Programs = blobDir(c, dir)
	}
	if c.RecoversFromStorage() {
		m.Own = founding.InStorage(c)
		return m, nil
	}
	parent, err := filepath.Abs(cmp.Or(conf.RaftDir.Get(c), dir))
	m.Own.Dir = filepath.Join(parent, "registry")
	return m, err
}

// JobManagerMachine tells the commands that restore a registry where the JobManager with this configuration keeps its
// own. If stopped is set, it fails while that JobManager runs.
func (x Extensions) JobManagerMachine(c *conf.Config, stopped bool) (founding.Machine, error) {
	plan, err := planMember(c)
	if err != nil {
		return founding.Machine{}, err
	}
	if !plan.persistent && !c.RecoversFromStorage() {
		return founding.Machine{}, core.E("find the registry", core.Invalid, "", errors.New(
			"with jobmanager.rpc.port 0 it is only in memory: set a port, or jobmanager.resource-id"))
	}
	listener, address, err := listenRPC(c)
	if err == nil {
		defer listener.Close()
	} else if stopped {
		return founding.Machine{}, fmt.Errorf("this command runs on a JobManager's machine, while that JobManager "+
			"is stopped: %w", err)
	}
	return x.machine(c, address, filepath.Join(c.WorkingDir(), plan.dirName(c, address)))
}

// mayFound implements MemberConfig.MayFound. It is called before the process reports that it is ready.
func (m *JobManager) mayFound() error {
	c := m.machine.Conf
	_, setByLaunch := conf.ExecutionShutdownOnApplicationFinish.Lookup(c)
	if setByLaunch && conf.ResourceManagerDriver.Get(c) != "standalone" {
		return nil // Each launch creates a new cluster, on a machine that it shares with others.
	}
	// A local cluster is managed by its commands, and an application finds its checkpoints without a registry.
	managed := os.Getenv(envReadyFD) != "" || conf.ApplicationProgram.Get(c) != ""
	return m.machine.MayFound(m.ctx, managed, m.log)
}

// becomeMember waits until this JobManager is part of a registry. It then notes that, and fetches the binaries of the
// jobs, so that they survive when the members are replaced one after the other.
func (m *JobManager) becomeMember() {
	if leader, err := m.member.Leader(m.ctx, 0); err != nil || leader.GetEpoch() == 0 {
		return // The JobManager ends.
	}
	if err := m.machine.Remember(); err != nil {
		m.log.Warn("the place of the registry was not noted in the working directory", "error", err)
	}
	if m.plan.replicated && conf.HighAvailabilityStorageDir.Get(m.machine.Conf) == "" {
		m.fetchPrograms()
	}
}
