{{/* Takes the context, and the suffixes of the Secret and the Issuer. More of the spec follows. */}}
{{- define "leasehold.certificate" -}}
{{- $top := first . -}}
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "leasehold.metadata" (initial .) }}
spec:
  secretName: {{ include "leasehold.name" $top }}{{ index . 1 }}
  issuerRef: {kind: Issuer, name: {{ include "leasehold.name" $top }}{{ last . }}}
{{- end }}

{{- define "leasehold.leaf" -}}
{{ include "leasehold.certificate" . }}
  duration: {{ mul (first .).Values.certificates.days 24 }}h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
{{- end }}

{{- if eq .Values.certificates.source "cert-manager" }}
{{- $name := include "leasehold.name" . -}}
# The release has authorities of its own: whoever gets a certificate from one is an administrator or a node.
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "leasehold.metadata" (list . "-self-signed") }}
spec:
  selfSigned: {}
{{- range list "-ca" "-peer-ca" }}
---
{{ include "leasehold.certificate" (list $ . "-self-signed") }}
  isCA: true
  commonName: {{ $name }}{{ . }}
  duration: 87600h
  # With the same key, what the authority has signed stays valid after its renewal.
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
---
apiVersion: cert-manager.io/v1
kind: Issuer
{{ include "leasehold.metadata" (list $ .) }}
spec:
  ca: {secretName: {{ $name }}{{ . }}}
{{- end }}
---
{{ include "leasehold.leaf" (list . "-server" "-ca") }}
  commonName: {{ $name }}
  dnsNames: {{ include "leasehold.dnsNames" . }}
  {{- $proxy := and (.Values.proxy).enabled (lookup "v1" "Service" .Release.Namespace (print $name "-proxy") | dig "spec" "clusterIP" "") }}
  ipAddresses: {{ concat (list "127.0.0.1" "::1" $proxy) (.Values.certificates.ipAddresses | default list) | compact | uniq | toJson }}
  usages: [digital signature, server auth]
{{- range until 9 }}
---
{{ include "leasehold.leaf" (list $ (printf "-%d-peer" .) "-peer-ca") }}
  commonName: {{ $name }}-{{ . }}
  dnsNames: [{{ $name }}-{{ . }}]
  usages: [digital signature, server auth, client auth]
{{- end }}
{{- range $user, $groups := include "leasehold.users" . | fromJson }}
---
{{ include "leasehold.leaf" (list $ (print "-user-" $user) "-ca") }}
  commonName: {{ quote $user }}
  {{- with $groups }}
  subject: {organizations: {{ toJson . }}}
  {{- end }}
  usages: [digital signature, client auth]
{{- end }}
{{- end }}
