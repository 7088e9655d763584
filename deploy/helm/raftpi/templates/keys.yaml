{{- /*
A Job makes the keys, because a template cannot compute a public key, and would make new secrets
wherever `lookup` sees no cluster, as in Argo CD. The Secrets stay after `helm uninstall`, like the
volumes.
*/}}
{{- define "raftpi.keysHook" -}}
helm.sh/hook: pre-install,pre-upgrade,pre-rollback
helm.sh/hook-weight: {{ quote . }}
{{- end }}
{{- define "raftpi.keysMetadata" -}}
{{- $ := first . -}}
name: {{ include "raftpi.name" $ }}-keys
namespace: {{ $.Release.Namespace | quote }}
labels: {{- include "raftpi.labels" (list $ "keys") | nindent 2 }}
annotations:
  {{- include "raftpi.keysHook" (last .) | nindent 2 }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- if not .Values.existingSecret }}
{{- $name := include "raftpi.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "raftpi.keysMetadata" (list . 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "raftpi.keysMetadata" (list . 0) | nindent 2 }}
rules:
  # RBAC cannot limit `create` to names.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, update]
    resourceNames:
      - {{ $name }}-keys
      - {{ $name }}-tokens
      {{- range $client, $_ := .Values.clients }}
      - {{ $name }}-client-{{ $client }}
      {{- end }}
      {{- /* The Job destroys the keys of clients that are no longer in the values. */}}
      {{- range (lookup "v1" "Secret" .Release.Namespace "").items }}
      {{- if hasPrefix (print $name "-client-") .metadata.name }}
      - {{ .metadata.name }}
      {{- end }}
      {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "raftpi.keysMetadata" (list . 1) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-keys}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-keys, namespace: {{ .Release.Namespace | quote }}}
---
# These are not in the Job, so that an earlier Job that starts late does not bring old values back.
apiVersion: v1
kind: ConfigMap
metadata: {{- include "raftpi.keysMetadata" (list . 0) | nindent 2 }}
data:
  KEYS_REPLICAS: {{ quote .Values.replicas }}
  KEYS_ACCESS: {{ pick .Values "clients" "tokens" | toJson | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- /*
  `kubectl apply` can neither change a Job nor run it again. With a hash of the values in the name,
  no Job would run after a return to earlier values, or after the deletion of a key.
  */}}
  name: {{ $name }}-keys-{{ randAlphaNum 6 | lower }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftpi.labels" (list . "keys") | nindent 4 }}
  annotations:
    {{- include "raftpi.keysHook" 2 | nindent 4 }}
    helm.sh/hook-delete-policy: before-hook-creation
    # The log names new keys and tokens. It stays for an hour, for tools that do not print it.
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  ttlSecondsAfterFinished: 3600
  # A Job whose image is missing would never finish.
  activeDeadlineSeconds: 3600
  backoffLimit: 2
  template:
    metadata:
      labels: {{- include "raftpi.podLabels" (list . "keys") | nindent 8 }}
    spec:
      {{- include "raftpi.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-keys
      restartPolicy: Never
      containers:
        - name: keys
          {{- include "raftpi.container" (list . "tools") | nindent 10 }}
          envFrom: [{configMapRef: {name: {{ $name }}-keys}}]
          args: [kubernetes, keys, "--replicas=$(KEYS_REPLICAS)", "--access=$(KEYS_ACCESS)"]
{{- end }}
