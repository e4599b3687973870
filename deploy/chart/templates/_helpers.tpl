{{/* The largest value of `replicas`. This many members have a Service and a name in the certificate. */}}
{{- define "quorate.membersMax" }}7{{ end }}

{{- define "quorate.scheme" }}{{ ternary "https" "http" .Values.tls.enabled }}{{ end }}

{{- define "quorate.memberLabels" -}}
{app.kubernetes.io/name: quorate, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{- define "quorate.backupLabels" -}}
{app.kubernetes.io/name: quorate-backup, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{/* Takes the root context and the end of the object's name. */}}
{{- define "quorate.metadata" -}}
{{- $release := (first .).Release -}}
metadata:
  name: {{ print $release.Name (last .) | quote }}
  namespace: {{ quote $release.Namespace }}
{{- end }}

{{- define "quorate.usersSecret" -}}
{{ .Values.auth.existingSecret | default (print .Release.Name "-users") }}
{{- end }}

{{/* Not empty if clients are identified by certificates. */}}
{{- define "quorate.hasClientCertificates" -}}
{{ if and .Values.tls.enabled .Values.tls.requireClientCertificates }}yes{{ end }}
{{- end }}

{{/* What the pods of the members and of the backup share. */}}
{{- define "quorate.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "quorate.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The variables with which commands in a pod act as root. */}}
{{- define "quorate.clientEnv" -}}
{{- if .Values.tls.enabled }}
- {name: ETCDCTL_CACERT, value: /etc/quorate/client/ca.crt}
- {name: ETCDCTL_CERT, value: /etc/quorate/client/tls.crt}
- {name: ETCDCTL_KEY, value: /etc/quorate/client/tls.key}
{{- end }}
{{- if and .Values.auth.enabled (not (include "quorate.hasClientCertificates" .)) }}
- name: ETCDCTL_USER
  valueFrom: {secretKeyRef: {name: {{ include "quorate.usersSecret" . }}, key: root-login}}
{{- end }}
{{- end }}
