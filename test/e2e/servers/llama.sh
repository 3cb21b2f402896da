#!/usr/bin/env bash
# llama.cpp's server from conda-forge at 127.0.0.1:${LLAMA_PORT:-18080}, with the API key "test" and one thread.
# start embeddings serves all-MiniLM-L6-v2, and start chat SmolLM2-135M-Instruct. Both are fetched from Hugging Face.
. "$(dirname "$0")/lib.sh"
VERSION=9222 PORT=${LLAMA_PORT:-18080}
NAME=llama-$PORT TOP=$LIB/llama-$VERSION
declare -A models=([embeddings]=sentence-transformers/all-MiniLM-L6-v2 [chat]=HuggingFaceTB/SmolLM2-135M-Instruct)
ready() { [ -f "$TOP/ready" ]; }
case ${1:-} in
install)
  if ready; then exit 0; fi
  command -v micromamba >/dev/null || { echo "llama.cpp needs micromamba, which is not installed" >&2; exit 0; }
  [ -x "$TOP/bin/llama-server" ] ||
    micromamba create -q -y -p "$TOP" --override-channels -c conda-forge "llama.cpp=$VERSION=cpu*"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  "$HERE/pyformats.sh" install
  "$HERE/pyformats.sh" run -m pip install --quiet --disable-pip-version-check --no-compile --target "$work" \
    gguf==0.19.0 huggingface_hub==2.10.0
  for kind in "${!models[@]}"; do
    PYTHONPATH=$work HF_HUB_DISABLE_PROGRESS_BARS=1 "$HERE/pyformats.sh" run "$HERE/gguf_model.py" "${models[$kind]}" \
      "$TOP/$kind.gguf"
  done
  touch "$TOP/ready" ;;
start)
  ready || missing llama.cpp
  flags=(-np 1 -c 512)
  [ "$2" = chat ] || flags=(--embedding -np 4 -c 2048 -b 2048 -ub 2048)
  background "$NAME" env OMP_NUM_THREADS=1 MKL_NUM_THREADS=1 "$TOP/bin/llama-server" -m "$TOP/$2.gguf" "${flags[@]}" \
    --host 127.0.0.1 --port "$PORT" --offline --no-ui -t 1 --poll 0 --api-key test
  until_ok 120 curl -sf "http://127.0.0.1:$PORT/health" || { tail -20 "$RUN/$NAME.log" >&2; end "$NAME"; exit 1; } ;;
stop) end "$NAME" ;;
status) alive "$NAME" ;;
*) echo "usage: $0 install|start embeddings|start chat|stop|status" >&2; exit 2 ;;
esac
