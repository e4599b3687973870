#!/bin/bash
# etcd 3.5.37 reads --client-crl-file in PEM, which is what `openssl ca -gencrl` writes, and in DER.
# etcd 3.6.18 starts with the same PEM file, and then refuses every client, although the list revokes nobody.
# Seen:
#   3.5.37 pem: served, 3.5.37 der: served, 3.6.18 pem: refused, 3.6.18 der: served
set -euo pipefail
dir=$(mktemp -d); cd "$dir"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
{
  key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2)
  openssl req -x509 "${key[@]}" -subj /CN=authority -keyout ca.key -out ca.pem
  openssl req -x509 "${key[@]}" -subj /CN=member -CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 \
    -addext basicConstraints=CA:FALSE -keyout member.key -out member.pem
  printf '[ca]\ndefault_ca=own\n[own]\ndatabase=index\ncrlnumber=number\ndefault_md=sha256\n' >ca.conf; touch index; echo 01 >number
  openssl ca -gencrl -config ca.conf -cert ca.pem -keyfile ca.key -crldays 2 -out crl.pem
  openssl crl -in crl.pem -outform DER -out crl.der
} 2>openssl.log
client=https://127.0.0.1:28641 plain=http://127.0.0.1:28642 seen=
for version in 3.5.37 3.6.18; do
  mkdir $version
  (cd $version; go mod init finding; go get go.etcd.io/etcd/server/v3@v$version
   CGO_ENABLED=0 go build -mod=mod -o etcd go.etcd.io/etcd/server/v3) 2>build.log
  for form in pem der; do
    $version/etcd --data-dir $version/$form --listen-client-urls $client --advertise-client-urls $client \
      --listen-peer-urls http://127.0.0.1:28643 --listen-metrics-urls $plain --cert-file member.pem --key-file member.key \
      --trusted-ca-file ca.pem --client-cert-auth --client-crl-file crl.$form 2>etcd.log &
    curl -sf --noproxy '*' --retry 60 --retry-delay 1 --retry-all-errors $plain/health >/dev/null
    result=served
    curl -sf -m 10 --noproxy '*' --cacert ca.pem --cert member.pem --key member.key $client/version >/dev/null || result=refused
    seen+="${seen:+, }$version $form: $result"
    kill -9 $!; wait 2>/dev/null
  done
done
echo "$seen"
[[ $seen == "3.5.37 pem: served, 3.5.37 der: served, 3.6.18 pem: refused, 3.6.18 der: served" ]]
