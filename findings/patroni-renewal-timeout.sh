#!/bin/bash
# Patroni 4.1.0 with etcd 3.7.5: a lease renewal is a stream, whose error has the field `code` where Patroni expects
# `grpc_code`. So a member without a quorum makes it raise `Unknown`. Patroni 4.1.6 reads both fields. It counts the
# member as failed and looks for another; with none left, that ends in `EtcdException`.
# Seen:
#   patroni 4.1.0: Unknown
#   patroni 4.1.6: EtcdException
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding; go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3; } 2>build.log
cat >calls.py <<'PYTHON'
import logging, os, signal, sys, time
from patroni.dcs.etcd import DnsCachingResolver
from patroni.dcs.etcd3 import Etcd3Client

logging.disable()
settings = {"host": "127.0.0.1", "port": 28701, "retry_timeout": 30}
client = Etcd3Client(settings, DnsCachingResolver())
lease = client.lease_grant(600)
os.kill(int(sys.argv[1]), signal.SIGKILL)
time.sleep(3)  # The survivor gives up its leadership meanwhile.
try:
    print(client.lease_keepalive(lease))
except Exception as error:
    print(type(error).__name__)
PYTHON
client=http://127.0.0.1:2870 peer=http://127.0.0.1:2871
serve() { # NUMBER
  ./etcd --name "m$1" --listen-client-urls "$client$1" --advertise-client-urls "$client$1" --listen-peer-urls "$peer$1" \
    --initial-advertise-peer-urls "$peer$1" --initial-cluster "m1=${peer}1,m2=${peer}2" 2>>"m$1.log" &
}
serve 1
for version in 4.1.0 4.1.6; do
  python3 -m pip install --quiet --target "$version" "patroni[etcd3,psycopg2-binary]==$version" 2>pip.log
  serve 2; disown
  for _ in $(seq 60); do curl -sf -m 5 --noproxy '*' "${client}1/health" >/dev/null && break; sleep 0.5; done
  echo "patroni $version: $(PYTHONPATH=$version python3 calls.py $!)" | tee -a seen
done
diff seen - <<'TEXT'
patroni 4.1.0: Unknown
patroni 4.1.6: EtcdException
TEXT
