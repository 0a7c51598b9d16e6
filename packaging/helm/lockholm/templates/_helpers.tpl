{{- define "lockholm.selector" -}}
app.kubernetes.io/name: lockholm
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "lockholm.labels" -}}
{{ include "lockholm.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "lockholm.metadata" -}}
name: {{ .Release.Name }}
namespace: {{ .Release.Namespace }}
labels:
  {{- include "lockholm.labels" . | nindent 2 }}
{{- end }}

{{/* The settings that the ports, probes and mounts rely on. */}}
{{- define "lockholm.settings" -}}
{{- if regexMatch "^[^/]*//[^/@]*:[^/]*@" .Values.database.url }}
{{- fail "database.url must not contain the password: put it in the Secret of database.passwordSecret" }}
{{- end }}
{{- $size := toString .Values.database.size }}
{{- if and $size (not (regexMatch "^[1-9][0-9]*[MGT]iB?$" $size)) }}
{{- fail "database.size must be a whole number with MiB, GiB or TiB, such as 100GiB" }}
{{- end -}}
store: {{ required "set database.url to postgres://USER@HOST/DATABASE" .Values.database.url | quote }}
store-size: {{ required "set database.size to the room that the database has, such as 100GiB" $size | trimSuffix "B" | printf "%sB" | quote }}
store-password-file: /secrets/database/{{ .Values.database.passwordKey }}
seal: /run/lockholm/private/seal
data: /data/node
listen: "[::]:4566"
admin-listen: "[::]:4568"
admin-peers: {{ .Release.Name }}-peers:4568
drain-timeout: {{ .Values.shutdown.drainSeconds }}
backup-stop-timeout: {{ .Values.shutdown.backupSeconds }}
{{- $proxy := .Values.proxy }}
{{- range $scheme := list "https" "http" }}
{{- with get $proxy $scheme }}
{{- if or (contains "@" .) $proxy.secret }}
{{- fail (printf "proxy.%s must have no password, and cannot be combined with proxy.secret: put the URL in that Secret" $scheme) }}
{{- end }}
{{ $scheme }}-proxy: {{ quote . }}
{{- end }}
{{- end }}
{{- with $proxy.bypass }}
proxy-bypass: {{ join "," . | quote }}
{{- end }}
{{- if .Values.tls.secret }}
tls-cert: /secrets/tls/tls.crt
tls-key: /secrets/tls/tls.key
{{- else if not .Values.tls.insecurePlainHttp }}
{{- fail "set tls.secret, or tls.insecurePlainHttp if a service mesh encrypts the traffic" }}
{{- end }}
{{- end }}

{{/* The settings that `settings` may override. As with `lockholm init`, buckets are subdomains of public-url. */}}
{{- define "lockholm.defaults" -}}
console-listen: "off"
{{- $host := regexReplaceAll "^https://|(:[0-9]+)?/?$" (get .Values.settings "public-url") "" }}
{{- if regexMatch "^[^[]*[A-Za-z]" $host }}
s3-domain: {{ $host | quote }}
{{- end }}
{{- end }}

{{/*
The container's resources, with one amount as both its memory request and its memory limit. Kubernetes gives
such a container no swap, even on a node with LimitedSwap. If the values have a limit, that is the amount.
*/}}
{{- define "lockholm.resources" -}}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- $requests := $resources.requests | default dict }}
{{- $limits := $resources.limits | default dict }}
{{- $memory := $limits.memory | default $requests.memory | required "set resources.requests.memory, such as 2Gi" }}
{{- $_ := set $resources "requests" (set $requests "memory" $memory) }}
{{- toJson (set $resources "limits" (set $limits "memory" $memory)) }}
{{- end }}

{{/* The files in /etc/lockholm, as JSON. */}}
{{- define "lockholm.files" -}}
{{- $files := deepCopy .Values.files }}
{{- with .Values.extraCaCertificates }}
{{- if not (contains "-----BEGIN CERTIFICATE-----" .) }}
{{- fail "extraCaCertificates must be the certificates in PEM: use --set-file extraCaCertificates=FILE" }}
{{- end }}
{{- $_ := set $files "extra-ca-certificates.pem" . }}
{{- end }}
{{- toJson $files }}
{{- end }}
