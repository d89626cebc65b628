# Writes the credentials and the settings of the components to the working directory. machine.sh sets `address`.

openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=kubernetes -keyout server.key -out server.pem \
  -addext "subjectAltName=IP:$address,IP:10.96.0.1" 2> /dev/null
openssl genrsa -out accounts.key 2048 2> /dev/null
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" > tokens.csv

cat > kubeconfig <<END
apiVersion: v1
kind: Config
current-context: here
contexts: [{ name: here, context: { cluster: here, user: admin } }]
clusters: [{ name: here, cluster: { server: "https://$address:6443", certificate-authority: $PWD/server.pem } }]
users: [{ name: admin, user: { token: "$token" } }]
END

# No process gets a lower OOM score or higher resource limits than the tests have.
cat > containerd.toml <<END
version = 2
root = "$PWD/containerd"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$PAUSE_IMAGE"
  restrict_oom_score_adj = true
  disable_apparmor = true
  disable_hugetlb_controller = true
  cni = { bin_dir = "$CNI_PLUGINS", conf_dir = "$PWD/cni" }
END

cat > kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
protectKernelDefaults: true
hairpinMode: none
makeIPTablesUtilChains: false
imageGCHighThresholdPercent: 100
evictionHard: { memory.available: 100Mi }
podLogsDir: $PWD/pod-logs
END

mkdir cni
cat > cni/pods.conflist <<END
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": { "type": "host-local", "subnet": "10.244.0.0/24", "dataDir": "/run/addresses" } }] }
END

# Responses are cached for 30 s, as in Kubernetes's manual. Without the cache, no pod would see an old address.
cat > Corefile <<END
.:53 {
  bind $address
  errors
  kubernetes cluster.local in-addr.arpa ip6.arpa {
    kubeconfig $KUBECONFIG here
    pods insecure
    ttl 30
  }
  cache 30
}
END
