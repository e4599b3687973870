{{- if (.Values.serviceAccount).create }}
# It has no permissions in Kubernetes. A cloud can grant it access to the bucket of the backup.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "quorate.serviceAccount" . | quote }}
  namespace: {{ quote .Release.Namespace }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
