package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Where several JobManagers stand in for each other, a program that a client has uploaded to run it later is an entry of the registry,
// and its file is where the programs of jobs are: at a majority.

// maxUploads bounds how many programs are kept (SEC-08).
const maxUploads = 128

// upload is a program that a client has uploaded.
type upload struct {
	program core.BlobKey
	at      time.Time
	stored  chan struct{} // closed when it is known whether it is
	// Valid after stored is closed:
	err      error // it is not
	revision int64 // of its entry
}

// KeepUpload returns when a program that was uploaded under an id, and is in the blob store here, survives the loss of this JobManager.
// One that is kept already stays as it is.
func (d *Dispatcher) KeepUpload(ctx context.Context, id string, program core.BlobKey) error {
	const op = "keep uploaded program"
	if err := d.awaitRecovery(ctx, op, id); err != nil {
		return err
	}
	u, err := rpc.Call(ctx, d.endpoint, func() (*upload, error) {
		if u := d.uploads[id]; u != nil {
			return u, nil
		}
		if len(d.uploads) >= maxUploads {
			d.unclaimed(program)
			return nil, core.E(op, core.Conflict, id, fmt.Errorf("%d programs are stored, which is the limit: delete some", len(d.uploads)))
		}
		u := &upload{program: program, at: d.now(), stored: make(chan struct{})}
		d.uploads[id] = u
		d.programs[program]++
		d.storeUpload(id, u)
		return u, nil
	})
	if err != nil {
		return err
	}
	select {
	case <-u.stored:
		return u.err
	case <-d.closing:
		return core.E(op, core.Unavailable, id, errors.New("this JobManager lost leadership: upload it again"))
	case <-ctx.Done():
		return rpc.ContextError(ctx, op, id)
	}
}

func (d *Dispatcher) storeUpload(id string, u *upload) {
	dropping := d.dropping[u.program]
	rpc.Await(d.endpoint, func(ctx context.Context) (int64, error) {
		if err := d.spread(ctx, u.program, dropping); err != nil {
			return 0, err
		}
		cmd := registry.NewCommand(d.ledger.epoch)
		cmd.Operations = []*pb.RegistryOperation{registry.Put(registry.UploadKey(id), &pb.RegisteredUpload{Program: u.program.Bytes(), AtMillis: u.at.UnixMilli()})}
		return d.ledger.commit(ctx, cmd, nil)
	}, func(revision int64, err error) {
		defer close(u.stored)
		u.revision = revision
		if err != nil {
			u.err = unlessFenced("keep uploaded program", id, err)
			delete(d.uploads, id)
			d.released(u.program)
		}
	})
}

// Uploads returns when which programs were uploaded, by id.
func (d *Dispatcher) Uploads(ctx context.Context) (map[string]time.Time, error) {
	if err := d.awaitRecovery(ctx, "list uploaded programs", ""); err != nil {
		return nil, err
	}
	return rpc.Call(ctx, d.endpoint, func() (map[string]time.Time, error) {
		all := map[string]time.Time{}
		for id, u := range d.uploads {
			select {
			case <-u.stored:
				all[id] = u.at
			default:
			}
		}
		return all, nil
	})
}

// ForgetUpload deletes a program that was uploaded, as far as no job needs it. Kind NotFound: there is none with this id.
func (d *Dispatcher) ForgetUpload(ctx context.Context, id string) error {
	const op = "delete uploaded program"
	if err := d.awaitRecovery(ctx, op, id); err != nil {
		return err
	}
	stored, err := rpc.Call(ctx, d.endpoint, func() (<-chan error, error) {
		if u := d.uploads[id]; u != nil {
			select {
			case <-u.stored:
				return d.deleteUpload(id, u), nil
			default:
			}
		}
		return nil, core.E(op, core.NotFound, id, errors.New("there is none with this id"))
	})
	if err != nil {
		return err
	}
	return d.answer(ctx, op, id, stored)
}

func (d *Dispatcher) deleteUpload(id string, u *upload) <-chan error {
	done := make(chan error, 1) // whoever asked may be gone
	delete(d.uploads, id)
	rpc.Await(d.endpoint, func(ctx context.Context) (struct{}, error) {
		cmd := registry.NewCommand(d.ledger.epoch)
		cmd.Checks = []*pb.RegistryCheck{registry.Unchanged(registry.UploadKey(id), u.revision)}
		cmd.Operations = []*pb.RegistryOperation{registry.Delete(registry.UploadKey(id))}
		_, err := d.ledger.commit(ctx, cmd, nil)
		if core.KindOf(err) == core.Conflict { // it was uploaded again meanwhile, which is another one
			err = nil
		}
		return struct{}{}, err
	}, func(_ struct{}, err error) {
		if err == nil {
			d.released(u.program)
		}
		done <- unlessFenced("delete uploaded program", id, err)
	})
	return done
}

// recoverUpload goes on with what an earlier leader session has kept.
func (d *Dispatcher) recoverUpload(e *pb.RegistryEntry, needed map[core.BlobKey]bool) {
	id, in := e.GetKey().GetName(), &pb.RegisteredUpload{}
	err := registry.Decode(e, in)
	var program core.BlobKey
	if err == nil {
		program, err = core.BlobKeyFromBytes(in.GetProgram())
	}
	if err != nil {
		d.log.Error("an uploaded program cannot be read", "id", id, "error", err)
		return
	}
	u := &upload{program: program, at: time.UnixMilli(in.GetAtMillis()), stored: make(chan struct{}), revision: e.GetRevision()}
	close(u.stored)
	d.uploads[id] = u
	d.programs[program]++
	needed[program] = true
}
