# The long forms of the tests.

##@ Long runs

NIGHTLY := nightly-race nightly-e2e nightly-release nightly-sim nightly-deliveries nightly-fuzz nightly-darwin nightly-kubernetes newest kubeadm fleet host-loss handovers procedures runbooks cert-manager-test rollout-test
nightly: ## Run each nightly-... target, newest, kubeadm, fleet, host-loss, handovers, procedures, runbooks, cert-manager-test and rollout-test; continues after a failure
	$(MAKE) -k $(NIGHTLY)

nightly-race: ## Run all tests of the main module three times under the race detector
	$(GOTEST) $(RACE) -p 3 -count=3 -timeout 120m -skip '^$(CROWDED)' ./...
	$(GOTEST) -race -count=3 -run '^$(CROWDED)' ./cmd/leasehold/internal/lock

# The kubectl of the Kubernetes version in go.mod, which conda-forge may not have yet.
CURRENT := bin/kubectl-source/bin/kubectl
$(CURRENT): $(KUBE)/go.mod
	cd $(KUBE) && version=$$($(GO) list -m -f '{{.Version}}' k8s.io/kubernetes) && at=k8s.io/component-base/version && \
		$(GO) build -o $(CURDIR)/$@ -ldflags "-s -w -X $$at.gitVersion=$$version -X $$at.gitMajor=1 -X $$at.gitMinor=$$(echo $$version | cut -d . -f 2)" \
		k8s.io/kubernetes/cmd/kubectl

nightly-e2e: $(CURRENT) ## Run the long forms of make e2e: 20 kills, every kubectl, all web UI tests, long floods, alerts in real time
	cd $(E2E) && LEASEHOLD_E2E_KILLS=20 LEASEHOLD_E2E_KUBECTLS=all LEASEHOLD_E2E_PAGE=full LEASEHOLD_E2E_MEMORY=30s LEASEHOLD_E2E_ALERTS=real $(GOTEST) -count=1 -parallel 4 -timeout 120m ./...

nightly-release: ## Build the release for all platforms twice, and test its archives, packages and image (needs podman)
	cd $(RELEASE) && $(GOTEST) -count=1 -timeout 90m -skip '^TestProcedures' .

# Another range of the simulator's seeds for each day.
TODAY = $(shell date -u +%Y%m%d)00000
nightly-sim: ## Run the simulator and the randomized tests with many new seeds
	$(MAKE) sim SEEDS=30000 SEED=$(TODAY)
	$(MAKE) sim-move SEEDS=5000 SEED=$(TODAY)
	bin/jepsen sim --seed $(TODAY) --hours 2 $(LEDGER:%=--ledger %)
	$(MAKE) leaselock MOVES=2000
	JEPSEN_CHECK_HISTORIES=3000 $(GOTEST) -count=1 -timeout 60m ./jepsen/check
	RAPID_SEED=$(TODAY) RAPID_CHECKS=500 $(GOTEST) -count=1 -timeout 60m ./...
	$(GOTEST) -count=1 -timeout 60m ./cluster/internal/raftstore -damage-seed $(TODAY) -damage-flips 1000
	$(GOTEST) -count=1 -timeout 60m ./cmd/leasehold/internal/lock/contend -seeds 1000

nightly-deliveries: ## Run make deliveries with 100 new seeds
	$(MAKE) deliveries SEEDS=100 SEED=$(TODAY)

nightly-fuzz: ## Fuzz each target for 200,000 executions
	$(MAKE) fuzz FUZZTIME=200000x

# vet needs only the types of what it compiles.
nightly-darwin: ## Vet every module for macOS
	set -e; for module in $(MODULES); do \
		(cd $$module && echo "vet $$module" && GOOS=darwin GOARCH=arm64 $(GO) vet -gcflags='all=-N -l -dwarf=false' ./...); \
	done

# The oldest Kubernetes that is tested. A rule in kubernetes.mk installs it.
OLDEST := bin/kubernetes-1.29.4/bin
nightly-kubernetes: ## Run make kubernetes, with the oldest tested version too if micromamba is installed
	$(MAKE) kubernetes $$(command -v micromamba > /dev/null && echo OTHER=$(or $(OTHER),$(OLDEST)))
