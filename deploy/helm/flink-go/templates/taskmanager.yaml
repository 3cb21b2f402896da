{{- $role := dict "root" . "role" "taskmanager" "values" .Values.taskManager "affinity" dict }}
{{- $_ := set $role "args" (list "-Dtaskmanager.host=$(POD_IP)" "-Dtaskmanager.resource-id=$(POD_NAME)") }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-taskmanager
  labels: {{- include "flink-go.labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.taskManager.replicas }}
  # A new TaskManager is registered before an old one hands off its tasks.
  strategy:
    rollingUpdate: {maxSurge: 25%, maxUnavailable: 0}
  selector:
    matchLabels: {{- include "flink-go.selector" $role | nindent 6 }}
  template: {{- include "flink-go.pod" $role | nindent 4 }}
