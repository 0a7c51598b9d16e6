{{- include "lockholm.check" . }}
{{- $settings := include "lockholm.settings" . | fromYaml -}}
# Nodes keep nothing on disk. They need stable names, because the custody report lists every host that ran one.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "lockholm.metadata" . | nindent 2 }}
spec:
  serviceName: {{ .Release.Name }}
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "lockholm.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "lockholm.selector" . | nindent 8 }}
      annotations:
        checksum/files: {{ include "lockholm.files" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # Kubernetes would add variables such as LOCKHOLM_HSM_PORT for a Service lockholm-hsm, which is also a setting.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add .Values.shutdown.delaySeconds .Values.shutdown.drainSeconds .Values.shutdown.backupSeconds 10 }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "lockholm.selector" $ | nindent 14 }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 4566
        runAsGroup: 4566
        fsGroup: 4566
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: lockholm
          image: {{ required "set image to an image built from the Containerfile" .Values.image | quote }}
          # A mounted Secret is a link that the group can read. The server accepts only a private file as its seal.
          command:
            - sh
            - -ec
            - |
              install -d -m 700 /run/lockholm/private
              install -m 600 /secrets/seal/* /run/lockholm/private
              exec lockholm serve
          # `kubectl describe pod` then shows why a start was refused.
          terminationMessagePolicy: FallbackToLogsOnError
          env:
            {{- range $name, $value := merge $settings .Values.settings (include "lockholm.defaults" . | fromYaml) }}
            {{- /* In a variable, commas separate the items of a list of names. */}}
            {{- if and (kindIs "slice" $value) (kindIs "string" (first $value)) }}
            {{- $value = join "," $value }}
            {{- end }}
            - name: LOCKHOLM_{{ $name | upper | replace "-" "_" }}
              value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}
            {{- end }}
            {{- with .Values.proxy.secret }}
            - name: LOCKHOLM_HTTPS_PROXY
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: https-proxy}}
            - name: LOCKHOLM_HTTP_PROXY
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: http-proxy, optional: true}}
            {{- end }}
            {{- if .Values.extraCaCertificates }}
            # This adds to the system trust store. NODE_EXTRA_CA_CERTS would also apply to token issuers.
            - name: SSL_CERT_FILE
              value: /etc/lockholm/extra-ca-certificates.pem
            {{- end }}
          ports:
            - {name: api, containerPort: 4566}
            - {name: admin, containerPort: 4568}
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: {{ .Values.startupSeconds }}
          # The server restarts its own hung processes within two minutes.
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 18
          # A pod stays ready while its calls wait for the database, so a failover does not empty the Service.
          # It turns unready if another pod reaches the database meanwhile (peers.yaml).
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ .Values.shutdown.delaySeconds | quote }}]
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          resources: {{ include "lockholm.resources" . }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /run/lockholm}
            - {name: files, mountPath: /etc/lockholm, readOnly: true}
            - {name: seal, mountPath: /secrets/seal, readOnly: true}
            - {name: database, mountPath: /secrets/database, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
            {{- end }}
            {{- range $index, $name := .Values.extraSecrets }}
            - {name: extra-{{ $index }}, mountPath: /secrets/extra/{{ $name }}, readOnly: true}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: run, emptyDir: {medium: Memory}}
        - {name: files, configMap: {name: {{ .Release.Name }}}}
        - {name: seal, secret: {secretName: {{ .Values.sealSecret }}, defaultMode: 288}} # 0440
        - {name: database, secret: {secretName: {{ .Values.database.passwordSecret }}, defaultMode: 288}}
        {{- with .Values.tls.secret }}
        - {name: tls, secret: {secretName: {{ . }}, defaultMode: 288}}
        {{- end }}
        {{- range $index, $name := .Values.extraSecrets }}
        - {name: extra-{{ $index }}, secret: {secretName: {{ $name }}, defaultMode: 288}}
        {{- end }}
