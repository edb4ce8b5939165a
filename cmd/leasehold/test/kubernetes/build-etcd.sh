#!/bin/sh
# build-etcd.sh VERSION FILE builds that release of etcd, such as 3.5.7, with its own dependencies. go install rejects etcd's go.mod.
set -eu
version=${1:?name a version of etcd}; file=$(realpath -m "${2:?name the file to write}")
module=$(mktemp -d); trap 'rm -rf "$module"' EXIT; cd "$module"
printf 'module etcd\ngo 1.24\nrequire go.etcd.io/etcd/server/v3 v%s\n' "$version" > go.mod
go build -mod=mod -o "$file" go.etcd.io/etcd/server/v3
