"""Writes data sets of River and scikit-learn as CSV into a folder, and prints what these libraries learn from them."""
import csv
import json
import sys

from river import datasets, linear_model, metrics, optim, preprocessing
from sklearn import cluster
from sklearn import datasets as tables


def write(name, rows):
    with open(f"{sys.argv[1]}/{name}.csv", "w", newline="") as f:
        csv.writer(f, lineterminator="\n").writerows(rows)


def regression(name, provider, data, options, learner, scores, scaled=True):
    width = len(data[0][0])
    data = [({f"x{i}": v for i, v in enumerate(x) if v is not None}, y) for x, y in data]
    model = preprocessing.StandardScaler() | learner if scaled else learner
    logistic = provider == "logistic-regression"
    predict = (lambda x: model.predict_proba_one(x)[True]) if logistic else model.predict_one
    for x, y in data:
        p = predict(x)
        for key, score in scores.items():
            score.update(y, p > 0.5 if key == "accuracy" else p)
        model.learn_one(x, y)
    write(name, [[x.get(f"x{i}") for i in range(width)] + [float(y), predict(x)] for x, y in data])
    return dict(Name=name, Provider=provider, Options=options, Width=width,
                Metrics={k: s.get() for k, s in scores.items()})


def clusters(name, rows, k):
    write(name, [[*x, 0, 0] for x in rows.tolist()])
    inertia = cluster.KMeans(k, n_init=10, random_state=0).fit(rows).inertia_
    return dict(Name=name, Provider="k-means", Options=f", 'k' = '{k}'", Width=rows.shape[1], Inertia=inertia)


class WithoutOvershoot(linear_model.LinearRegression):
    """River's regression, with the rate of each step limited as docs/sql-rules.md says."""

    def learn_one(self, x, y):
        rate = min(0.01, 1 / (2 * (1 + sum(z * z for z in x.values()))))
        super().learn_one(x, y, w=rate / 0.01)


def classes():
    return {"accuracy": metrics.Accuracy(), "logLoss": metrics.LogLoss()}


phishing = [([float(v) for v in x.values()], y) for x, y in datasets.Phishing()]
gaps = [([None if (i + 3 * j) % 11 == 0 else v for j, v in enumerate(x)], y) for i, (x, y) in enumerate(phishing)]
diabetes = tables.load_diabetes(scaled=False)
json.dump([
    regression("phishing", "logistic-regression", phishing, "", linear_model.LogisticRegression(), classes()),
    regression("gaps", "logistic-regression", gaps, ", 'learning-rate' = '0.1', 'l2' = '0.01', 'standardize' = 'false'",
               linear_model.LogisticRegression(optim.SGD(0.1), l2=0.01, intercept_lr=0.1), classes(), scaled=False),
    regression("diabetes", "linear-regression", list(zip(diabetes.data.tolist(), diabetes.target.tolist())), "",
               WithoutOvershoot(),
               {"meanAbsoluteError": metrics.MAE(), "rootMeanSquaredError": metrics.RMSE()}),
    clusters("iris", tables.load_iris().data, 3),
    clusters("digits", tables.load_digits().data, 10),
], sys.stdout)
