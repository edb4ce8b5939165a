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

{{/* The removed users whose Secrets still exist, in JSON. The Job has no record of users from before its first run. */}}
{{- define "leasehold.leftOverUsers" -}}
{{- $prefix := print (include "leasehold.name" .) "-user-" -}}
{{- $users := set (include "leasehold.users" . | fromJson) "leasehold-proxy" list -}}
{{- $found := list -}}
{{- range (lookup "v1" "Secret" .Release.Namespace "").items -}}
{{- $user := trimPrefix $prefix .metadata.name -}}
{{- if and (hasPrefix $prefix .metadata.name) (not (hasKey $users $user)) -}}
{{- $ours := eq (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" .) "leasehold-pki" -}}
{{- if and (eq $.Values.certificates.source "cert-manager") (eq (dig "metadata" "annotations" "cert-manager.io/certificate-name" "" .) .metadata.name) -}}
{{- /* Someone else's Certificate may use the release's Issuer. */ -}}
{{- $certificate := lookup "cert-manager.io/v1" "Certificate" $.Release.Namespace .metadata.name -}}
{{- $ours = or (not $certificate) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" $certificate) "leasehold") -}}
{{- end -}}
{{- if $ours }}{{ $found = append $found $user }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}
