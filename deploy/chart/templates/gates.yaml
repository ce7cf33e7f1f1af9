{{- $cluster := include "ticketing.name" . }}
{{- $gate := .Values.gate }}
{{- $groups := dict "gate" $gate.replicas }}
{{- if $gate.reserved }}
{{- $_ := set $groups "gate-reserved" $gate.reserved }}
{{- end }}
{{- range $component, $replicas := $groups }}
{{- $name := print $cluster "-" $component }}
{{- $part := dict "root" $ "component" $component }}
{{- $pod := include "ticketing.pod" $part | fromJson }}
{{- if not $pod.topologySpreadConstraints }}
  {{- $nodes := dict "maxSkew" 1 "topologyKey" "kubernetes.io/hostname" "whenUnsatisfiable" "ScheduleAnyway" }}
  {{- $_ := set $pod "topologySpreadConstraints" (list $nodes) }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "ticketing.labels" $part | nindent 4 }}
  {{- with ($gate.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  selector: {app: {{ $name }}}
  ports:
    - {name: room, port: 8080, targetPort: room, appProtocol: http}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "ticketing.labels" $part | nindent 4 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: {{ $name }}}}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels:
    {{- include "ticketing.labels" $part | nindent 4 }}
  {{- with $replicas }}
  annotations: {ticketing/replicas: {{ quote . }}}
  {{- end }}
spec:
  {{- if $replicas }}
  {{- /* Given another number than an autoscaler's, Helm 3 would remove gates, and Helm 4 would fail. */}}
  replicas: {{ include "ticketing.replicas" (dict "namespace" $.Release.Namespace "name" $name "replicas" $replicas) }}
  {{- else if not (kindIs "invalid" $replicas) }}
  replicas: 0
  {{- end }}
  selector: {matchLabels: {app: {{ $name }}}}
  # An old gate stops only once its replacement is ready.
  strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}
  template:
    metadata:
      {{- include "ticketing.podMetadata" (dict "pod" $pod "container" "gate") | nindent 6 }}
    spec:
      # After --stop-delay, a stopping gate finishes its requests for up to 25 s.
      terminationGracePeriodSeconds: {{ add $gate.stopDelaySeconds 35 }}
      {{- include "ticketing.podSpec" $pod | nindent 6 }}
      containers:
        - name: gate
          {{- include "ticketing.container" $pod | nindent 10 }}
          command: [/ticketing, gate]
          args:
            {{- if $gate.shop }}
            - --shop={{ $gate.shop }}
            {{- else }}
            - --forward-auth
            {{- end }}
            - --listen=:8080
            - --metrics=:5380
            - --stop-delay={{ $gate.stopDelaySeconds }}s
            - --ticketing={{ $cluster }}-http:5290
            - --client-token-file=/secrets/client-token
            - --secret-file=/secrets/gate-secret
            {{- range $gate.args }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: room, containerPort: 8080}
            - {name: metrics, containerPort: 5380}
          # Both probes ignore the cluster and the shop: admitted buyers pass during an outage.
          # Their timeouts are long, because taking out a busy gate would overload the others.
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 15, failureThreshold: 2}
          livenessProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 10, timeoutSeconds: 15, failureThreshold: 6}
          env:
            {{- include "ticketing.env" $gate.env | trim | nindent 12 }}
            {{- if $.Values.tls.secretName }}
            - {name: TICKETING_TLS, value: /tls/ca.crt}
            {{- end }}
          resources:
            {{- toYaml $gate.resources | nindent 12 }}
          volumeMounts:
            {{- include "ticketing.secretMounts" $ | nindent 12 }}
            {{- if $gate.configMap }}
            - {name: config, mountPath: /config, readOnly: true}
            {{- end }}
            {{- range $pod.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        # The gate faces the internet, and gets neither the peer token nor the admin token.
        - {name: secrets, secret: {secretName: {{ $cluster }}-gate}}
        {{- with $.Values.tls.secretName }}
        {{- include "ticketing.caVolume" . | nindent 8 }}
        {{- end }}
        {{- with $gate.configMap }}
        - {name: config, configMap: {name: {{ quote . }}}}
        {{- end }}
        {{- range $pod.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}
