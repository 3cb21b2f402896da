#!/usr/bin/env bash
# Confluent's client for Python, of PyPI, with its serializers for a schema registry.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
packages=('confluent-kafka[protobuf,json]==2.16.2')
python_environment "Confluent's client" "$@"
