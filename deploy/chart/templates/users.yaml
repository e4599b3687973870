{{- $auth := .Values.auth }}
{{- if and $auth.enabled (not $auth.existingSecret) }}
apiVersion: v1
kind: Secret
{{ include "quorate.metadata" (list . "-users") }}
data:
  users.yaml: {{ toYaml $auth.users | b64enc }}
  {{- if not (include "quorate.hasClientCertificates" .) }}
  root-login: {{ print "root:" $auth.users.root.password | b64enc }}
  {{- end }}
{{- end }}
