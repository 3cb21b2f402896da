package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/core"
)

// stopGrace is how long a process may take to shut down gracefully. Flink's scripts use the same value.
const stopGrace = 10 * time.Second

// LocalOptions describe a cluster of processes on this machine.
type LocalOptions struct {
	Conf         *conf.Config
	Command      []string // executable with the subcommands jobmanager and taskmanager
	Environ      []string // environment of the processes
	ConfigDir    string   // "" for none
	Defines      []string // -D settings of the processes
	JobManagers  int      // 0 means 1
	TaskManagers int
	Slots        int // per TaskManager; 0: as configured
}

// Local is a session cluster that runs in the background on this machine. Later commands find it through its state file
// in the pid directory.
type Local struct {
	JobManagers  []LocalJobManager `json:"jobmanagers"`
	TaskManagers []member          `json:"taskmanagers"`
	WorkDir      string            `json:"workdir"` // removed when the cluster stops; "" if the user configured one
	LogDir       string            `json:"logdir"`
	Slots        int               `json:"slots"` // total of all TaskManagers
	// Defines are the -D settings with which it was last started.
	Defines []string `json:"defines,omitempty"`
	// Halted says that Halt has ended its processes.
	Halted bool `json:"halted,omitempty"`
	// Ended says that the cluster was shut down for good, and that a JobManager has deleted its registry.
	Ended bool `json:"ended,omitempty"`
	// TasksOutlive says that Halt has left TaskManagers running that are not among these.
	TasksOutlive bool `json:"tasksOutlive,omitempty"`
	// Revived lists the crashed processes that StartLocal restarted: JobManager IDs, and "TaskManagers".
	Revived []string `json:"-"`
	// Kept is the directory of the checkpoints retained after the cluster has stopped, or "" if there are none.
	Kept string `json:"-"`
}

// LocalJobManager is a JobManager of a Local.
type LocalJobManager struct {
	member
	ID      string   `json:"id"`
	REST    string   `json:"rest"` // http://host:port
	RPC     string   `json:"rpc"`  // host:port
	Defines []string `json:"defines"`
	// Dirs are the directories that this JobManager creates inside user-configured directories.
	Dirs []string `json:"dirs,omitempty"`
}

// Runs reports whether the JobManager's process is alive.
func (j LocalJobManager) Runs() bool { return j.alive() }

// REST returns the comma-separated REST addresses of all JobManagers, in the form that rest.New accepts.
func (l *Local) REST() string {
	all := make([]string, len(l.JobManagers))
	for i, j := range l.JobManagers {
		all[i] = j.REST
	}
	return strings.Join(all, ",")
}

// names describes the cluster's JobManagers for error messages.
func (l *Local) names() string {
	all := make([]string, len(l.JobManagers))
	for i, j := range l.JobManagers {
		all[i] = fmt.Sprintf("JobManager %s at %s (pid %d)", j.ID, j.REST, j.PID)
	}
	return strings.Join(all, ", ")
}

// complete reports whether no process needs a restart.
func (l *Local) complete() bool {
	return l.JobManagersRun() == len(l.JobManagers) && l.Running() == len(l.TaskManagers) &&
		(l.Running() > 0 || l.Slots == 0)
}

// StartLocal starts a session cluster and returns when its processes are up; TaskManagers may still be registering. If
// an existing cluster has lost JobManagers or TaskManagers, it restarts those instead, and the jobs recover.
func StartLocal(ctx context.Context, o LocalOptions) (*Local, error) {
	pidDir := conf.EnvPidDir.Get(o.Conf)
	old, err := FindLocal(o.Conf)
	if err == nil && old.complete() {
		return nil, core.E("start cluster", core.AlreadyExists, "", fmt.Errorf(
			"a cluster runs already: %s; end it with flink-go cluster stop; a second one wants folders of its own (FLINK_PID_DIR, FLINK_LOG_DIR) and other ports (rest.port, jobmanager.rpc.port)", old.names()))
	}
	if core.KindOf(err) == core.PermissionDenied {
		return nil, err
	}
	if old != nil && old.canRevive() {
		if old.JobManagersRun() == 0 {
			old.Defines = o.Defines
		}
		// The state is saved even if revive fails, so that later commands find the processes that did start.
		err := old.revive(ctx, o)
		old.Halted, old.Ended = old.Halted && err != nil, old.Ended && err != nil
		if err := errors.Join(err, old.save(pidDir)); err != nil {
			return nil, err
		}
		return old, nil
	}
	if old != nil && old.Halted && !conf.HighAvailabilityStartEmpty.Get(o.Conf) {
		return nil, core.E("start cluster", core.Conflict, "", fmt.Errorf("the catalog and the jobs of the kept "+
			"cluster are in %s, which cannot be seen: bring it back, or begin without them with -D %s=true",
			old.WorkDir, conf.HighAvailabilityStartEmpty.Key))
	}
	l := &Local{Defines: o.Defines}
	if err := os.MkdirAll(pidDir, 0o700); err != nil {
		return nil, core.E("start cluster", core.Invalid, "", o.Conf.BadDir(conf.EnvPidDir, err))
	}
	if l.LogDir, err = makeLogDir(o.Conf); err != nil {
		return nil, err
	}
	if conf.ProcessWorkingDir.Get(o.Conf) == "" {
		dir, err := os.MkdirTemp(o.Conf.WorkingDir(), "flink-go-cluster-")
		if err != nil {
			return nil, core.E("start cluster", core.Invalid, "", o.Conf.BadWorkingDir(err))
		}
		l.WorkDir = dir
	}
	if err := l.start(ctx, o); err != nil {
		_ = l.end() // the start error is the one to report
		return nil, err
	}
	if err := l.save(pidDir); err != nil {
		_ = l.end() // the save error is the one to report
		return nil, err
	}
	return l, nil
}

func (l *Local) start(ctx context.Context, o LocalOptions) error {
	plan, err := l.planJobManagers(o)
	if err != nil {
		return err
	}
	if err := l.startJobManagers(ctx, o, plan); err != nil {
		return err
	}
	return l.startTaskManagers(ctx, o)
}

// planJobManagers assigns the JobManagers' addresses in advance, because each needs the addresses of its peers.
func (l *Local) planJobManagers(o LocalOptions) ([]LocalJobManager, error) {
	n := max(o.JobManagers, 1)
	if o.Conf.HighlyAvailable() {
		if n > 1 {
			return nil, core.E("start cluster", core.Conflict, "", fmt.Errorf(
				"%s names the JobManagers of a cluster: start each of them where it belongs with flink-go jobmanager, or leave the key out to have %d on this machine", conf.RaftPeers.Key, n))
		}
		return make([]LocalJobManager, 1), nil // a single JobManager, as configured
	}
	plan := make([]LocalJobManager, n)
	for i := range plan {
		plan[i].ID = fmt.Sprintf("jm%d", i+1)
		plan[i].Defines = []string{define(conf.JobManagerResourceID.Key, plan[i].ID)}
	}
	if l.WorkDir == "" && (n > 1 || conf.RaftDir.Get(o.Conf) == "") {
		for i := range plan {
			plan[i].Dirs = []string{filepath.Join(o.Conf.WorkingDir(), "jm_"+fileName(plan[i].ID))}
		}
	}
	if n == 1 {
		return plan, nil
	}
	if all := conf.RaftDir.Get(o.Conf); all != "" {
		for i := range plan {
			dir := filepath.Join(all, plan[i].ID)
			plan[i].Defines = append(plan[i].Defines, define(conf.RaftDir.Key, dir))
			plan[i].Dirs = append(plan[i].Dirs, dir)
		}
	}
	more, err := l.planMembers(o.Conf, plan)
	if err != nil {
		return nil, err
	}
	for i := range plan {
		plan[i].Defines = slices.Concat(plan[i].Defines, more, []string{define(conf.RaftID.Key, plan[i].ID)})
	}
	return plan, nil
}

// planMembers returns the settings that all JobManagers of a highly available cluster share.
func (l *Local) planMembers(c *conf.Config, plan []LocalJobManager) ([]string, error) {
	peers, err := planPeers(c, plan)
	if err != nil {
		return nil, err
	}
	for i := range plan {
		plan[i].Defines = append(plan[i].Defines, define(conf.RestBindPort.Key, strconv.Itoa(peers[i].REST)))
	}
	all := []string{define(conf.HighAvailabilityType.Key, "raft"), define(conf.RaftPeers.Key, conf.RaftPeers.Type.Format(peers))}
	if conf.RestAuthType.Get(c) == "token" && conf.RestAuthTokenFile.Get(c) == "" {
		path := filepath.Join(c.WorkingDir(), tokenFile)
		if l.WorkDir != "" {
			path = filepath.Join(l.WorkDir, tokenFile)
		}
		if err := MakeToken(path); err != nil {
			return nil, err
		}
		all = append(all, define(conf.RestAuthTokenFile.Key, path))
	}
	return all, nil
}

// peersFile lists the addresses of all JobManagers. It is in the first JobManager's persistent directory.
const peersFile = "peers"

// planPeers chooses the addresses of several JobManagers. If their cluster ran before and was never stopped, it reuses
// the old addresses, because the members look for each other there. Otherwise it picks free ports.
func planPeers(c *conf.Config, plan []LocalJobManager) ([]conf.Peer, error) {
	fail := func(kind core.Kind, err error) ([]conf.Peer, error) {
		return nil, core.E("start cluster", kind, "", err)
	}
	kept := ""
	if dirs := plan[0].Dirs; len(dirs) > 0 {
		kept = filepath.Join(dirs[len(dirs)-1], peersFile)
		b, err := os.ReadFile(kept)
		if err == nil {
			peers, err := conf.RaftPeers.Type.Parse(string(b))
			if err != nil {
				return fail(core.Invalid, fmt.Errorf("%s: %w", kept, err))
			}
			if len(peers) != len(plan) {
				return fail(core.Conflict, fmt.Errorf("%s has what a cluster of %d JobManagers has kept: start as many, and end it with flink-go cluster stop if it is not wanted any more", filepath.Dir(kept), len(peers)))
			}
			return peers, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return fail(core.Invalid, err)
		}
	}
	peers, err := newPeers(c, plan)
	if err != nil {
		return nil, err
	}
	if kept != "" {
		if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o700), writePrivate(kept, []byte(conf.RaftPeers.Type.Format(peers)))); err != nil {
			return fail(core.Invalid, err)
		}
	}
	return peers, nil
}

// startJobManagers starts the JobManagers of plan concurrently and returns when they are up.
func (l *Local) startJobManagers(ctx context.Context, o LocalOptions, plan []LocalJobManager) error {
	var errs []error
	for i, out := range startAll(ctx, len(plan), func(i int) spawn {
		s := l.spawn(o, "jobmanager", "standalonesession", l.number(plan[i].ID, i), conf.WebLogPath.Key)
		s.defines = append(s.defines, plan[i].Defines...)
		return s
	}) {
		if out.err != nil {
			errs = append(errs, out.err)
			continue
		}
		j := plan[i]
		j.member, j.REST, j.RPC = memberOf(out.p.ready.PID), out.p.ready.REST, out.p.ready.RPC
		if j.ID == "" {
			j.ID = out.p.ready.Member
		}
		if at := l.jobManager(j.ID); at >= 0 {
			l.JobManagers[at] = j
		} else {
			l.JobManagers = append(l.JobManagers, j)
		}
	}
	return errors.Join(errs...)
}

// jobManager is the index of a JobManager, -1 if there is none with that id.
func (l *Local) jobManager(id string) int {
	return slices.IndexFunc(l.JobManagers, func(j LocalJobManager) bool { return j.ID == id })
}

// number returns the number that a JobManager has in the names of its log files.
func (l *Local) number(id string, otherwise int) int {
	if at := l.jobManager(id); at >= 0 {
		return at + 1
	}
	return otherwise + 1
}

// canRevive reports whether the data that crashed JobManagers need for recovery may still exist.
func (l *Local) canRevive() bool {
	if len(l.JobManagers) == 0 || l.WorkDir == "" {
		return len(l.JobManagers) > 0
	}
	_, err := os.Stat(l.WorkDir)
	return err == nil || !l.Halted && !errors.Is(err, fs.ErrNotExist) // A kept cluster has a refusal of its own.
}

// revive restarts the crashed JobManagers at their old addresses, and the crashed TaskManagers. l records the
// started processes even after an error.
func (l *Local) revive(ctx context.Context, o LocalOptions) error {
	if err := l.announceHalt(o.Conf); err != nil {
		return core.E("start cluster", core.Invalid, "", o.Conf.BadWorkingDir(err))
	}
	var plan []LocalJobManager
	for _, j := range l.JobManagers {
		if j.alive() {
			continue
		}
		_, rpcPort, err := net.SplitHostPort(j.RPC)
		if err != nil {
			return core.E("start cluster", core.Internal, j.RPC, err)
		}
		restPort := j.REST[strings.LastIndexByte(j.REST, ':')+1:]
		j.Defines = append(slices.Clone(j.Defines), define(conf.JobManagerRPCPort.Key, rpcPort), define(conf.RestBindPort.Key, restPort))
		plan = append(plan, j)
		l.Revived = append(l.Revived, j.ID)
	}
	if err := l.startJobManagers(ctx, o, plan); err != nil {
		return err
	}
	switch l.Running() {
	case 0:
		l.TaskManagers = nil
	case len(l.TaskManagers):
		return nil
	default: // The new ones are like those that are left.
		o.TaskManagers, o.Slots = len(l.TaskManagers), l.Slots/len(l.TaskManagers)
	}
	l.Revived = append(l.Revived, "TaskManagers")
	return l.startTaskManagers(ctx, o)
}

// startTaskManagers starts the TaskManagers that do not run, all at once, and returns when they are up.
func (l *Local) startTaskManagers(ctx context.Context, o LocalOptions) error {
	slots := conf.TaskManagerNumberOfTaskSlots.Get(o.Conf)
	if o.Slots > 0 {
		slots = o.Slots
	}
	l.Slots = slots * o.TaskManagers
	host, port, err := net.SplitHostPort(l.JobManagers[0].RPC)
	if err != nil {
		return core.E("start cluster", core.Internal, l.JobManagers[0].RPC, err)
	}
	var where []string
	for _, d := range l.JobManagers[0].Defines {
		if strings.HasPrefix(d, conf.HighAvailabilityType.Key+"=") || strings.HasPrefix(d, conf.RaftPeers.Key+"=") {
			where = append(where, d)
		}
	}
	if len(where) == 0 {
		where = []string{define(conf.JobManagerRPCAddress.Key, host), define(conf.JobManagerRPCPort.Key, port)}
	}
	var missing []int
	for i := range o.TaskManagers {
		if i >= len(l.TaskManagers) || !l.TaskManagers[i].alive() {
			missing = append(missing, i)
		}
	}
	var errs []error
	for i, out := range startAll(ctx, len(missing), func(i int) spawn {
		s := l.spawn(o, "taskmanager", "taskexecutor", missing[i]+1, conf.TaskManagerLogPath.Key)
		s.defines = slices.Concat(s.defines, where, []string{define(conf.TaskManagerNumberOfTaskSlots.Key, strconv.Itoa(slots))})
		return s
	}) {
		switch {
		case out.err != nil:
			errs = append(errs, out.err)
		case missing[i] < len(l.TaskManagers):
			l.TaskManagers[missing[i]] = memberOf(out.p.ready.PID)
		default:
			l.TaskManagers = append(l.TaskManagers, memberOf(out.p.ready.PID))
		}
	}
	return errors.Join(errs...)
}

// started is the result of starting a process.
type started struct {
	p   *spawned
	err error
}

// startAll starts n processes at the same time and returns when each is up or has failed.
func startAll(ctx context.Context, n int, describe func(i int) spawn) []started {
	all := make([]started, n)
	var wg sync.WaitGroup
	for i := range all {
		s := describe(i)
		wg.Go(func() { all[i].p, all[i].err = s.start(ctx) })
	}
	wg.Wait()
	return all
}

// spawn describes the nth process of a kind. daemon is Flink's name for that kind, used in log file names.
func (l *Local) spawn(o LocalOptions, verb, daemon string, n int, logKey string) spawn {
	host, _ := os.Hostname() // for a file name only
	base := filepath.Join(l.LogDir, fmt.Sprintf("flink-%s-%s-%d-%s", ident(), daemon, n, host))
	s := spawn{command: slices.Concat(o.Command, []string{verb}), environ: o.Environ, out: base + ".out"}
	if o.ConfigDir != "" {
		s.args = append(s.args, "--configDir", o.ConfigDir)
	}
	if l.WorkDir != "" {
		s.defines = append(s.defines, define(conf.ProcessWorkingDir.Key, l.WorkDir))
	}
	s.defines = append(s.defines, define(logKey, base+".log"))
	s.defines = append(s.defines, o.Defines...)
	return s
}

func define(key, value string) string { return key + "=" + value }

// FindLocal returns the session cluster that was started on this machine. The error has kind NotFound if there is none.
// It has kind PermissionDenied if another user could have written the state file, which must be trustworthy because it
// names processes to kill and directories to remove.
func FindLocal(c *conf.Config) (*Local, error) {
	path := stateFile(conf.EnvPidDir.Get(c))
	b, err := readPrivate(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, core.E("find cluster", core.NotFound, "", errors.New("no cluster was started on this machine"))
	case core.KindOf(err) == core.PermissionDenied:
		return nil, core.E("find cluster", core.PermissionDenied, "", fmt.Errorf("%w; remove it, or choose another folder for pid files with FLINK_PID_DIR", err))
	case err != nil:
		return nil, core.E("find cluster", core.Invalid, "", err)
	}
	l := &Local{}
	if err := json.Unmarshal(b, l); err != nil {
		return nil, core.E("find cluster", core.Invalid, "", fmt.Errorf("%s: %w", path, err))
	}
	if l.JobManagersRun() == 0 && l.Running() == 0 {
		text := "the cluster that was started on this machine has ended"
		if l.canRevive() {
			text += ": flink-go cluster start starts it again with its jobs, flink-go cluster stop removes them"
		}
		return l, core.E("find cluster", core.NotFound, "", errors.New(text))
	}
	return l, nil
}

// Running counts the TaskManagers that are alive.
func (l *Local) Running() int { return len(l.Alive()) }

// Alive returns the process ids of the TaskManagers that are alive.
func (l *Local) Alive() []int {
	pids := []int{}
	for _, tm := range l.TaskManagers {
		if tm.alive() {
			pids = append(pids, tm.PID)
		}
	}
	return pids
}

// JobManagersRun counts the JobManagers that are alive.
func (l *Local) JobManagersRun() int {
	n := 0
	for _, j := range l.JobManagers {
		if j.alive() {
			n++
		}
	}
	return n
}

// StopLocal stops the cluster that FindLocal finds and removes its files, even if the cluster has crashed.
func StopLocal(c *conf.Config) (*Local, error) {
	l, err := FindLocal(c)
	if l == nil {
		return nil, err
	}
	ended := l.end()
	return l, errors.Join(err, ended, removeFiles(conf.EnvPidDir.Get(c)))
}

// Halt ends the processes, and keeps all that StartLocal needs to continue with the jobs and the catalog. JobManagers
// go first, so that no job fails for the loss of its TaskManagers.
func (l *Local) Halt(c *conf.Config) error {
	var jobManagers []member
	for _, j := range l.JobManagers {
		jobManagers = append(jobManagers, j.member)
	}
	l.Halted = true
	return errors.Join(l.save(conf.EnvPidDir.Get(c)), endAll(jobManagers), endAll(l.TaskManagers))
}

// noteEnded tells later commands that this process deletes its registry on purpose, if it is a JobManager of the local
// cluster. They would otherwise take the missing directory for an unmounted disk.
func noteEnded(c *conf.Config) error {
	l, _ := FindLocal(c) // A JobManager that was started in another way finds none.
	if l == nil || !slices.ContainsFunc(l.JobManagers, func(j LocalJobManager) bool { return j.PID == os.Getpid() }) {
		return nil
	}
	l.Ended = true
	return l.save(conf.EnvPidDir.Get(c))
}

// Forget removes the JobManagers' data from user-configured directories, after StopLocal. A JobManager leaves that data
// behind if it was killed or could not commit the cluster shutdown. New JobManagers on other ports would read it and
// wait forever for the old peers.
func (l *Local) Forget() error {
	var errs []error
	for _, j := range l.JobManagers {
		for _, dir := range j.Dirs {
			if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
				continue
			}
			lock, err := lockDir(dir) // fails if another process has started to use it
			if err != nil {
				errs = append(errs, core.E("remove what JobManager keeps", core.KindOf(err), j.ID, err))
				continue
			}
			errs = append(errs, os.RemoveAll(dir), lock.Close())
		}
	}
	return errors.Join(errs...)
}

func (l *Local) end() error {
	members := slices.Clone(l.TaskManagers)
	for _, j := range l.JobManagers {
		members = append(members, j.member)
	}
	err := endAll(members)
	if l.WorkDir != "" {
		var removed error
		for range sweepTries { // the workers of a killed TaskManager may still write for a moment
			if l.Kept, removed = removeExceptCheckpoints(l.WorkDir); removed == nil {
				break
			}
			<-time.After(sweepPause)
		}
		err = errors.Join(err, removed)
	}
	return err
}

// save writes the state file that FindLocal reads, and pid files like those of Flink's scripts.
func (l *Local) save(pidDir string) error {
	b, err := json.Marshal(l)
	if err != nil {
		return core.E("remember cluster", core.Internal, "", err)
	}
	var jms, tms strings.Builder
	for _, jm := range l.JobManagers {
		fmt.Fprintln(&jms, jm.PID)
	}
	for _, tm := range l.TaskManagers {
		fmt.Fprintln(&tms, tm.PID)
	}
	files := map[string]string{
		stateFile(pidDir):                    string(b),
		pidFile(pidDir, "standalonesession"): jms.String(),
		pidFile(pidDir, "taskexecutor"):      tms.String(),
	}
	for path, content := range files {
		if err := writePrivate(path, []byte(content)); err != nil {
			return core.E("remember cluster", core.Invalid, "", err)
		}
	}
	return nil
}

func removeFiles(pidDir string) error {
	var errs []error
	for _, path := range []string{stateFile(pidDir), pidFile(pidDir, "standalonesession"), pidFile(pidDir, "taskexecutor")} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func stateFile(pidDir string) string { return filepath.Join(pidDir, "flink-"+ident()+"-cluster.json") }

func pidFile(pidDir, daemon string) string {
	return filepath.Join(pidDir, "flink-"+ident()+"-"+daemon+".pid")
}

// ident returns FLINK_IDENT_STRING or the user's name. File names include it so that users do not collide.
func ident() string {
	if s := os.Getenv("FLINK_IDENT_STRING"); s != "" {
		return s
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return strconv.Itoa(os.Getuid())
}

// LogDir returns the log directory of processes that run in the background.
func LogDir(c *conf.Config) string {
	if dir := conf.EnvLogDir.Get(c); dir != "" {
		return dir
	}
	return filepath.Join(os.TempDir(), "flink-go-"+ident()+"-log")
}

// makeLogDir creates LogDir. The default directory has a predictable name, so it must be private to this user.
func makeLogDir(c *conf.Config) (string, error) {
	dir := LogDir(c)
	if conf.EnvLogDir.Get(c) == "" {
		return dir, makePrivateDir("make folder of logs", dir, conf.EnvLogDir.Key)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return dir, core.E("make folder of logs", core.Invalid, "", c.BadDir(conf.EnvLogDir, err))
	}
	return dir, nil
}
