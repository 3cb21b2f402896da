// Package workerlogs reads the output of a job's workers from the TaskManagers, and merges it by time. It has no state,
// and any goroutine may use it.
package workerlogs

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	pb "github.com/flink-go/flink-go/rpc/proto"
)

const (
	// PageBytes are read for one page from all files together.
	PageBytes     = 1 << 20
	leastLogBytes = 16 << 10
	logTimeout    = 5 * time.Second
	// An unfinished last line is held back until the job ends or its file has not changed for so long.
	lineTimeout = 2 * time.Second
)

// workerLog is one output stream of one worker. The TaskManager writes worker-<job>-<n>.out and .err, and moves a full
// file to the same name with ".1" (runtime/taskexecutor/process).
type workerLog struct {
	key              uint64 // in cursors
	worker, stream   string
	tm               *pb.TaskManagerInfo
	current, rotated *pb.LogFile // either may be nil

	at    logPosition
	lines []timedLine
	more  bool // the file continues after lines
}

// logPosition is how far a workerLog was read. If the rotated file is no longer the same, offset is now within that one.
type logPosition struct{ rotatedAt, offset int64 }

type timedLine struct {
	rest.LogLine
	time int64
	end  int64 // offset
}

// TaskExecutor is what a Reader asks of a TaskManager.
type TaskExecutor interface {
	ListLogs(ctx context.Context, in *pb.ListLogsRequest) (*pb.ListLogsResponse, error)
	ReadLog(ctx context.Context, in *pb.ReadLogRequest, chunk func([]byte) error) error
}

// Reader reaches the TaskManagers.
type Reader struct {
	Connect func(*pb.TaskManagerInfo) TaskExecutor
	Now     func() time.Time
}

// Cursor is how far each file was read.
type Cursor map[uint64]logPosition

// Query asks for a page.
type Query struct {
	Job    core.JobID
	Stream string // "": both
	Tail   int    // above 0: about so many last bytes of each file
	Cursor Cursor // Read advances it
	Ended  func() bool
}

// Read returns the next page. found tells whether any TaskManager has a file of the job.
func (r Reader) Read(ctx context.Context, all []*pb.TaskManagerInfo, q Query) (page rest.JobLog, found bool) {
	cursor := q.Cursor
	logs, unreachable := r.workerLogs(ctx, all, q.Job, q.Stream)
	if len(unreachable) == 0 { // then a file that is not listed has been removed
		maps.DeleteFunc(cursor, func(key uint64, _ logPosition) bool {
			return !slices.ContainsFunc(logs, func(l *workerLog) bool { return l.key == key })
		})
	}
	limit, failed := max(PageBytes/int64(max(len(logs), 1)), leastLogBytes), make([]error, len(logs))
	var reading sync.WaitGroup
	for i, l := range logs {
		l.at = cursor[l.key]
		reading.Go(func() { failed[i] = r.readLines(ctx, l, limit, int64(q.Tail), q.Ended) })
	}
	reading.Wait()
	page = mergeLogs(logs)
	for i, l := range logs {
		cursor[l.key] = l.at
		if failed[i] != nil && !slices.Contains(unreachable, l.tm.GetResourceId()) {
			unreachable = append(unreachable, l.tm.GetResourceId())
		}
	}
	page.Cursor, page.Unreachable = formatLogCursor(cursor), unreachable
	return page, len(logs) > 0
}

// workerLogs lists the output files of a job, once each although TaskManagers may share a directory.
func (r Reader) workerLogs(
	ctx context.Context, all []*pb.TaskManagerInfo, job core.JobID, only string,
) (logs []*workerLog, unreachable []string) {
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	lists := make([]*pb.ListLogsResponse, len(all))
	var listing sync.WaitGroup
	for i, tm := range all {
		listing.Go(func() { lists[i], _ = r.Connect(tm).ListLogs(ctx, &pb.ListLogsRequest{}) }) // nil: unreachable
	}
	listing.Wait()
	seen, unreachable := map[string]bool{}, []string{}
	for i, tm := range all {
		directory := cmp.Or(lists[i].GetDirectory(), tm.GetResourceId())
		if lists[i] == nil {
			unreachable = append(unreachable, tm.GetResourceId())
		}
		if seen[directory] {
			continue
		}
		seen[directory] = true
		byName := map[string]*workerLog{}
		for _, f := range lists[i].GetFiles() {
			name, ok := strings.CutPrefix(f.GetName(), "worker-"+job.String()+"-")
			name, rotated := strings.CutSuffix(name, ".1")
			number, suffix, _ := strings.Cut(name, ".")
			stream := map[string]string{"out": rest.Stdout, "err": rest.Stderr}[suffix]
			if !ok || stream == "" || only != "" && only != stream {
				continue
			}
			l := byName[name]
			if l == nil {
				key := fnv.New64a()
				key.Write([]byte(directory + "/" + name))
				host, _, _ := strings.Cut(directory, ":")
				l = &workerLog{key: key.Sum64() >> 24, worker: host + "/" + number, stream: stream, tm: tm}
				byName[name], logs = l, append(logs, l)
			}
			if rotated {
				l.rotated = f
			} else {
				l.current = f
			}
		}
	}
	return logs, unreachable
}

// readLines reads up to limit bytes of a log from its position. A tail above 0 skips all but about so many last bytes.
func (r Reader) readLines(ctx context.Context, l *workerLog, limit, tail int64, ended func() bool) error {
	file, rotatedAt := l.current, l.rotated.GetMtimeMillis()
	skips := tail > 0 && l.current.GetSize() > tail && (l.at.rotatedAt != rotatedAt || l.at.offset < file.GetSize()-tail)
	switch {
	case skips:
		l.at = logPosition{rotatedAt, file.GetSize() - tail}
	case l.at.rotatedAt != rotatedAt && l.at.offset < l.rotated.GetSize() && tail == 0:
		file, l.more = l.rotated, true
	case l.at.rotatedAt != rotatedAt:
		l.at = logPosition{rotatedAt, 0}
	}
	size := min(file.GetSize()-l.at.offset, limit)
	if size <= 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	var text []byte
	err := r.Connect(l.tm).ReadLog(ctx, &pb.ReadLogRequest{Name: file.GetName(), Offset: l.at.offset, Limit: size},
		func(b []byte) error {
			text = append(text, b...)
			return nil
		})
	if err != nil {
		l.more = false
		return err
	}
	truncated := l.at.offset+size < file.GetSize()
	l.more = l.more || truncated
	if i := bytes.IndexByte(text, '\n'); skips && i >= 0 {
		text, l.at.offset = text[i+1:], l.at.offset+int64(i+1)
	}
	quiet := file == l.rotated || r.Now().Sub(time.UnixMilli(file.GetMtimeMillis())) >= lineTimeout
	switch whole := bytes.LastIndexByte(text, '\n') + 1; {
	case whole == len(text):
	case truncated && whole == 0: // a part of a long line ends before its last, perhaps incomplete character
		last := len(text) - 1
		for last > len(text)-utf8.UTFMax && last > 1 && !utf8.RuneStart(text[last]) {
			last--
		}
		text = text[:last]
	case truncated || !quiet && !ended():
		text = text[:whole]
	}
	l.split(text, file.GetMtimeMillis())
	return nil
}

// split makes lines of text. A line without a timestamp has that of the line before it, or else its file's.
func (l *workerLog) split(text []byte, fileTime int64) {
	end, at := l.at.offset, int64(0)
	if l.stream == rest.Stdout {
		at = fileTime
	}
	for line := range strings.Lines(string(text)) {
		end += int64(len(line))
		if stamp, ok := strings.CutPrefix(line, "time="); ok && l.stream == rest.Stderr {
			stamp, _, _ = strings.Cut(stamp, " ")
			if t, err := time.Parse(time.RFC3339, stamp); err == nil {
				at = t.UnixMilli()
			}
		}
		line, whole := strings.CutSuffix(line, "\n")
		l.lines = append(l.lines, timedLine{rest.LogLine{Worker: l.worker, Stream: l.stream, Text: line, Cut: !whole}, at, end})
	}
}

// mergeLogs orders lines by time and advances the positions. It stops where a log's next line is not known yet.
func mergeLogs(logs []*workerLog) rest.JobLog {
	page := rest.JobLog{Lines: []rest.LogLine{}}
	for {
		var first *workerLog
		for _, l := range logs {
			if len(l.lines) > 0 && (first == nil || l.lines[0].time < first.lines[0].time) {
				first = l
			}
		}
		if first == nil {
			return page
		}
		line := first.lines[0]
		page.Lines, first.lines, first.at.offset = append(page.Lines, line.LogLine), first.lines[1:], line.end
		if len(first.lines) == 0 && first.more {
			page.More = true
			return page
		}
	}
}

const logCursorEntry = "%x-%x-%x"

func formatLogCursor(cursor Cursor) string {
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(cursor)) {
		if at := cursor[key]; at != (logPosition{}) {
			entries = append(entries, fmt.Sprintf(logCursorEntry, key, at.rotatedAt, at.offset))
		}
	}
	return strings.Join(entries, ".")
}

// ParseCursor reads the cursor of a page; "" is the beginning.
func ParseCursor(text string) (cursor Cursor, ok bool) {
	cursor = Cursor{}
	for entry := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '.' }) {
		var key uint64
		var at logPosition
		if _, err := fmt.Sscanf(entry, logCursorEntry, &key, &at.rotatedAt, &at.offset); err != nil || at.offset < 0 {
			return nil, false
		}
		cursor[key] = at
	}
	return cursor, true
}
