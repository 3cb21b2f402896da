package jobmaster

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/control/jobfolder"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
)

// ownerName is the file that marks a job's checkpoint folder as in use, and identifies the JobManager that uses it.
const ownerName = jobfolder.Mark

// maxOwner is the maximum size of the owner file, in bytes.
const maxOwner = 4 << 10

// owner is the content of the owner file.
type owner struct {
	JobManager string `json:"jobManager"` // its RPC address
	Host       string `json:"host"`
	PID        int    `json:"pid"`
	Process    string `json:"process,omitempty"` // see thisProcess
	Session    string `json:"session"`           // random
	Job        string `json:"job,omitempty"`     // config.identity; lets any later leader use the folder
	Since      string `json:"since"`
}

func newOwner(jobManager, job string) owner {
	host, _ := os.Hostname() // an empty host name never matches in outlives
	return owner{
		JobManager: jobManager, Host: host, PID: os.Getpid(), Process: thisProcess(), Job: job, Session: rand.Text(),
		Since: time.Now().UTC().Format(time.RFC3339),
	}
}

// mark writes the owner file of a folder. It replaces the file of a dead process on this machine. Any other owner
// causes an error of kind Conflict that names the owner.
func (o owner) mark(ctx context.Context, folder *storage.Folder) error {
	content, err := json.Marshal(o)
	if err != nil {
		return core.E("mark folder", core.Internal, folder.URL(), err)
	}
	// Read first, so that a folder that is already marked can be used even if the disk is full.
	other, err := readOwner(ctx, folder)
	if core.KindOf(err) == core.NotFound {
		if err = folder.Put(ctx, ownerName, content); core.KindOf(err) != core.AlreadyExists {
			return err
		}
		other, err = readOwner(ctx, folder)
	}
	switch {
	case core.KindOf(err) == core.Invalid:
		return core.E("use folder", core.Conflict, folder.URL(), fmt.Errorf("its file %s says that a JobManager uses it, and cannot be read: %w", ownerName, err))
	case err != nil: // the error may be temporary
		return err
	case o.is(other):
		return nil
	case !o.outlives(other):
		return core.E("use folder", core.Conflict, folder.URL(), fmt.Errorf("another JobManager, %s (pid %d on %q), runs this job with the same folder since %s; if it is gone, delete the file %s there",
			other.JobManager, other.PID, other.Host, other.Since, ownerName))
	}
	if err := folder.Delete(ctx, ownerName); err != nil {
		return err
	}
	return folder.Put(ctx, ownerName, content)
}

// is reports whether mark was written by o in an earlier try, or by an earlier JobMaster of the same job.
func (o owner) is(mark owner) bool {
	return mark.Session == o.Session || mark.Job != "" && mark.Job == o.Job
}

// thisProcess distinguishes this process from an earlier one with its PID. It is lazy because the first use of
// crypto/rand sets a timer, which for a minute keeps the Go runtime from reporting a deadlock in the job's main.
var thisProcess = sync.OnceValue(rand.Text)

// outlives reports whether the process that wrote mark is known to be dead. Comparing PIDs is not enough, because a
// restarted container has the host name and the PID of its predecessor.
func (o owner) outlives(mark owner) bool {
	if mark.Host == "" || mark.Host != o.Host {
		return false
	}
	if mark.PID != o.PID {
		return processGone(mark.PID)
	}
	return mark.Process != o.Process
}

// processGone reports whether no process has this PID.
func processGone(pid int) bool {
	return pid <= 0 || errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

// readOwner reads the owner file of a folder. The error has kind Invalid if the file is malformed.
func readOwner(ctx context.Context, folder *storage.Folder) (o owner, err error) {
	in, err := folder.Open(ctx, ownerName)
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	invalid := func(err error) error { return core.E("read mark", core.Invalid, folder.FileURL(ownerName), err) }
	if in.Size() > maxOwner {
		return o, invalid(fmt.Errorf("it has %d bytes", in.Size()))
	}
	content := make([]byte, in.Size())
	if n, err := in.ReadAt(content, 0); n < len(content) {
		return o, fmt.Errorf("read %s: %w", folder.FileURL(ownerName), err)
	}
	if err := json.Unmarshal(content, &o); err != nil {
		return o, invalid(err)
	}
	return o, nil
}

// claim marks the job's folder, so that no other cluster uses it, and returns the IDs of the checkpoints in it. It
// calls before just before it marks the folder, and gives up if that returns an error.
func (c *checkpoints) claim(ctx context.Context, me owner, before func(there []int64) error) (there []int64, err error) {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return nil, err
	}
	entries, err := folder.List(ctx)
	if err != nil && core.KindOf(err) != core.NotFound {
		return nil, err
	}
	there = numbersOf(entries)
	if err := before(there); err != nil {
		return nil, err
	}
	known, err := c.markFolder(ctx, me)
	if err != nil {
		return nil, err
	}
	c.watch.known.Store(known)
	c.owned.Store(true)
	return there, nil
}

// disown queues the deletion of the owner file, unless the job continues under another JobMaster.
func (c *checkpoints) disown() {
	switch {
	case c.folder == "" || c.jobContinues():
	case c.owned.Load():
		c.delete(deletion{what: c.folder, do: c.release})
	case c.self.Session != "": // the owner file may have been written although the write reported an error
		c.delete(deletion{what: c.folder, do: c.releaseOwn})
	}
}

// releaseOwn releases the folder if its owner file names this job.
func (c *checkpoints) releaseOwn(ctx context.Context) error {
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	switch o, err := readOwner(ctx, folder); {
	case core.KindOf(err) == core.NotFound:
		return nil
	case err != nil:
		return err
	case !c.self.is(o):
		return nil
	}
	c.owned.Store(true)
	return c.release(ctx)
}

// jobContinues reports whether another JobMaster will resume the job in the same folder. That is so in a cluster that
// keeps running, if the job has not ended, its end is not stored yet, or it was only suspended.
func (c *checkpoints) jobContinues() bool {
	return c.m.cfg.Journal != nil && !c.m.dissolved &&
		(!c.jobEnded || c.journal.onRecorded != nil || c.m.seat.HandsOver(c.m.exec.Status()))
}

// release deletes the owner file, and then the folder if it is empty. It may be called from any goroutine.
func (c *checkpoints) release(ctx context.Context) error {
	if !c.owned.Load() {
		return nil
	}
	folder, err := c.storage.Open(ctx, c.folder)
	if err != nil {
		return err
	}
	if err := folder.Delete(ctx, ownerName); err != nil {
		return err
	}
	c.owned.Store(false)
	return removeIfEmpty(ctx, folder)
}

func removeIfEmpty(ctx context.Context, folder *storage.Folder) error {
	if entries, err := folder.List(ctx); err == nil && len(entries) > 0 {
		return nil
	}
	return folder.Remove(ctx) // It refuses a folder that holds anything.
}
