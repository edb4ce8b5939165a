{{/* The flags of serve that the chart sets, in YAML. Kubernetes fills in $(LEASEHOLD_ID). */}}
{{- define "leasehold.flags" -}}
config: /etc/leasehold/$(LEASEHOLD_ID).yaml
pod-config: /etc/leasehold/pod.yaml
listen: ":7443"
advertise-url: https://$(LEASEHOLD_ID).{{ include "leasehold.podDomain" . }}:7443
tls-cert-file: /etc/leasehold/tls.crt
tls-private-key-file: /etc/leasehold/tls.key
client-ca-file: /etc/leasehold/ca.crt
revocation-file: /etc/leasehold/revoked.txt
peer-listen: ":7543"
peer-advertise: $(LEASEHOLD_ID).{{ include "leasehold.podDomain" . }}:7543
peer-cert-file: /etc/leasehold/$(LEASEHOLD_ID)/tls.crt
peer-key-file: /etc/leasehold/$(LEASEHOLD_ID)/tls.key
peer-ca-file: /etc/leasehold/$(LEASEHOLD_ID)/ca.crt
pod-kubeconfig: /etc/leasehold-admin/kubeconfig
initial-cluster: {{ include "leasehold.initialCluster" . }}
{{- if .Values.rights }}
rbac-path: /etc/leasehold/rights.yaml
{{- end }}
{{- if .Values.join.enabled }}
requestheader-client-ca-file: /etc/leasehold/front-proxy-ca.crt
requestheader-allowed-names: {{ (include "leasehold.frontProxy" . | fromJson).names | join "," | quote }}
authorization-kubeconfig: /etc/leasehold/cluster.kubeconfig
publish-identity: false
coordinated-leader-election: false
{{- end }}
{{- end }}

{{/* The authority and the names of kube-apiserver's client certificate, in JSON. */}}
{{- define "leasehold.frontProxy" -}}
{{- $ca := .Values.join.frontProxyCA -}}
{{- $names := .Values.join.frontProxyNames -}}
{{- if not (and $ca $names) -}}
{{- $published := (lookup "v1" "ConfigMap" "kube-system" "extension-apiserver-authentication").data | default dict -}}
{{- $ca = $ca | default (get $published "requestheader-client-ca-file") -}}
{{- $names = $names | default (get $published "requestheader-allowed-names" | default "[]" | fromJsonArray) -}}
{{- end -}}
{{- if not (and $ca $names) -}}
{{- fail "set join.frontProxyCA and join.frontProxyNames: Helm did not find both in the ConfigMap kube-system/extension-apiserver-authentication" -}}
{{- end -}}
{{- dict "ca" $ca "names" $names | toJson -}}
{{- end }}
