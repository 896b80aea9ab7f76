#!/usr/bin/env bash
# Starts single-node Kubernetes on a Machine (test/harness/machine.ts) and waits until the node is ready.
# It has no kube-proxy, which headless Services don't need. Logs are in /var/log.
set -euo pipefail

address=10.98.0.1
kubeconfig=$HOME/.kube/config
mkdir -p /var/lib/cluster/cni
cd /var/lib/cluster

start() { "$@" </dev/null >"/var/log/$1.log" 2>&1 & }

# Usage: wait_for COMMAND...
wait_for() {
  for _ in $(seq 360); do
    "$@" >/dev/null 2>&1 && return
    sleep 0.5
  done
  tail -n 20 /var/log/*.log
  "$@"
}

# The kubelet would set these on the host, so give it stand-in files that already contain the expected values.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

ip link add lan0 type bridge
ip addr add $address/24 dev lan0
ip link set lan0 up
ip route add default dev lan0

openssl genrsa -out service-accounts.key 2048
echo test,admin,admin,system:masters >tokens.csv
kubectl config set-cluster test --server=https://$address:6443 --insecure-skip-tls-verify
kubectl config set-credentials admin --token=test
kubectl config set-context test --cluster=test --user=admin
kubectl config use-context test

cat >cni/10-pods.conf <<END
{
  "cniVersion": "0.4.0", "name": "pods", "type": "bridge", "isDefaultGateway": true,
  "ipam": { "type": "host-local", "subnet": "10.244.0.0/24" }
}
END

cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:local"
restrict_oom_score_adj = true
disable_hugetlb_controller = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$PWD/cni" }
END

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: $PWD/volume-plugins
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
END

cat >Corefile <<END
cluster.local {
  bind $address
  kubernetes {
    kubeconfig $kubeconfig test
  }
}
. {
  bind $address
  template ANY ANY {
    rcode NXDOMAIN
  }
}
END

start etcd --data-dir=etcd --unsafe-no-fsync
start containerd --config=containerd.toml
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=certs --token-auth-file=tokens.csv \
  --authorization-mode=RBAC --advertise-address=$address --service-cluster-ip-range=10.96.0.0/24 \
  --service-account-{key-file,signing-key-file}=service-accounts.key --service-account-issuer=test \
  --kubelet-preferred-address-types=InternalIP

docker build --quiet --tag=pause:local - <<END
FROM node:26-alpine
USER 65535
ENTRYPOINT ["tini", "--", "sleep", "2147483647"]
END
wait_for kubectl get --raw /readyz
docker save pause:local | ctr --namespace=k8s.io images import -

start kube-controller-manager --kubeconfig="$kubeconfig" --leader-elect=false \
  --service-account-private-key-file=service-accounts.key
start kube-scheduler --kubeconfig="$kubeconfig" --leader-elect=false
start coredns
start kubelet --kubeconfig="$kubeconfig" --config=kubelet.yaml --node-ip=$address
wait_for kubectl wait --for=condition=Ready --timeout=0 "node/$(hostname)"
