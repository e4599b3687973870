{{- /*
A rollback applies stored objects, so size-check.yaml does not run, and the list may come to leave
out the volumes with the data. But the stored hooks run. One of them leaves a mark, and the members
found no cluster while it exists. A second hook removes the mark.

`helm template` would print the hooks as plain objects. It sees no cluster, and so gets neither.
*/}}
{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- if lookup "v1" "ConfigMap" $namespace "" }}
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-rolled-back") }}
  annotations: {helm.sh/hook: pre-rollback}
data:
  rolled-back: >-
    After `helm rollback`, the data may be on the volumes of pods that are no longer listed.
    Return to the earlier number of replicas. To begin without that data, run
    `kubectl -n {{ $namespace }} delete configmap {{ $name }}-rolled-back`

{{- /*
An upgrade keeps the mark if a list leaves out a volume. The earlier list counts too, because a pod
may still have it.
*/}}
{{- $size := int .Values.replicas }}
{{- with (lookup "v1" "ConfigMap" $namespace (print $name "-members")).data }}
{{- $size = include "quorate.listedMembers" .urls | int | min $size | int }}
{{- end }}
{{- $events := "pre-install,post-upgrade,post-delete" }}
{{- range untilStep $size (include "quorate.membersMax" . | int) 1 }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $name "-" .) | dig "spec" "volumeName" "" }}
{{- $events = "pre-install,post-delete" }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
{{ include "quorate.metadata" (list . "-rolled-back") }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
