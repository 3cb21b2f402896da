package site

import (
	"context"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// Daemon is a process under a supervisor, which starts it again a second after it has ended.
type Daemon struct {
	command func(context.Context) *exec.Cmd
	onExit  func(error)

	mu    sync.Mutex
	holds int           // calls of Hold without a Release
	cmd   *exec.Cmd     // nil while no process runs
	ended chan struct{} // closed when cmd has ended
}

// NewDaemon returns a daemon that is held. It calls onExit if a process does not start, or ends while it is not held.
func NewDaemon(command func(context.Context) *exec.Cmd, onExit func(error)) *Daemon {
	d := &Daemon{command: command, onExit: onExit, holds: 1, ended: make(chan struct{})}
	close(d.ended)
	return d
}

// Hold sends a signal, and starts no other process until Release. The channel is closed when the process has ended.
func (d *Daemon) Hold(signal syscall.Signal) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holds++
	if d.cmd != nil {
		_ = d.cmd.Process.Signal(signal) // It may have just ended.
	}
	return d.ended
}

// Release undoes one Hold.
func (d *Daemon) Release() {
	d.mu.Lock()
	d.holds--
	d.mu.Unlock()
	d.start()
}

// PID returns the ID of the process, or nothing if none runs.
func (d *Daemon) PID() []int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cmd == nil {
		return nil
	}
	return []int{d.cmd.Process.Pid}
}

func (d *Daemon) start() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.holds > 0 || d.cmd != nil {
		return
	}
	cmd := d.command(context.Background())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Host.Processes tells it from the site's tools by this.
	if err := cmd.Start(); err != nil {
		d.onExit(err)
		return
	}
	d.cmd, d.ended = cmd, make(chan struct{})
	go func() {
		err := cmd.Wait()
		d.mu.Lock()
		defer d.mu.Unlock()
		d.cmd = nil
		close(d.ended)
		if d.holds == 0 {
			d.onExit(err)
			time.AfterFunc(time.Second, d.start)
		}
	}()
}
