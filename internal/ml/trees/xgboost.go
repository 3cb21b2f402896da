package trees

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/flink-go/flink-go/internal/sys/clip"
	"github.com/flink-go/flink-go/internal/sys/sqlerr"
)

// The versions of XGBoost whose files are known.
var oldestXGBoost, newestXGBoost = []int{1, 6}, []int{3, 4}

var xgboostObjectives = map[string]link{
	"reg:squarederror": identity, "reg:squaredlogerror": identity, "reg:pseudohubererror": identity,
	"reg:absoluteerror": identity, "reg:quantileerror": identity, "reg:expectileerror": identity,
	"reg:logistic": sigmoid, "reg:gamma": exponential, "reg:tweedie": exponential, "count:poisson": exponential,
	"binary:logistic": sigmoid, "multi:softprob": softmax, "multi:softmax": softmax,
	"rank:ndcg": identity, "rank:map": identity, "rank:pairwise": identity,
}

type xgboostFile struct {
	Version []int
	Learner *struct {
		Attributes map[string]string
		Names      []string       `json:"feature_names"`
		Booster    xgboostBooster `json:"gradient_booster"`
		Objective  struct{ Name string }
		Parameters struct {
			Base     string `json:"base_score"`
			Classes  int    `json:"num_class,string"`
			Features int    `json:"num_feature,string"`
			Targets  int    `json:"num_target,string"`
		} `json:"learner_model_param"`
	}
}

type xgboostBooster struct {
	Name    string
	Inner   *xgboostBooster `json:"gbtree"`      // of dart, before 3.3
	Weights []float32       `json:"weight_drop"` // before 3.4
	Model   struct {
		Weights    []float32 `json:"weight_drop"`
		Trees      []xgboostTree
		Groups     []int `json:"tree_info"`
		Parameters struct {
			Trees    int `json:"num_trees,string"`
			Parallel int `json:"num_parallel_tree,string"`
		} `json:"gbtree_model_param"`
		Cats struct{ Enc []xgboostCategories }
	}
}

// xgboostCategories are numbers, or with Offsets the bytes of texts.
type xgboostCategories struct {
	Offsets []int
	Values  []float64
	Type    int // of numbers
}

// unsignedRanges has the number of values of uint16 and uint32, by their Type since XGBoost 3.4. UBJSON lacks these
// types, so their upper halves are saved as negative numbers.
var unsignedRanges = map[int]float64{12: 1 << 16, 14: 1 << 32}

// xgboostValue is a threshold or the output of a leaf. It is quoted if it is infinite, and null if it is NaN.
type xgboostValue float32

// UnmarshalJSON implements json.Unmarshaler.
func (v *xgboostValue) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	x, err := strconv.ParseFloat(string(bytes.Trim(text, `"`)), 32)
	if err != nil {
		return fmt.Errorf("split_conditions has %q, which is no float32", clip.Name(string(text)))
	}
	*v = xgboostValue(x)
	return nil
}

type xgboostTree struct {
	Left        []int          `json:"left_children"`
	Right       []int          `json:"right_children"`
	Features    []int32        `json:"split_indices"`
	Values      []xgboostValue `json:"split_conditions"`
	DefaultLeft []int          `json:"default_left"`
	Types       []int          `json:"split_type"`
	Sets        []int32        `json:"categories"`
	SetNodes    []int          `json:"categories_nodes"`
	SetStarts   []int          `json:"categories_segments"`
	SetSizes    []int          `json:"categories_sizes"`
	Parameters  struct {
		LeafSize int `json:"size_leaf_vector,string"`
	} `json:"tree_param"`
}

// XGBoost writes numbers that JSON lacks: NaN as the condition of some categorical splits, and since 3.3 -Infinity as
// that of a split between missing values and all others.
var notFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|NaN|-?Infinity`)

func parseXGBoost(content []byte) (file xgboostFile, err error) {
	const want = "a file that save_model of XGBoost has written, with the extension .json or .ubj"
	switch text := bytes.TrimSpace(content); {
	case bytes.HasPrefix(content, []byte("{L")):
		content, err = ubjsonToJSON(content)
	case !bytes.HasPrefix(text, []byte("{")):
		return file, otherFormat(content, want)
	case bytes.Contains(content, []byte("NaN")), bytes.Contains(content, []byte("Infinity")):
		content = notFinite.ReplaceAllFunc(content, func(token []byte) []byte {
			switch token[0] {
			case '"':
				return token
			case 'N':
				return []byte("null")
			default:
				return strconv.AppendQuote(nil, string(token))
			}
		})
	}
	err = cmp.Or(err, json.Unmarshal(content, &file))
	if len(file.Version) == 3 && file.Version[0] > 0 {
		if v := file.Version; slices.Compare(v[:2], oldestXGBoost) < 0 || slices.Compare(v[:2], newestXGBoost) > 0 {
			return file, sqlerr.Unsupported("XGBoost %d.%d.%d is not supported: save the model with a version from "+
				"%d.%d to %d.%d", v[0], v[1], v[2], oldestXGBoost[0], oldestXGBoost[1],
				newestXGBoost[0], newestXGBoost[1])
		}
	}
	switch {
	case err != nil:
		return file, fmt.Errorf("%w: %w", errDamaged, err)
	case file.Learner == nil || len(file.Version) != 3 || file.Version[0] <= 0:
		return file, fmt.Errorf("it is not %s", want)
	default:
		return file, nil
	}
}

func readXGBoost(content []byte) (*forest, error) {
	file, err := parseXGBoost(content)
	if err != nil {
		return nil, err
	}
	l := file.Learner
	booster, objective, p := &l.Booster, l.Objective.Name, l.Parameters
	if booster.Name == "dart" && booster.Inner != nil {
		booster = booster.Inner
	}
	link, known := xgboostObjectives[objective]
	switch {
	case booster.Name != "gbtree":
		return nil, sqlerr.Unsupported("the booster %q is not supported: use gbtree or dart", clip.Name(booster.Name))
	case !known:
		return nil, unknownObjective(objective, xgboostObjectives)
	case p.Targets > 1:
		return nil, sqlerr.Unsupported("a model with several targets is not supported: train one for each")
	case min(p.Features, p.Classes) < 0 || max(p.Features, p.Classes) > maxFeatures, (link == softmax) != (p.Classes > 1),
		len(l.Names) != 0 && len(l.Names) != p.Features:
		return nil, errDamaged
	}
	f := &forest{
		Features: make([]feature, p.Features), Named: len(l.Names) > 0, Link: link, Scale: 1, XGBoost: true,
		Classify: link == softmax || objective == "binary:logistic",
	}
	for i, name := range l.Names {
		f.Features[i].Name = name
	}
	if f.Base, err = xgboostBase(p.Base, max(p.Classes, 1), link); err != nil {
		return nil, err
	}
	if err := f.addXGBoostCategories(booster.Model.Cats.Enc, file.Version); err != nil {
		return nil, err
	}
	hasSets := func(t xgboostTree) bool { return len(t.SetNodes) > 0 }
	if file.Version[0] < 2 && slices.ContainsFunc(booster.Model.Trees, hasSets) { // It sends rare categories another way.
		return nil, errors.New("the categorical splits of XGBoost 1 are not supported: train with version 2 or later")
	}
	weights := l.Booster.Weights
	if weights == nil {
		weights = booster.Model.Weights
	}
	return f, f.addXGBoostTrees(booster, weights, l.Attributes)
}

// maxFeatures bounds features and classes, for which memory is allocated on the word of the file.
const maxFeatures = 1 << 16

func unknownObjective(name string, known map[string]link) error {
	return sqlerr.Unsupported("the objective %q is not supported: use one of %s", clip.Name(name),
		strings.Join(slices.Sorted(maps.Keys(known)), ", "))
}

// xgboostBase returns the margins of base_score, which is a prediction unless there are several classes.
func xgboostBase(text string, groups int, l link) (base []float64, _ error) {
	for number := range strings.SplitSeq(strings.Trim(text, "[]"), ",") {
		x, err := strconv.ParseFloat(number, 32)
		switch l {
		case sigmoid:
			x = math.Log(x / (1 - x))
		case exponential:
			x = math.Log(x)
		case identity, softmax:
		}
		if err != nil || math.IsNaN(x) {
			return nil, errDamaged
		}
		base = append(base, x)
	}
	if len(base) == 1 {
		return slices.Repeat(base, groups), nil
	}
	if len(base) != groups {
		return nil, errDamaged
	}
	return base, nil
}

func (f *forest) addXGBoostCategories(all []xgboostCategories, version []int) error {
	if len(all) != 0 && len(all) != len(f.Features) {
		return errDamaged
	}
	before34 := slices.Compare(version, []int{3, 4}) < 0
	for i, c := range all {
		if len(c.Offsets) == 0 {
			for k, x := range c.Values {
				if x < 0 && !before34 {
					c.Values[k] += unsignedRanges[c.Type]
				}
			}
			f.Features[i].Numbers = c.Values
			continue
		}
		var text []byte
		for _, b := range c.Values {
			text = append(text, byte(int(b))) // The bytes are signed.
		}
		if !slices.IsSorted(c.Offsets) || c.Offsets[0] != 0 || c.Offsets[len(c.Offsets)-1] != len(text) {
			return errDamaged
		}
		for k, end := range c.Offsets[1:] {
			name := string(text[c.Offsets[k]:end])
			// Before 3.4 the offsets count characters, and the last bytes are lost. Saving such a model again with a
			// later version does not repair it.
			if !utf8.ValidString(name) || before34 && utf8.RuneCountInString(name) != len(name) {
				return fmt.Errorf("the categories of %s are not ASCII, which XGBoost before 3.4 does not save "+
					"correctly: rename them, or train with 3.4", clip.Name(f.Features[i].Name))
			}
			f.Features[i].Texts = append(f.Features[i].Texts, name)
		}
	}
	return nil
}

func (f *forest) addXGBoostTrees(b *xgboostBooster, weights []float32, attributes map[string]string) error {
	trees, p := b.Model.Trees, b.Model.Parameters
	if len(trees) != p.Trees || len(b.Model.Groups) != len(trees) || weights != nil && len(weights) != len(trees) {
		return errDamaged
	}
	ofEstimator := attributes["scikit_learn"] != ""
	if text, stopped := attributes["best_iteration"]; stopped {
		best, err := strconv.Atoi(text)
		if err == nil && best >= 0 && max(best, p.Parallel) <= len(trees) {
			f.Best = min(len(trees), (best+1)*len(f.Base)*max(p.Parallel, 1))
		} else if ofEstimator {
			return errDamaged
		}
	}
	for i := range trees {
		weight := float32(1)
		if weights != nil {
			weight = weights[i]
		}
		nodes, err := trees[i].nodes(weight)
		if err != nil {
			return fmt.Errorf("tree %d: %w", i, err)
		}
		f.Trees = append(f.Trees, tree{b.Model.Groups[i], nodes})
	}
	// After early stopping, the estimators for scikit-learn predict with the best iteration, and a Booster with all.
	// The attribute is only a hint, since a Booster that continues an estimator's file inherits it.
	if ofEstimator && f.Best > 0 {
		f.Trees, f.Later = f.Trees[:f.Best], f.Trees[f.Best:]
	}
	return nil
}

func (t *xgboostTree) nodes(weight float32) ([]node, error) {
	if t.Parameters.LeafSize > 1 {
		return nil, sqlerr.Unsupported("multi_strategy multi_output_tree is not supported: use one_output_per_tree")
	}
	size := min(len(t.Left), len(t.Right), len(t.Features), len(t.Values), len(t.DefaultLeft), len(t.Types))
	return growTree(size, func(i int) (node, []int, error) {
		if i < 0 || i >= size {
			return node{}, nil, errDamaged
		}
		value := float32(t.Values[i])
		if t.Left[i] == -1 {
			return node{Value: float64(value * weight)}, nil, nil
		}
		n := node{Feature: t.Features[i], MissingRight: t.DefaultLeft[i] == 0, Categorical: t.Types[i] == 1}
		switch k := slices.Index(t.SetNodes, i); {
		case t.Types[i] == 0 && math.IsInf(float64(value), -1):
			// All values go right, even -Inf. A node can only send them all left, so the children change places.
			n.Value, n.MissingRight = math.Inf(1), !n.MissingRight
			return n, []int{t.Right[i], t.Left[i]}, nil
		case t.Types[i] == 0: // XGBoost goes left if a value is less.
			n.Value = float64(math.Nextafter32(value, float32(math.Inf(-1))))
		case !n.Categorical || k < 0 || k >= min(len(t.SetStarts), len(t.SetSizes)),
			min(t.SetStarts[k], t.SetSizes[k]) < 0 || t.SetSizes[k] > len(t.Sets)-t.SetStarts[k]:
			return n, nil, errDamaged
		default:
			n.Set = slices.Sorted(slices.Values(t.Sets[t.SetStarts[k]:][:t.SetSizes[k]]))
		}
		return n, []int{t.Left[i], t.Right[i]}, nil
	})
}
