package ml

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/flink-go/flink-go/api/stream"
	"github.com/flink-go/flink-go/api/stream/state"
	"github.com/flink-go/flink-go/graph/operator"
	"github.com/flink-go/flink-go/internal/engine/plan"
	"github.com/flink-go/flink-go/internal/ml/gofunc"
	"github.com/flink-go/flink-go/internal/ml/learn"
	"github.com/flink-go/flink-go/internal/ml/model"
	"github.com/flink-go/flink-go/internal/ml/published"
	"github.com/flink-go/flink-go/internal/sql/govalue"
)

// Algorithm is a way to learn from one record at a time.
type Algorithm string

// The algorithms. A float output is the probability of the label 1, the value, or the distance to the nearest center. A
// bool or int output is the class or cluster.
const (
	LogisticRegression = Algorithm(learn.Logistic)
	LinearRegression   = Algorithm(learn.Linear)
	KMeans             = Algorithm(learn.KMeans)
)

// File returns the model whose Version.Model is in a file.
func (a Algorithm) File(path string) Model {
	return Model{provide: func(m *model.Model) error {
		m.File = path
		if path == "" {
			return errors.New("the path of the model is empty")
		}
		return learn.Provide(m, learn.Algorithm(a))
	}}
}

// Topic returns the model that is always the latest Version on a topic of Job Pipeline. Records wait for the first one.
// The job then runs until it is stopped.
func (a Algorithm) Topic(topic string) Model {
	return Model{provide: func(m *model.Model) error {
		m.Updates, m.Topic = new(published.Versions(topic)), topic
		return learn.Provide(m, learn.Algorithm(a))
	}}
}

// Learner says how Train learns.
type Learner struct {
	Algorithm Algorithm
	// LearningRate is the step of a regression, by default 0.01. For KMeans it is the least weight of a record in its
	// center.
	LearningRate float64
	L2           float64 // the penalty on the squared weights of a regression
	Unscaled     bool    // a regression does not standardize its features
	K            int     // the number of clusters
	// PublishInterval is how long Train learns before it emits a version, by default 10 s.
	PublishInterval time.Duration
}

// Version is a model as it was after some records.
type Version struct {
	Name        string // of the algorithm
	Version     string // as predictions carry it
	TrainedRows int64
	// Metrics say how well each record was predicted before it was learned.
	Metrics map[string]float64
	Model   string // JSON
}

// Train learns a model in one subtask. It emits versions at intervals, and one at the end of its input. example returns
// the features of a record, as Predict takes them, and its label: 0 or 1 for LogisticRegression, any number for KMeans,
// and NaN to skip the record.
func Train[T, Features any](
	s *stream.Stream[T], l Learner, example func(T) (Features, float64),
) *stream.Stream[Version] {
	(*plan.Stream)(s).RequireFunction("Train", example)
	fields, err := govalue.FieldsOf(reflect.TypeFor[Features]())
	t := &trainer[T, Features]{
		Algorithm: learn.Algorithm(l.Algorithm), LearningRate: l.LearningRate, L2: l.L2, Standardize: !l.Unscaled,
		Clusters: l.K,
		interval: cmp.Or(l.PublishInterval, learn.DefaultInterval), example: example, fields: fields,
		state: state.NewValue[learn.State]("model"),
	}
	for _, f := range fields {
		t.Features = append(t.Features, f.Name)
	}
	if l.Algorithm != KMeans {
		t.LearningRate = cmp.Or(l.LearningRate, learn.DefaultLearningRate)
	}
	if err = cmp.Or(err, l.check(), learn.CheckFeatures(gofunc.Columns(fields))); err != nil {
		(*plan.Stream)(s).Fault("Train: %v", err)
	}
	return stream.Process(stream.KeyBy(s, func(T) bool { return true }), t).Name("Train").Parallelism(1)
}

func (l Learner) check() error {
	switch {
	case learn.Algorithm(l.Algorithm).MetricNames() == nil:
		return fmt.Errorf("unknown algorithm %q", l.Algorithm)
	case l.LearningRate < 0 || l.L2 < 0 || l.PublishInterval < 0:
		return errors.New("a Learner takes no negative numbers")
	case l.Algorithm == KMeans && (l.K < 1 || l.K > learn.MaxClusters || l.LearningRate > 1):
		return fmt.Errorf("KMeans needs a K from 1 to %d, and a LearningRate of at most 1", learn.MaxClusters)
	}
	return nil
}

type trainer[T, Features any] struct {
	learn.Config
	interval time.Duration
	example  func(T) (Features, float64)
	fields   []govalue.Field
	state    *state.Value[learn.State]

	meters   *learn.Meters
	features Features
	x        []float64
}

func (t *trainer[T, Features]) State() []state.Descriptor { return []state.Descriptor{t.state} }

func (t *trainer[T, Features]) Process(ctx *stream.Context[bool, Version], v T) error {
	if t.meters == nil {
		t.meters = learn.NewMeters(ctx.Metrics(), t.Algorithm)
	}
	var label float64
	t.features, label = t.example(v)
	features := reflect.ValueOf(&t.features).Elem()
	t.x = t.x[:0]
	for i := range t.fields {
		f := &t.fields[i]
		t.x = learn.AppendFeature(t.x, &f.Type, f.Encode(f.In(features)))
	}
	s, isNew := t.state.Ref(ctx)
	if isNew {
		ctx.SetTimer(time.UnixMilli(operator.MaxWatermark)) // for the end of the input
	}
	waiting := s.Unpublished()
	used, err := s.Learn(&t.Config, t.x, label)
	t.meters.Show(s)
	if err != nil {
		ctx.Fail(stream.Permanent(err))
	}
	if !used {
		t.meters.Skipped.Add(1)
	} else if !waiting {
		ctx.SetProcessingTimer(ctx.Now().Add(t.interval))
	}
	return nil
}

func (t *trainer[T, Features]) OnProcessingTimer(ctx *stream.Context[bool, Version], at time.Time) error {
	return t.OnTimer(ctx, at)
}

func (t *trainer[T, Features]) OnTimer(ctx *stream.Context[bool, Version], _ time.Time) error {
	s, _ := t.state.Ref(ctx)
	if !s.Unpublished() {
		return nil
	}
	text, metrics, err := s.Publish(&t.Config)
	if err != nil {
		return err
	}
	v := Version{string(t.Algorithm), learn.VersionName(s.Model.Rows, text), s.Model.Rows, map[string]float64{}, text}
	for i, name := range t.Algorithm.MetricNames() {
		v.Metrics[name] = metrics[i]
	}
	ctx.Emit(v)
	return nil
}
