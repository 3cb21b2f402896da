#!/usr/bin/env bash
# A server of the S3 protocol over a local folder: Versity S3 Gateway, at 127.0.0.1:${S3_PORT:-17170}, path-style addresses,
# region us-east-1, access key "test", secret key "testtest", bucket "checkpoints".
. "$(dirname "$0")/lib.sh"
VERSION=v1.8.0 PORT=${S3_PORT:-17170} NAME=s3${S3_PORT:+-$S3_PORT}
TOP=$DATA/$NAME
case ${1:-} in
install) [ -x "$BIN/versitygw" ] || go_program "github.com/versity/versitygw/cmd/versitygw@$VERSION" ;;
start)
  [ -x "$BIN/versitygw" ] || missing versitygw
  mkdir -p "$TOP/checkpoints"
  ROOT_ACCESS_KEY=test ROOT_SECRET_KEY=testtest background "$NAME" "$BIN/versitygw" --region us-east-1 --port "127.0.0.1:$PORT" --health /health posix "$TOP"
  until_ok 120 curl -sf "http://127.0.0.1:$PORT/health" || { tail -20 "$RUN/$NAME.log" >&2; exit 1; }
  echo "http://127.0.0.1:$PORT" ;;
stop) end "$NAME"; rm -rf "$TOP" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start|stop|status" >&2; exit 2 ;;
esac
