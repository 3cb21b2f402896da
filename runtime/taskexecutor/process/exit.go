package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/worker"
)

// exit describes how a worker's process ended.
type exit struct {
	state      *os.ProcessState // nil if unknown
	stderr     string           // the end of its standard error
	ready      bool             // it had called Execute
	limit      int64            // its memory limit
	overLimit  bool             // it, or a child of it, was killed at the memory limit
	holder     string           // what held most of its memory, if it has said so
	machineOOM bool             // the kernel's OOM killer has killed some process while it ran
}

// exitCause explains why a worker exited unexpectedly. The error is of kind Lost if another process killed it.
func exitCause(job core.JobID, e exit) *pb.ErrorInfo {
	what, kind := describeExit(e.state), core.UserCode
	signal := killedBy(e.state)
	switch {
	case e.overLimit && e.holder != "":
		what = fmt.Sprintf("out of memory: %s. That was the last measurement before the worker was killed at its limit "+
			"of %d MiB, so other memory may have grown since", e.holder, e.limit>>20)
	case e.overLimit:
		what = fmt.Sprintf("out of memory: it was killed at its limit of %d MiB", e.limit>>20)
	case signal == syscall.SIGKILL && e.machineOOM:
		what += ", likely by the kernel: the memory of the machine ran out"
	case signal == syscall.SIGKILL || signal == syscall.SIGTERM:
		what += ", sent by another process on this machine"
		kind = core.Lost
	case e.state != nil && e.state.Success() && !e.ready:
		what = "it exited with code 0 before Execute: the program ended without running a job"
	case e.state != nil && e.state.Exited() && !e.ready:
		what += " before Execute"
	case e.state != nil && e.state.Success():
		what = "it exited with code 0 without finishing its tasks"
	}
	if hint := fatalHint(e.stderr); byRuntime(e.state) && hint != "" {
		what, kind = hint+" ("+what+")", core.UserCode
	}
	info := errorInfo(core.E("worker of job", kind, job.String(), errors.New(what)))
	info.Type = "worker exit"
	if e.stderr != "" {
		info.Stack = "from the worker's standard error:\n" + strings.ToValidUTF8(e.stderr, "?") // may start mid-rune
	}
	return info
}

// startFailure explains why a worker could not be started. No code of the job has run, so an exhausted or broken
// resource is the machine's fault. Other errors, such as a program in a wrong format, may be the job's.
func startFailure(err error) *pb.ErrorInfo {
	info := errorInfo(err)
	errno, _ := errors.AsType[syscall.Errno](err)
	switch errno {
	case syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM,
		syscall.EAGAIN, syscall.EACCES:
		info.HostFault = "it cannot start a worker: " + errno.Error()
	default:
	}
	return info
}

// killedBy returns the signal that ended a process, 0 if it was none.
func killedBy(state *os.ProcessState) syscall.Signal {
	if state != nil {
		if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() {
			return ws.Signal()
		}
	}
	return 0
}

// describeExit says how a process ended.
func describeExit(state *os.ProcessState) string {
	if state == nil {
		return "it ended and its exit code is not known"
	}
	if signal := killedBy(state); signal != 0 {
		return fmt.Sprintf("it was killed by signal %d (%s)", int(signal), signal)
	}
	return fmt.Sprintf("it exited with code %d", state.ExitCode())
}

// fatalMarks are the prefixes of the lines that the Go runtime prints before it aborts a process, each with a plain
// description. A mark that ends in a space is followed by details.
var fatalMarks = [...]struct{ mark, words string }{
	{"fatal error: all goroutines are asleep - deadlock!", "deadlock: all goroutines are asleep"},
	{"fatal error: concurrent map", "concurrent use of a map"},
	{"fatal error: stack overflow", "stack overflow"},
	{"fatal error: runtime: out of memory", "out of memory"},
	{"fatal error: runtime: cannot allocate memory", "out of memory"},
	{"fatal error: out of memory", "out of memory"},
	{"fatal error: ", "fatal error of the Go runtime"},
	{"panic: ", "panic outside of a task's goroutine"},
	{"SIGSEGV: segmentation violation", "segmentation violation"},
}

// maxMark is more than the length of any mark.
const maxMark = 64

// lastMark returns the offset of the last line in text that begins with a mark, at or after from, or -1.
func lastMark(text []byte, from int) int {
	last := -1
	for at := max(from, 0); ; at++ {
		if (at == 0 || text[at-1] == '\n') && markOf(string(text[at:min(at+maxMark, len(text))])) >= 0 {
			last = at
		}
		next := bytes.IndexByte(text[at:], '\n')
		if next < 0 {
			return last
		}
		at += next
	}
}

// markOf returns the index of the first, most specific entry of fatalMarks that text begins with, or -1.
func markOf(text string) int {
	for i := range fatalMarks {
		if strings.HasPrefix(text, fatalMarks[i].mark) {
			return i
		}
	}
	return -1
}

// byRuntime reports whether the Go runtime has aborted a process: with code 2, or by SIGABRT if GOTRACEBACK is crash.
func byRuntime(state *os.ProcessState) bool {
	return killedBy(state) == syscall.SIGABRT || state != nil && state.ExitCode() == 2
}

// fatalHint describes the Go runtime's fatal error from the first line of its crash output, or returns "".
func fatalHint(words string) string {
	mark := markOf(words)
	if mark < 0 {
		return ""
	}
	m := fatalMarks[mark]
	line, _, _ := strings.Cut(words, "\n")
	if strings.HasSuffix(m.mark, " ") {
		return m.words + ": " + worker.Clip(strings.TrimSpace(strings.TrimPrefix(line, m.mark)), 400)
	}
	return m.words
}
