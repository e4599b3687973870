{{- if .Values.disruptionBudget }}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "quorate.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector: {{ include "quorate.memberSelector" . }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "quorate.metadata" (list . "") }}
spec:
  podSelector: {{ include "quorate.memberSelector" . }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 2379}, {port: 2380}]
      from:
        - podSelector: {{ include "quorate.memberSelector" . }}
    - ports: [{port: 2379}]
      {{- with .Values.networkPolicy.clientsFrom }}
      from:
        - podSelector: {{ include "quorate.backupSelector" $ }}
        - podSelector: {matchLabels: {{ include "quorate.foundedLabels" $ }}}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports: [{port: 2381}]
      {{- with .Values.networkPolicy.metricsFrom }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
