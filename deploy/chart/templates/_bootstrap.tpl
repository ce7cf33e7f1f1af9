{{/*
"yes" if this is provably the first installation in the namespace.

`helm template`, and so Argo CD, calls every run an installation, and its lookups find nothing.
Only a lookup that reaches a cluster returns a list, even if that has no items.
*/}}
{{- define "ticketing.bootstraps" -}}
{{- if and .Values.bootstrap .Release.IsInstall }}
  {{- $name := include "ticketing.name" . }}
  {{- $namespace := .Release.Namespace }}
  {{- $claims := lookup "v1" "PersistentVolumeClaim" $namespace "" }}
  {{- $traces := list
    (lookup "v1" "Secret" $namespace $name)
    (lookup "v1" "Secret" $namespace (print $name "-gate"))
    (lookup "v1" "ConfigMap" $namespace (print $name "-bootstrap"))
    (lookup "v1" "ConfigMap" $namespace (print $name "-recovered")) }}
  {{- range $claims.items }}
    {{- $traces = append $traces (regexMatch (printf "^data-%s-[0-9]$" $name) .metadata.name) }}
  {{- end }}
  {{- if and $claims (not (compact $traces)) }}yes{{ end }}
{{- end }}
{{- end }}

{{/* The pod of a Job that runs /ticketing. It takes (list $ ARGUMENT...). */}}
{{- define "ticketing.bootstrapPod" -}}
{{- $root := first . }}
{{- $name := include "ticketing.name" $root -}}
metadata:
  labels: {app: {{ $name }}-bootstrap}
spec:
  restartPolicy: Never
  {{- include "ticketing.pod" (list $root $root.Values) | nindent 2 }}
  containers:
    - name: ticketing
      {{- include "ticketing.container" $root | nindent 6 }}
      command: [/ticketing]
      args: {{ rest . | toJson }}
      envFrom:
        - configMapRef: {name: {{ $name }}-bootstrap}
      env:
        {{- include "ticketing.clusterEnv" $root | nindent 8 }}
        {{- include "ticketing.peerEnv" $root | nindent 8 }}
      resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi}}
      volumeMounts:
        {{- include "ticketing.secretMounts" $root | nindent 8 }}
  volumes:
    {{- include "ticketing.memberSecrets" $root | nindent 4 }}
{{- end }}
