{{/* The lines of the value revoked, in JSON. "node ID" is not accepted, because Pods reuse their IDs. */}}
{{- define "leasehold.revoked" -}}
{{- $lines := .Values.revoked | default list | compact -}}
{{- $time := ` \d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(Z|[-+]\d\d:\d\d)` -}}
{{- $user := printf `^user ([-\pL\pN_.:@/+=]+|"[-\pL\pN_.:@/+=,' ]+")(%s)?$` $time -}}
{{- range $line := $lines -}}
{{- if regexMatch `^user "?leasehold-(chart|proxy)"?( |$)` $line -}}
{{- fail (printf "revoked: %q: the chart uses this user itself; renew its certificate, and then revoke the former fingerprint" $line) -}}
{{- else if regexMatch (printf "^user%s$" $time) $line -}}
{{- fail (printf "revoked: %q lacks the user's name" $line) -}}
{{- else if regexMatch $user $line -}}
{{- with regexFind (print $time "$") $line | trim -}}
{{- if gt (mustToDate "2006-01-02T15:04:05Z07:00" . | unixEpoch | int64) (add (now | unixEpoch | int64) 60) -}}
{{- fail (printf "revoked: %q: the time is in the future, so new certificates would be revoked too" $line) -}}
{{- end -}}
{{- end -}}
{{- else if not (regexMatch `^(X509SHA256=|(sha|SHA)256 Fingerprint=)?([0-9a-fA-F]{2}:?){32}$` $line) -}}
{{- fail (printf "revoked: %q is not a SHA-256 fingerprint, \"user NAME\" or \"user NAME TIME\" with a time such as 2026-01-31T12:00:00Z" $line) -}}
{{- end -}}
{{- end -}}
{{- toJson $lines -}}
{{- end }}
