package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/flink-go/flink-go/api/rest"
	"github.com/flink-go/flink-go/core"
	"github.com/flink-go/flink-go/internal/leader/monitor"
)

// topJob is a job as top shows it.
type topJob struct {
	ID       core.JobID     `json:"id"`
	Name     string         `json:"name"`
	State    core.JobStatus `json:"state"`
	Duration int64          `json:"duration"` // ms
	Waiting  string         `json:"waiting,omitempty"`
	Restarts int            `json:"restarts"`
	Health   string         `json:"health,omitempty"`
	Finding  string         `json:"finding,omitempty"` // why it is not healthy
	Vertices []topVertex    `json:"vertices"`
}

// topVertex is a vertex as top shows it. Shares are in percent, of the busiest subtask each; -1 is not known.
type topVertex struct {
	ID            core.VertexID `json:"id"`
	Name          string        `json:"name"`
	Title         string        `json:"title,omitempty"` // with the UIDs and functions of the program
	Parallelism   int           `json:"parallelism"`
	Running       int           `json:"running"`
	In            float64       `json:"records-in-per-second"`
	Out           float64       `json:"records-out-per-second"`
	Busy          float64       `json:"busy-percent"`
	Backpressured float64       `json:"backpressured-percent"`
	Idle          float64       `json:"idle-percent"` // of the least idle one
	Watermark     *int64        `json:"watermark"`    // the least, in ms since 1970; nil: none yet
	Lag           *int64        `json:"lag"`          // ms by which it trailed the clock when it was read
}

// topView is one look at a cluster.
type topView struct {
	At       int64         `json:"at"` // ms since 1970
	Overview rest.Overview `json:"overview"`
	Jobs     []topJob      `json:"jobs"`
}

func newTop(a *app) *cobra.Command {
	var interval time.Duration
	var once, asJSON bool
	c := &cobra.Command{
		Use:   "top [job]",
		Short: "Show live rates, load, watermark lag and health of running jobs",
		Long: "Shows each running job's health and, per vertex, records per second, the share of time that its subtasks are\n" +
			"busy, backpressured (held) or idle, and how far the watermark trails the clock. Without a terminal it prints once.",
		Example: "  flink-go top\n  flink-go top --json | jq '.jobs[].vertices[] | {name, \"busy-percent\"}'",
		RunE: func(c *cobra.Command, args []string) error {
			if interval < 100*time.Millisecond {
				return usage("%s: --interval %v: at least 100ms", c.CommandPath(), interval)
			}
			var only core.JobID
			if len(args) > 0 {
				var err error
				if only, err = a.jobID(c.Context(), args, "show it"); err != nil {
					return err
				}
			}
			client, err := a.client()
			if err != nil {
				return err
			}
			defer client.Close()
			out, isFile := a.out.(*os.File)
			if once || asJSON || !isFile || !term.IsTerminal(int(out.Fd())) {
				v, err := look(c.Context(), client, only)
				if err != nil {
					return err
				}
				if asJSON {
					return printJSON(a.out, v)
				}
				_, err = a.out.Write(v.text(math.MaxInt, math.MaxInt))
				return err
			}
			return watch(c.Context(), client, only, interval, out)
		},
	}
	f := c.Flags()
	f.DurationVar(&interval, "interval", 2*time.Second, "time between refreshes")
	f.BoolVar(&once, "once", false, "print once and exit, even on a terminal")
	f.BoolVar(&asJSON, "json", false, "print once, as JSON")
	return c
}

// watch draws look after look on a terminal, until ctx ends. A cluster that does not answer is waited for.
func watch(ctx context.Context, client *rest.Client, only core.JobID, interval time.Duration, out *os.File) error {
	const (
		otherScreen = "\x1b[?1049h\x1b[?25l" // no cursor
		backAgain   = "\x1b[?25h\x1b[?1049l"
		home        = "\x1b[H"
		clearBelow  = "\x1b[J"
	)
	v, err := look(ctx, client, only)
	if err != nil {
		return err
	}
	_, _ = out.WriteString(otherScreen)
	defer func() { _, _ = out.WriteString(backAgain) }()
	for {
		width, height, sizeErr := term.GetSize(int(out.Fd()))
		if sizeErr != nil {
			width, height = 80, 24
		}
		text := v.text(width, height-1)
		if err != nil {
			text = []byte(cut(printable(err.Error()), width) + "\n")
		}
		// Each line ends what was there before: nothing flickers.
		lines := bytes.ReplaceAll(text, []byte("\n"), []byte("\x1b[K\r\n"))
		if _, err := out.WriteString(home + string(lines) + clearBelow); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil // this is how one leaves it
		case <-time.After(interval):
		}
		v, err = look(ctx, client, only)
		if ctx.Err() != nil {
			return nil
		}
	}
}

// look asks for all that is shown: of the job only, or of all if that is none.
func look(ctx context.Context, client *rest.Client, only core.JobID) (topView, error) {
	v := topView{At: time.Now().UnixMilli(), Jobs: []topJob{}}
	var err error
	if v.Overview, err = client.Overview(ctx); err != nil {
		return v, err
	}
	jobs, err := client.JobsOverview(ctx)
	if err != nil {
		return v, err
	}
	health, _ := client.Health(ctx) // older clusters have none
	found := only == core.JobID{}
	for _, j := range jobs {
		if only != (core.JobID{}) && j.ID != only {
			continue
		}
		found = true
		if j.State.Terminal() && only == (core.JobID{}) {
			continue
		}
		t := topJob{ID: j.ID, Name: j.Name, State: j.State, Duration: j.Duration, Vertices: []topVertex{}}
		// A job may be gone since: then this one line is all there is.
		if p, err := client.Progress(ctx, j.ID); err == nil {
			t.Waiting, t.Restarts = p.Waiting, p.Restarts
		}
		if i := slices.IndexFunc(health, func(h rest.JobHealth) bool { return h.ID == j.ID }); i >= 0 {
			t.Health = health[i].Health
			if health[i].Cause != "none" {
				t.Finding = health[i].Sentence
			}
		}
		marks, _ := client.JobWatermarks(ctx, j.ID) // without them, watermarks are shown as unknown
		if details, err := client.Job(ctx, j.ID); err == nil {
			titles := vertexTitles(ctx, client, j.ID)
			for _, x := range details.Vertices {
				vertex := lookAt(ctx, client, j.ID, x, marks)
				vertex.Title = titles[x.ID]
				t.Vertices = append(t.Vertices, vertex)
			}
		}
		v.Jobs = append(v.Jobs, t)
	}
	if !found {
		return v, core.E("show job", core.NotFound, only.String(), fmt.Errorf("the cluster knows no such job"))
	}
	return v, ctx.Err()
}

// vertexTitles has none for an older cluster, or if the request fails. The vertices then keep their names.
func vertexTitles(ctx context.Context, client *rest.Client, job core.JobID) map[core.VertexID]string {
	operators, _ := client.Operators(ctx, job)
	return monitor.VertexTitles(operators)
}

// lookAt asks for the metrics of a vertex; those that cannot be had are not known.
func lookAt(ctx context.Context, client *rest.Client, job core.JobID, x rest.Vertex, marks []rest.VertexWatermark) topVertex {
	const unknown = -1
	v := topVertex{ID: x.ID, Name: x.Name, Parallelism: x.Parallelism, Running: x.Tasks[core.ExecutionRunning.String()],
		In: unknown, Out: unknown, Busy: unknown, Backpressured: unknown, Idle: unknown}
	const perSecond = 10 // ms of a second, in percent
	metrics, err := client.SubtaskMetrics(ctx, job, x.ID, "numRecordsInPerSecond", "numRecordsOutPerSecond",
		"busyTimeMsPerSecond", "backPressuredTimeMsPerSecond", "idleTimeMsPerSecond")
	if err == nil {
		for _, m := range metrics {
			if m.Sum == nil || m.Max == nil || m.Min == nil {
				continue
			}
			switch m.ID {
			case "numRecordsInPerSecond":
				v.In = *m.Sum
			case "numRecordsOutPerSecond":
				v.Out = *m.Sum
			case "busyTimeMsPerSecond":
				v.Busy = *m.Max / perSecond
			case "backPressuredTimeMsPerSecond":
				v.Backpressured = *m.Max / perSecond
			case "idleTimeMsPerSecond":
				v.Idle = *m.Min / perSecond
			}
		}
	}
	for _, m := range marks {
		if at, err := strconv.ParseInt(m.Watermark, 10, 64); err == nil && m.ID == x.ID && at != math.MinInt64 {
			v.Watermark, v.Lag = &at, m.Lag
		}
	}
	return v
}

// text draws a look on at most height lines of width columns.
func (v topView) text(width, height int) []byte {
	var b bytes.Buffer
	o := v.Overview
	_, _ = fmt.Fprintf(&b, "%s  %s, %d of %d slots free; jobs: %d running, %d finished, %d canceled, %d failed\n",
		time.UnixMilli(v.At).Format(time.TimeOnly), counted(o.TaskManagers, "TaskManager"), o.SlotsAvailable, o.SlotsTotal, o.JobsRunning, o.JobsFinished, o.JobsCancelled, o.JobsFailed)
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, j := range v.Jobs {
		_ = w.Flush()
		_, _ = fmt.Fprintf(&b, "\n%s  %s  %s for %v", j.ID, printable(j.Name), j.State, (time.Duration(j.Duration) * time.Millisecond).Round(time.Second))
		if j.Restarts > 0 {
			_, _ = fmt.Fprintf(&b, ", %s", counted(j.Restarts, "restart"))
		}
		if j.Waiting != "" {
			_, _ = fmt.Fprintf(&b, ", waits: %s", printable(j.Waiting))
		}
		if j.Health != "" {
			_, _ = fmt.Fprintf(&b, ", %s", printable(j.Health))
		}
		if j.Finding != "" {
			_, _ = fmt.Fprintf(&b, "\n%s", printable(j.Finding))
		}
		_, _ = fmt.Fprintln(&b)
		_, _ = fmt.Fprintln(w, "running\tin/s\tout/s\tbusy\theld\tidle\tlag\t  vertex")
		for _, x := range j.Vertices {
			_, _ = fmt.Fprintf(w, "%d/%d\t%s\t%s\t%s\t%s\t%s\t%s\t  %s\n", x.Running, x.Parallelism, rate(x.In), rate(x.Out),
				percent(x.Busy), percent(x.Backpressured), percent(x.Idle), x.lag(v.At),
				printable(cmp.Or(x.Title, x.Name)))
		}
	}
	_ = w.Flush()
	lines := slices.Collect(strings.Lines(b.String()))
	if len(lines) > height {
		lines = lines[:max(height, 0)]
	}
	for i, line := range lines {
		lines[i] = cut(strings.TrimRight(line, " \n"), width) + "\n"
	}
	return []byte(strings.Join(lines, ""))
}

// cut keeps the first columns of a line.
func cut(line string, width int) string {
	if r := []rune(line); len(r) > width {
		return string(r[:max(width, 0)])
	}
	return line
}

// rate is a number of records in a second.
func rate(n float64) string {
	switch {
	case n < 0:
		return "-"
	case n < 10_000:
		return strconv.FormatFloat(n, 'f', 0, 64)
	case n < 10_000_000:
		return strconv.FormatFloat(n/1e3, 'f', 1, 64) + "k"
	default:
		return strconv.FormatFloat(n/1e6, 'f', 1, 64) + "M"
	}
}

func percent(n float64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatFloat(n, 'f', 0, 64) + "%"
}

// lag is how far a watermark is behind the clock; that of an input that has ended is not behind.
func (x topVertex) lag(now int64) string {
	watermark := x.Watermark
	switch {
	case watermark == nil || *watermark == math.MinInt64:
		return "-"
	case *watermark == math.MaxInt64:
		return "end"
	}
	d := time.Duration(now-*watermark) * time.Millisecond
	if x.Lag != nil { // exact, however old the reading is; older clusters report none
		d = time.Duration(*x.Lag) * time.Millisecond
	}
	if d < 0 {
		return "0s" // event time runs ahead
	}
	const day = 24 * time.Hour
	if d >= 2*day {
		return strconv.Itoa(int(d/day)) + "d"
	}
	return d.Round(100 * time.Millisecond).String()
}
