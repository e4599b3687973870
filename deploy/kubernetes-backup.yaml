# A continuous backup of the cluster in kubernetes.yaml. See docs/backup.md.
# The secret has BACKUP_URL, BACKUP_RECIPIENT and the credentials of the store.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate-backup
spec:
  # Two processes may run at once, as they do during an update.
  replicas: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate-backup}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: backup
          image: quorate:0.1.0
          envFrom:
            - secretRef: {name: quorate-backup}
          args:
            - backup
            - run
            - $(BACKUP_URL)
            - --recipient=$(BACKUP_RECIPIENT)
            - --endpoints=quorate-0.quorate-members:2379,quorate-1.quorate-members:2379,quorate-2.quorate-members:2379
            - --metrics-addr=:2382
          ports:
            - {name: metrics, containerPort: 2382}
          # During an update, the old process continues until the new one has saved a snapshot.
          readinessProbe:
            httpGet: {path: /health, port: metrics}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        # It needs space for two snapshots, and 1 GiB for changes while the store fails.
        - {name: tmp, emptyDir: {}}
