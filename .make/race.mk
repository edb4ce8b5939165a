# The tests under the race detector.

# One processor: the timers of a synctest bubble share one context of the race detector, which crashes if two fire at once
# (golang/go#78156). The detector compares the order of accesses, so it needs no second processor to find a race.
RACE       = $(DETECTOR) -cpu 1 -parallel 2
# The arithmetic of TLS handshakes shares no memory, and would take a fifth of a cluster test's CPU time under the detector.
DETECTOR  := -race $(patsubst %,-gcflags='crypto/internal/fips140/%/...=-dwarf=false -race=false -d=checkptr=0',edwards25519 nistec mlkem)
# A package without goroutines, channels or locks meets the race detector in the tests of the packages that use it.
CONCURRENT = $(call packages-with,^[[:space:]]+go |\.Go\b|<-|"sync,fsm cluster httpapi cmd)
RACED      = ./cluster ./httpapi ./httpapi/conformance $(CONCURRENT)

RACETIERS ?= quick extended

# By default, each process sleeps for a second before it exits. The longest packages start first.
race: export GORACE = atexit_sleep_ms=0
race: race-compile ## Test the concurrent packages of fsm, cluster, httpapi and cmd under the race detector (needs a C compiler; RACETIERS: quick, extended)
	@$(MAKE) -j 2 --no-print-directory $(RACETIERS:%=race-%)

# With one processor each, two processes get through the tests of cluster sooner.
race-quick:
	@$(call test-tier,-race quick,$(RACED),$(RACE) -p 3 -timeout 30m)

race-extended:
	@$(call test-tier,-race extended+untimed,$(RACED),$(RACE) -p 1 -timeout 30m)

# .ci/run also calls it, while other tests wait.
race-compile:
	@$(call compile-tier,-race quick+extended+untimed,$(RACED),$(DETECTOR))
