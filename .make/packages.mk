# The Go modules, and the functions that select packages and tests.

E2E     := cmd/leasehold/test/e2e
KUBE    := cmd/leasehold/test/kubernetes
RELEASE := cmd/release
CHART   := cmd/leasehold/test/chart
LOCK    := cmd/leasehold/leaselock
# Not among MODULES, so that CI does not download cert-manager. make cert-manager-test lints it.
ISSUER  := cmd/leasehold/test/certmanager
MODULES := . $(E2E) $(KUBE) $(RELEASE) $(CHART) $(LOCK)

# $(call packages-with,REGEXP,DIRECTORIES) lists this module's packages below the directories in which a Go file matches.
packages-with = $(sort $(dir $(shell grep -lE '$(1)' $$($(GO) list -e -find -f '.{{slice .ImportPath (len .Module.Path)}}/*.go' $(2:%=./%/...)))))
# $(call tests-in,a b) is a regular expression for the tests in a_test.go and b_test.go, without their prefix.
tests-in = $(shell awk -F '[ ()]' '/^func Test/ { printf "%s%s", bar, substr($$2, 5); bar = "|" }' $(1:=_test.go))

# The tag of what only the chaos harness may use. -tags replaces those of GOFLAGS.
SEEDED := jepsenbugs,grpcnotrace
# The packages that have other files in an instrumented build.
TAGGED  = $(call packages-with,^//go:build.*jepsenbugs,fsm cluster httpapi cmd jepsen)

# $(call compile-tests,PACKAGES,FLAGS) compiles their libraries, which would starve running tests.
compile-tests = $(GO) list $2 -export -deps -test $1 >/dev/null
