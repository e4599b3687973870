#!/bin/bash
# etcd3 1.1.2 with @grpc/grpc-js 1.14.7, on Node.js 26: a member cannot be reached by its IP address over TLS,
# although its certificate names that address. The library sends the address as the server name, which Node.js refuses.
# The same member is reached by its host name.
# Seen:
#   localhost: stored
#   127.0.0.1: Setting the TLS ServerName to an IP address is not permitted
set -euo pipefail
[[ $(node --version) == v26.* ]] || { echo "this needs Node.js 26" >&2; exit 2; }
dir=$(mktemp -d); cd "$dir"
trap 'kill -9 $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; rm -rf "$dir"' EXIT
{ go mod init finding; go get go.etcd.io/etcd/server/v3@v3.7.5
  CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3
  npm install --prefix . --ignore-scripts etcd3@1.1.2 @grpc/grpc-js@1.14.7
  openssl req -x509 -newkey rsa:2048 -noenc -days 1 -subj /CN=member -keyout key.pem -out cert.pem \
    -addext subjectAltName=DNS:localhost,IP:127.0.0.1; } >build.log 2>&1
url=https://127.0.0.1:28791 peer=http://127.0.0.1:28792
./etcd --listen-client-urls $url --advertise-client-urls $url --cert-file cert.pem --key-file key.pem \
  --listen-peer-urls $peer --initial-advertise-peer-urls $peer --initial-cluster default=$peer 2>etcd.log &
curl -sf --noproxy '*' --cacert cert.pem --retry 30 --retry-delay 1 --retry-all-errors -o /dev/null $url/health
cat >put.js <<'END'
const { Etcd3 } = require('etcd3');
const credentials = { rootCertificate: require('node:fs').readFileSync('cert.pem') };
const client = new Etcd3({ hosts: `https://${process.argv[2]}:28791`, credentials });
const reason = (error) => error.message.match(/Setting the TLS[^.]*/)?.[0] ?? error.message;
client.put('key').value('1').exec().then(() => 'stored', reason).then(console.log).finally(() => client.close());
END
by_name=$(timeout 30 node put.js localhost) by_address=$(timeout 30 node put.js 127.0.0.1)
printf 'localhost: %s\n127.0.0.1: %s\n' "$by_name" "$by_address"
[[ $by_name == stored && $by_address == 'Setting the TLS ServerName to an IP address is not permitted' ]]
