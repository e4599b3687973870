{{- /*
A generated Secret is looked up and used again. `helm template` cannot look it up, and generates
another one. The Secrets are immutable, so that applying it fails and the old one stays.
*/}}
{{- define "quorate.generatedSecret" }}
---
apiVersion: v1
kind: Secret
{{ include "quorate.metadata" (list .root .suffix) }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if eq .suffix "-member" }}
    quorate/names: {{ include "quorate.certificateNames" .root | quote }}
    {{- end }}
immutable: true
data: {{ (lookup "v1" "Secret" .root.Release.Namespace (print .root.Release.Name .suffix)).data | default .data | toJson }}
{{- end }}

{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- $tls := .Values.tls }}
{{- $days := 3650 }}

{{- $services := list $name (print $name "-witness") }}
{{- range until (include "quorate.membersMax" . | int) }}
{{- $services = append $services (print $name "-" .) }}
{{- end }}
{{- $hosts := prepend ($tls.extraNames | default list) "localhost" }}
{{- range $services }}
{{- $long := print . "." $namespace ".svc" }}
{{- $hosts = concat $hosts (list . (print . "." $namespace) $long (print $long "." $tls.clusterDomain)) }}
{{- end }}
{{- $subjects := dict "-member" (dict "name" "quorate-member" "hosts" $hosts "addresses" (list "127.0.0.1" "::1")) }}
{{- range append ($tls.clients | default list) "root" }}
{{- $_ := set $subjects (print "-client-" .) (dict "name" . "hosts" list "addresses" list) }}
{{- end }}

{{- if eq .Values.secrets "cert-manager" }}
{{- if not (and $tls.enabled ($tls.issuerRef).name) }}
{{- fail "secrets=cert-manager needs TLS and an issuer. Set tls.enabled=true and tls.issuerRef.name" }}
{{- end }}
{{- range $suffix, $subject := $subjects }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
{{ include "quorate.metadata" (list $ $suffix) }}
spec:
  secretName: {{ $name }}{{ $suffix }}
  issuerRef: {{ toJson $tls.issuerRef }}
  commonName: {{ quote $subject.name }}
  privateKey: {algorithm: ECDSA, size: 256}
  {{- if $subject.hosts }}
  dnsNames: {{ toJson $subject.hosts }}
  ipAddresses: {{ toJson $subject.addresses }}
  usages: [digital signature, client auth, server auth]
  {{- else }}
  usages: [digital signature, client auth]
  {{- end }}
{{- end }}

{{- else if and (eq .Values.secrets "generated") $tls.enabled }}
{{- $ca := genCAWithKey (print $name "-ca") $days (genPrivateKey "ecdsa") }}
{{- with (lookup "v1" "Secret" $namespace (print $name "-ca")).data }}
{{- $ca = buildCustomCert (get . "tls.crt") (get . "tls.key") }}
{{- end }}
{{- $data := dict "tls.crt" (b64enc $ca.Cert) "tls.key" (b64enc $ca.Key) }}
{{- include "quorate.generatedSecret" (dict "root" . "suffix" "-ca" "data" $data) }}
{{- range $suffix, $subject := $subjects }}
{{- $pair := genSignedCertWithKey $subject.name $subject.addresses $subject.hosts $days $ca (genPrivateKey "ecdsa") }}
{{- $data := dict "tls.crt" (b64enc $pair.Cert) "tls.key" (b64enc $pair.Key) "ca.crt" (b64enc $ca.Cert) }}
{{- include "quorate.generatedSecret" (dict "root" $ "suffix" $suffix "data" $data) }}
{{- end }}

{{- else if eq .Values.secrets "generated" }}
{{- $data := dict "secret" (randAlphaNum 32 | b64enc) }}
{{- include "quorate.generatedSecret" (dict "root" . "suffix" "-join" "data" $data) }}
{{- end }}
