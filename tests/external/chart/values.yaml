# The values for one small node.
image: {repository: localhost/quorate, tag: "1"}
spreadBy: ""
resources:
  requests: {cpu: 200m, memory: 64Mi}
tls:
  clients: [app]
auth:
  enabled: true
  users:
    app: {write: [/app/]}
backup:
  url: /backup/db
backupStore:
  volume: {hostPath: {path: /var/lib/backup}}
