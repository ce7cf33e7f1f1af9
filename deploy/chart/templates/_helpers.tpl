{{/* An alias is not part of the name, because that would rename the objects of installed releases. */}}
{{- define "ticketing.name" -}}
{{- $suffix := .Values.nameOverride | default "ticketing" }}
{{- if .Values.fullnameOverride }}
  {{- .Values.fullnameOverride }}
{{- else if contains $suffix .Release.Name }}
  {{- .Release.Name }}
{{- else }}
  {{- .Release.Name }}-{{ $suffix }}
{{- end }}
{{- end }}

{{/*
An object's labels. It takes `root`, `component`, and optionally `extra` labels. Selectors cannot
change, and use only `app`.
*/}}
{{- define "ticketing.labels" -}}
{{- $name := include "ticketing.name" .root }}
{{- $chart := .root.Chart }}
{{- $labels := dict
  "app" (eq .component "member" | ternary $name (print $name "-" .component))
  "app.kubernetes.io/name" (.root.Values.nameOverride | default $chart.Name)
  "app.kubernetes.io/instance" .root.Release.Name
  "app.kubernetes.io/component" .component
  "app.kubernetes.io/version" $chart.AppVersion
  "app.kubernetes.io/managed-by" .root.Release.Service
  "helm.sh/chart" (print $chart.Name "-" $chart.Version | replace "+" "_" | trunc 63 | trimAll "-_.") }}
{{- include "ticketing.overlay" (list $labels .root.Values.commonLabels .extra) | fromJson | toYaml }}
{{- end }}

{{- define "ticketing.image" -}}
{{- $image := .Values.image }}
{{- if $image.digest }}
  {{- $image.repository }}@{{ $image.digest }}
{{- else }}
  {{- $image.repository }}:{{ $image.tag | default .Chart.AppVersion }}
{{- end }}
{{- end }}

{{/* The name of the pods' service account. It is empty for the namespace's default. */}}
{{- define "ticketing.serviceAccount" -}}
{{- if (.Values.serviceAccount).name }}
  {{- .Values.serviceAccount.name }}
{{- else if (.Values.serviceAccount).create }}
  {{- include "ticketing.name" . }}
{{- end }}
{{- end }}

{{/* "yes" if the release has gates, even if an autoscaler sets their number. */}}
{{- define "ticketing.hasGates" -}}
{{- $gate := .Values.gate }}
{{- if or $gate.replicas $gate.reserved (kindIs "invalid" $gate.replicas) }}yes{{ end }}
{{- end }}

{{/*
The size of a Deployment. It takes its `namespace`, its `name` and the configured `replicas`. An
autoscaler's choice stands until the configured number changes.
*/}}
{{- define "ticketing.replicas" -}}
{{- $live := lookup "apps/v1" "Deployment" .namespace .name }}
{{- $replicas := toString .replicas }}
{{- if dig "metadata" "annotations" "ticketing/replicas" $replicas $live | eq $replicas }}
  {{- range ($live.metadata).managedFields }}
    {{- if and (eq .manager "kube-controller-manager") (eq (get . "subresource") "scale") }}
      {{- $replicas = $live.spec.replicas }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $replicas }}
{{- end }}

{{/*
"yes" unless this is `helm template`, whose lookups do not even return an empty list. An upgrade
needs no permission to list.
*/}}
{{- define "ticketing.reachesCluster" -}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (include "ticketing.name" .) }}yes
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}yes
{{- end }}
{{- end }}

{{/*
The members' addresses. It takes `root` and `port`, and either takes their `namespace` or needs
ticketing.clusterEnv.
*/}}
{{- define "ticketing.addresses" -}}
{{- $name := include "ticketing.name" .root }}
{{- $domain := "$(POD_DOMAIN)" }}
{{- if .namespace }}
{{- $domain = printf "%s.%s.svc.%s" $name .namespace .root.Values.clusterDomain }}
{{- end }}
{{- $addresses := list }}
{{- range $slot := until (int .root.Values.members) }}
{{- $addresses = append $addresses (printf "%s-%d.%s:%d" $name $slot $domain $.port) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{/* The variables with which a container finds the members, and verifies their certificates. */}}
{{- define "ticketing.clusterEnv" -}}
- {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: POD_DOMAIN, value: "{{ include "ticketing.name" . }}.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}"}
- {name: CLUSTER, value: "{{ include "ticketing.addresses" (dict "root" . "port" 5225) }}"}
{{- if .Values.tls.secretName }}
- {name: TICKETING_TLS, value: /tls/ca.crt}
{{- end }}
{{- end }}

{{/* The credentials for the peer port. They need ticketing.memberSecrets. */}}
{{- define "ticketing.peerEnv" -}}
- {name: PEER_TOKEN_FILE, value: /secrets/peer-token}
{{- if .Values.tls.peers }}
- {name: PEER_TLS_CERT, value: /tls/tls.crt}
- {name: PEER_TLS_KEY, value: /tls/tls.key}
- {name: PEER_TLS_CA, value: /tls/ca.crt}
{{- end }}
{{- end }}

{{/* Variables from a map. Helm reads numbers as floats, and would print a million as 1e+06. */}}
{{- define "ticketing.env" -}}
{{- range $name, $value := . }}
- {name: {{ $name }}, value: {{ kindIs "float64" $value | ternary (int64 $value) $value | quote }}}
{{- end }}
{{- end }}

{{- define "ticketing.secretMounts" -}}
- {name: secrets, mountPath: /secrets, readOnly: true}
{{- if .Values.tls.secretName }}
- {name: tls, mountPath: /tls, readOnly: true}
{{- end }}
{{- end }}

{{/* Volumes with all tokens and the private key. */}}
{{- define "ticketing.memberSecrets" -}}
- {name: secrets, secret: {secretName: {{ include "ticketing.name" . }}}}
{{- with .Values.tls.secretName }}
- {name: tls, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end }}

{{/* A volume with only the CA's certificate. It takes the Secret's name. */}}
{{- define "ticketing.caVolume" -}}
- {name: tls, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
{{- end }}
