{{- $role := dict "root" . "role" "taskmanager" "values" .Values.taskManager "affinity" dict }}
{{- $revision := print "-Dcluster.revision=" (include "flink-go.clusterRevision" .) }}
{{- $_ := set $role "args" (list $revision "-Dtaskmanager.host=$(POD_IP)" "-Dtaskmanager.resource-id=$(POD_NAME)") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-taskmanager
  labels: {{- include "flink-go.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.taskManager.replicas }}
  # All new TaskManagers start beside the old ones. They are ready once the jobs have moved to them, in one step.
  strategy:
    rollingUpdate: {maxSurge: 100%, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "flink-go.selector" $role | nindent 6 }}
  template: {{- include "flink-go.pod" $role | nindent 4 }}
{{- if and (gt (int .Values.taskManager.replicas) 1) (ne (toString .Values.taskManager.disruptionBudget) "false") }}
---
# An upgrade of the nodes evicts one TaskManager at a time, so that its jobs can move to the others.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-taskmanager
  labels: {{- include "flink-go.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "flink-go.selector" $role | nindent 6 }}
{{- end }}
