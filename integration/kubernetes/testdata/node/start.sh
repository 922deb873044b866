# Starts one node. startNode substitutes the variables in this directory's files.
cd $NODE
for dir in var/lib var/log run; do
  mkdir -p $dir
  mount --bind $dir /$dir
done
ip addr add 10.244.0.$N/16 dev cni0
containerd --config containerd.toml &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done
exec kubelet --config=$NODE/kubelet.yaml --kubeconfig="$KUBECONFIG" --hostname-override=node-$N --node-ip=10.244.0.$N \
  --node-labels=topology.kubernetes.io/zone=zone-$N
