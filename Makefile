# make build, run and test need only Linux, Go and make. docs/internals/testing.md says what the other targets need.

GO      ?= go
# As in a release. Without this tag the linker keeps every exported method.
export GOFLAGS := $(shell $(GO) env GOFLAGS) -tags=grpcnotrace
# make lint runs vet. .ci/run replaces this by a command that also fails when a test skips.
GOTEST  ?= $(GO) test -vet=off
DIR     ?= .leasehold
PORT    ?= 7443
ROUNDS  ?= 5
SECONDS ?= 10
SEEDS   ?= 1000
SEED    ?= 1
FAULTS  ?= one-node,dns,flood
HOSTS   ?= 5000
LIMIT   ?= 1s
SETUPS  ?= .*
PARTS   ?= .*
ENGINE  ?= podman
IMAGE   ?= leasehold
ARCH    ?= $(shell $(GO) env GOARCH)
# All but uses of what is deprecated: the wire has fields that no client should set any more, and raft's has one too.
CHECKS  := -checks inherit,-SA1019
NODES   ?= 3000
MOVES   ?= 25
OTHER   ?= $(LEASEHOLD_KUBETEST_OTHER)
# The oldest Kubernetes that is tested. A rule below installs it.
OLDEST  := bin/kubernetes-1.29.4/bin
# The lowest supported release of etcd 3.5. A rule below builds it.
OLDETCD := bin/etcd-3.5.7/etcd
# The kubectl of the Kubernetes version in go.mod, which conda-forge may not have yet. A rule below builds it.
CURRENT := bin/kubectl-source/bin/kubectl
E2E     := cmd/leasehold/test/e2e
KUBE    := cmd/leasehold/test/kubernetes
RELEASE := cmd/leasehold/release
CHART   := cmd/leasehold/test/chart
LOCK    := cmd/leasehold/leaselock
MODULES := . $(E2E) $(KUBE) $(RELEASE) $(CHART) $(LOCK)
# Stamped with the commit, whatever the environment says: a run of the chaos harness tells what it tried.
BUILD   := $(GO) build -buildvcs=auto
# The tag of what only the chaos harness may use. -tags replaces those of GOFLAGS.
SEEDED  := jepsenbugs,grpcnotrace
# A run of the workload holders. Its first pass over the faults is whole, however short the limit.
HOLDERS  = --workload holders --nemesis $(FAULTS) --time-limit $(LIMIT)
FLEET    = --workload holders --hosts $(HOSTS) --nemesis leader-killed,leader-frozen,all-nodes --interval 14s
# A run of the workload lock, with more than 1,000 hand-overs.
LOCKS   := --workload lock --nemesis kill,partition,pause,packet,transfer --overlap 1 --time-limit 5m --rate 50 --clients 10
# The tests that hold the recorded cases. They are run apart, since their totals are worth reading when they pass too.
HELD    := '^Test(Gated)?(InProcess|ThreeNodes)$$'
# One processor: the timers of a synctest bubble share one context of the race detector, which crashes if two fire at once
# (golang/go#78156). The detector compares the order of accesses, so it needs no second processor to find a race.
RACE    := -race -cpu 1 -p 3 -parallel 2
# These tests run none of the product in their own process, so the race detector would watch only the test.
OUTSIDE := (Gated)?ThreeNodes|Lock|JobsRunAsUnderFlock|Releases(HoldNothingOfTheSeededFaults|ExecuteNoTemplate)|GoAPIOfEveryReleaseCompiles
OUTSIDE := $(OUTSIDE)|LinksInPagesLeadSomewhere|(Sources|Pages)Name(Pages|Files|Tests)ThatExist|Layout.*|MakeTestLeavesNothingOut
# These tests of make test pass many or large inputs, one at a time. Only make nightly-race repeats them under the race detector.
SERIAL  := ExitCodesOfEveryReleaseStay|LargeValidBodiesAreAccepted|SoManyEntriesAreRefused|CompressedBodiesAreNotUnpacked
SERIAL  := $(SERIAL)|CostlyBodiesAreRefusedOnEveryRoute|ADamagedLogIsRefusedByNameOrReadAsItWas|ALogThatIsWholeIsNeverRefused
SERIAL  := $(SERIAL)|AFollowerCatchesUpOverANarrowLink|SlowDisksElectALeader
# The server that tests with real processes share, so that it is linked once.
SERVER  := bin/test/leasehold
FUZZER  := bin/test/fuzz.test
# Another range of the simulator's seeds for each day.
TODAY    = $(shell date -u +%Y%m%d)00000
NIGHTLY := nightly-race nightly-e2e nightly-release nightly-sim nightly-fuzz nightly-darwin nightly-kubernetes kubeadm fleet host-loss procedures

.DEFAULT_GOAL := help
.PHONY: $(shell awk -F : '/^[a-z0-9-]+:/ { print $$1 }' $(MAKEFILE_LIST))

help: ## Show what can be made
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-18s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

build: ## Build bin/leasehold and bin/jepsen
	$(BUILD) -o bin/ ./cmd/leasehold ./cmd/jepsen

electors: ## Build bin/electors, the chaos harness's electors that use leaselock
	cd $(E2E) && $(GO) build -o $(CURDIR)/bin/ ./electors

instrumented: ## Build bin/leasehold-instrumented, with seeded faults and a clock to be set: for the chaos harness only
	$(BUILD) -tags $(SEEDED) -o bin/leasehold-instrumented ./cmd/leasehold

release: ## Replace dist/ with archives, packages, SBOMs and sums (PLATFORMS, such as linux/amd64; default all four)
	cd $(RELEASE) && $(GO) run . $(PLATFORMS)

image: PLATFORMS = linux/$(ARCH)
image: release ## Build the container image from a release (IMAGE, ARCH; needs podman, or ENGINE=docker)
	$(ENGINE) build --platform linux/$(ARCH) --build-arg TARGETARCH=$(ARCH) -f docs/deploy/Dockerfile -t $(IMAGE) dist/image

run: ## Build the server, then run three nodes on loopback until interrupted (DIR, PORT)
	$(BUILD) -o bin/ ./cmd/leasehold
	bin/leasehold dev --dir $(DIR) --base-port $(PORT)

# An unchanged server keeps its time, and so go test keeps its cached results.
test-server:
	$(GO) build -buildvcs=false -ldflags='-s -w' -o $(SERVER).new ./cmd/leasehold
	@cmp -s $(SERVER).new $(SERVER) || cp -p $(SERVER).new $(SERVER)

WITH_SERVER := test packages conformance race e2e chart-test install-test procedures nightly-race nightly-e2e
$(WITH_SERVER): test-server
$(WITH_SERVER): export TEST_LEASEHOLD_BINARY := $(SERVER)

# Many tests wait for real time, so more of them run at once than a small machine has cores.
test: ## Test the server, the commands, the harness and leaselock; needs no root and no installation
	$(MAKE) -j 3 --no-print-directory packages conformance leaselock

packages: ## Run the tests of the main module, except the recorded cases
	$(GOTEST) -p 4 -timeout 20m -skip $(HELD) ./...

conformance: ## Hold the recorded cases of a kube-apiserver with Leasehold, telling each difference and the totals
	$(GOTEST) -v -run $(HELD) ./httpapi/conformance ./cmd/leasehold/test/conformance

leaselock: ## Test the module leaselock and the timings of docs/develop/timings.md, with the oldest client-go and with ours (MOVES under random faults)
	cd $(LOCK) && $(GOTEST) . -timeout 30m -moves $(MOVES)
	cd $(E2E) && $(GOTEST) github.com/leasehold/leasehold/$(LOCK) -timeout 30m -moves $(MOVES)

seeded: ## Test that each seeded fault breaks what it says, in binaries for the chaos harness alone
	$(GOTEST) -tags $(SEEDED) -run '^Test(Seeded|Instrumented)' ./fsm/... ./cluster/... ./httpapi/... ./cmd/leasehold ./jepsen/sim

race: ## Test fsm, cluster, httpapi and cmd under the race detector (needs a C compiler)
	$(GOTEST) $(RACE) -timeout 30m -skip '^Test($(OUTSIDE)|$(SERIAL))$$' ./fsm/... ./cluster/... ./httpapi/... ./cmd/...

lint: export GOGC = 300
lint: ## Check format, vet and staticcheck in every module, the direction of imports, and the workflows
	@unformatted=$$(gofmt -l .); test -z "$$unformatted" || { echo "gofmt wants to change:"; echo "$$unformatted"; exit 1; }
	set -e; staticcheck=$$($(GO) tool -n staticcheck); for module in $(MODULES); do \
		(cd $$module && echo "lint $$module" && $(GO) vet ./... && $$staticcheck $(CHECKS) ./...); \
	done
	$(GO) vet -tags $(SEEDED) ./fsm/... ./cluster/... ./httpapi/... ./cmd/leasehold/... ./jepsen/sim
	$(GO) tool staticcheck -tags $(SEEDED) $(CHECKS) ./fsm/... ./cluster/... ./httpapi/... ./cmd/leasehold/... ./jepsen/sim
	$(GOTEST) -count=1 -run '^TestLayout' ./cmd/leasehold
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yaml

darwin: export GOGC = 400
darwin: ## Check that every module and its tests compile for macOS; make nightly-darwin also vets them
	$(GO) run ./cmd/leasehold/internal/typecheck darwin/arm64 $(MODULES)

vulncheck: ## Ask Go's vulnerability database about the code that the programs can reach
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/leasehold ./cmd/jepsen ./cmd/leasehold/leaseholdtest

clients: ## Install the clients, browser, Prometheus and package tools that tests use (as root; needs micromamba)
	.ci/clients

e2e: ## Test real processes with real clients (tests of a client that is not installed skip)
	cd $(E2E) && $(GOTEST) -count=1 -parallel 4 -timeout 20m ./...

install-test: ## Install from git, and as root the .deb and .rpm into a root of their own; run, upgrade and remove them
	cd $(RELEASE) && $(GOTEST) -short -v -count=1 -parallel 8 .

procedures: ## Follow the operations guides with the .deb on four hosts with systemd (as root; needs apt and scp; SETUPS: NewInstallation|FormerInstallation|SkippedAdoption)
	cd $(RELEASE) && $(GOTEST) -v -count=1 -timeout 60m -run '^TestProceduresOfA($(SETUPS))$$' .

chart-test: ## Render the Helm chart and validate it; as root, run its pods as processes
	cd $(CHART) && $(GOTEST) -v -count=1 -parallel 8 .

bin/kubernetes-%/bin/kube-apiserver:
	micromamba create -q -y -p $(CURDIR)/bin/kubernetes-$* -c conda-forge kubernetes-server=$*

gain: ## Measure the main etcd's load, and a stall of it, before and after a move of the Leases to Leasehold (NODES)
	cd $(KUBE) && LEASEHOLD_KUBETEST_NODES=$(NODES) $(GOTEST) -count=1 -v -timeout 30m -run '^TestGain$$' .

compare: ## Measure Leasehold, alone and behind a kube-apiserver, beside kube-apiserver with etcd and etcd alone (ROUNDS, SECONDS)
	cd $(KUBE) && LEASEHOLD_KUBETEST_ROUNDS=$(ROUNDS) LEASEHOLD_KUBETEST_SECONDS=$(SECONDS) $(GOTEST) -count=1 -v -timeout 2h -run '^TestCompare$$' .

lock-table: ## Measure leasehold lock beside etcdctl lock, on three nodes with TLS each: a clean hand-over, and faults
	cd $(KUBE) && LEASEHOLD_KUBETEST_LOCK_TABLE=1 $(GOTEST) -count=1 -v -timeout 30m -run '^TestLockTable$$' .

kube-storage: ## Run kube-apiserver's own storage tests through the etcd port, except those that assert a time, and the move with a real etcd; compare the OpenAPI descriptions with their generator's
	cd $(KUBE) && $(GOTEST) -short -parallel 8 ./storage
	cd $(KUBE) && $(GOTEST) -parallel 8 ./relay
	cd $(KUBE) && $(GOTEST) -run '^TestPages' ./kubeadm
	cd $(KUBE) && $(GOTEST) -count=1 ./specgen

bin/etcd-%/etcd:
	$(KUBE)/build-etcd.sh $* $@

kubernetes: $(OTHER:%=%/kube-apiserver) $(OLDETCD) ## Run all storage tests, then build a kube-apiserver and test Leasehold behind it (KUBEFLAGS=-short: no idle test; OTHER=DIR: a second version)
	cd $(KUBE) && $(GOTEST) -count=1 -parallel 8 ./storage
	cd $(KUBE) && $(GOTEST) -count=1 -parallel 8 ./relay
	cd $(KUBE) && LEASEHOLD_KUBETEST_OTHER=$(abspath $(OTHER)) LEASEHOLD_KUBETEST_OLD_ETCD=$(abspath $(OLDETCD)) \
		$(GOTEST) -count=1 -v -timeout 90m $(KUBEFLAGS) .

kubeadm: ## Run the guides in docs/migrate and the Helm chart on kubeadm clusters in namespaces, as root (SETUPS: NewCluster|Migration|Package|Chart; PARTS; KEEP=DIR; KUBE_BIN=DIR)
	KUBE_BIN=$(KUBE_BIN) $(KUBE)/kubeadm/provide.sh bin/kubeadm
	$(MAKE) release PLATFORMS=linux/$(ARCH)
	cd $(KUBE) && LEASEHOLD_KUBEADM_PROGRAMS=$(CURDIR)/bin/kubeadm LEASEHOLD_KUBEADM_KEEP=$(abspath $(KEEP)) \
		$(GOTEST) -count=1 -v -timeout 3h $(KUBEFLAGS) -run '^Test($(SETUPS))$$/^($(PARTS))$$' ./kubeadm

sim: build ## Run short trials of the core in the simulator; traces of failures are under store/sim (SEEDS, from SEED on; LEDGER=FILE records them)
	bin/jepsen sim --seed $(SEED) --seeds $(SEEDS) $(LEDGER:%=--ledger %)

sim-move: build ## Do the same with trials of the live move, against a model of etcd (SEEDS, SEED, LEDGER)
	bin/jepsen sim --move --seed $(SEED) --seeds $(SEEDS) $(LEDGER:%=--ledger %)

smoke: build instrumented ## Run the chaos harness briefly with each workload, an upgrade, power losses and seeded bugs (as root)
	.ci/smoke

sim-smoke: build ## Simulate two hours, 1,000 trials of the core and 40 of the move
	bin/jepsen sim --hours 2
	bin/jepsen sim --seeds 1000 || { tail -n 200 store/sim/*/trace.log; exit 1; }
	bin/jepsen sim --move --seeds 40 || { tail -n 200 store/sim/*/trace.log; exit 1; }

jepsen: build ## Test a cluster under faults for four minutes; the reports are under store/ (jepsen/README.md)
	bin/jepsen run --workload mixed --nemesis kill,partition,pause,packet,transfer --time-limit 4m --rate 500

holders: build electors ## Judge that electors keep their Leases through each fault of one node, a failed DNS server and each flood (FAULTS; LIMIT=1h for more passes)
	bin/jepsen run $(HOLDERS) --direct-electors bin/electors

peers: ## Build bin/kube-apiserver and bin/etcd, for comparisons
	cd $(KUBE) && $(GO) build -o $(CURDIR)/bin/kube-apiserver k8s.io/kubernetes/cmd/kube-apiserver
	cd $(KUBE) && $(GO) build -o $(CURDIR)/bin/etcd go.etcd.io/etcd/server/v3

holders-kubernetes: FAULTS = one-node,flood
holders-kubernetes: build peers ## Run the test of make holders behind a kube-apiserver: with etcd, etcd behind HAProxy, and Leasehold (FAULTS, LIMIT; needs haproxy)
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd || test $$? = 1
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd --haproxy haproxy || test $$? = 1
	bin/jepsen run $(HOLDERS) --kube-apiserver bin/kube-apiserver --etcd bin/etcd

fleet: build ## Check that a fleet stays connected through a failover and a rolling restart, and recovers from an outage (HOSTS)
	bin/jepsen run $(FLEET)

fleet-kubernetes: build peers ## Run the test of make fleet against three kube-apiservers with etcd (HOSTS; needs haproxy)
	bin/jepsen run $(FLEET) --kube-apiserver bin/kube-apiserver --etcd bin/etcd --lease-store etcd --haproxy haproxy

host-loss: export TEST_LEASEHOLD_BINARY := $(SERVER)
host-loss: test-server ## Power off each host under electors in every recommended setup, three times (as root; needs keepalived and nft)
	cd $(E2E) && LEASEHOLD_E2E_HOST_LOSS=3 $(GOTEST) -count=1 -v -parallel 2 -timeout 60m -run '^TestHostLoss$$' .

locks: build ## Judge that no two commands under leasehold lock overlap, in five minutes of faults of nodes and wrappers (SEED)
	bin/jepsen run $(LOCKS) --seed $(SEED)

jepsen-night: build electors instrumented ## Two hours of clusters under faults, an hour of holders, the locks, every seeded bug, thirty simulated days; fills the ledger
	bin/jepsen matrix --budget 2h --keep-going --ledger jepsen/ledger.jsonl || test $$? = 3
	bin/jepsen run --workload holders --direct-electors bin/electors --nemesis one-node,flood --time-limit 1h --ledger jepsen/ledger.jsonl
	bin/jepsen run $(LOCKS) --seed $$(date -u +%Y%m%d) --ledger jepsen/ledger.jsonl
	bin/jepsen selftest --slow --seeds 10 --ledger jepsen/ledger.jsonl
	bin/jepsen sim --hours 720 --seed $$(date -u +%Y%m%d) --ledger jepsen/ledger.jsonl

bench: build ## Measure rounds of every mode against echo, on a cluster of its own (ROUNDS, SECONDS)
	bin/leasehold bench suite --rounds $(ROUNDS) --duration $(SECONDS)s

# In executions rather than in time: a run that its time ends is sometimes reported as one that failed. Go's minimising of
# what merely reaches new code takes up to a minute for each find, and nobody looks at the result.
# Only this module is instrumented. go test -fuzz instruments every library too, and scanning their counters takes most of each execution.
fuzz: ## Fuzz every fuzz target for a short while each (FUZZTIME, in executions)
	@set -e; for package in $$($(GO) list -f '{{if or .TestGoFiles .XTestGoFiles}}.{{slice .ImportPath (len .Module.Path)}}{{end}}' ./...); do \
		targets=$$(sed -n 's/^func \(Fuzz[^(]*\)(.*/\1/p' $$package/*_test.go); \
		[ -z "$$targets" ] || $(GO) test -c -vet=off -gcflags=./...=-d=libfuzzer -o $(FUZZER) $$package; \
		for target in $$targets; do \
			echo "fuzz $$package $$target"; \
			(cd $$package && "$(CURDIR)/$(FUZZER)" -test.run '^$$' -test.fuzz "^$$target\$$" -test.fuzztime $${FUZZTIME:-3000x} \
				-test.fuzzminimizetime 10x -test.fuzzcachedir "$$($(GO) env GOCACHE)/fuzz/$$($(GO) list)"); \
		done; \
	done

nightly: ## Repeat what finds rare faults: make each nightly-... below, kubeadm, fleet, host-loss and procedures, also after one has failed
	$(MAKE) -k $(NIGHTLY)

# TestLock runs alone and on all processors: dozens of lock processes reach the server through proxies in the test, with timeouts of 3 s.
nightly-race: ## Run all tests of the main module three times under the race detector
	$(GOTEST) $(RACE) -count=3 -timeout 120m -skip '^Test(Lock|JobsRunAsUnderFlock)$$' ./...
	$(GOTEST) -race -count=3 -run '^Test(Lock|JobsRunAsUnderFlock)$$' ./cmd/leasehold/internal/lock

$(CURRENT): $(KUBE)/go.mod
	cd $(KUBE) && version=$$($(GO) list -m -f '{{.Version}}' k8s.io/kubernetes) && at=k8s.io/component-base/version && \
		$(GO) build -o $(CURDIR)/$@ -ldflags "-s -w -X $$at.gitVersion=$$version -X $$at.gitMajor=1 -X $$at.gitMinor=$$(echo $$version | cut -d . -f 2)" \
		k8s.io/kubernetes/cmd/kubectl

nightly-e2e: $(CURRENT) ## Run the long forms of make e2e: 20 kills, every kubectl and one built from source, the whole page, long floods
	cd $(E2E) && LEASEHOLD_E2E_KILLS=20 LEASEHOLD_E2E_KUBECTLS=all LEASEHOLD_E2E_PAGE=full LEASEHOLD_E2E_MEMORY=30s $(GOTEST) -count=1 -parallel 4 -timeout 120m ./...

nightly-release: ## Build the release for all platforms twice, and test its archives, packages and image (needs podman)
	cd $(RELEASE) && $(GOTEST) -count=1 -timeout 90m -skip '^TestProcedures' .

nightly-sim: ## Run 30,000 trials of the core, 5,000 of the live move, two simulated hours, 2,000 of leaselock, 3,000 histories for the checkers, and new damage to logs
	$(MAKE) sim SEEDS=30000 SEED=$(TODAY)
	$(MAKE) sim-move SEEDS=5000 SEED=$(TODAY)
	bin/jepsen sim --seed $(TODAY) --hours 2 $(LEDGER:%=--ledger %)
	$(MAKE) leaselock MOVES=2000
	JEPSEN_CHECK_HISTORIES=3000 $(GOTEST) -count=1 -timeout 60m ./jepsen/check
	$(GOTEST) -count=1 ./cluster/internal/raftstore -damage-seed $(TODAY)

nightly-fuzz: ## Fuzz each target for 200,000 executions
	$(MAKE) fuzz FUZZTIME=200000x

# vet needs only the types of what it compiles.
nightly-darwin: ## Vet every module for macOS
	set -e; for module in $(MODULES); do \
		(cd $$module && echo "vet $$module" && GOOS=darwin GOARCH=arm64 $(GO) vet -gcflags='all=-N -l -dwarf=false' ./...); \
	done

nightly-kubernetes: ## Run make kubernetes, with the oldest tested version too if micromamba is installed
	$(MAKE) kubernetes $$(command -v micromamba > /dev/null && echo OTHER=$(or $(OTHER),$(OLDEST)))
