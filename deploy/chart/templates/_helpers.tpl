{{- define "ticketing.name" -}}
{{ .Release.Name }}{{ if not (contains "ticketing" .Release.Name) }}-ticketing{{ end }}
{{- end }}

{{/* The members' addresses at a port. It takes (list $ PORT), and needs ticketing.clusterEnv. */}}
{{- define "ticketing.addresses" -}}
{{- $root := first . }}
{{- $addresses := list }}
{{- range $slot := until (int $root.Values.members) }}
{{- $addresses = append $addresses (printf "%s-%d.$(POD_DOMAIN):%d" (include "ticketing.name" $root) $slot (last $)) }}
{{- end }}
{{- join "," $addresses }}
{{- end }}

{{/* The variables with which a container finds the members, and verifies their certificates. */}}
{{- define "ticketing.clusterEnv" -}}
- {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
- {name: POD_DOMAIN, value: "{{ include "ticketing.name" . }}.$(POD_NAMESPACE).svc.{{ .Values.clusterDomain }}"}
- {name: CLUSTER, value: "{{ include "ticketing.addresses" (list . 5225) }}"}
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

{{/* What all pods share. It takes (list $ VALUES), where VALUES says where the pod may run. */}}
{{- define "ticketing.pod" -}}
automountServiceAccountToken: false
securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
{{- with (first .).Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with (last .).nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers share. */}}
{{- define "ticketing.container" -}}
image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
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
