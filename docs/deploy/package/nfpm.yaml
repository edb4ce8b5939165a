# `make release` runs nfpm in a directory that holds the files of an archive, with this directory as package/.
name: leasehold
version: ${VERSION}
arch: ${ARCH}
section: admin
maintainer: The Leasehold maintainers
license: Apache-2.0
description: |-
  Replicated server of Kubernetes Leases
  Three or five nodes form a Raft cluster that serves coordination.k8s.io,
  for leader election and heartbeats, with or without Kubernetes.
contents:
  - {src: leasehold, dst: /usr/bin/leasehold}
  - {src: man/*, dst: /usr/share/man/man1/}
  - {src: completions/leasehold.bash, dst: /usr/share/bash-completion/completions/leasehold}
  - {src: completions/leasehold.fish, dst: /usr/share/fish/vendor_completions.d/leasehold.fish}
  - {src: completions/leasehold.zsh, dst: /usr/share/zsh/vendor-completions/_leasehold, packager: deb}
  - {src: completions/leasehold.zsh, dst: /usr/share/zsh/site-functions/_leasehold, packager: rpm}
  - {dst: /usr/share/doc/leasehold, type: dir}
  - {src: LICENSE, dst: /usr/share/doc/leasehold/copyright}
  - {src: NOTICES, dst: /usr/share/doc/leasehold/NOTICES}
  - {src: package/*.service, dst: /usr/lib/systemd/system/}
  - {src: package/leasehold.slice, dst: /usr/lib/systemd/system/leasehold.slice}
  - {dst: /etc/leasehold, type: dir, file_info: {mode: 0750, group: leasehold}}
  # dpkg stops an upgrade with a question if an edited conffile has a new version, so postinstall.sh copies serve.yaml there.
  - {src: package/serve.yaml, dst: /etc/leasehold/serve.yaml, type: config|noreplace, packager: rpm}
  - {dst: /usr/share/leasehold, type: dir}
  - {src: package/serve.yaml, dst: /usr/share/leasehold/serve.yaml}
  - {dst: /etc/leasehold-proxy, type: dir}
  - {src: package/proxy.env, dst: /etc/leasehold-proxy/proxy.env, type: config|noreplace}
  - {src: package/etcd-proxy.env, dst: /etc/leasehold-proxy/etcd-proxy.env, type: config|noreplace}
  - {src: package/needrestart.conf, dst: /etc/needrestart/conf.d/leasehold.conf, type: config|noreplace, packager: deb}
scripts:
  preinstall: package/preinstall.sh
  postinstall: package/postinstall.sh
  preremove: package/preremove.sh
  postremove: package/postremove.sh
deb:
  predepends: [passwd]
rpm:
  buildhost: leasehold # or the package would differ from machine to machine
overrides:
  rpm:
    depends: [/usr/sbin/useradd]
