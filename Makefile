# make build, run and test need only Linux, Go and make. The targets that are not here are in .make, and make help lists them all.
# docs/internals/testing.md says what they need.

GO     ?= go
# As in a release: without the tag, the linker keeps every exported method. Debug information would add a fifth to the compile time.
export GOFLAGS := -gcflags=all=-dwarf=false $(shell $(GO) env GOFLAGS) -tags=grpcnotrace
# make lint runs vet. .ci/run replaces this by a command that also fails when a test skips.
GOTEST ?= $(GO) test -vet=off
# Stamped with the commit, whatever the environment says: a run of the chaos harness tells what it tried.
BUILD  := $(GO) build -buildvcs=auto

##@ Start here

DIR  ?= .leasehold
PORT ?= 7443
run: ## Build the server, then run three nodes on loopback until interrupted (DIR, PORT)
	$(BUILD) -o bin/ ./cmd/leasehold
	bin/leasehold dev --dir "$(DIR)" --base-port $(PORT)

# Many tests wait for real time, so more of them run at once than a small machine has cores. With still more, the clusters in one
# process starve each other on a busy machine. The longest packages start first.
test: ## Run the quick tests of the server and the commands; needs no root and no installation
	@echo "compiling the tests"; $(call compile-tests,./...)
	$(GOTEST) -short -p 6 -parallel 4 -timeout 20m ./httpapi/conformance ./cmd/leasehold ./cmd/leasehold/internal/serve ./cluster ./httpapi ./...
	@echo "The quick tests passed. They leave out the slow tests (make test-extended), the module leaselock (make leaselock),"
	@echo "real clients such as kubectl (make e2e), and the packages, the Helm chart and Kubernetes (see make help)."

build: ## Build bin/leasehold and bin/jepsen
	$(BUILD) -o bin/ ./cmd/leasehold ./cmd/jepsen

# All but uses of what is deprecated: the wire has fields that no client should set any more, and raft's has one too.
CHECKS := -checks inherit,-SA1019
lint: export GOGC = 300
lint: ## Check format, vet and staticcheck in every module, the direction of imports, and the workflows
	@unformatted=$$(gofmt -l .); test -z "$$unformatted" || { echo "gofmt wants to change:"; echo "$$unformatted"; exit 1; }
	set -e; staticcheck=$$($(GO) tool -n staticcheck); for module in $(MODULES); do \
		(cd $$module && echo "lint $$module" && $(GO) vet ./... && $$staticcheck $(CHECKS) ./...); \
	done
	$(GO) vet -tags $(SEEDED) $(TAGGED)
	$(GO) tool staticcheck -tags $(SEEDED) $(CHECKS) $(TAGGED)
	$(GOTEST) -count=1 -run '^TestLayout' ./cmd/leasehold
	$(GO) run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12 .github/workflows/*.yaml

help: ## List the targets
	@awk -F ':.*## ' '/^##@ / { print gap substr($$0, 5); gap = "\n" } /^[a-z0-9-]+:.*## / { printf "  make %-21s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

# In the order of make help. The first file defines what the others share.
include $(patsubst %,.make/%.mk,packages test race e2e kubernetes chaos bench release nightly)

.DEFAULT_GOAL := help
.PHONY: $(shell awk -F : '/^[a-z0-9-]+:/ { print $$1 }' $(MAKEFILE_LIST))
