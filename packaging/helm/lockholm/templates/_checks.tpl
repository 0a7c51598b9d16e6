{{/* Fails the installation with one sentence if a value is wrong, or names something that does not exist. */}}
{{- define "lockholm.check" -}}
{{- $known := .Files.Get "names.yaml" | fromYaml }}
{{- range $name, $value := omit .Values "global" "enabled" }}
  {{- if not (has $name $known.values) }}
    {{- fail (printf "%s is not a value of this chart: see values.yaml" $name) }}
  {{- end }}
  {{- if has $name (list "database" "tls" "proxy" "shutdown" "service") }}
    {{- range $part, $_ := $value }}
      {{- if not (has (printf "%s.%s" $name $part) $known.values) }}
        {{- fail (printf "%s.%s is not a value of this chart: see values.yaml" $name $part) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- $own := include "lockholm.settings" . | fromYaml }}
{{- $secrets := list (list .Values.sealSecret "seal" "sealSecret") }}
{{- $secrets = append $secrets (list .Values.database.passwordSecret .Values.database.passwordKey "database.passwordSecret") }}
{{- with .Values.tls.secret }}
  {{- $secrets = concat $secrets (list (list . "tls.crt" "tls.secret") (list . "tls.key" "tls.secret")) }}
{{- end }}
{{- with .Values.proxy.secret }}
  {{- $secrets = append $secrets (list . "https-proxy" "proxy.secret") }}
{{- end }}
{{- range .Values.extraSecrets }}
  {{- $secrets = append $secrets (list . "" "extraSecrets") }}
{{- end }}

{{- $paths := dict }}
{{- range $name, $value := .Values.settings }}
  {{- if hasKey $own $name }}
    {{- fail (printf "settings.%s is set by the chart" $name) }}
  {{- else if has $name (list "https-proxy" "http-proxy") }}
    {{- fail (printf "settings.%s is set by the chart: use the value proxy" $name) }}
  {{- else if not (has $name $known.settings) }}
    {{- fail (printf "settings.%s is not a setting of Lockholm: see docs/reference/configuration.md" $name) }}
  {{- end }}
  {{- $_ := set $paths (printf "settings.%s" $name) (toString $value) }}
{{- end }}
{{- $issuers := get .Values.settings "web-identity-keys" | default list }}
{{- range $index, $item := kindIs "slice" $issuers | ternary $issuers list }}
  {{- $_ := set $paths (printf "settings.web-identity-keys[%d].file" $index) (toString $item.file) }}
{{- end }}
{{- $machines := get .Values.settings "machines" | default list }}
{{- range $index, $item := kindIs "slice" $machines | ternary $machines list }}
  {{- $_ := set $paths (printf "settings.machines[%d].key" $index) (toString $item.key) }}
{{- end }}
{{- range regexFindAll "ssl[a-z]+=/[^&]+" .Values.database.url -1 }}
  {{- $_ := set $paths (printf "%s of database.url" (splitList "=" . | first)) (splitList "=" . | last) }}
{{- end }}
{{- range $name, $path := $paths }}
  {{- if and (eq (dir $path) "/etc/lockholm") (not (hasKey $.Values.files (base $path))) }}
    {{- fail (printf "%s names %s, but files has no %s" $name $path (base $path)) }}
  {{- else if eq (dir $path) "/run/lockholm/private" }}
    {{- $secrets = append $secrets (list $.Values.sealSecret (base $path) $name) }}
  {{- else if eq (dir (dir $path)) "/secrets/extra" }}
    {{- if not (has (base (dir $path)) $.Values.extraSecrets) }}
      {{- fail (printf "%s names %s, but extraSecrets does not list %s" $name $path (base (dir $path))) }}
    {{- end }}
    {{- $secrets = append $secrets (list (base (dir $path)) (base $path) $name) }}
  {{- end }}
{{- end }}
{{- if and .Values.settings.objects (not (get .Values.settings "objects-endpoint")) }}
  {{- fail "set settings.objects-endpoint to the address of the store that has the bucket of settings.objects" }}
{{- end }}

{{- /* Without a cluster, as in `helm template`, even a list of Secrets comes back as nothing. */}}
{{- if and .Values.checkSecrets (lookup "v1" "Secret" .Release.Namespace "") }}
  {{- range $secrets }}
    {{- $name := index . 0 }}
    {{- $key := index . 1 }}
    {{- $secret := lookup "v1" "Secret" $.Release.Namespace (required (printf "set %s to the name of a Secret" (last .)) $name) }}
    {{- if not $secret }}
      {{- fail (printf "%s needs the Secret %s, which does not exist in the namespace %s" (last .) $name $.Release.Namespace) }}
    {{- else if and $key (not (get ($secret.data | default dict) $key)) }}
      {{- fail (printf "%s needs the key %s in the Secret %s, but it is missing or empty" (last .) $key $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
