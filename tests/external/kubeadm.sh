#!/bin/bash
# Upgrades a control plane with real kubeadm, and checks which image it chooses for the store.
# Quorate and the API server run as plain processes. In place of a kubelet, a loop reports each
# manifest as a running pod.
#
# Usage, as root in an empty folder: kubeadm.sh REPOSITORY QUORATE_BINARY
set -Eeuo pipefail
[ $$ = 1 ] || exec unshare --net --uts --pid --kill-child --mount-proc bash "$0" "$@"
trap 'echo "line $LINENO failed: $BASH_COMMAND" >&2; tail -n 20 ./*.log >&2' ERR
repository=$1 quorate=$2
manifests=/etc/kubernetes/manifests
export KUBECONFIG=/etc/kubernetes/super-admin.conf KUBECACHEDIR=$PWD/cache
tag=$("$repository/xtask/release/etcd-tag" "$quorate")
target=$(kubeadm version -o short)

await() {
    for _ in $(seq 240); do "$@" &>/dev/null && return; sleep 1; done
    "$@"
}
flags() { sed -n 's/^    - --/--/p' "$manifests/$1.yaml"; }
image() { sed -n 's/^ *image: //p' "$manifests/$1.yaml"; }
init() { kubeadm init phase "$@" --config kubeadm.yaml &>>init.log; }

# Writes the documented ClusterConfiguration, changed by the sed script $1.
configure() {
    cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 10.99.0.1}
---
$(sed -n '/^apiVersion: kubeadm/,/imageTag:/p' "$repository/docs/install.md" | sed "$1")
kubernetesVersion: ${target%.*}.0
END
}

create_pod() {
    kubectl patch --local -f "$manifests/$1.yaml" -o yaml -p "
      metadata: {name: $1-node, annotations: {kubernetes.io/config.mirror: 'yes'}}
      spec: {nodeName: node}" | kubectl create --validate=false -f -
    kubectl -n kube-system patch pod "$1-node" --subresource=status -p 'status: {phase: Running}'
    cp "$manifests/$1.yaml" "$1.reported"
}

# kubeadm takes a new hash as the sign that the pod has restarted.
report_change() {
    # The file is absent for a moment while kubeadm replaces it.
    if cp "$manifests/$1.yaml" pod.yaml && ! cmp -s pod.yaml "$1.reported"; then
        kubectl -n kube-system annotate --overwrite pod "$1-node" \
            "kubernetes.io/config.hash=$(sha256sum pod.yaml | cut -c-32)"
        mv pod.yaml "$1.reported"
    fi
}

upgrade_with() {
    configure "$1"
    init upload-config kubeadm --kubeconfig $KUBECONFIG
    kubeadm upgrade apply phase control-plane --config upgrade.yaml --kubeconfig $KUBECONFIG &>upgrade.log
}

mkdir etc work lib
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work" /etc
mount -m -t tmpfs tmpfs /etc/kubernetes
mount --bind lib /var/lib
mount -t tmpfs tmpfs /run
hostname node
ip link set lo up
ip link add net0 type bridge
ip addr add 10.99.0.1/24 dev net0
ip link set net0 up
ip route add default dev net0

# Elliptic keys are made much faster.
configure '1a encryptionAlgorithm: ECDSA-P256'
init certs all
init kubeconfig all
init etcd local
init control-plane all
ours=registry.example/quorate/etcd
test "$(image etcd)" = "$ours:$tag"

"$quorate" serve $(flags etcd) &>store.log &
await grep 'ready to serve' store.log
kube-apiserver $(flags kube-apiserver) &>apiserver.log &
await kubectl get --raw /readyz
kubectl create --validate=false -f - <<END
apiVersion: v1
kind: Node
metadata:
  name: node
  labels: {node-role.kubernetes.io/control-plane: ""}
  annotations: {kubeadm.alpha.kubernetes.io/cri-socket: "unix:///run/none"}
spec: {unschedulable: true}
status: {nodeInfo: {kubeletVersion: ${target%.*}.0}, conditions: [{type: Ready, status: "True"}]}
END
mkdir -p /var/lib/kubelet
cat >/var/lib/kubelet/instance-config.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/none
END
cat >upgrade.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: UpgradeConfiguration
apply: {kubernetesVersion: $target, certificateRenewal: false}
END
init upload-config all --kubeconfig $KUBECONFIG
init addon coredns --kubeconfig $KUBECONFIG
pods=(etcd kube-{apiserver,controller-manager,scheduler})
for pod in "${pods[@]}"; do create_pod "$pod"; done &>pods.log
while sleep 1; do
    for pod in "${pods[@]}"; do report_change "$pod"; done
done &>>pods.log &

echo "The plan shows the tag as the current version."
kubeadm upgrade plan "$target" --kubeconfig $KUBECONFIG &>plan.log
grep -E "^etcd +node +$tag " plan.log

echo "The documented configuration keeps Quorate."
upgrade_with ''
[[ $(image kube-apiserver) = *:$target ]]
test "$(image etcd)" = "$ours:$tag"

echo "A later tag in the configuration upgrades Quorate."
later=${tag%.*}.100
upgrade_with "s/$tag/$later/"
test "$(image etcd)" = "$ours:$later"

echo "Without the configuration, the tag alone keeps an older etcd out."
upgrade_with '/^etcd:/,$d'
test "$(image etcd)" = "$ours:$later"

echo "With Quorate's own version as the tag, kubeadm would install etcd."
sed -i "s/:$later/:0.1.0/" $manifests/etcd.yaml
await cmp $manifests/etcd.yaml etcd.reported
upgrade_with '/^etcd:/,$d'
[[ $(image etcd) = */etcd:3.6.* ]]
