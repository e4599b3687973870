{{- /*
Refuses changes that an installed release would ignore, or that would break it. Each check compares
the values with an object in the cluster, so `helm template` makes none of them.
*/}}
{{- $name := .Release.Name }}
{{- $namespace := .Release.Namespace }}
{{- $tls := .Values.tls.enabled }}
{{- $auth := .Values.auth }}
{{- $memberSecret := lookup "v1" "Secret" $namespace (print $name "-member") }}
{{- $joinSecret := lookup "v1" "Secret" $namespace (print $name "-join") }}
{{- $orphan := printf "kubectl -n %s delete statefulset %s --cascade=orphan" $namespace $name }}

{{- /* The data has the URLs of the members. After an uninstall, only the Secrets show their scheme. */}}
{{- $hadTls := $tls }}
{{- with (lookup "v1" "ConfigMap" $namespace (print $name "-members")).data }}
{{- $hadTls = hasPrefix "https:" .urls }}
{{- else }}
{{- range until (include "quorate.membersMax" . | int) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $name "-" .) }}
{{- if and $claim (ne (empty $memberSecret) (empty $joinSecret)) }}
{{- $hadTls = empty $joinSecret }}
{{- end }}
{{- end }}
{{- end }}
{{- if ne $hadTls $tls }}
{{- fail (printf "tls.enabled cannot be changed, because the members would not reach each other. Keep tls.enabled=%t, or install a new release with restore.url" $hadTls) }}
{{- end }}

{{- if and $tls $memberSecret }}
{{- if and (eq .Values.secrets "cert-manager") $memberSecret.immutable }}
{{- fail (printf "cert-manager cannot write the immutable Secret %s-member. Keep the earlier value of secrets, or delete the Secrets of the certificates and restart all pods after the upgrade" $name) }}
{{- end }}
{{- if and (eq .Values.secrets "generated") (not (lookup "v1" "Secret" $namespace (print $name "-ca"))) }}
{{- fail (printf "the Secret %s-member exists without %s-ca, so new certificates would come from an authority that the members do not trust. Set secrets=existing, or delete the Secrets of the certificates and restart all pods afterwards" $name $name) }}
{{- end }}
{{- $names := include "quorate.certificateNames" . }}
{{- if and (eq .Values.secrets "generated") (ne $names (dig "metadata" "annotations" "quorate/names" $names $memberSecret)) }}
{{- fail (printf "tls.extraNames or tls.clusterDomain has changed, but the generated certificate is kept. Delete the Secret %s-member, upgrade again, and restart the pods" $name) }}
{{- end }}
{{- end }}

{{- if and $auth.enabled (not $auth.existingSecret) }}
{{- with (lookup "v1" "Secret" $namespace (print $name "-users")).data }}
{{- if ne (get . "users.yaml" | b64dec | fromYaml | toJson) (toJson $auth.users) }}
{{- fail (printf "auth.users has changed, but the members create users only once. Make the change with `quorate user` and `quorate role`. Then delete the Secret %s-users, and upgrade again" $name) }}
{{- end }}
{{- end }}
{{- end }}

{{- with (lookup "apps/v1" "StatefulSet" $namespace $name).spec }}
{{- if and (not $auth.enabled) (contains "--initial-users-file" (toJson .template.spec.containers)) }}
{{- fail (printf "auth.enabled=false does not turn authentication off. Run `quorate auth disable` and `%s`, and upgrade again" $orphan) }}
{{- end }}

{{- /* Kubernetes refuses these two as well, but only after Helm has changed other objects. */}}
{{- $claim := (first .volumeClaimTemplates).spec }}
{{- $size := $claim.resources.requests.storage }}
{{- if ne (include "quorate.quantity" $size) (include "quorate.quantity" $.Values.storage.size) }}
{{- fail (printf "storage.size is %s in the StatefulSet, and cannot be changed there. To grow the volumes, enlarge each claim, run `%s`, and upgrade again" $size $orphan) }}
{{- end }}
{{- $class := $claim.storageClassName | default "" }}
{{- if ne $class ($.Values.storage.className | default "") }}
{{- fail (printf "storage.className is %q in the StatefulSet, and cannot be changed there. To use another class for new claims, run `%s`, and upgrade again" $class $orphan) }}
{{- end }}
{{- end }}
