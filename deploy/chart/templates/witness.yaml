{{- if .Values.witness.enabled }}
{{- $name := .Release.Name }}
{{- $scheme := include "quorate.scheme" . }}
{{- $witness := .Values.witness }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "quorate.metadata" (list . "-witness") }}
spec:
  serviceName: {{ $name }}-witness
  replicas: 1
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "quorate.witnessLabels" . }}
  template:
    metadata:
      labels: {{ include "quorate.podLabels" (list . "quorate.witnessLabels") }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- /* The witness belongs on another site, so it has a placement of its own. */}}
      {{- $placement := pick $witness "nodeSelector" "tolerations" }}
      {{- $values := merge $placement (omit .Values "nodeSelector" "tolerations" "affinity") }}
      {{- $context := dict "Values" $values "Release" .Release }}
      {{- include "quorate.pod" $context | nindent 6 }}
      terminationGracePeriodSeconds: {{ add .Values.stopWaitSeconds 30 }}
      {{- if .Values.spreadBy }}
      affinity: {{ include "quorate.memberAffinity" $context }}
      {{- end }}
      containers:
        - name: quorate
          {{- include "quorate.container" . | nindent 10 }}
          {{- with .Values.extraEnv }}
          env: {{ toJson . }}
          {{- end }}
          args:
            - serve
            - --witness
            - --name={{ $name }}-witness
            - --initial-advertise-peer-urls={{ include "quorate.witnessUrl" . }}
            {{- include "quorate.peerArgs" . | nindent 12 }}
            {{- range $witness.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          {{- include "quorate.probes" . | nindent 10 }}
          resources: {{ toJson $witness.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: members, mountPath: /etc/quorate/members}
            - {name: secret, mountPath: /etc/quorate/{{ ternary "member" "join" .Values.tls.enabled }}}
      volumes:
        {{- include "quorate.membersVolume" . | nindent 8 }}
        - {name: secret, secret: {secretName: {{ $name }}-{{ ternary "member" "join" .Values.tls.enabled }}}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $witness.storageClassName | default .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          # Its files have less than a kilobyte, but many providers have no smaller volume.
          requests: {storage: 1Gi}
{{- end }}
