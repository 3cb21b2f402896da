"""Trains models into the folder argv[1], and prints what their libraries predict for rows that they have not seen."""
import json
import os
import sys
from pathlib import Path

os.environ["OMP_NUM_THREADS"] = "1"
import lightgbm as lgb
import numpy as np
import pandas as pd
import xgboost as xgb
from scipy.sparse import csr_matrix

random = np.random.default_rng(7)
VERSION = tuple(int(part) for part in xgb.__version__.split(".")[:2])
CITIES, ZIPS = [f"city {i}" for i in range(40)], [9000, 17, 250, 3]


def table(n):
    t = pd.DataFrame({
        "a": random.normal(size=n),
        "b c": random.integers(-3, 4, n).astype(float),  # It has zeros, and values on the thresholds.
        "tenths": random.integers(0, 30, n) / 10,  # Those differ between float32 and float64.
        "city": pd.Categorical(random.choice(CITIES, n), CITIES),
        "zip": pd.Categorical(random.choice(ZIPS, n), ZIPS),
    })
    for column in "a", "b c", "city":
        t.loc[random.random(n) < 0.15, column] = np.nan
    return t


train, test = table(1500), table(300)
test.loc[::11, "tenths"] = np.nan  # Training has no such value.
signal = (train.a.fillna(2) + train["b c"].fillna(-1).abs() / 2 + np.sin(train.tenths * 3) + train.city.cat.codes % 3
          + (train.zip == 250) + random.normal(size=len(train)))
labels = {
    "value": signal, "positive": signal.abs() + 0.1, "share": 1 / (1 + np.exp(-signal)),
    "binary": (signal > 2.5).astype(int), "class": np.digitize(signal, [1.5, 3.5]),
    "gaps": train.a.isna() * 5 + train["b c"].isna() * 3 + signal / 4,
}
views = {
    "frame": lambda t: t,
    "numbers": lambda t: t[["a", "b c", "tenths"]],
    "codes": lambda t: np.column_stack([t.a, t.tenths, t.city.cat.codes.replace(-1, np.nan)]),
    "accents": lambda t: t.assign(city=t.city.cat.rename_categories(lambda c: "zé東🙂"[int(c[5:]) % 4] + c)),
    "uint16": lambda t: t.assign(zip=t.zip.cat.rename_categories(np.array([9000, 17, 60_000, 3], np.uint16))),
    "uint32": lambda t: t.assign(zip=t.zip.cat.rename_categories(np.array([9000, 17, 4 * 10**9, 3], np.uint32))),
    "negative": lambda t: t.assign(zip=t.zip.cat.rename_categories(np.array([9000, 17, -250, 3], np.int16))),
}
cases = []


def record(name, model, view, predict, **options):
    rows = views[view](test)
    model.save_model(os.path.join(sys.argv[1], name))
    rows_as_frame = pd.DataFrame(rows).astype(object)
    cases.append({
        "File": name, "Want": np.asarray(predict(rows), float).reshape(len(test), -1).tolist(),
        "Columns": {str(c): [None if pd.isna(v) else v for v in rows_as_frame[c]] for c in rows_as_frame},
        "Options": options,
    })


def xgboost(name, label, view="frame", **settings):
    types = ["q", "q", "c"] if view == "codes" else None
    matrix = lambda rows, y=None: xgb.DMatrix(rows, y, enable_categorical=True, feature_types=types)
    model = xgb.train({"max_depth": 5, **settings}, matrix(views[view](train), labels[label]), 8)
    record(name, model, view, lambda rows: model.predict(matrix(rows)))


def lightgbm(name, label, view="frame", **settings):
    data = lgb.Dataset(views[view](train), labels[label], categorical_feature=[2] if view == "codes" else "auto")
    model = lgb.train({"verbose": -1, "min_data_per_group": 5, **settings}, data, 8)
    record(name + ".txt", model, view, model.predict)


for objective, label in {
    "reg:squarederror": "value", "reg:squaredlogerror": "positive", "reg:pseudohubererror": "value",
    "reg:absoluteerror": "value", "reg:logistic": "share", "reg:gamma": "positive", "reg:tweedie": "positive",
    "count:poisson": "positive", "binary:logistic": "binary",
}.items():
    xgboost(objective.replace(":", "-") + ".json", label, objective=objective)
xgboost("quantile.json", "value", objective="reg:quantileerror", quantile_alpha=0.8)
xgboost("classes.json", "class", objective="multi:softprob", num_class=3)
xgboost("classes.ubj", "class", objective="multi:softprob", num_class=3, num_parallel_tree=2, subsample=0.7)
xgboost("numbers.ubj", "binary", "numbers", objective="binary:logistic", base_score=0.2)
xgboost("codes.json", "value", "codes")
xgboost("dart.json", "value", booster="dart", rate_drop=0.5)
xgboost("dart.ubj", "class", booster="dart", rate_drop=0.5, objective="multi:softprob", num_class=3)
xgboost("dropout.json", "value", rate_drop=0.5)  # Since 3.3, gbtree drops trees too.
xgboost("one-leaf-value.json", "value", "numbers", multi_strategy="multi_output_tree")
for extension in ".json", ".ubj":
    # The constraint puts the missing values to the left of all others.
    xgboost("gaps" + extension, "gaps", monotone_constraints={"a": -1})
    xgboost("gaps-numbers" + extension, "gaps", "numbers", monotone_constraints={"a": -1}, tree_method="approx")
    for view in ["negative"] + ["accents", "uint16", "uint32"] * (VERSION >= (3, 4)):
        xgboost(view + extension, "value", view)
if VERSION >= (3, 3):
    assert "-Infinity" in Path(sys.argv[1], "gaps.json").read_text(), "no split has an infinite threshold"
    xgboost("expectile.json", "value", objective="reg:expectileerror", expectile_alpha=0.8)
xgboost("pruned.json", "value", "numbers", tree_method="exact", gamma=20)
xgboost("leafwise.json", "value", "numbers", grow_policy="lossguide", max_depth=0, max_leaves=60)

stopped = xgb.XGBClassifier(n_estimators=40, learning_rate=0.9, early_stopping_rounds=3, enable_categorical=True)
stopped.fit(train[:1000], labels["class"][:1000], eval_set=[(train[1000:], labels["class"][1000:])], verbose=False)
record("stopped.json", stopped, "frame", stopped.predict_proba)
booster = stopped.get_booster()
record("stopped-booster.json", booster, "frame", lambda rows: booster.predict(xgb.DMatrix(rows, enable_categorical=True)))

for objective, label in {
    "regression": "value", "regression_l1": "value", "huber": "value", "fair": "value", "quantile": "value",
    "mape": "value", "poisson": "positive", "gamma": "positive", "tweedie": "positive", "cross_entropy": "share",
}.items():
    lightgbm(objective, label, objective=objective)
lightgbm("binary", "binary", objective="binary", sigmoid=0.7)
lightgbm("classes", "class", objective="multiclass", num_class=3)
lightgbm("one-against-all", "class", objective="multiclassova", num_class=3, sigmoid=1.5)
lightgbm("numbers", "value", "numbers")
lightgbm("codes", "value", "codes")
lightgbm("zero", "value", zero_as_missing=True)
lightgbm("zero-numbers", "value", "numbers", zero_as_missing=True)
lightgbm("no-missing", "value", "numbers", use_missing=False)
lightgbm("dart", "value", boosting="dart", drop_rate=0.5)
lightgbm("forest", "class", objective="multiclass", num_class=3, boosting="rf", bagging_freq=1, bagging_fraction=0.6)
lightgbm("stump", "value", min_gain_to_split=1e9)

numbers, groups = views["numbers"](train), [30] * 50
for objective in "ndcg", "map", "pairwise":
    ranker = xgb.XGBRanker(n_estimators=5, objective="rank:" + objective).fit(numbers, labels["binary"], group=groups)
    record(objective + ".json", ranker, "numbers", ranker.predict)
for objective in "lambdarank", "rank_xendcg":
    ranker = lgb.LGBMRanker(n_estimators=5, objective=objective, verbose=-1).fit(numbers, labels["class"], group=groups)
    record(objective + ".txt", ranker.booster_, "numbers", ranker.predict)

# The files of these lack something that their predictions depend on.
record("best-of-booster.json", booster, "frame", stopped.predict_proba, Iterations="best")
continued = xgb.train({}, xgb.DMatrix(train, labels["class"], enable_categorical=True), 3,
                      xgb_model=os.path.join(sys.argv[1], "stopped.json"))
record("continued.json", continued, "frame", continued.inplace_predict, Iterations="all")
sparse = xgb.XGBRegressor(n_estimators=8).fit(csr_matrix(views["codes"](train)), signal)
record("sparse.json", sparse, "codes", lambda rows: sparse.predict(csr_matrix(rows)), Missing=0)
for missing in 0, 0.1:
    marked = xgb.XGBRegressor(n_estimators=8, missing=missing, enable_categorical=True).fit(train, signal)
    record(f"missing-{missing}.json", marked, "frame", marked.predict, Missing=missing)
for label in "binary", "class":
    named = lgb.LGBMClassifier(n_estimators=8, verbose=-1).fit(numbers, 5 - 6 * labels[label])
    record(f"labels-{label}.txt", named.booster_, "numbers", named.predict, Classes=[str(c) for c in named.classes_])

# Each of these must cause an error with its text.
refused = [
    ("binary:hinge", xgb.train({"objective": "binary:hinge"}, xgb.DMatrix(train[["a"]], labels["binary"]), 1)),
    ("gblinear", xgb.train({"booster": "gblinear"}, xgb.DMatrix(train[["a"]], signal), 1)),
    ("several targets", xgb.train({}, xgb.DMatrix(train[["a"]], np.column_stack([signal, signal])), 1)),
    ("multi_output_tree", xgb.train({"objective": "multi:softprob", "num_class": 3, "multi_strategy": "multi_output_tree"},
                                    xgb.DMatrix(train[["a"]], labels["class"]), 1)),
    ("several targets", xgb.train({"objective": "reg:quantileerror", "quantile_alpha": [0.2, 0.8]},
                                  xgb.DMatrix(train[["a"]], signal), 1)),
]
if VERSION >= (3, 3):
    refused.append(("several targets", xgb.train({"objective": "reg:expectileerror", "expectile_alpha": [0.2, 0.8]},
                                                 xgb.DMatrix(train[["a"]], signal), 1)))
if VERSION < (3, 4):
    accents = xgb.DMatrix(views["accents"](train), signal, enable_categorical=True)
    refused.append(("not ASCII", xgb.train({}, accents, 1)))
for name, settings, rows in [
    ("linear_tree", {"linear_tree": True}, train[["a"]]), ("sqrt", {"reg_sqrt": True}, train[["a"]]),
    ("cross_entropy_lambda", {"objective": "cross_entropy_lambda"}, train[["a"]]),
    ("pandas categories", {}, train.assign(zip=train.zip.cat.as_ordered())),
]:
    refused.append((name, lgb.train({"verbose": -1, **settings}, lgb.Dataset(rows, labels["share"]), 2)))
for i, (error, model) in enumerate(refused):
    name = f"refused-{i}" + (".txt" if isinstance(model, lgb.Booster) else ".json")
    model.save_model(os.path.join(sys.argv[1], name))
    cases.append({"File": name, "Error": error})

json.dump(cases, sys.stdout)
