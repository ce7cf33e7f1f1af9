{{- /* The pod that a recovery starts to read the backups. It depends on no member's volume or node. */}}
{{- if .Values.backup.claimName }}
{{- $name := include "ticketing.name" . }}
{{- $part := dict "root" . "component" "archive" }}
{{- $pod := include "ticketing.pod" $part | fromJson }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-archive
  labels:
    {{- include "ticketing.labels" $part | nindent 4 }}
spec:
  replicas: 0
  selector: {matchLabels: {app: {{ $name }}-archive}}
  template:
    metadata:
      {{- include "ticketing.podMetadata" (dict "pod" $pod "container" "archive") | nindent 6 }}
    spec:
      {{- include "ticketing.podSpec" $pod | nindent 6 }}
      containers:
        - name: archive
          {{- include "ticketing.container" $pod | nindent 10 }}
          # The image has no `sleep`. This node stores nothing, and listens only on loopback.
          command: [/ticketingd, --data-dir=]
          env:
            {{- include "ticketing.env" (pick (.Values.env | default dict) "GOMEMLIMIT") | trim | nindent 12 }}
          # The pod must fit beside a member, which is empty and leaves its own memory unused.
          resources: {{ include "ticketing.backupResources" (dict "root" . "pod" $pod "requests" (dict "cpu" "50m" "memory" "64Mi")) }}
          volumeMounts:
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- with include "ticketing.tmpVolume" $pod }}
            - {name: {{ . }}, mountPath: /tmp}
            {{- end }}
            {{- range $pod.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: backups, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claimName }}}}
        {{- with include "ticketing.tmpVolume" $pod }}
        - {name: {{ . }}, emptyDir: {}}
        {{- end }}
        {{- range $pod.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
