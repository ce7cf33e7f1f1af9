{{- /* What the schema cannot check, or cannot explain. */}}
{{- $name := include "ticketing.name" . }}

{{- if not (regexMatch "^[a-z][a-z0-9-]{0,44}$" $name) }}
{{- fail (printf "%s cannot name Services and CronJobs: use at most 45 letters, digits and hyphens, starting with a letter" $name) }}
{{- end }}

{{- /* All charts of a release share the map .Release, so each alias can record its name there. */}}
{{- $key := print "ticketing/" $name }}
{{- $other := get .Release $key }}
{{- if and $other (ne $other .Template.BasePath) }}
{{- fail (printf "%s and %s both name their objects %s: give one of them a fullnameOverride" (dir $other) (dir .Template.BasePath) $name) }}
{{- end }}
{{- $_ := set .Release $key .Template.BasePath }}

{{- range compact (list .Values.commonLabels .Values.podLabels .Values.gate.podLabels (.Values.jobs).podLabels) }}
{{- if hasKey . "app" }}
{{- fail "commonLabels and podLabels cannot set `app`, because the chart selects its pods by that label" }}
{{- end }}
{{- end }}

{{- range $component := list "member" "gate" "backup" }}
{{- $pod := include "ticketing.pod" (dict "root" $ "component" $component) | fromJson }}
{{- $reserved := dict "secrets" true "tls" $.Values.tls.secretName }}
{{- if eq $component "gate" }}
{{- $_ := set $reserved "config" $.Values.gate.configMap }}
{{- else }}
{{- $reserved = merge $reserved (dict "data" true "backups" $.Values.backup.claimName) }}
{{- end }}
{{- range $pod.extraVolumes }}
{{- if get $reserved (toString .name) }}
{{- fail (printf "extraVolumes: the chart has its own volume named %s; choose another name" .name) }}
{{- end }}
{{- end }}
{{- range $pod.extraVolumeMounts }}
{{- if get $reserved (toString .mountPath | clean | trimPrefix "/") }}
{{- fail (printf "extraVolumeMounts: the chart mounts its own volume at %s; choose another path" .mountPath) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Values.tls.peers (not .Values.tls.secretName) }}
{{- fail "tls.peers needs tls.secretName" }}
{{- end }}

{{- range $setting, $_ := .Values.env }}
{{- if hasPrefix "TICKETING_" $setting }}
{{- fail (printf "env.%s: leave out the prefix, or the members would refuse the chart's settings" $setting) }}
{{- end }}
{{- if regexMatch "^(FORM|DATA_DIR|AUDIT_DIR|CLUSTER|ADVERTISE|NODE_NAME|TLS_CERT|TLS_KEY|(PEER|POD)_.*|.*BIND|.*_TOKENS?(_FILE)?)$" $setting }}
{{- fail (printf "env.%s: the chart controls this setting; see docs/KUBERNETES.md" $setting) }}
{{- end }}
{{- end }}

{{- $flags := join "\n" .Values.gate.args }}
{{- if and (regexMatch "(?m)^--?(rate|capacity|open-at|shuffle)(=|$)" $flags) (not (regexMatch "(?m)^--?admin(=|$)" $flags)) }}
{{- fail "gate.args: the gates have no admin token; give --rate, --capacity, --open-at and --shuffle to `ticketing semaphore set`" }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $members := first .spec.volumeClaimTemplates | dig "metadata" "annotations" "ticketing/members" "3" }}
{{- if ne $members (toString $.Values.members) }}
{{- fail (printf "members: this cluster has %s, and their number cannot change" $members) }}
{{- end }}
{{- range (first .spec.template.spec.containers).env }}
{{- if and (eq .name "POD_DOMAIN") (not (hasSuffix (print ".svc." $.Values.clusterDomain) (toString .value))) }}
{{- fail (printf "clusterDomain: the members' names end in %s, and cannot change; if they have never run as a cluster, start again in a new namespace" .value) }}
{{- end }}
{{- end }}
{{- else }}
{{- /* Under a new name, the members would start without their volumes. */}}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $isMembers := eq (first .spec.template.spec.containers).name "ticketingd" }}
{{- $ofRelease := dig "annotations" "meta.helm.sh/release-name" "" .metadata | eq $.Release.Name }}
{{- $chart := dig "labels" "helm.sh/chart" "" .metadata }}
{{- $ofAlias := regexMatch (printf `^%s-\d+\.` $.Chart.Name) $chart }}
{{- if and $isMembers $ofRelease $ofAlias }}
{{- fail (printf "fullnameOverride: this cluster is named %s, and its name cannot change" .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
