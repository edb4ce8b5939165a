#!/bin/sh
# build-apiserver.sh VERSION FILE builds that release of kube-apiserver, such as 1.38.0-rc.0, with its own dependencies.
set -eu
version=${1:?name a version of Kubernetes}; file=$(realpath -m "${2:?name the file to write}")
module=$(mktemp -d); trap 'rm -rf "$module"' EXIT; cd "$module"
go mod init apiserver
# k8s.io/kubernetes requires its staging modules at v0.0.0, and replaces them by directories that its module lacks.
theirs=$(go list -m -f '{{.GoMod}}' "k8s.io/kubernetes@v$version")
awk -v v="v0.${version#1.}" '/=> \.\/staging/ { print "replace", $1, "=>", $1, v }' "$theirs" >> go.mod
go mod edit -require "k8s.io/kubernetes@v$version"
at=k8s.io/component-base/version
go build -mod=mod -o "$file" -ldflags "-s -w -X $at.gitVersion=v$version" k8s.io/kubernetes/cmd/kube-apiserver
