#!/usr/bin/env bash
# Prometheus, of Debian's package, at 127.0.0.1:${PROM_PORT:-19090}. It scrapes $SCRAPE, a list host:port,host:port, every second.
. "$(dirname "$0")/lib.sh"
PORT=${PROM_PORT:-19090} TOP=$DATA/prometheus
case ${1:-} in
install)
  command -v prometheus >/dev/null && command -v promtool >/dev/null && exit 0
  apt_install prometheus # includes promtool; the service it starts is not needed
  if command -v systemctl >/dev/null; then as_root systemctl disable --now prometheus >/dev/null 2>&1 || true; fi ;;
start)
  command -v prometheus >/dev/null || missing Prometheus
  rm -rf "$TOP"
  mkdir -p "$TOP"
  { echo 'global: {scrape_interval: 1s}'
    echo 'scrape_configs:'
    echo "- {job_name: flink, static_configs: [{targets: [${SCRAPE:?which processes to scrape}]}]}"; } >"$TOP/prometheus.yml"
  promtool check config "$TOP/prometheus.yml" >"$RUN/promtool.log" || { cat "$RUN/promtool.log" >&2; exit 1; }
  background prometheus prometheus --config.file="$TOP/prometheus.yml" --storage.tsdb.path="$TOP/data" \
    --web.listen-address="127.0.0.1:$PORT" --log.level=warn
  until_ok 120 curl -sf -o /dev/null "http://127.0.0.1:$PORT/-/ready" || { tail -20 "$RUN/prometheus.log" >&2; exit 1; }
  echo "http://127.0.0.1:$PORT" ;;
stop) end prometheus; rm -rf "$TOP" ;;
status) alive prometheus ;;
*) echo "usage: $0 install|start|stop|status" >&2; exit 2 ;;
esac
