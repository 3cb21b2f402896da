#!/usr/bin/env bash
# XGBoost and LightGBM from PyPI in their own Python environment: they train models, and say what those predict.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
# XGBoost is the newest release whose files flink-go accepts: see newestXGBoost in internal/ml/trees.
packages=(xgboost-cpu==3.4.1 lightgbm==4.7.0 pandas==3.1.2 scikit-learn==1.10.0)
python_environment "XGBoost and LightGBM" "$@"
