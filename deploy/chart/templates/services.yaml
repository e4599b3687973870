# For clients. It leads to the members that are ready.
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "") }}
spec:
  selector: {{ include "quorate.memberLabels" . }}
  ports:
    - {name: client, port: 2379}
---
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "-members") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ include "quorate.memberLabels" . }}
  ports:
    - {name: metrics, port: 2381}
{{- /*
Each member has a fixed address, so a cached DNS answer stays right when its pod is replaced.
These Services do not depend on `replicas`: a member that leaves must be reachable until its end.
*/}}
{{- range until (include "quorate.membersMax" . | int) }}
---
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list $ (print "-" .)) }}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-{{ . }}}
  ports:
    - {name: client, port: 2379}
    - {name: peer, port: 2380}
{{- end }}
{{- if .Values.witness.enabled }}
---
apiVersion: v1
kind: Service
{{ include "quorate.metadata" (list . "-witness") }}
spec:
  publishNotReadyAddresses: true
  selector: {{ include "quorate.witnessLabels" . }}
  ports:
    - {name: peer, port: 2380}
{{- end }}
