package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/backup"
	"github.com/flink-go/flink-go/internal/sys/retry"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// snapshotTimeout bounds the wait for a leader that confirms a snapshot.
const snapshotTimeout = 20 * time.Second

// snapshot returns the registry with all changes that were acknowledged before the call.
func (m *JobManager) snapshot(ctx context.Context) (*registry.Snapshot, error) {
	replica, ok := m.member.(interface{ Snapshot() *registry.Snapshot })
	if !ok {
		return nil, core.E("read the registry", core.Invalid, "", errors.New("this kind of member has no snapshots"))
	}
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	_, revision, err := m.member.Read(ctx, &pb.ReadEntriesRequest{Kind: pb.RegistryKind_REGISTRY_KIND_MEMBER})
	for err == nil {
		state := replica.Snapshot()
		if state.Revision() >= revision {
			return state, nil
		}
		err = retry.Sleep(ctx, 100*time.Millisecond)
	}
	return nil, core.E("read the registry", core.Unavailable, "", err)
}

// gatherPrograms returns the binaries of a registry, after it has fetched those that this JobManager lacks.
func (m *JobManager) gatherPrograms(ctx context.Context, state *registry.Snapshot) (all []core.BlobKey, err error) {
	for key, runs := range backup.Programs(state) {
		var missing error
		if !m.blobs.Has(key) {
			missing = m.copies.Need(ctx, key)
		}
		if missing == nil {
			all = append(all, key)
		} else if runs {
			err = errors.Join(err, fmt.Errorf("the binary of a job is missing: %w", missing))
		}
	}
	return all, err
}

// fetchPrograms returns when this JobManager has the binaries of all jobs, or ends.
func (m *JobManager) fetchPrograms() {
	for backoff := retry.NewBackoff(time.Second, time.Minute); ; {
		state, err := m.snapshot(m.ctx)
		if err == nil {
			_, err = m.gatherPrograms(m.ctx, state)
		}
		if err == nil || backoff.Wait(m.ctx) != nil {
			return
		}
		m.log.Info("this JobManager does not have the binaries of all jobs yet", "error", err)
	}
}

// spreadPrograms implements web.Config.SpreadPrograms.
func (m *JobManager) spreadPrograms(ctx context.Context) error {
	state, err := m.snapshot(ctx)
	if err != nil {
		return err
	}
	// A binary that no reachable member has must not prevent the removal of a dead one.
	programs, _ := m.gatherPrograms(ctx, state)
	for _, key := range programs {
		err := m.copies.Spread(ctx, 0, key)
		if err != nil && core.KindOf(err) != core.NotFound { // Its job may have ended meanwhile.
			return err
		}
	}
	return ctx.Err()
}

// takeBackup captures the registry. The key file is read each time, so that it can be replaced.
func (m *JobManager) takeBackup(ctx context.Context) (b backup.Backup, err error) {
	b.Cluster, b.Taken = conf.HighAvailabilityClusterID.Get(m.machine.Conf), time.Now()
	b.Open = func(_ context.Context, key core.BlobKey) (io.ReadCloser, error) { return blobs{m.blobs}.Open(key) }
	if b.Key, err = backup.ReadKey(m.machine.Conf); err != nil {
		return b, err
	}
	if b.State, err = m.snapshot(ctx); err != nil {
		return b, err
	}
	b.Programs, err = m.gatherPrograms(ctx, b.State)
	return b, err
}

// serveBackup implements web.Config.BackUpRegistry.
func (m *JobManager) serveBackup(ctx context.Context) (func(io.Writer) error, error) {
	b, err := m.takeBackup(ctx)
	return func(to io.Writer) error { return b.Write(ctx, to) }, err
}

// backsUp reports whether the leader takes periodic backups. A registry that ends with its process or its only job is
// not worth one, although its cluster may have inherited the settings of another.
func (m *JobManager) backsUp(c *conf.Config) bool {
	return conf.RegistryBackupInterval.Get(c) > 0 && !m.inMemory && !endsWithJob(c)
}

// startBackups takes periodic backups until the leader session ends.
func (m *JobManager) startBackups(c *conf.Config, ctl *control, epoch int64) {
	if m.backsUp(c) {
		p := &backup.Periodic{
			Conf: c, Storage: m.storage, Registry: m.member, Epoch: epoch, Take: m.takeBackup, Log: m.log,
		}
		ctl.working.Go(func() { p.Run(ctl.ctx) })
	}
}
