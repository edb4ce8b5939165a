#!/bin/bash
# A kubeadm cluster on one Linux machine, without Docker or a network: real kubelets, containerd, runc and static pods.
#
#   export CLUSTER=/var/tmp/cluster     a directory that does not exist yet
#   cluster.sh up DIR          host0 (switch, balancer of the API) and host1..3 (control planes that also run Pods); provide.sh filled DIR
#   cluster.sh hosts DIR [previous]   the same without Kubernetes, which `init OVERRIDES` and `join N [FLAGS]` then create; `add 4` adds a host
#   cluster.sh upgrade N DIR   upgrades hostN from the previous release
#   cluster.sh power_off N...  cuts the power of these hosts; `restore_power N...` boots them, and starts the services that ran
#   cluster.sh on N CMD...     runs CMD on hostN; kubectl works there, and /shared is $CLUSTER/shared on all hosts
#   cluster.sh with_workers DIR   instead of `up`: host1 (control plane) and the workers host2..4, with CoreDNS; `volumes` adds PersistentVolumes
#   cluster.sh down            ends all processes, and removes the cgroups and $CLUSTER
#   cluster.sh guard           does so when its input ends
#
# `up` takes 80 s on two cores, 1.3 GB of memory and 4 GB of disk. Mind each line marked TRAP: a kubelet otherwise changes the machine.
# Each host has its own network, mount, pid, uts, ipc and cgroup namespaces and its own root. No interface leads to the machine.
set -euo pipefail
CONTROLLERS="cpu cpuacct cpuset memory devices freezer blkio pids systemd"
[ "${1:-}" != controllers ] || { echo "$CONTROLLERS"; exit; }
W=$(realpath -m "${CLUSTER:?name the directory of the cluster}"); self=$(realpath "$0"); NET=10.99.0; REPO=images.test; BIN=$W/tools/usr/bin
ON="1 2 3" # the hosts that get images
HOSTENV=(env -i PATH=/usr/sbin:/usr/bin HOME=/root KUBECONFIG=/shared/admin.conf)

say() { echo "$(date +%T) $*"; }
init_of() { pgrep -P "$(cat "$W/host$1.pid")"; }
# TRAP: nsenter enters the cgroup namespace but not the cgroup. runc then sees "/../..", and works outside the subtree.
enter_cgroups() { local c; while read -r c; do echo $BASHPID > "$c/host$1/system/cgroup.procs" || exit; done < "$W/cgroups"; }
on() ( enter_cgroups "$1"; exec nsenter -t "$(init_of "$1")" -m -n -p -u -i -C "${HOSTENV[@]}" "${@:2}" )
retry() { local _; for _ in $(seq "$1"); do "${@:2}" >/dev/null 2>&1 && return; sleep 1; done; "${@:2}"; }

tools() {
  mkdir "$W"; touch "$W/cgroups"; mkdir "$W"/{tools,shared}
  cp -a "$1/usr" "$W/tools/"; cp "$(dirname "$self")"/standins/* "$BIN/"
  [ -z "${2:-}" ] || cp "$1/$2"/* "$BIN/"
}

cgroups() { # below the caller's own cgroups, so that its limits still hold
  local c top
  for c in $CONTROLLERS; do
    top=/sys/fs/cgroup/$c$(grep -E "[:,=]$c[:,]" /proc/self/cgroup | cut -d: -f3)/kubeadm-$$; echo "$top" >> "$W/cgroups"; make_cgroup "$top"
    # TRAP: by default these thirty processes together weigh as much as one thread outside.
    [ $c != cpu ] || echo "${CPU_SHARES:-10240}" > "$top/cpu.shares"
  done
  make_cgroups 0 1 2 3 4
}

make_cgroups() { local top n; while read -r top; do for n; do make_cgroup "$top/host$n"; make_cgroup "$top/host$n/system"; done; done < "$W/cgroups"; }

make_cgroup() {
  mkdir -p "$1"
  # TRAP: a new cpuset has no processors, and takes no process.
  [ ! -e "$1/cpuset.cpus" ] || { cat "$1/../cpuset.cpus" > "$1/cpuset.cpus"; cat "$1/../cpuset.mems" > "$1/cpuset.mems"; }
}

boot() { # process 1 of a host
  [ $$ = 1 ] || exit 1
  local r=$W/host$1 c o; hostname "host$1"; ip link set lo up
  mount --bind "$r" "$r"; cd "$r"
  mount -t overlay overlay -o "lowerdir=$W/tools/usr:/usr,upperdir=$r.usr/upper,workdir=$r.usr/work" usr
  mount --bind "$W/shared" shared; mount -t tmpfs tmpfs run; mount -t tmpfs -o mode=755 tmpfs dev
  cp -a /dev/{null,zero,full,random,urandom,tty} dev/; mkdir dev/shm; ln -s /proc/self/fd dev/fd; ln -s fd/0 dev/stdin
  ln -s null dev/kmsg # TRAP: the kubelet does not start without it
  mount -t proc proc proc; mount -t sysfs -o ro sysfs sys
  # TRAP: the kubelet sets kernel.panic and others FOR THE WHOLE MACHINE. Only /proc/sys/net stays writable, and files show it its values.
  mount --bind proc/sys proc/sys; mount --bind proc/sys/net proc/sys/net; mount -o remount,bind,ro proc/sys
  for c in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_max{keys=1000000,bytes=25000000}; do
    echo "${c#*=}" > "run/${c//\//.}"; mount --bind "run/${c//\//.}" "proc/sys/${c%=*}"
  done
  mount -t tmpfs tmpfs sys/fs/cgroup
  for c in $CONTROLLERS; do
    o=$(basename "$(realpath /sys/fs/cgroup/$c)") # cpu and cpuacct may be one hierarchy
    mkdir sys/fs/cgroup/$c; mount -t cgroup -o "${o/systemd/none,name=systemd}" cgroup sys/fs/cgroup/$c
  done
  # TRAP: under chroot, runc's pivot_root fails. Share the mounts only once the machine's are gone.
  mkdir -p old; pivot_root . old; cd /; umount -l /old; mount --make-rshared /
  echo 1 > /proc/sys/net/ipv4/ip_forward; touch /booted
  exec bash -c 'while :; do sleep 3600 & wait; done' # reaps orphans
}

host() {
  local n=$1 r=$W/host$1 d
  mkdir -p "$r"/{usr,proc,sys,dev,run,root,tmp,shared,var/{log,lib/dpkg},etc/{units,containerd,cni/net.d,haproxy,kubernetes/manifests}} "$r".usr/{upper,work}; chmod 1777 "$r/tmp"
  for d in bin sbin lib lib64; do ln -s usr/$d "$r/$d"; done; ln -s /run "$r/var/run"
  cp -a /etc/alternatives "$r/etc/"; cp /etc/{os-release,protocols} "$r/etc/"
  printf 'root:x:0:0::/root:/bin/bash\nnobody:x:65534:65534::/:/bin/false\n' > "$r/etc/passwd"
  printf 'root:x:0:\nnogroup:x:65534:\n' > "$r/etc/group"
  tr -d - < /proc/sys/kernel/random/uuid > "$r/etc/machine-id"; echo "nameserver $NET.10" > "$r/etc/resolv.conf" # nothing listens there
  { echo 127.0.0.1 localhost; for d in 0 1 2 3 4; do echo "$NET.1$d host$d"; done; } > "$r/etc/hosts"
  cat > "$r/etc/containerd/config.toml" <<E
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "$REPO/$(image_name pause)"
restrict_oom_score_adj = true # TRAP: without CAP_SYS_RESOURCE no Pod may lower its score
disable_apparmor = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d"}
E
  # TRAP: with the plugin "bridge", Services need br_netfilter.
  echo '{"cniVersion":"0.3.1","name":"pods","plugins":[{"type":"ptp","ipam":{"type":"host-local","subnet":"10.244.'$n'.0/24",
    "routes":[{"dst":"0.0.0.0/0"}]}}]}' > "$r/etc/cni/net.d/10-pods.conflist"
  echo 'exec containerd' > "$r/etc/units/containerd"
  echo '. /var/lib/kubelet/kubeadm-flags.env; exec kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf \
    --bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS' > "$r/etc/units/kubelet"
  # TRAP: as a privileged Pod, kube-proxy would resize the machine's conntrack table.
  echo 'exec kube-proxy --kubeconfig /shared/admin.conf --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 --oom-score-adj 0' > "$r/etc/units/kube-proxy"
  ssh_files "$r"; power_on "$n"
}

ssh_files() { # ROOT. After `systemctl start sshd` on a host, root can log in to it from the others. One key is that of all hosts and of root.
  [ -e "$W/ssh-key" ] || "$BIN/ssh-keygen" -q -t ed25519 -N '' -f "$W/ssh-key"
  mkdir -p "$1"/{etc/ssh,root/.ssh}; cp "$W/ssh-key" "$1/root/.ssh/id_ed25519"; cp "$W/ssh-key.pub" "$1/root/.ssh/authorized_keys"
  echo "host? $(cat "$W/ssh-key.pub")" > "$1/root/.ssh/known_hosts"
  echo 'sshd:x:100:65534::/run/sshd:/bin/false' >> "$1/etc/passwd"
  printf 'HostKey /root/.ssh/id_ed25519\nSubsystem sftp internal-sftp\n' > "$1/etc/ssh/sshd_config"
  echo 'mkdir -p /run/sshd; exec /usr/sbin/sshd -D -e' > "$1/etc/units/sshd"
}

power_on() {
  local n=$1 r=$W/host$1 d; rm -f "$r/booted"
  ( while read -r d; do echo $BASHPID > "$d/host$n/cgroup.procs"; done < "$W/cgroups"; echo $BASHPID > "$r.pid"
    exec setsid unshare -n -m -p -u -i -C --kill-child --propagation private "${HOSTENV[@]}" CLUSTER="$W" bash "$self" boot "$n"
  ) > "$r.log" 2>&1 < /dev/null &
  retry 20 test -e "$r/booted" || { cat "$r.log"; exit 1; }
  if [ "$n" = 0 ]; then on 0 ip link add eth0 address 02:00:00:00:00:10 type bridge; else
    nsenter -t "$(init_of 0)" -n ip link add "to$n" master eth0 up type veth peer eth0 address "02:00:00:00:00:1$n" netns "$(init_of "$n")"
  fi
  on "$n" sh -ec "ip addr add $NET.1$n/24 dev eth0; ip link set eth0 up"
  for d in 1 2 3 4; do [ $d = "$n" ] || on "$n" ip route add 10.244.$d.0/24 via $NET.1$d; done
  # TRAP: kubeadm and Services need a default route. It ends at host0, which has none.
  [ "$n" = 0 ] || { on "$n" ip route add default via $NET.10; on "$n" systemctl start containerd; }
}

# TRAP: without --kubernetes-version, kubeadm asks the internet.
version() { "$BIN/kubeadm" version -o short; }
image_name() { "$BIN/kubeadm" config images list --kubernetes-version "$(version)" --image-repository $REPO | sed -n "s|^$REPO/\($1:\)|\1|p"; }

image() { # NAME DIR CONFIG
  local d n; d=$(mktemp -d "$W/image.XXXXXX"); tar -C "$2" --numeric-owner -cf "$d/layer.tar" .
  jq -n --argjson c "$3" --arg l "sha256:$(openssl sha256 -r "$d/layer.tar" | cut -c-64)" --arg a "$(dpkg --print-architecture)" \
    '{architecture: $a, os: "linux", config: $c, rootfs: {type: "layers", diff_ids: [$l]}}' > "$d/config.json"
  jq -n --arg n "$1" '[{Config: "config.json", RepoTags: [$n], Layers: ["layer.tar"]}]' > "$d/manifest.json"
  for n in $ON; do tar -C "$d" -c manifest.json config.json layer.tar | on $n ctr -n k8s.io images import - > /dev/null; done
  rm -r "$d"
}

binary_image() { # NAME BINARY [ENTRYPOINT]. TRAP: a position-independent binary needs the loader even if ldd calls it static.
  local d=$W/files a; mkdir -p "$d"/{bin,tmp}; cp "$BIN/busybox" "$d/bin/"; cp "$2" "$d/bin/$1"
  for a in sh sleep; do ln -s busybox "$d/bin/$a"; done
  [ "$1" != etcd ] || cp "$BIN/etcdctl" "$d/bin/"
  { ldd /bin/sh "$2" 2>/dev/null || :; } | grep -o '/lib[^ ]*\.so[^ ]* ' | sort -u | xargs cp -L --parents -t "$d"
  image "$REPO/$(image_name "$1")" "$d" "{\"Env\": [\"PATH=/bin\"], \"Entrypoint\": ${3:-null}}"; rm -r "$d"
}

hosts() { local n; tools "$@"; cgroups; for n in 0 1 2 3; do host $n; done; retry 60 on 3 ctr version; images; balancer; touch "$W/ready"; }
add() { ON=$1; host "$1"; retry 60 on "$1" ctr version; images; }

pause_image() { binary_image pause /bin/true '["sh", "-c", "trap exit TERM; sleep 9999999 & wait"]'; }

images() {
  local n; say images; pause_image
  binary_image etcd "$BIN/etcd"
  for n in kube-{apiserver,controller-manager,scheduler}; do binary_image $n "$BIN/$n"; done
}

balancer() { # It checks /healthz, as in kubeadm's guide to high availability.
  cat > "$W/host0/etc/haproxy/haproxy.cfg" <<E
global
  maxconn 1000
listen api
  bind :6443
  timeout connect 2s
  timeout check 5s
  timeout client 1h
  timeout server 1h
  option redispatch 1
  option httpchk
  http-check connect ssl
  http-check send meth GET uri /healthz
  http-check expect status 200
$(for n in 1 2 3 4; do echo "  server host$n $NET.1$n:6443 check verify none inter 1s rise 1 on-marked-down shutdown-sessions"; done)
E
  echo 'exec haproxy -f /etc/haproxy/haproxy.cfg' > "$W/host0/etc/units/haproxy"; on 0 systemctl start haproxy
}

init() { # OVERRIDES
  openssl rand -hex 32 > "$W/shared/certificate-key"
  cat > "$W/shared/kubeadm.yaml" <<E
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
certificateKey: $(cat "$W/shared/certificate-key")
skipPhases: [preflight, addon]
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(version)
imageRepository: $REPO
controlPlaneEndpoint: host0:6443
apiServer:
  extraArgs:
  - {name: etcd-servers-overrides, value: "$1"}
  - {name: shutdown-watch-termination-grace-period, value: 1s} # watches would keep a stopping kube-apiserver for 30 s
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failSwapOn: false
protectKernelDefaults: true
oomScoreAdj: 0
syncFrequency: 5s # TRAP: kubeadm waits for the mirror pod, which the kubelet may replace only at its next sync, a minute later
featureGates: {KubeletCrashLoopBackOffMax: true} # TRAP: after a few faults, a controller would wait five minutes for its restart
crashLoopBackOff: {maxContainerRestartPeriod: 10s}
imageGCHighThresholdPercent: 100 # TRAP: on a full disk the kubelet deletes images, and cannot pull them again
evictionHard: {nodefs.available: "0%", imagefs.available: "0%"}
E
  say kubeadm init; on 1 kubeadm init --config /shared/kubeadm.yaml --upload-certs
  on 1 cp /etc/kubernetes/admin.conf /shared/; open_host 1
}

join() {
  say kubeadm join "host$1"; on 1 kubeadm init phase upload-certs --upload-certs --config /shared/kubeadm.yaml
  on "$1" $(on 1 kubeadm token create --print-join-command) --control-plane --certificate-key "$(cat "$W/shared/certificate-key")" --ignore-preflight-errors all "${@:2}"
  open_host "$1"
}

open_host() {
  on "$1" systemctl start kube-proxy; on 0 kubectl taint node "host$1" node-role.kubernetes.io/control-plane-
  retry 5 on 0 kubectl wait --for condition=Ready "node/host$1" --timeout 3m
}

kubernetes() { init '/events#https://localhost:2379'; join 2; join 3; } # the manual must keep another override

# This leaves out the preflight checks and the add-ons, which need a registry.
upgrade() { # N DIR
  local f; BIN=$2/usr/bin; ON=$1; images
  mkdir -p "$W/shared/next"; for f in kubeadm kubelet kubectl; do cp -u "$BIN/$f" "$W/shared/next/"; done
  on "$1" install /shared/next/kubeadm /usr/bin/
  if [ "$1" = 1 ]; then on 1 kubeadm upgrade apply "$(version)" --yes --skip-phases preflight,addon; else on "$1" kubeadm upgrade node --skip-phases preflight,addon; fi
  on "$1" install /shared/next/{kubelet,kubectl} /usr/bin/; on "$1" systemctl restart kubelet
}

# Every process is killed at once. Unlike a real power loss, this keeps the page cache.
power_off() {
  local c n
  for n; do on "$n" sh -c 'basename -s .on /run/*.on' > "$W/host$n.units"; done
  # TRAP: the kernel closes the connections of a killed process, which a dead host cannot do. So the link goes first.
  printf 'link delete to%s\n' "$@" | on 0 ip -batch -
  for n; do find "$(head -1 "$W/cgroups")/host$n" -name cgroup.procs -exec cat {} +; done | xargs -r kill -KILL || :
  for n; do while read -r c; do retry 60 remove_cgroup "$c/host$n"; done < "$W/cgroups"; done
}

restore_power() {
  local n
  for n; do [ -e "$W/host$n.units" ] || { echo "host$n is not powered off" >&2; exit 1; }; done
  make_cgroups "$@"; for n; do power_on "$n"; done
  for n; do retry 60 on "$n" ctr version; on "$n" systemctl start $(cat "$W/host$n.units"); rm "$W/host$n.units"; done
}

dns() {
  binary_image coredns "$BIN/coredns" '["coredns"]'
  on 1 kubeadm init phase addon coredns --config /shared/kubeadm.yaml
  # CoreDNS's default, which also caches the cluster's names. Version 1.8 does not know the options by which kubeadm exempts them.
  on 0 sh -c "kubectl -n kube-system get configmap coredns -o yaml | sed '/cache 30 {/,/}/{s/ {//;t;d}' | kubectl replace -f -"
  # As in a managed cluster, it runs on the workers.
  on 0 kubectl -n kube-system patch deployment coredns --type json -p '[{"op": "remove", "path": "/spec/template/spec/tolerations"}]'
  on 0 kubectl -n kube-system rollout status deployment/coredns --timeout 3m
}

with_workers() {
  local n; tools "$1"; cgroups; for n in 0 1 2 3 4; do host $n; done; retry 60 on 4 ctr version
  ON=1 images; ON="2 3 4" pause_image; balancer; init '/events#https://localhost:2379'
  on 1 kubectl taint node host1 node-role.kubernetes.io/control-plane:NoSchedule
  for n in 2 3 4; do on $n $(on 1 kubeadm token create --print-join-command) --skip-phases preflight; on $n systemctl start kube-proxy; done
  on 1 kubectl wait --for condition=Ready nodes --all --timeout 3m; ON="1 2 3 4" dns
  on 1 kubectl create priorityclass apps --value 1000 # for applications, so that they can preempt a Pod without a priority
  touch "$W/ready"; say ready
}

# Tops each worker up to 30 unused volumes, since a released one is not bound again. fsGroup works on local volumes, but not on a hostPath.
volumes() {
  local n i v
  { echo '---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}'
    for n in 2 3 4; do
      i=$(on 1 kubectl get pv -l host=host$n -o json | jq '[.items[] | select(.spec.claimRef == null)] | length')
      for ((; i < 30; i++)); do
        v=host$n-$(openssl rand -hex 4); install -d -m 700 "$W/host$n/var/volumes/$v/lost+found" # as on a new ext4 disk
        echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: $v, labels: {host: host$n}}, spec: {capacity: {storage: 100Gi},
 accessModes: [ReadWriteOnce], storageClassName: local, local: {path: /var/volumes/$v},
 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [host$n]}]}]}}}}"
      done
    done; } | on 1 kubectl apply -f -
}

# Only members of the cluster's own cgroups are killed, so a stale file of a process ID does no harm.
remove_cgroup() { [ ! -d "$1" ] || { find "$1" -name cgroup.procs -exec cat {} + | xargs -r kill -KILL; find "$1" -depth -type d -delete; }; }

down() {
  local c; [ -e "$W/cgroups" ] || return 0 # not a cluster's directory
  while read -r c; do retry 60 remove_cgroup "$c"; done < "$W/cgroups"
  rm -rf --one-file-system "$W"
}

guard() { cat > /dev/null; down; }
up() { hosts "$@"; rm "$W/ready"; kubernetes; touch "$W/ready"; say ready; }
case ${1:-} in up | hosts | init | join | add | upgrade | power_off | restore_power | on | with_workers | volumes | down | guard | boot) "$@"; exit ;; *) sed -n '2,15p' "$self"; exit 2 ;; esac
