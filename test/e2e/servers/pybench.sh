#!/usr/bin/env bash
# DuckDB with its TPC-H and TPC-DS extensions, from PyPI in their own Python environment, for the benchmarks.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
# An extension loads only into its own release of DuckDB, and that for TPC-H has no later one.
packages=(duckdb{,-extension-tpch,-extension-tpcds}==1.5.5)
python_environment DuckDB "$@"
