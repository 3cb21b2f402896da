package worker

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/graph"
	"github.com/flink-go/flink-go/internal/engine/heapguard"
	"github.com/flink-go/flink-go/internal/sys/hugeheap"
	"github.com/flink-go/flink-go/internal/transport/rawio"
	"github.com/flink-go/flink-go/rpc"
	pb "github.com/flink-go/flink-go/rpc/proto"
	"github.com/flink-go/flink-go/runtime/checkpoint/storage"
	"github.com/flink-go/flink-go/runtime/registry"
)

// Descriptors that a worker inherits.
const (
	controlFD  = 3 // unix socket to the TaskManager
	listenerFD = 4 // TCP listener for other workers
)

// Exit codes of a worker.
const (
	exitOK       = 0
	exitProtocol = 70 // the TaskManager violated the protocol, or no TaskManager started this process
	exitRefused  = 71 // the graph differs from the submitted one or could not be built; see WorkerFailed
	exitOrphaned = 72 // the TaskManager is gone
)

// stopGrace is how long tasks may take to end when the worker is stopped. The TaskManager waits a little longer.
const stopGrace = 4 * time.Second

// LocalDirEnv is the environment variable in which a TaskManager passes the directory for local copies of checkpoints.
const LocalDirEnv = "FLINKGO_LOCAL_DIR"

// Resources are the dependencies that the job's program injects, so that other binaries need not link them.
type Resources struct {
	OpenStateDisk OpenStateDisk     // needed by jobs with state on disk
	Storage       *storage.Registry // opens checkpoint folders; nil supports only local files
}

// RunChild runs this process as the worker of the compiled job, until the TaskManager stops it or disappears. It
// returns the exit code. The caller must exit at once, without waiting for goroutines that still run.
func RunChild(ctx context.Context, compiled *graph.Compiled, resources Resources, log *slog.Logger) int {
	conn, err := controlConn()
	if err != nil {
		log.Error("this process was not started by a TaskManager", keyCause, err)
		return exitProtocol
	}
	defer conn.Close()
	listener, err := dataListener()
	if err != nil {
		log.Error("no data listener was handed over", keyCause, err)
		return exitProtocol
	}
	// A SIGHUP for the TaskManager also arrives here if it is sent to a whole service, or by the name of the program.
	// Unlike signal.Ignore, this leaves the handlers and the child processes of the job as they are.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	limitStack()
	tuner := tuneGC()
	if tuner != nil {
		defer tuner.Stop()
	}
	return serve(ctx, conn, listener, compiled, resources, stopGrace, log, runTask, tuner)
}

// RefuseChild tells the TaskManager why this process cannot run as a worker, for example because its graph is invalid.
// It returns the exit code.
func RefuseChild(cause error) int {
	conn, err := controlConn()
	if err != nil {
		return exitProtocol
	}
	defer conn.Close()
	return refuse(conn, cause)
}

func refuse(conn net.Conn, cause error) int {
	_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
	b, err := appendFrame(nil, &pb.FromWorker{Message: &pb.FromWorker_Failed{Failed: &pb.WorkerFailed{Cause: ErrorInfo(cause)}}})
	if err == nil {
		_, err = conn.Write(b)
	}
	if err != nil {
		return exitOrphaned
	}
	return exitRefused
}

func controlConn() (net.Conn, error) {
	f := os.NewFile(controlFD, "control socket")
	if f == nil {
		return nil, errors.New("descriptor 3 is not open")
	}
	defer f.Close() // FileConn has its own duplicate, which children of this process do not inherit
	conn, err := net.FileConn(f)
	return rawio.Conn(conn), err
}

func dataListener() (net.Listener, error) {
	f := os.NewFile(listenerFD, "data listener")
	if f == nil {
		return nil, errors.New("descriptor 4 is not open")
	}
	defer f.Close()
	return net.FileListener(f)
}

// limitStack lowers the stack limit, so that runaway recursion ends in a stack overflow that names the functions. With
// Go's default of 1 GB, the worker could run out of memory without a trace, or seem dead while the runtime copies the
// growing stack.
func limitStack() {
	debug.SetMaxStack(int(min(max(debug.SetMemoryLimit(-1)/8, minMaxStack), maxStack)))
}

const (
	minMaxStack = 32 << 20
	maxStack    = 128 << 20
)

// largeHeap is the live heap from which a worker asks for huge pages. Reserving their addresses takes 3 MiB.
const largeHeap = DefaultGCRoom / 2

// reserveHugePages leaves the next part of the heap with small pages, because it may only ever hold garbage.
var reserveHugePages = sync.OnceFunc(func() { hugeheap.Reserve(DefaultGCRoom, 0) })

// tuneGC starts the tuner unless the user has set GOGC.
func tuneGC() *GCTuner {
	if os.Getenv("GOGC") != "" {
		reserveHugePages()
		return nil
	}
	return startGCTuner(0, runtimeCPU{}, true)
}

// server is the child's side of the control socket.
type server struct {
	conn   net.Conn
	frames *bufio.Reader
	sender *Sender
	host   *Host
	guard  *heapguard.Guard // nil without a memory limit
	tuner  *GCTuner         // nil if the user has set GOGC
	calls  calls
	grace  time.Duration // how long tasks may take to end when the worker is stopped
	log    *slog.Logger

	resting      sync.Mutex
	restingSince int64 // in Unix milliseconds; 0 unless the worker rests
	lastRest     int64 // keeps the times of rests distinct
}

// TaskState implements Events.
func (s *server) TaskState(m *pb.TaskState) {
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_State{State: m}})
}

// OperatorEvent implements Events.
func (s *server) OperatorEvent(m *pb.OperatorEvent) {
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Event{Event: m}})
}

// Checkpoint implements Events.
func (s *server) Checkpoint(m *pb.CheckpointReport) {
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Checkpoint{Checkpoint: m}})
}

func serve(ctx context.Context, conn net.Conn, listener net.Listener, compiled *graph.Compiled, resources Resources,
	grace time.Duration, log *slog.Logger, start startTask, tuner *GCTuner,
) int {
	s := &server{conn: conn, frames: bufio.NewReaderSize(conn, 16<<10), grace: grace, log: log, tuner: tuner}
	first := new(pb.ToWorker)
	if err := ReadFrame(s.frames, first); err != nil {
		return s.readFailed(err)
	}
	hello := first.GetStart()
	if hello == nil {
		log.Error("the first frame of the TaskManager is not a start", "frame", fmt.Sprintf("%T", first.GetMessage()))
		return exitProtocol
	}
	var submitted graph.JobGraph
	if err := json.Unmarshal(hello.GetJobGraph(), &submitted); err != nil {
		return refuse(conn, core.E("start worker", core.Invalid, "", fmt.Errorf("reading the submitted job graph: %w", err)))
	}
	s.sender = NewSender(conn, func(err error) {
		// Try to report the error. If the TaskManager is gone, the read loop notices that too.
		log.Debug("writing to the TaskManager", keyCause, err)
		refuse(conn, err)
		_ = conn.Close()
	})
	s.calls.send = func(m *pb.WorkerCall) { s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Call{Call: m}}) }
	host, err := newHost(HostConfig{
		Submitted:     &submitted,
		Compiled:      compiled,
		Listener:      listener,
		DataAddress:   hello.GetDataAddress(),
		Secret:        hello.GetDataSecret(),
		Settings:      hello.GetConfig(),
		Slots:         int(hello.GetSlots()),
		OpenStateDisk: resources.OpenStateDisk,
		Storage:       resources.Storage,
		LocalDir:      os.Getenv(LocalDirEnv),
		Registry:      registry.NewClient(rpc.NewConnectors(&s.calls), "taskmanager"),
		Events:        s,
		Log:           log,
	}, start)
	if err != nil {
		s.fail(err)
		return exitRefused
	}
	s.host, s.guard = host, host.guard(s.announceHolder)
	warmHeap(hello.GetWarmHeapBytes())
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Ready{Ready: &pb.WorkerReady{}}})
	ctx, end := context.WithCancel(ctx)
	defer end()
	if s.guard != nil {
		go func() { // ends with ctx
			if err := s.guard.Run(ctx); err != nil {
				s.fail(core.E("worker of job", core.UserCode, submitted.ID.String(), err))
				end()
			}
		}()
	}
	stopReading := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })
	defer stopReading()
	return s.loop(ctx)
}

// announceHolder tells the TaskManager what to report if the worker is killed at its memory limit.
func (s *server) announceHolder(description string) {
	holder := &pb.WorkerMemoryHolder{Description: description}
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_MemoryHolder{MemoryHolder: holder}})
}

// fail tells the TaskManager why the worker is about to exit.
func (s *server) fail(cause error) {
	_ = s.conn.SetWriteDeadline(time.Now().Add(time.Second))
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Failed{Failed: &pb.WorkerFailed{Cause: ErrorInfo(cause)}}})
	s.sender.Close()
}

// loop serves requests until the worker is stopped or its TaskManager is gone. In the second case it skips all cleanup,
// because an orphaned worker must have no further side effects.
func (s *server) loop(ctx context.Context) int {
	for {
		m := new(pb.ToWorker)
		if err := ReadFrame(s.frames, m); err != nil {
			return s.readFailed(err)
		}
		if m.GetReport() == nil && m.GetAnswer() == nil {
			s.stir()
		}
		if l := m.GetLimits(); l != nil {
			setLimits(l)
			if s.guard != nil && l.GetMemoryBytes() > 0 {
				s.guard.SetLimit(l.GetMemoryBytes())
			}
			s.host.Resize(int(l.GetSlots()))
		}
		switch m := m.GetMessage().(type) {
		case *pb.ToWorker_Deploy:
			s.host.Deploy(m.Deploy)
		case *pb.ToWorker_Cancel:
			s.host.Cancel(m.Cancel.GetAttempts())
		case *pb.ToWorker_Events:
			s.host.Deliver(m.Events.GetEvents())
		case *pb.ToWorker_Checkpoint:
			s.host.Checkpoint(m.Checkpoint)
		case *pb.ToWorker_Report:
			s.report(m.Report)
		case *pb.ToWorker_Stacks:
			s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Stacks{Stacks: &pb.WorkerStacks{Dump: Stacks()}}})
		case *pb.ToWorker_Inspect:
			go s.inspect(ctx, m.Inspect) // ends in bounded time, or with the process
		case *pb.ToWorker_Answer:
			s.calls.answer(m.Answer)
		case *pb.ToWorker_Stop:
			if m.Stop.GetOver() {
				s.host.JobOver()
			}
			return s.stop()
		default:
			s.log.Error("the TaskManager sent a frame that is not known", "frame", fmt.Sprintf("%T", m))
			return exitProtocol
		}
	}
}

func (s *server) inspect(ctx context.Context, m *pb.WorkerInspection) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*maxInspection, errors.New("others are first"))
	defer cancel()
	answer := &pb.WorkerInspected{Id: m.GetId()}
	var err error
	answer.Response, err = s.host.Inspect(ctx, m.GetRequest())
	answer.Cause = ErrorInfo(err)
	s.sender.Send(&pb.FromWorker{Message: &pb.FromWorker_Inspected{Inspected: answer}})
}

// stop shuts the worker down gracefully. It returns early if the TaskManager dies meanwhile.
func (s *server) stop() int {
	ctx, cancel := context.WithTimeoutCause(context.Background(), s.grace, errors.New("time is over"))
	defer cancel()
	orphaned := make(chan struct{})
	go func() { // ends with the process, or when the socket closes
		for m := new(pb.ToWorker); ReadFrame(s.frames, m) == nil; m = new(pb.ToWorker) {
			if a := m.GetAnswer(); a != nil {
				s.calls.answer(a) // Tasks that are shutting down may still make calls, for example to unregister.
			}
		}
		close(orphaned) // Close this before cancel, so that stop sees why Close was interrupted.
		cancel()
	}()
	err := s.host.Close(ctx)
	select {
	case <-orphaned:
		return exitOrphaned
	default:
	}
	if err != nil {
		s.log.Warn("stopping the worker", keyCause, err)
	}
	_ = s.conn.SetWriteDeadline(time.Now().Add(time.Second))
	s.sender.Close()
	return exitOK
}

func (s *server) readFailed(err error) int {
	if errors.Is(err, ErrFrame) {
		s.log.Error("reading from the TaskManager", keyCause, err)
		return exitProtocol
	}
	return exitOrphaned
}
