#!/bin/bash
# provide.sh DIR checks that this machine can hold the cluster of cluster.sh, and fills DIR/usr with the programs of its hosts.
# DIR/previous gets the release of Kubernetes from which the tests upgrade. A later call downloads nothing again.
#
#   KUBE_BIN                 a directory with the programs of Kubernetes, helm and coredns; the default is conda-forge, by micromamba
#   KUBE_BIN_PREVIOUS        the same for the previous release, without helm and coredns
#   LEASEHOLD_KUBETEST_BIN   a directory with etcdctl; the default is to build the version of go.mod
set -euo pipefail
dir=$(realpath -m "${1:?name a directory}"); here=$(dirname "$(realpath "$0")")
KUBERNETES="kubeadm kubelet kubectl kube-apiserver kube-controller-manager kube-scheduler kube-proxy"; PROGRAMS="$KUBERNETES helm coredns"
CONDA="kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 coredns=1.8.4"
CONDA_PREVIOUS="kubernetes-server=1.33.4 kubernetes-node=1.33.4 kubernetes-client=1.33.4"
ETCD=3.6.5; ETCD_PREVIOUS=3.5.36 # the minor versions that those releases of kubeadm install
# These are installed, as program:package. They start no service.
INSTALLED="ip:iproute2 jq:jq openssl:openssl curl:curl pgrep:procps buildah:buildah"
# These are only unpacked, since Debian would start them on this machine.
UNPACKED="containerd runc containernetworking-plugins busybox-static haproxy iptables openssh-server openssh-client"

check() {
  local lacks=() c
  [ "$(uname)" = Linux ] && command -v apt-get > /dev/null || lacks+=("Debian: the hosts use its packages")
  if [ "$(id -u)" != 0 ]; then lacks+=("root: the hosts are namespaces and control groups")
  elif ! unshare -n -m -p -u -i -C -f true; then lacks+=("the right to make namespaces (CAP_SYS_ADMIN)")
  elif ! unshare -n -m sh -ec 'mount -t tmpfs tmpfs /mnt; mkdir /mnt/a; mount -t overlay -o lowerdir=/mnt/a:/usr overlay /mnt/a'; then lacks+=(overlayfs)
  fi
  for c in $("$here/cluster.sh" controllers); do
    [ -e "/sys/fs/cgroup/$c/tasks" ] || { lacks+=("cgroup v1 at /sys/fs/cgroup/$c: boot with systemd.unified_cgroup_hierarchy=0"); break; }
  done
  if [ -n "${KUBE_BIN:-}" ]; then
    for c in $PROGRAMS; do [ -x "$KUBE_BIN/$c" ] || lacks+=("$c in KUBE_BIN, $KUBE_BIN"); done
  elif [ ! -e "$dir/conda/done" ] && ! command -v micromamba > /dev/null; then
    lacks+=("micromamba, or KUBE_BIN=DIR with $PROGRAMS")
  fi
  [ -n "${KUBE_BIN_PREVIOUS:-}" ] || [ -e "$dir/conda-previous/done" ] || command -v micromamba > /dev/null ||
    lacks+=("micromamba, or KUBE_BIN_PREVIOUS=DIR with $KUBERNETES")
  [ ${#lacks[@]} = 0 ] || { echo "This machine cannot hold the kubeadm cluster. It lacks:"; printf '  - %s\n' "${lacks[@]}"; exit 1; } >&2
}

debian() {
  local need missing=(); export DEBIAN_FRONTEND=noninteractive
  for need in $INSTALLED; do command -v "${need%:*}" > /dev/null || missing+=("${need#*:}"); done
  [ ${#missing[@]} != 0 ] || [ "$(cat "$dir/debs/done" 2> /dev/null)" != "$UNPACKED" ] || return 0
  apt-get -qq update
  [ ${#missing[@]} = 0 ] || apt-get -qq install -y --no-install-recommends "${missing[@]}"
  # The hosts see this machine's /usr too, so only the libraries that it lacks are needed.
  mkdir -p "$dir/debs/partial"
  apt-get -qq install -y --download-only --reinstall --no-install-recommends -o Dir::Cache::archives="$dir/debs" -o APT::Sandbox::User=root $UNPACKED
  echo "$UNPACKED" > "$dir/debs/done"
}

conda() { # DIR PACKAGES
  [ "$(cat "$1/done" 2> /dev/null)" != "$2" ] || return 0
  rm -rf "$1"; micromamba create -q -y -p "$1" -c conda-forge $2
  echo "$2" > "$1/done"
}

etcd() {
  local v; for v in $ETCD $ETCD_PREVIOUS; do [ -x "$dir/etcd/$v" ] || "$here/../build-etcd.sh" $v "$dir/etcd/$v"; done
  [ -z "${LEASEHOLD_KUBETEST_BIN:-}" ] || return 0
  LEASEHOLD_KUBETEST_BIN=$dir/etcd
  go build -C "$here" -o "$dir/etcd/etcdctl" go.etcd.io/etcd/etcdctl/v3
}

gather() {
  local f; rm -rf "$dir"/{usr,previous}; mkdir -p "$dir"/usr/{bin,sbin,lib} "$dir/previous"
  for f in bin sbin lib; do ln -sfn usr/$f "$dir/$f"; done
  for f in "$dir"/debs/*.deb; do dpkg-deb --fsys-tarfile "$f" | tar -C "$dir" -x --keep-directory-symlink --exclude ./etc --exclude ./var; done
  for f in ip{,6}tables{,-save,-restore}; do ln -sf xtables-legacy-multi "$dir/usr/sbin/$f"; done
  for f in $PROGRAMS; do cp "$KUBE_BIN/$f" "$dir/usr/bin/"; done
  for f in $KUBERNETES; do cp "$KUBE_BIN_PREVIOUS/$f" "$dir/previous/"; done
  cp "$LEASEHOLD_KUBETEST_BIN/etcdctl" "$dir/usr/bin/"; cp "$dir/etcd/$ETCD" "$dir/usr/bin/etcd"; cp "$dir/etcd/$ETCD_PREVIOUS" "$dir/previous/etcd"
}

check; mkdir -p "$dir"; debian
[ -n "${KUBE_BIN:-}" ] || { conda "$dir/conda" "$CONDA"; KUBE_BIN=$dir/conda/bin; }
[ -n "${KUBE_BIN_PREVIOUS:-}" ] || { conda "$dir/conda-previous" "$CONDA_PREVIOUS"; KUBE_BIN_PREVIOUS=$dir/conda-previous/bin; }
etcd
gather
