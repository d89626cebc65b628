#!/bin/bash
# `machine.sh DIRECTORY` runs a Kubernetes cluster of one machine, under ../isolate.sh and with a host name of its own.
# It loads DIRECTORY/images.tar, and creates DIRECTORY/started once all components run. The control plane and CoreDNS are
# processes, not pods, so they need no images.
set -euo pipefail
here=$(dirname "$(readlink -f "$0")") address=10.255.0.1
cd "$1"
export KUBECONFIG=$PWD/kubeconfig

# The kubelet and containerd write to these directories too.
for directory in /var /usr/libexec; do
  changes=/run/changes$directory
  mkdir -p "$changes"/{upper,work}
  mount -t overlay overlay -o "lowerdir=$directory,upperdir=$changes/upper,workdir=$changes/work" $directory
done

# The kubelet would set kernel parameters of the real machine. It gets private copies that have its values already.
# Only the parameters of this network stay writable.
mount -o remount,bind,ro /sys
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  copy=$(mktemp -p /run)
  echo "${setting#*=}" > "$copy"
  mount --bind "$copy" "/proc/sys/${setting%=*}"
done
mount --bind /dev/null /dev/kmsg
mount --make-rshared /

# The addresses of Services need a route before kube-proxy can translate them. This one leads nowhere.
hostname machine
ip address delete $address/32 dev lo
ip link add outside type veth peer name nowhere
ip address add $address/24 dev outside
ip link set outside up
ip link set nowhere up
ip route add 10.96.0.0/16 dev outside

source "$here/configure.sh"
mkdir logs
daemon() { "$@" &> "logs/$1.log" & }
daemon etcd --data-dir etcd --unsafe-no-fsync
daemon containerd --config containerd.toml
daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address \
  --service-cluster-ip-range 10.96.0.0/16 --tls-cert-file server.pem --tls-private-key-file server.key \
  --token-auth-file tokens.csv --authorization-mode RBAC --kubelet-preferred-address-types InternalIP \
  --service-account-issuer https://kubernetes.default.svc --service-account-key-file accounts.key \
  --service-account-signing-key-file accounts.key
until ctr version &> /dev/null; do sleep 0.5; done
ctr --namespace k8s.io images import images.tar
until kubectl get --raw /readyz &> /dev/null; do sleep 1; done
daemon kube-controller-manager --kubeconfig kubeconfig --leader-elect=false \
  --service-account-private-key-file accounts.key --root-ca-file server.pem
daemon kube-scheduler --kubeconfig kubeconfig --leader-elect=false
daemon kubelet --kubeconfig kubeconfig --config kubelet.yaml --root-dir "$PWD/kubelet" --cert-dir "$PWD/kubelet/pki" \
  --node-ip $address
daemon kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr 10.244.0.0/24 --oom-score-adj 0 \
  --conntrack-max-per-core 0
daemon coredns -conf Corefile
daemon bash "$here/volumes.sh"
touch started
wait
