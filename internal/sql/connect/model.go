package connect

import (
	"fmt"
	"maps"
	"slices"

	"github.com/flink-go/flink-go/conf"
	"github.com/flink-go/flink-go/internal/ml/gofunc"
	"github.com/flink-go/flink-go/internal/ml/learn"
	"github.com/flink-go/flink-go/internal/ml/model"
	"github.com/flink-go/flink-go/internal/ml/trees"
	"github.com/flink-go/flink-go/internal/sql/connect/option"
	"github.com/flink-go/flink-go/internal/sql/types"
)

// providers read all their options, check the columns of a model and complete it.
var providers = map[string]func(*model.Model, *option.Reader){
	"lightgbm":             treeProvider(trees.LightGBM),
	"xgboost":              treeProvider(trees.XGBoost),
	"openai":               newOpenAI,
	string(learn.Logistic): newLearner(learn.Logistic),
	string(learn.Linear):   newLearner(learn.Linear),
	string(learn.KMeans):   newLearner(learn.KMeans),
}

var modelOptions = option.Declare("All models", "These are the options of [CREATE MODEL](ml.md).",
	option.Text("provider", "", "The name of the provider").Required(),
	option.Text("version-column", "", "The STRING column of OUTPUT that has the version of the model"),
	option.Choice("task", "", "What the model does, for `ML_EVALUATE`", "regression", "classification", "clustering",
		"embedding", "text_generation").OnEdit(option.IsIncidental),
)

// Model is a model of the catalog.
type Model struct {
	Name            string
	Inputs, Outputs []types.Field
	Options         map[string]string
	Function        *gofunc.Function // nil, or what takes the place of the options
}

// OpenedModel is a Model whose options were read. Its Outputs lack the column of the version.
type OpenedModel struct {
	model.Model
	Definition    *Model
	VersionColumn int    // in the outputs of the catalog's model, or -1
	Task          string // "" if it is not set
	// Warnings are about options that have no effect here.
	Warnings []string
}

// OpenModel checks the options and columns of a model. It touches no data.
func OpenModel(m *Model) (*OpenedModel, error) {
	opened := &OpenedModel{Inputs: m.Inputs, Outputs: m.Outputs, Definition: m, VersionColumn: -1}
	if m.Function != nil {
		return opened, m.Function.Provide(&opened.Model)
	}
	all := option.NewReader(m.Options)
	provider := all.RequiredChoice("provider", slices.Sorted(maps.Keys(providers))...)
	o := all.Use(modelOptions, "")
	opened.Task = o.Choice("task")
	version := o.Text("version-column")
	i := slices.IndexFunc(m.Outputs, func(f types.Field) bool { return f.Name == version })
	opened.VersionColumn = i
	if i >= 0 && m.Outputs[i].Type.Equal(types.String()) && len(m.Outputs) > 1 {
		opened.Outputs = slices.Delete(slices.Clone(m.Outputs), i, i+1)
	} else if o.IsSet("version-column") {
		o.Invalid("version-column", "a STRING column of OUTPUT, beside those of the prediction")
	}
	if all.Err != nil {
		return nil, all.Err
	}
	providers[provider](&opened.Model, all)
	for _, key := range slices.Sorted(maps.Keys(m.Options)) {
		if !conf.IsSecret(key) && !all.Incidental(key) {
			opened.Settings += fmt.Sprintf("%q%q", key, m.Options[key])
		}
	}
	opened.Warnings = all.Warnings
	return opened, all.FinishAs("the provider " + provider)
}

var predictOptions = option.Declare("ML_PREDICT", "The keys of the argument CONFIG override the model's.",
	option.Flag("async", "", "With `false`, a subtask makes one call of a remote model at a time"),
	option.Integer("max-concurrent-operations", "", 1, 1024, "The most calls of a subtask at a time"),
	option.Duration("timeout", "", "The time for a call with its retries, after which its rows fail"),
	option.Harmless("rows keep their order", "output-mode=ORDERED"),
)

// Configure applies the argument CONFIG of ML_PREDICT.
func (m *OpenedModel) Configure(config map[string]string) (warnings []string, err error) {
	const calls = "max-concurrent-operations"
	all := option.NewReader(config)
	o := all.Use(predictOptions, "")
	if m.Remote == nil {
		o.Unused("the model runs in the process", "async", calls, "timeout")
		return all.Warnings, all.FinishAs("CONFIG")
	}
	if o.IsSet("timeout") {
		m.Remote.Timeout = o.Duration("timeout")
	}
	if o.IsSet("async") && !o.Flag("async") {
		m.Remote.Calls = 1
		o.Unused("'async' is false", calls)
	} else if o.IsSet(calls) {
		m.Remote.Calls = int(o.Integer(calls))
	}
	return all.Warnings, all.FinishAs("CONFIG")
}
