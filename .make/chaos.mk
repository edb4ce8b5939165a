# The chaos harness, the simulator, and the programs that they run. See jepsen/README.md.

##@ The chaos harness and the simulator

SEEDS  ?= 1000
SEED   ?= 1
FLAGS   =
FAULTS ?= one-node,dns,flood
HOSTS  ?= 5000
LIMIT  ?= 1s
# A run of the workload holders. Its first pass over the faults is whole, however short the limit.
HOLDERS = --workload holders --nemesis $(FAULTS) --time-limit $(LIMIT)
FLEET   = --workload holders --hosts $(HOSTS) --nemesis leader-killed,leader-frozen,all-nodes --interval 14s
# A run of the workload lock, with more than 1,000 hand-overs.
LOCKS  := --workload lock --nemesis kill,partition,pause,packet,transfer --overlap 1 --time-limit 5m --rate 50 --clients 10

jepsen: build ## Test a cluster under faults for four minutes, with power losses if run as root; the reports are under store/ (jepsen/README.md; FLAGS)
	bin/jepsen run --workload mixed --nemesis kill,partition,pause,packet,transfer,power-loss-one,power-loss-all --time-limit 4m --rate 500 $(FLAGS)

smoke: build instrumented ## Run the chaos harness briefly with each workload, an upgrade, power losses and a seeded bug (as root)
	.ci/smoke

holders: build electors ## Check that electors keep their Leases through each fault of one node, a DNS failure and each flood (FAULTS; LIMIT=1h for more passes)
	bin/jepsen run $(HOLDERS) --direct-electors bin/electors

holders-kubernetes: FAULTS = one-node,flood
holders-kubernetes: build peers ## Run the test of make holders behind a kube-apiserver: with etcd, etcd behind HAProxy, and Leasehold (FAULTS, LIMIT; needs haproxy)
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd || test $$? = 1
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd --haproxy haproxy || test $$? = 1
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd

fleet: build ## Check that a fleet stays connected through a failover and a rolling restart, and recovers from an outage (HOSTS)
	bin/jepsen run $(FLEET)

fleet-kubernetes: build peers ## Run the test of make fleet against three kube-apiservers with etcd (HOSTS; needs haproxy)
	bin/jepsen run $(FLEET) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd --haproxy haproxy

locks: build ## Check that commands under leasehold lock never overlap, during five minutes of faults (SEED)
	bin/jepsen run $(LOCKS) --seed $(SEED)

jepsen-night: build electors instrumented ## Run the chaos harness for several hours, with every workload and seeded bug, and record the runs in the ledger
	bin/jepsen matrix --budget 2h --keep-going --ledger jepsen/ledger.jsonl || test $$? = 3
	bin/jepsen run --workload holders --direct-electors bin/electors --nemesis one-node,flood --time-limit 1h --ledger jepsen/ledger.jsonl
	bin/jepsen run $(LOCKS) --seed $$(date -u +%Y%m%d) --ledger jepsen/ledger.jsonl
	bin/jepsen selftest --slow --seeds 10 --ledger jepsen/ledger.jsonl
	$(MAKE) jepsen FLAGS='--bin bin/leasehold-instrumented --env LEASEHOLD_SEEDED_BUG=nosync' | grep '^FAIL'
	bin/jepsen sim --hours 720 --seed $$(date -u +%Y%m%d) --ledger jepsen/ledger.jsonl

sim: build ## Test fsm and cluster in the simulator; traces of failures are in store/sim (SEEDS, starting at SEED; LEDGER=FILE records the run)
	bin/jepsen sim --seed $(SEED) --seeds $(SEEDS) $(LEDGER:%=--ledger %)

sim-move: build ## Test the live migration in the simulator, against a model of etcd (SEEDS, SEED, LEDGER)
	bin/jepsen sim --move --seed $(SEED) --seeds $(SEEDS) $(LEDGER:%=--ledger %)

sim-smoke: build ## Test the simulator, then simulate 15 minutes, 150 trials of fsm and cluster, and 20 live migrations
	$(GOTEST) -timeout 30m ./jepsen/sim/...
	bin/jepsen sim --hours 0.25 --bubble 7m30s
	bin/jepsen sim --seeds 150 || { tail -n 200 store/sim/*/trace.log; exit 1; }
	bin/jepsen sim --move --seeds 20 || { tail -n 200 store/sim/*/trace.log; exit 1; }

electors: ## Build bin/electors, the chaos harness's electors that use leaselock
	cd $(E2E) && $(GO) build -o $(CURDIR)/bin/ ./electors

instrumented: ## Build bin/leasehold-instrumented, with seeded bugs and an adjustable clock, for the chaos harness only
	$(BUILD) -tags $(SEEDED) -o bin/leasehold-instrumented ./cmd/leasehold

peers: ## Build bin/kube-apiserver and bin/etcd, for comparisons
	cd $(KUBE) && $(GO) build -o $(CURDIR)/bin/kube-apiserver k8s.io/kubernetes/cmd/kube-apiserver
	cd $(KUBE) && $(GO) build -o $(CURDIR)/bin/etcd go.etcd.io/etcd/server/v3
