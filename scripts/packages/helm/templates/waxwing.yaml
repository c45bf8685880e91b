{{- /* Reads the objects of kubernetes.yaml, applies the values to them, and prints them. */ -}}
{{- $name := .Release.Name -}}
{{- $labels := dict "app" $name -}}
{{- $secret := .Values.cluster.secret | default $name -}}
{{- /* `helm upgrade --reuse-values` passes only the values that the installed chart has. */ -}}
{{- $web := .Values.web | default dict -}}
{{- $service := $web.service | default dict -}}

{{- /* Names and labels follow the release. */ -}}
{{- $objects := dict -}}
{{- range .Files.Get "kubernetes.yaml" | splitList "\n---" -}}
  {{- $it := fromYaml . -}}
  {{- $_ := set $objects (print $it.kind " " $it.metadata.name) $it -}}
  {{- $_ := set $it.metadata "name" (replace "waxwing" $name $it.metadata.name) -}}
  {{- with $it.metadata.labels }}{{ $_ := set . "app" $name }}{{ end -}}
  {{- with $it.spec }}{{ $_ := set (.selector.matchLabels | default .selector) "app" $name }}{{ end -}}
{{- end -}}

{{- /* The service for browsers. */ -}}
{{- $browsers := get $objects "Service waxwing-browsers" -}}
{{- with $service.annotations }}{{ $_ := set $browsers.metadata "annotations" . }}{{ end -}}
{{- with $service.type }}{{ $_ := set $browsers.spec "type" . }}{{ end -}}
{{- with $service.port }}{{ $_ := set (first $browsers.spec.ports) "port" (int .) }}{{ end -}}
{{- if has $service.type (list "LoadBalancer" "NodePort") -}}
  {{- /* Keeps the addresses of clients. A node limits the connections of each address. */ -}}
  {{- $_ := set $browsers.spec "externalTrafficPolicy" "Local" -}}
{{- end -}}

{{- /* The StatefulSet. `int` would turn a mistyped number of replicas into 0. */ -}}
{{- $nodes := (get $objects "StatefulSet waxwing").spec -}}
{{- $_ := set $nodes "serviceName" (print $name "-nodes") -}}
{{- $_ := set $nodes "replicas" (toString .Values.replicas | mustFromJson) -}}
{{- $_ := set (get $objects "ConfigMap waxwing-size").data "expect" (toString .Values.replicas) -}}
{{- $_ := set $nodes.template.metadata "labels" $labels -}}
{{- with .Values.annotations }}{{ $_ := set $nodes.template.metadata "annotations" . }}{{ end -}}
{{- $claim := (first $nodes.volumeClaimTemplates).spec -}}
{{- $_ := set $claim.resources.requests "storage" .Values.storage.size -}}
{{- with .Values.storage.className }}{{ $_ := set $claim "storageClassName" . }}{{ end -}}

{{- /* The pod and its container. */ -}}
{{- $pod := $nodes.template.spec -}}
{{- with .Values.image.pullSecrets }}{{ $_ := set $pod "imagePullSecrets" . }}{{ end -}}
{{- with .Values.nodeSelector }}{{ $_ := set $pod "nodeSelector" . }}{{ end -}}
{{- with .Values.tolerations }}{{ $_ := set $pod "tolerations" . }}{{ end -}}
{{- range $pod.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution -}}
  {{- $_ := set .podAffinityTerm.labelSelector "matchLabels" $labels -}}
{{- end -}}
{{- $_ := set (first $pod.volumes).secret "secretName" $secret -}}
{{- $_ := set (last $pod.volumes).configMap "name" (print $name "-size") -}}
{{- $container := first $pod.containers -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{- $_ := set $container "image" (print .Values.image.repository ":" $tag) -}}
{{- $_ := set $container "imagePullPolicy" .Values.image.pullPolicy -}}
{{- $_ := set $container "resources" .Values.resources -}}

{{- /* The variables of the port for browsers that the values set. */ -}}
{{- $webEnv := dict -}}
{{- with $web.origins }}{{ $_ := set $webEnv "WAXWING_WEB_ORIGINS" (join "," .) }}{{ end -}}
{{- with $web.proxies }}{{ $_ := set $webEnv "WAXWING_WEB_PROXIES" (join "," .) }}{{ end -}}
{{- with $web.tlsSecret -}}
  {{- $_ := set $webEnv "WAXWING_WEB_CERT" "/etc/waxwing-web/tls.crt" -}}
  {{- $_ := set $webEnv "WAXWING_WEB_KEY" "/etc/waxwing-web/tls.key" -}}
  {{- $volume := dict "name" "web-tls" "secret" (dict "secretName" . "defaultMode" 0440) -}}
  {{- $_ := set $pod "volumes" (append $pod.volumes $volume) -}}
  {{- $mount := dict "name" "web-tls" "mountPath" "/etc/waxwing-web" "readOnly" true -}}
  {{- $_ := set $container "volumeMounts" (append $container.volumeMounts $mount) -}}
{{- end -}}

{{- /* The variables of the manifest. */ -}}
{{- $domain := .Values.cluster.domain | default "cluster.local" -}}
{{- $variables := dict -}}
{{- range $container.env -}}
  {{- $_ := set $variables .name . -}}
  {{- if .value }}{{ $_ := set . "value" (.value | replace "waxwing-nodes" $nodes.serviceName | replace "cluster.local" $domain) }}{{ end -}}
  {{- if and .value $.Values.ipv6 -}}
    {{- $_ := set . "value" (.value | replace "0.0.0.0" "[::]" | replace "$(POD_IP)" "[$(POD_IP)]") -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $variables.WAXWING_CLUSTER_NAME "value" (.Values.cluster.name | default "" | toString) -}}
{{- $_ := set $variables.NODES.valueFrom.configMapKeyRef "name" (print $name "-size") -}}
{{- $_ := set $variables.WAXWING_KEY.valueFrom.secretKeyRef "name" $secret -}}

{{- /* For the port for browsers, `env` wins over `web`, then a settings file, then the manifest. */ -}}
{{- $given := dict -}}
{{- range .Values.env }}{{ $_ := set $given .name true }}{{ $_ := unset $webEnv .name }}{{ end -}}
{{- $env := list -}}
{{- range $container.env -}}
  {{- $isOverridden := or (hasKey $given .name) (hasKey $webEnv .name) $given.WAXWING_CONFIG -}}
  {{- $isOwnSize := and (contains "_EXPECT" .name) $given.WAXWING_CLUSTER_EXPECT -}}
  {{- if not (or $isOwnSize (and (contains "_WEB" .name) $isOverridden)) }}{{ $env = append $env . }}{{ end -}}
{{- end -}}
{{- range $key, $value := $webEnv }}{{ $env = append $env (dict "name" $key "value" $value) }}{{ end -}}
{{- $_ := set $container "env" (concat $env (.Values.env | default list)) -}}

{{- range $objects }}
---
{{ toYaml . }}
{{- end }}
