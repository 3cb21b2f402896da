{{/* The CLI finds a release by these labels and by the Secret RELEASE-client. */}}
{{- define "flink-go.labels" -}}
app: {{ .Release.Name | quote }}
type: flink-go
{{- end }}

{{- define "flink-go.selector" -}}
{{ include "flink-go.labels" .root }}
component: {{ .role }}
{{- end }}

{{/* The names of the REST Service, separated by semicolons. */}}
{{- define "flink-go.restHosts" -}}
{{- $service := printf "%s-rest" .Release.Name }}
{{- $qualified := printf "%s.%s" $service .Release.Namespace }}
{{- list $service $qualified (print $qualified ".svc") (print $qualified ".svc.cluster.local") | join ";" }}
{{- end }}

{{/*
The port for Prometheus, or nothing. Like all values that were added after the first release, these may be absent:
helm upgrade --reuse-values does not apply new defaults.
*/}}
{{- define "flink-go.metricsPort" -}}
{{- with .Values.metrics }}
  {{- if or .enabled (.podMonitor).enabled }}{{ .port | default 9249 | int }}{{ end }}
{{- end }}
{{- end }}

{{/* The configuration key that postgres.enabled sets. An upgrade keeps the dialect, because queries depend on it. */}}
{{- define "flink-go.postgresKey" -}}
{{- $keys := dict "flink" "sql-gateway.postgres.port" "postgresql" "postgres.port" }}
{{- $dialect := .Values.postgres.dialect }}
{{- if not $dialect }}
  {{- $secret := (lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-config")).data | default dict }}
  {{- $installed := get $secret "jobmanager.yaml" | b64dec | fromYaml }}
  {{- $kept := and (hasKey $installed $keys.flink) (not (hasKey $installed $keys.postgresql)) }}
  {{- if hasKey .Values.config $keys.flink }}
    {{- $kept = eq (get .Values.config $keys.flink | toString) (.Values.postgres.port | default 5432 | toString) }}
  {{- end }}
  {{- $dialect = ternary "flink" "postgresql" $kept }}
{{- end }}
{{- get $keys $dialect | required "postgres.dialect must be postgresql or flink" }}
{{- end }}

{{/* The ports of a Service for PostgreSQL clients. Of a range in config, a pod gets the first. */}}
{{- define "flink-go.postgresPorts" -}}
{{- $config := include "flink-go.config" (dict "root" . "role" "jobmanager") | fromYaml }}
{{- $ports := list }}
{{- range list "postgres.port" "sql-gateway.postgres.port" }}
  {{- $ports = append $ports (get $config . | toString | regexFind "^[1-9][0-9]*") }}
{{- end }}
{{- range $i, $port := compact $ports }}
    - {name: {{ ternary "postgres" "postgres-flink" (eq $i 0) }}, port: {{ $port }}}
{{- end }}
{{- end }}

{{/* worker.env, with the names of jobEnv. A plain name keeps an empty list from bringing the defaults back. */}}
{{- define "flink-go.workerEnv" -}}
{{- $given := get .Values.config "worker.env" }}
{{- $prefix := ternary "" "+" (and (hasKey .Values.config "worker.env") (empty $given)) }}
{{- $entries := list }}
{{- range .Values.jobEnv }}{{ $entries = append $entries (print $prefix .name) }}{{ end }}
{{- append $entries (join ";" $given) | compact | join ";" }}
{{- end }}

{{/* The config.yaml of a role. */}}
{{- define "flink-go.config" -}}
{{- $values := .root.Values }}
{{- $peers := list }}
{{- range until (int $values.jobManager.replicas) }}
  {{- $peers = append $peers (printf "jm%d@%s-jobmanager-%d" . $.root.Release.Name .) }}
{{- end }}
{{- $config := dict
  "high-availability.type" "raft"
  "high-availability.cluster-id" .root.Release.Name
  "high-availability.raft.peers" (join ";" $peers)
  "metrics.internal.query-service.port" "6125"
  "security.ssl.internal.enabled" "true"
  "security.ssl.internal.keystore" "/etc/flink-go/certs"
  "security.ssl.rest.enabled" "true"
  "nettyconnector.ssl.enabled" "true"
  "rest.auth.type" "token"
  "rest.auth.token-file" "/etc/flink-go/certs/rest.token"
  (print .role ".bind-host") "0.0.0.0"
  (print .role ".probe.port") "8082" }}
{{- if eq .role "jobmanager" }}
  {{- $_ := set $config "rest.bind-address" "0.0.0.0" }}
  {{- $_ := set $config "process.working-dir" "/var/lib/flink-go" }}
  {{- $_ := set $config "kubernetes.cluster-id" .root.Release.Name }}
  {{- $_ := set $config "kubernetes.namespace" .root.Release.Namespace }}
  {{- $_ := set $config "execution.checkpointing.externalized-checkpoint-retention" "DELETE_ON_CANCELLATION" }}
{{- else }}
  {{- $_ := set $config "taskmanager.numberOfTaskSlots" $values.taskManager.slots }}
  {{- $_ := set $config "taskmanager.forward-output" "true" }}
{{- end }}
{{- $config = mergeOverwrite $config $values.config }}
{{- if eq .role "jobmanager" }}{{ $config = include "flink-go.applicationConfig" .root | fromYaml | mergeOverwrite $config }}{{ end }}
{{- with include "flink-go.metricsPort" .root }}
  {{- $_ := set $config "metrics.reporter.prom.factory.class" "prometheus" }}
  {{- $_ := set $config "metrics.reporter.prom.host" "0.0.0.0" }}
  {{- $_ := set $config "metrics.reporter.prom.port" . }}
{{- end }}
{{- if and (eq .role "jobmanager") ($values.postgres).enabled }}
  {{- $_ := set $config (include "flink-go.postgresKey" .root) ($values.postgres.port | default 5432 | int | toString) }}
{{- end }}
{{- if $values.jobEnv }}{{ $_ := set $config "worker.env" (include "flink-go.workerEnv" .root) }}{{ end }}
{{- $hosts := list (include "flink-go.restHosts" .root) (get $values.config "rest.allowed-hosts" | join ";") }}
{{- if and (eq .role "jobmanager") ($values.ingress).enabled }}{{ $hosts = append $hosts $values.ingress.host }}{{ end }}
{{- $_ := set $config "rest.allowed-hosts" (compact $hosts | join ";" | replace "," ";") }}
{{- if eq .role "jobmanager" }}{{ $_ := set $config "cluster.volumes" (include "flink-go.volumes" .root) }}{{ end }}
{{- toYaml $config }}
{{- end }}

{{/* A duration of the configuration in seconds, rounded up. A number without a unit is in milliseconds. */}}
{{- define "flink-go.seconds" -}}
{{- $units := dict "d(ays?)?" 86400000 "h(ours?)?" 3600000 "m(in|inutes?)?" 60000 "s(ec.*)?" 1000 "(ms|milli.*)?" 1 }}
{{- $text := ternary (int64 .) . (kindIs "float64" .) | toString | lower | replace " " "" | replace "dt" "d" }}
{{- $millis := 0 }}
{{- range $part := regexFindAll "[0-9.]+[^0-9.]*" $text -1 }}
  {{- range $unit, $factor := $units }}
    {{- if regexMatch (print "^[0-9.]+" $unit "$") $part }}
      {{- $millis = regexFind "[0-9.]+" $part | mulf $factor | addf $millis }}
    {{- end }}
  {{- end }}
{{- end }}
{{- divf $millis 1000 | ceil | int64 }}
{{- end }}

{{/* The grace period of a role. A pod that is killed before its configured timeouts misses its last checkpoint. */}}
{{- define "flink-go.gracePeriod" -}}
{{- $period := .root.Values.terminationGracePeriodSeconds }}
{{- $handOff := get .root.Values.config "taskmanager.handoff-timeout" }}
{{- $shutdown := get .root.Values.config "cluster.services.shutdown-timeout" }}
{{- if or $handOff $shutdown }}
  {{- $needed := $shutdown | default "30 s" | include "flink-go.seconds" }}
  {{- if eq .role "taskmanager" }}{{ $needed = $handOff | default "15 s" | include "flink-go.seconds" | add $needed }}{{ end }}
  {{- $period = max $period $needed }}
{{- end }}
{{- $period }}
{{- end }}

{{/* The pod template of a role. It takes root, role, values (those of the role), args and affinity (the default). */}}
{{- define "flink-go.pod" -}}
{{- $all := .root.Values -}}
metadata:
  labels:
    {{- merge (include "flink-go.selector" . | fromYaml) .values.labels | toYaml | nindent 4 }}
  annotations:
    {{- merge (dict "checksum/config" (include "flink-go.config" . | sha256sum)) .values.annotations | toYaml | nindent 4 }}
    {{- with ($all.application).restartNonce }}
    restart-nonce: {{ quote . }}
    {{- end }}
spec:
  serviceAccountName: {{ $all.serviceAccountName | quote }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ include "flink-go.gracePeriod" . }}
  securityContext: {{ toJson $all.podSecurityContext }}
  nodeSelector: {{ toJson .values.nodeSelector }}
  # Kubernetes uses the first toleration that matches, and by default leaves pods on a lost node for 300 s.
  tolerations:
    {{- range .values.tolerations }}
    - {{ toJson . }}
    {{- end }}
    - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
    - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}
  {{- with .values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    - {{ merge (deepCopy .) (dict "labelSelector" (dict "matchLabels" (include "flink-go.selector" $ | fromYaml))) | toJson }}
    {{- end }}
  {{- end }}
  {{- with $all.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  affinity: {{ .values.affinity | default .affinity | toJson }}
  {{- with $all.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- with .values.initContainers }}
  initContainers: {{- include "flink-go.containers" . | nindent 4 }}
  {{- end }}
  containers:
    - name: flink-main-container
      image: {{ $all.image.ref | default (print "flink-go:" .root.Chart.AppVersion) | quote }}
      imagePullPolicy: {{ $all.image.pullPolicy }}
      args: {{ concat (list .role "--configDir" "/etc/flink-go/conf") .args | toJson }}
      env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
        - {name: POD_INDEX, valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}}
        {{- if eq .role "jobmanager" }}
        - {name: XDG_STATE_HOME, value: /var/lib/flink-go}
        {{- end }}
        {{- range concat ($all.env | default list) ($all.jobEnv | default list) }}
        - {{ toJson . }}
        {{- end }}
      {{- with include "flink-go.metricsPort" .root }}
      ports: [{name: metrics, containerPort: {{ . }}}]
      {{- end }}
      envFrom: {{ toJson $all.envFrom }}
      resources: {{ toJson .values.resources }}
      startupProbe: {httpGet: {path: /livez, port: 8082}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
      livenessProbe: {httpGet: {path: /livez, port: 8082}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
      readinessProbe: {httpGet: {path: /readyz, port: 8082}, periodSeconds: 2, timeoutSeconds: 5}
      terminationMessagePolicy: FallbackToLogsOnError
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: conf, mountPath: /etc/flink-go/conf}
        - {name: certs, mountPath: /etc/flink-go/certs}
        - {name: tmp, mountPath: /tmp}
        {{- if eq .role "jobmanager" }}
        - {name: data, mountPath: /var/lib/flink-go}
        {{- end }}
        {{- range $all.volumeMounts }}
        - {{ toJson . }}
        {{- end }}
    {{- with .values.sidecars }}{{ include "flink-go.containers" . | nindent 4 }}{{ end }}
  volumes:
    - {name: tmp, emptyDir: {}}
    - name: conf
      secret:
        secretName: {{ .root.Release.Name }}-config
        items:
          - {key: {{ .role }}.yaml, path: config.yaml}
          {{- if and (eq .role "jobmanager") ($all.application).sql }}
          - {key: application.sql, path: application.sql}
          {{- end }}
    - name: certs
      {{- if and $all.existingSecret (eq .role "taskmanager") }}
      # Jobs can read this volume. Earlier releases of flink-go certs wrote no metrics.token.
      projected:
        defaultMode: 288 # 0440
        sources:
          - secret:
              name: {{ quote $all.existingSecret }}
              items: [{key: ca.pem, path: ca.pem}, {key: taskmanager.pem, path: taskmanager.pem}]
          - secret:
              name: {{ quote $all.existingSecret }}
              items: [{key: metrics.token, path: metrics.token}]
              optional: true
      {{- else }}
      secret:
        secretName: {{ $all.existingSecret | default (printf "%s-%s" .root.Release.Name .role) | quote }}
        defaultMode: 288 # 0440
      {{- end }}
    {{- range $all.volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{/* A list of the user's containers. One without a security context meets the restricted Pod Security Standard. */}}
{{- define "flink-go.containers" -}}
{{- $restricted := dict "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL")) }}
{{- range . }}
- {{ set (deepCopy .) "securityContext" (.securityContext | default $restricted) | toJson }}
{{- end }}
{{- end }}
