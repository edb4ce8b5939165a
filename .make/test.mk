# The tests that need only Go, and the settings that they share with make test.

# The server that tests with real processes share, so that it is linked once.
SERVER := bin/test/leasehold

# An unchanged server keeps its time, and so go test keeps its cached results.
test-server:
	$(GO) build -buildvcs=false -ldflags='-s -w' -o $(SERVER).new ./cmd/leasehold
	@cmp -s $(SERVER).new $(SERVER) || cp -p $(SERVER).new $(SERVER)

WITH_SERVER := test test-extended conformance race e2e chart-test cert-manager-test rollout-test install-test procedures runbooks deliveries newest nightly-race nightly-e2e
$(WITH_SERVER): test-server
$(WITH_SERVER): export TEST_LEASEHOLD_BINARY := $(SERVER)

# Property tests run the same cases each time. make nightly runs more, with new seeds.
test test-extended sim-smoke race: export RAPID_SEED ?= 1
test test-extended sim-smoke race: export RAPID_CHECKS ?= 30
# The compiler, the linker and the tests then spend less time on garbage collection.
test test-extended leaselock race seeded: export GOGC = 400

##@ More tests that need no root

# The packages with slow tests, the longest first. make sim-smoke tests the simulator.
SLOW  = ./cmd/leasehold/internal/setup/hostconfig ./cluster ./cmd/leasehold ./cmd/leasehold/test/deliveries
SLOW += $(filter-out ./jepsen/sim/,$(call packages-with,skip\.Slow\b|testing\.Short\b,fsm cluster httpapi cmd jepsen))
test-extended: ## Run the slow tests that make test leaves out, such as those of lock and the chaos harness; needs no root and no installation
	@echo "compiling the tests"; $(call compile-tests,$(SLOW))
	@$(GOTEST) -p 4 -parallel 4 -timeout 20m -run "^($$(awk -f .make/slow-tests.awk $(wildcard $(SLOW:=/*_test.go))))\$$" $(SLOW)

conformance: ## Compare Leasehold's responses with those recorded from kube-apiserver, and print the differences and totals
	$(GOTEST) -v -run '^Test(Gated)?(InProcess|ThreeNodes)$$' ./httpapi/conformance ./cmd/leasehold/test/conformance

STEPS ?= 40
deliveries: SEEDS = 20
deliveries: ## Compare random sequences of init, kubeconfig, pki and config deliver with a model (SEEDS from SEED on, with STEPS each)
	$(GOTEST) -count=1 -parallel 4 -timeout 0 ./cmd/leasehold/test/deliveries -seed $(SEED) -seeds $(SEEDS) -steps $(STEPS)

MOVES ?= 25
leaselock: ## Test the module leaselock with the oldest and the current client-go (MOVES: migrations under random faults)
	cd $(LOCK) && $(GOTEST) . -timeout 30m -moves $(MOVES)
	cd $(E2E) && $(GOTEST) github.com/leasehold/leasehold/$(LOCK) -timeout 30m -moves $(MOVES)

seeded: ## Test that each seeded bug violates its guarantee
	$(GOTEST) -tags $(SEEDED) -run '^Test(Seeded|Instrumented)' $(TAGGED)

darwin: export GOGC = 400
darwin: ## Check that every module and its tests compile for macOS; make nightly-darwin also vets them
	$(GO) run ./cmd/internal/testkit/typecheck darwin/arm64 $(MODULES)

FUZZER := bin/test/fuzz.test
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

vulncheck: ## Check the reachable code for known vulnerabilities
	$(GO) run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./cmd/leasehold ./cmd/jepsen ./cmd/leasehold/leaseholdtest
