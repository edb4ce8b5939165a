package dev

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/leasehold/leasehold/cmd/internal/filekind"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

// checkFiles returns an error that lists the files which a start would replace, and which no dev has written. With force it lists only
// what is no regular file. A start keeps keys and tokens, and fails at a certificate that it cannot parse.
func (l Layout) checkFiles(force bool) error {
	var foreign []error
	check := func(path, written string) {
		kind, head := filekind.Head(path)
		switch {
		case kind == filekind.Directory, kind == filekind.Special:
			foreign = append(foreign, fmt.Errorf("%s is %s: move or delete it", path, kind))
		case kind != filekind.None && !force && !regexp.MustCompile(written).Match(head):
			foreign = append(foreign, fmt.Errorf("%s is %s, not written by `leasehold dev`: use --force to replace it", path, kind))
		}
	}
	const pid = `^[\d\x00]+\n?$`                            // a power loss may leave zeros
	check(l.Path("tokens.csv"), `(?m),(plain-)?user,user$`) // v0.1.0 named the user "user"
	check(l.Path("kubeconfig"), `(?s)server: https://127\.0\.0\.1:.*name: node-1\n`)
	check(l.Path("control"), `^\{"address":"127\.0\.0\.1:`)
	check(l.Path(apiBalancerName, "pid"), pid)
	for k := 1; k <= l.Nodes; k++ {
		check(l.Path(l.ID(k), "pid"), pid)
	}
	for _, name := range []string{"ca", "peer-ca", "admin"} { // dev writes the key first, and would make both anew
		pair := ca.KeyPairAt(l.Path(name))
		if !force && filekind.Of(pair.Cert) == filekind.PEM && filekind.Of(pair.Key) == filekind.None {
			foreign = append(foreign, fmt.Errorf("%s is a certificate without its key: use --force to replace it", pair.Cert))
		}
	}
	if l.Kubernetes {
		check(l.Path(etcdBalancerName, "pid"), pid)
		check(l.Path(aggregatedFile), `(?s)kind: APIService\n.*\.coordination\.k8s\.io\n`)
		check(l.Path(apiServerKubeconfig), `(?s)server: https://127\.0\.0\.1:.*name: kube-apiserver\n`)
		check(l.Path(apiServerFlagsFile), `--etcd-servers-overrides=coordination\.k8s\.io/leases#https://127\.0\.0\.1:`)
	}
	if len(foreign) > 0 {
		return fmt.Errorf("nothing was changed, because --dir contains conflicting files; resolve these conflicts, or choose another --dir:\n%w", errors.Join(foreign...))
	}
	return nil
}
