# The tests under the race detector.

# One processor: the timers of a synctest bubble share one context of the race detector, which crashes if two fire at once
# (golang/go#78156). The detector compares the order of accesses, so it needs no second processor to find a race.
RACE       = $(DETECTOR) -cpu 1 -parallel 2
# The arithmetic of TLS handshakes shares no memory, and would take a fifth of a cluster test's CPU time under the detector.
DETECTOR  := -race $(patsubst %,-gcflags='crypto/internal/fips140/%/...=-dwarf=false -race=false -d=checkptr=0',edwards25519 nistec mlkem)
# A package without goroutines, channels or locks meets the race detector in the tests of the packages that use it.
CONCURRENT = $(call packages-with,^[[:space:]]+go |\.Go\b|<-|"sync,fsm cluster httpapi cmd)
# The tests of setup and kubeconfig only check input. The longest packages start first.
RACED      = ./cluster ./httpapi ./httpapi/conformance $(filter-out ./cmd/leasehold/internal/setup/ ./cmd/internal/kubeconfig/,$(CONCURRENT))
# These need all processors: dozens of lock processes reach the server through proxies in the test, with timeouts of 3 s.
CROWDED   := Test(Lock|JobsRunAsUnderFlock)$$

SHORT ?= -short

# By default, each process sleeps for a second before it exits.
race: export GORACE = atexit_sleep_ms=0
race: race-compile ## Test the concurrent packages of fsm, cluster, httpapi and cmd under the race detector (needs a C compiler; SHORT= adds the slow tests)
	@$(GOTEST) $(SHORT) $(RACE) -p 3 -timeout 60m -skip '^(Fuzz|$(CROWDED))' $(RACED)

# .ci/run also calls it, while other tests wait.
race-compile:
	@$(call compile-tests,$(RACED),$(DETECTOR))
