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
  {{- range $key, $value := $values.application }}
    {{- if $value }}{{ $_ := set $config (print "application." $key) $value }}{{ end }}
  {{- end }}
{{- else }}
  {{- $_ := set $config "taskmanager.numberOfTaskSlots" $values.taskManager.slots }}
  {{- $_ := set $config "taskmanager.forward-output" "true" }}
{{- end }}
{{- $config = mergeOverwrite $config $values.config }}
{{- $hosts := list (include "flink-go.restHosts" .root) (get $values.config "rest.allowed-hosts") }}
{{- $_ := set $config "rest.allowed-hosts" (join ";" $hosts | replace "," ";" | trimSuffix ";") }}
{{- toYaml $config }}
{{- end }}

{{/* The pod template of a role. It takes root, role, values (those of the role), args and affinity (the default). */}}
{{- define "flink-go.pod" -}}
{{- $all := .root.Values -}}
metadata:
  labels:
    {{- merge (include "flink-go.selector" . | fromYaml) .values.labels | toYaml | nindent 4 }}
  annotations:
    {{- merge (dict "checksum/config" (include "flink-go.config" . | sha256sum)) .values.annotations | toYaml | nindent 4 }}
spec:
  serviceAccountName: {{ $all.serviceAccountName | quote }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ $all.terminationGracePeriodSeconds }}
  securityContext: {{ toJson $all.podSecurityContext }}
  nodeSelector: {{ toJson .values.nodeSelector }}
  tolerations: {{ toJson .values.tolerations }}
  affinity: {{ .values.affinity | default .affinity | toJson }}
  {{- with $all.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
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
        {{- range $all.env }}
        - {{ toJson . }}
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
  volumes:
    - {name: tmp, emptyDir: {}}
    - name: conf
      secret:
        secretName: {{ .root.Release.Name }}-config
        items: [{key: {{ .role }}.yaml, path: config.yaml}]
    - name: certs
      secret:
        secretName: {{ $all.existingSecret | default (printf "%s-%s" .root.Release.Name .role) | quote }}
        defaultMode: 288 # 0440
        {{- if and $all.existingSecret (eq .role "taskmanager") }}
        # Jobs can read this volume.
        items: [{key: ca.pem, path: ca.pem}, {key: taskmanager.pem, path: taskmanager.pem}]
        {{- end }}
    {{- range $all.volumes }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
