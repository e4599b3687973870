{{- /*
Founders ask only the listed members. If those are empty while the data is on the volume of an
unlisted one, they found an empty cluster. So the list may leave out a volume only while a listed
member is ready, which shows that it has the data. `helm template` sees no volumes.
*/}}
{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- $size := int .Values.replicas }}

{{- /* At an installation, any volume of an earlier release may have the data. */}}
{{- $sizeBefore := include "quorate.membersMax" . | int }}
{{- with (lookup "v1" "ConfigMap" $namespace (print $name "-members")).data }}
{{- $sizeBefore = include "quorate.listedMembers" .urls | int }}
{{- end }}

{{- $leftOut := list }}
{{- range untilStep $size $sizeBefore 1 }}
{{- $claim := print "data-" $name "-" . }}
{{- if lookup "v1" "PersistentVolumeClaim" $namespace $claim | dig "spec" "volumeName" "" }}
{{- $leftOut = append $leftOut $claim }}
{{- end }}
{{- end }}

{{- if $leftOut }}
{{- $isReady := false }}
{{- range until $size }}
{{- range lookup "v1" "Pod" $namespace (print $name "-" .) | dig "status" "containerStatuses" list }}
{{- $isReady = or $isReady (and (eq .name "quorate") .ready) }}
{{- end }}
{{- end }}
{{- if not $isReady }}
{{- fail (printf "replicas=%d leaves out the claims %s, which may have the only data: no remaining member is ready. Use the earlier size until the cluster serves. If their data is not needed, delete these claims while the release is not installed" $size (join ", " $leftOut)) }}
{{- end }}
{{- end }}
