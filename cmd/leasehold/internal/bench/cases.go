package bench

import (
	"fmt"
	"slices"
	"strings"
)

// suiteCase is one row of the suite's tables. yardstick is the key of the echo case that it is compared with.
type suiteCase struct {
	key, name, yardstick string
	spec                 Spec
}

// large is the number of Leases in the cases that need Suite.Large.
const large = 100_000

// A lone worker calls the three nodes in turn. At one node, its latency would depend on whether that node happens to lead.
var allCases = []suiteCase{
	{"echo", "echo server, 64 workers", "echo", Spec{Mode: "echo", Workers: 64, Leases: 1000}},
	{"renew", "renew, 64 workers", "echo", Spec{Mode: "renew", Workers: 64, Leases: 1000}},
	{"protobuf", "renew, protobuf", "echo", Spec{Mode: "renew", Workers: 64, Leases: 1000, Protobuf: true}},
	{"create", "create, 64 workers", "echo", Spec{Mode: "create", Workers: 64, Leases: 1}},
	{"get", "get, 64 workers", "echo", Spec{Mode: "get", Workers: 64, Leases: 1000}},
	{"echo-lone", "echo server, 1 worker", "echo-lone", Spec{Mode: "echo", Workers: 1, Leases: 1000}},
	{"lone", "renew, 1 worker", "echo-lone", Spec{Mode: "renew", Workers: 1, Connections: 3, Leases: 1000}},
	{"list", "list, 2000 Leases", "echo", Spec{Mode: "list", Workers: 4, Leases: 2000}},
	{"watch", "watch, 100 watchers", "echo", Spec{Mode: "watch", Workers: 8, Leases: 100, Watchers: 100, Rate: 200}},
	{"renew-large", "renew, 100000 Leases", "echo", Spec{Mode: "renew", Workers: 64, Leases: large}},
	{"etcd-idle", "idle", "", Spec{Mode: "etcd-renew", Workers: 0, Leases: 1000}},
	{"etcd-steady", "etcd renew, 500 ops/s", "", Spec{Mode: "etcd-renew", Workers: 64, Leases: 1000, Rate: 500}},
	{"etcd-renew", "etcd renew, 64 workers", "", Spec{Mode: "etcd-renew", Workers: 64, Leases: 1000}},
	{"etcd-lone", "etcd renew, 1 worker", "", Spec{Mode: "etcd-renew", Workers: 1, Leases: 1000}},
	{"etcd-list", "etcd list, 2000 Leases", "", Spec{Mode: "etcd-list", Workers: 4, Leases: 2000}},
	{"etcd-list-large", "etcd list, 100000 Leases", "", Spec{Mode: "etcd-list", Workers: 1, Leases: large}},
}

func caseKeys() (keys []string) {
	for _, c := range allCases {
		keys = append(keys, c.key)
	}
	return keys
}

// cases returns the chosen cases of the coordination API and of etcd's protocol.
func (s Suite) cases() (api, etcd []suiteCase, err error) {
	for _, key := range s.Rows {
		if !slices.Contains(caseKeys(), key) {
			return nil, nil, fmt.Errorf("--rows: unknown row %q; must be one of %s", key, strings.Join(caseKeys(), ", "))
		}
	}
	for _, c := range allCases {
		named := slices.Contains(s.Rows, c.key)
		if !named && (len(s.Rows) > 0 || c.spec.Leases == large && !s.Large) {
			continue
		}
		c.spec.Warmup, c.spec.Duration = s.Warmup, s.Duration
		switch {
		case !c.spec.speaksEtcd():
			api = append(api, c)
		case len(s.Etcd.Endpoints) > 0 || s.EtcdBinary != "":
			etcd = append(etcd, c)
		case named:
			return nil, nil, fmt.Errorf("--rows: %s requires --etcd-endpoints or --etcd-binary", c.key)
		}
	}
	return api, etcd, nil
}
