// Package drops tells users about the records that operators drop (Reporter) and the warnings that they log (Journal).
// The counts of both travel as accumulators with reserved names, through checkpoints and to the job's result. Warnings
// turns them into the lines that all clients show.
package drops

import (
	"context"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/accumulators"
)

const (
	warning = "records dropped"
	// A subtask repeats its warning after warnInterval, or sooner if the count has grown by the factor warnGrowth.
	warnInterval = time.Minute
	warnGrowth   = 100
	// futureMargin is how far a watermark may lead the wall clock before a wrong timestamp is the likely cause.
	futureMargin = time.Hour
)

// Reporter reports the drops of one operator in one subtask. It belongs to the task's goroutine.
type Reporter struct {
	op      *operator.Context
	metric  *operator.Counter
	tallies map[Reason]*tally
}

// New returns a Reporter that also counts in the operator's metric of this name.
func New(op *operator.Context, metric string) *Reporter {
	return &Reporter{op: op, metric: op.Task.Metrics(op.Operator).Counter(metric)}
}

// NewLate returns a Reporter with Flink's metric for late records.
func NewLate(op *operator.Context) *Reporter { return New(op, "numLateRecordsDropped") }

// Late reports n records of event time ts that arrived behind the operator's watermark.
func (r *Reporter) Late(n, ts, watermark int64) {
	now, reason := r.op.Task.Now(), Late
	if watermark > now.Add(futureMargin).UnixMilli() && watermark != operator.MaxWatermark {
		reason = LateFuture
	}
	if t := r.count(reason, n); t.warningDue(now) {
		r.warn(reason, t, "timestamp", time.UnixMilli(ts).UTC(), "watermark", time.UnixMilli(watermark).UTC())
	}
}

// Add reports n records. The warning quotes detail, which says what happened to these records.
func (r *Reporter) Add(reason Reason, n int64, detail error) {
	if t := r.count(reason, n); t.warningDue(r.op.Task.Now()) {
		r.warn(reason, t, "latest", detail)
	}
}

func (r *Reporter) count(reason Reason, n int64) *tally {
	t := r.tallies[reason]
	if t == nil {
		t = r.register(reason)
	}
	t.count += n
	r.metric.Add(n)
	return t
}

// register runs at the first drop, so that a job without drops has no such accumulators.
func (r *Reporter) register(reason Reason) *tally {
	name := Drop{Operator: r.op.Name, UID: r.op.UID, Reason: reason}.AccumulatorName()
	registered, err := r.op.Task.Accumulate(name, new(tally))
	if err != nil {
		r.op.Task.Fail(err)
	}
	if r.tallies == nil {
		r.tallies = map[Reason]*tally{}
	}
	r.tallies[reason] = registered.(*tally)
	return r.tallies[reason]
}

func (r *Reporter) warn(reason Reason, t *tally, details ...any) {
	if r.op.Log != nil {
		r.op.Log.With(details...).WarnContext(context.WithValue(context.Background(), countedKey{}, true), warning,
			"reason", string(reason), "count", t.count, "cause", reason.Cause())
	}
}

// countedKey marks a warning that is reported in another way, such as by the accumulator of a Reporter.
type countedKey struct{}

// tally is the accumulator of one operator and reason. It holds the rate limit, which all Reporters of the operator
// thereby share.
type tally struct {
	count       int64
	warnedCount int64
	warnedAt    time.Time
}

// Kind implements operator.Accumulator.
func (*tally) Kind() string { return "LongCounter" }

// JSON implements operator.Accumulator.
func (t *tally) JSON() string { return strconv.FormatInt(t.count, 10) }

// RestoreJSON implements accumulators.Restorable.
func (t *tally) RestoreJSON(values []string) error {
	t.count = 0
	return accumulators.Each(values, func(n int64) { t.count += n })
}

func (t *tally) warningDue(now time.Time) bool {
	if t.count/warnGrowth < t.warnedCount && now.Sub(t.warnedAt) < warnInterval {
		return false
	}
	t.warnedCount, t.warnedAt = t.count, now
	return true
}

type logKey struct{}

// WithLog returns a context that carries a task's logger, for code such as formats that is given only the context.
func WithLog(ctx context.Context, log *slog.Logger) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// LogOf returns the logger of WithLog. Outside a task it is one that writes to standard error.
func LogOf(ctx context.Context) *slog.Logger {
	if log, ok := ctx.Value(logKey{}).(*slog.Logger); ok {
		return log
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

type noticeKey struct{}

// Notice logs a warning about a job's data that the user must see even where logging is off, as in embedded mode.
func Notice(log *slog.Logger, message string, args ...any) {
	log.WarnContext(context.WithValue(context.Background(), noticeKey{}, true), message, args...)
}

// Waiting is Notice for a wait that the job's health reports while it lasts. The job keeps no warning of it.
func Waiting(log *slog.Logger, message string, args ...any) {
	noticed := context.WithValue(context.Background(), noticeKey{}, true)
	log.WarnContext(context.WithValue(noticed, countedKey{}, true), message, args...)
}

type detailKey struct{}

// Detail logs a warning about one record that a Reporter or a dead letter tells of too. WarningsOnly leaves it out.
func Detail(log *slog.Logger, message string, args ...any) {
	log.WarnContext(context.WithValue(context.Background(), detailKey{}, true), message, args...)
}

// WarningsOnly returns a handler that passes to h what concerns the author of a job: the warnings and errors of
// operators, which include connectors and Reporters, and those of Notice. It discards what the runtime logs.
func WarningsOnly(h slog.Handler) slog.Handler { return warningFilter{next: h} }

type warningFilter struct {
	next       slog.Handler
	ofOperator bool
}

func (warningFilter) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (f warningFilter) Handle(ctx context.Context, r slog.Record) error {
	if !f.ofOperator && ctx.Value(noticeKey{}) == nil || ctx.Value(detailKey{}) != nil {
		return nil
	}
	return f.next.Handle(ctx, r)
}

func (f warningFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	names := slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "operator" })
	return warningFilter{f.next.WithAttrs(attrs), f.ofOperator || names}
}

func (f warningFilter) WithGroup(name string) slog.Handler {
	return warningFilter{f.next.WithGroup(name), f.ofOperator}
}
