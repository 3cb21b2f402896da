#!/usr/bin/env bash
# fastavro, pyarrow and protobuf from PyPI in their own Python environment: independent implementations of the formats.
#   run ARGS...   runs Python with these arguments
. "$(dirname "$0")/lib.sh"
packages=(fastavro==1.16.0 pyarrow==27.0.0 protobuf==7.37.1)
python_environment "fastavro, pyarrow and protobuf" "$@"
