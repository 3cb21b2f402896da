package rest

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"

	"github.com/flink-go/flink-go/core"
)

// TaskManagers is GET /taskmanagers.
type TaskManagers struct {
	TaskManagers []TaskManager `json:"taskmanagers"`
}

// TaskManager is one TaskManager of the cluster.
type TaskManager struct {
	ID       core.ResourceID `json:"id"`
	Path     string          `json:"path"`
	DataPort int             `json:"dataPort"`
	JMXPort  int             `json:"jmxPort"` // always -1
	// LastHeartbeat is in ms since 1970, in spite of its name in JSON.
	LastHeartbeat       int64               `json:"timeSinceLastHeartbeat"`
	Slots               int                 `json:"slotsNumber"`
	FreeSlots           int                 `json:"freeSlots"`
	TotalResource       Resource            `json:"totalResource"`
	FreeResource        Resource            `json:"freeResource"`
	Hardware            Hardware            `json:"hardware"`
	MemoryConfiguration MemoryConfiguration `json:"memoryConfiguration"`
	// Draining and Drained are as in Drain. A draining TaskManager has no FreeSlots, because no job can get them.
	Draining bool `json:"draining,omitempty"`
	Drained  bool `json:"drained,omitempty"`
	// A Blocked TaskManager is used only as a last resort, until BlockedUntil in ms since 1970.
	Blocked       bool   `json:"blocked,omitempty"`
	BlockedReason string `json:"blockedReason,omitempty"`
	BlockedUntil  int64  `json:"blockedUntil,omitempty"`
}

// Resource is an amount of cores and memory; memory in MiB.
type Resource struct {
	CPUCores          float64            `json:"cpuCores"`
	TaskHeapMemory    int64              `json:"taskHeapMemory"`
	TaskOffHeapMemory int64              `json:"taskOffHeapMemory"`
	ManagedMemory     int64              `json:"managedMemory"`
	NetworkMemory     int64              `json:"networkMemory"`
	ExtendedResources map[string]float64 `json:"extendedResources"`
}

// Hardware is what a TaskManager's machine has; memory in bytes.
type Hardware struct {
	CPUCores       int   `json:"cpuCores"`
	PhysicalMemory int64 `json:"physicalMemory"`
	FreeMemory     int64 `json:"freeMemory"`
	ManagedMemory  int64 `json:"managedMemory"`
}

// MemoryConfiguration are Flink's parts of a worker's memory in bytes. A Go worker has one budget: it is shown as task
// heap and as the totals.
type MemoryConfiguration struct {
	FrameworkHeap      int64 `json:"frameworkHeap"`
	TaskHeap           int64 `json:"taskHeap"`
	FrameworkOffHeap   int64 `json:"frameworkOffHeap"`
	TaskOffHeap        int64 `json:"taskOffHeap"`
	NetworkMemory      int64 `json:"networkMemory"`
	ManagedMemory      int64 `json:"managedMemory"`
	JVMMetaspace       int64 `json:"jvmMetaspace"`
	JVMOverhead        int64 `json:"jvmOverhead"`
	TotalFlinkMemory   int64 `json:"totalFlinkMemory"`
	TotalProcessMemory int64 `json:"totalProcessMemory"`
}

// TaskManagerDetails is GET /taskmanagers/:taskmanagerid.
type TaskManagerDetails struct {
	TaskManager
	AllocatedSlots []AllocatedSlot    `json:"allocatedSlots"`
	Metrics        TaskManagerMetrics `json:"metrics"`
}

// AllocatedSlot is a slot that a job has.
type AllocatedSlot struct {
	JobID    core.JobID `json:"jobId"`
	Resource Resource   `json:"resource"`
}

// Workers is GET /taskmanagers/:taskmanagerid/workers.
type Workers struct {
	Workers []Worker `json:"workers"`
}

// Worker is the process that runs the tasks of a job on a TaskManager.
type Worker struct {
	Job     core.JobID   `json:"job"`
	JobName string       `json:"job-name"`
	Slots   int          `json:"slots"`
	Usage   *WorkerUsage `json:"usage"` // null: it has not told yet
	Tasks   []WorkerTask `json:"tasks"`
}

// WorkerUsage is what a worker takes of its machine; memory in bytes.
type WorkerUsage struct {
	CPUCores       float64 `json:"cpu-cores"`
	ResidentMemory int64   `json:"resident-memory"`
	HeapUsed       int64   `json:"heap-used"`
	HeapLimit      int64   `json:"heap-limit"`
	GCMillis       float64 `json:"gc-ms-per-second"` // of CPU that the collector takes
	Goroutines     int     `json:"goroutines"`
	OpenFiles      int     `json:"open-files"`
}

// WorkerTask is a subtask that a worker runs.
type WorkerTask struct {
	Vertex     core.VertexID       `json:"vertex"`
	VertexName string              `json:"vertex-name"`
	Subtask    int                 `json:"subtask"`
	Attempt    int                 `json:"attempt"`
	Status     core.ExecutionState `json:"status"`
}

// TaskManagerMetrics are Flink's numbers of a worker's virtual machine, as far as there are such numbers here.
type TaskManagerMetrics struct {
	HeapUsed                       int64              `json:"heapUsed"`
	HeapCommitted                  int64              `json:"heapCommitted"`
	HeapMax                        int64              `json:"heapMax"`
	NonHeapUsed                    int64              `json:"nonHeapUsed"`
	NonHeapCommitted               int64              `json:"nonHeapCommitted"`
	NonHeapMax                     int64              `json:"nonHeapMax"`
	DirectCount                    int64              `json:"directCount"`
	DirectUsed                     int64              `json:"directUsed"`
	DirectMax                      int64              `json:"directMax"`
	MappedCount                    int64              `json:"mappedCount"`
	MappedUsed                     int64              `json:"mappedUsed"`
	MappedMax                      int64              `json:"mappedMax"`
	ShuffleMemorySegmentsAvailable int64              `json:"nettyShuffleMemorySegmentsAvailable"`
	ShuffleMemorySegmentsUsed      int64              `json:"nettyShuffleMemorySegmentsUsed"`
	ShuffleMemorySegmentsTotal     int64              `json:"nettyShuffleMemorySegmentsTotal"`
	ShuffleMemoryAvailable         int64              `json:"nettyShuffleMemoryAvailable"`
	ShuffleMemoryUsed              int64              `json:"nettyShuffleMemoryUsed"`
	ShuffleMemoryTotal             int64              `json:"nettyShuffleMemoryTotal"`
	GarbageCollectors              []GarbageCollector `json:"garbageCollectors"`
}

// GarbageCollector is the work of one collector.
type GarbageCollector struct {
	Name  string `json:"name"`
	Count int64  `json:"count"`
	Time  int64  `json:"time"`
}

// Logs is GET /jobmanager/logs and /taskmanagers/:taskmanagerid/logs.
type Logs struct {
	Logs []LogFile `json:"logs"`
}

// LogFile is a file that /logs/:filename serves.
type LogFile struct {
	Name  string `json:"name"`
	Size  int64  `json:"size"`
	MTime int64  `json:"mtime"` // ms since 1970
}

// LogURL is GET /jobs/:jobid/jobmanager/log-url and its like of TaskManagers.
type LogURL struct {
	URL string `json:"url"`
}

// ThreadDump is GET .../thread-dump: goroutines here.
type ThreadDump struct {
	Threads []Thread `json:"threadInfos"`
}

// Thread is one goroutine, or several with the same stack.
type Thread struct {
	Name string `json:"threadName"`
	Info string `json:"stringifiedThreadInfo"`
}

// Jars is GET /jars: the uploaded programs.
type Jars struct {
	Address string `json:"address"`
	Files   []Jar  `json:"files"`
}

// Jar is an uploaded program.
type Jar struct {
	ID       string     `json:"id"`
	Name     string     `json:"name"`
	Uploaded int64      `json:"uploaded"` // ms since 1970
	Entry    []JarEntry `json:"entry"`
}

// JarEntry is a way to start a program; a Go binary has one.
type JarEntry struct {
	Name        string  `json:"name"`
	Description *string `json:"description"`
}

// JarUpload is the answer to POST /jars/upload.
type JarUpload struct {
	FileName string `json:"filename"` // its base name is the jar's id
	Status   string `json:"status"`
}

// JarRun is the body of POST /jars/:jarid/run and of /plan.
type JarRun struct {
	EntryClass  string            `json:"entryClass,omitempty"`
	Args        []string          `json:"programArgsList,omitempty"`
	ArgsText    string            `json:"programArgs,omitempty"` // one text, split as a shell does
	Parallelism Count             `json:"parallelism,omitempty"`
	JobID       *core.JobID       `json:"jobId,omitempty"`
	Settings    map[string]string `json:"flinkConfiguration,omitempty"`

	SavepointPath    string `json:"savepointPath,omitempty"` // of a savepoint or checkpoint to start from
	AllowNonRestored *bool  `json:"allowNonRestoredState,omitempty"`
	ClaimMode        string `json:"claimMode,omitempty"`   // NO_CLAIM (default) or CLAIM
	RestoreMode      string `json:"restoreMode,omitempty"` // the older name of ClaimMode
}

// JarRunResult is the answer to POST /jars/:jarid/run.
type JarRunResult struct {
	JobID core.JobID `json:"jobid"`
}

// SubmitRequest is the part "request" of POST /jobs: the names of the parts that follow.
type SubmitRequest struct {
	PlanFile  string   `json:"executionPlanFileName,omitempty"`
	GraphFile string   `json:"jobGraphFileName,omitempty"` // the key of Flink 1.x
	JarFiles  []string `json:"jobJarFileNames,omitempty"`
}

// Submitted is the answer to POST /jobs.
type Submitted struct {
	JobURL string `json:"jobUrl"`
}

// Count is a whole number that may be written as a JSON string too: Flink's dashboard does.
type Count int

// UnmarshalJSON reads 2 and "2"; an empty string is 0.
func (c *Count) UnmarshalJSON(b []byte) error {
	s := strings.Trim(string(b), `"`)
	if s == "" || s == "null" {
		*c = 0
		return nil
	}
	n, err := strconv.Atoi(s)
	if err != nil {
		return &json.UnmarshalTypeError{Value: "number " + string(b), Type: reflect.TypeFor[int]()}
	}
	*c = Count(n)
	return nil
}
