# The benchmarks. They need a quiet machine.

##@ Measurements

ROUNDS  ?= 5
SECONDS ?= 10
NODES   ?= 3000

bench: build ## Benchmark a temporary cluster, with an echo server as the baseline (ROUNDS, SECONDS)
	bin/leasehold bench suite --rounds $(ROUNDS) --duration $(SECONDS)s

compare: ## Benchmark Leasehold against kube-apiserver and etcd (ROUNDS, SECONDS)
	cd $(KUBE) && LEASEHOLD_KUBETEST_ROUNDS=$(ROUNDS) LEASEHOLD_KUBETEST_SECONDS=$(SECONDS) $(GOTEST) -count=1 -v -timeout 2h -run '^TestCompare$$' .

gain: ## Measure etcd's load and the effect of an etcd stall, before and after migrating the Leases (NODES)
	cd $(KUBE) && LEASEHOLD_KUBETEST_NODES=$(NODES) $(GOTEST) -count=1 -v -timeout 30m -run '^TestGain$$' .

lock-table: ## Measure the time without a leader, and the fairness, of Lead, lock, controller-runtime, client-go and etcd (PARTS: Elections|Commands|Turns|Queues)
	cd $(KUBE) && LEASEHOLD_KUBETEST_LOCK_TABLE=1 $(GOTEST) -count=1 -v -timeout 60m -run '^TestLockTable$$/^($(PARTS))$$' .
