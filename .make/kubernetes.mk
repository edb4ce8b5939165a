# The tests that need parts of Kubernetes, and the rules that install or build those.

##@ Tests with Kubernetes

kube-storage: ## Run kube-apiserver's storage tests on the etcd port, test the live migration with etcd, and check the OpenAPI descriptions
	cd $(KUBE) && $(GOTEST) -short -parallel 8 ./storage
	cd $(KUBE) && $(GOTEST) -parallel 8 ./relay
	cd $(KUBE) && $(GOTEST) -run '^TestPages' ./kubeadm
	cd $(KUBE) && $(GOTEST) -count=1 ./specgen

OTHER   ?= $(LEASEHOLD_KUBETEST_OTHER)
# The lowest supported release of etcd 3.5. A rule below builds it.
OLDETCD := bin/etcd-3.5.7/etcd

bin/kubernetes-%/bin/kube-apiserver:
	micromamba create -q -y -p $(CURDIR)/bin/kubernetes-$* -c conda-forge kubernetes-server=$*

bin/etcd-%/etcd:
	$(KUBE)/build-etcd.sh $* $@

kubernetes: $(OTHER:%=%/kube-apiserver) $(OLDETCD) ## Run all storage tests, then build a kube-apiserver and test Leasehold behind it (KUBEFLAGS=-short: no idle test; OTHER=DIR: a second version)
	cd $(KUBE) && $(GOTEST) -count=1 -parallel 8 ./storage
	cd $(KUBE) && $(GOTEST) -count=1 -parallel 8 ./relay
	cd $(KUBE) && LEASEHOLD_KUBETEST_OTHER=$(abspath $(OTHER)) LEASEHOLD_KUBETEST_OLD_ETCD=$(abspath $(OLDETCD)) \
		$(GOTEST) -count=1 -v -timeout 90m $(KUBEFLAGS) .

# The newest Kubernetes that is tested, the toolchain that it needs, and the tests of make e2e that use its libraries as clients.
NEW_GO     := GOTOOLCHAIN=go1.27.5
NEW_CLIENT := 0.38.0
NEW_SERVER := 1.38.0
NEW_DIR    := $(CURDIR)/bin/newest-$(NEW_SERVER)
NEW_MODULE  = cd $(E2E) && $(NEW_GO) GOFLAGS='$(GOFLAGS) -mod=mod -modfile=$(NEW_DIR)/client.mod'
NEW_FILES  := clientverbs contention coordinated election events informer kubelet leasecandidate loadconfig_linux manager
NEW_TESTS   = $(call tests-in,$(NEW_FILES:%=$(E2E)/%))

$(NEW_DIR)/kube-apiserver:
	$(NEW_GO) $(KUBE)/build-apiserver.sh $(NEW_SERVER) $@

newest-programs: $(NEW_DIR)/kube-apiserver
	cd $(KUBE) && $(GO) build -o $(NEW_DIR)/etcd go.etcd.io/etcd/server/v3
	cd $(KUBE) && $(GO) build -o $(NEW_DIR)/ go.etcd.io/etcd/etcdctl/v3 go.etcd.io/etcd/etcdutl/v3
	cp $(E2E)/go.mod $(NEW_DIR)/client.mod && cp $(E2E)/go.sum $(NEW_DIR)/client.sum
	$(NEW_MODULE) $(GO) get $(patsubst %,k8s.io/%@v$(NEW_CLIENT),client-go component-helpers apiextensions-apiserver)
	$(NEW_MODULE) $(GO) list -export -deps -test . >/dev/null

newest: newest-programs ## Test the newest client-go, leaselock with it, and the newest kube-apiserver; downloads the Go toolchain that they need
	$(NEW_MODULE) $(GOTEST) -count=1 -v -parallel 4 -run '^Test($(NEW_TESTS))$$' .
	$(NEW_MODULE) $(GOTEST) -count=1 github.com/leasehold/leasehold/$(LOCK) -moves $(MOVES)
	cd $(KUBE) && LEASEHOLD_KUBETEST_BIN=$(NEW_DIR) $(GOTEST) -count=1 -v -timeout 30m -run '^TestJoined$$|^TestALiveMove/^Built$$' .

chart-test: ## Render the Helm chart and validate it; as root, run its pods as processes
	cd $(CHART) && $(GOTEST) -v -count=1 -parallel 24 .

bin/control-plane/bin/helm:
	micromamba create -q -y -p $(CURDIR)/bin/control-plane -c conda-forge kubernetes-server=1.34.3 kubernetes-client=1.34.3 kubernetes-helm=4.2.0 etcd

cert-manager-test: cert-manager-programs $(if $(KUBE_BIN),,bin/control-plane/bin/helm) ## Test the chart with cert-manager's controllers and a real control plane (as root; needs micromamba, or KUBE_BIN=DIR with etcd too)
	staticcheck=$$($(GO) tool -n staticcheck) && cd $(ISSUER) && $(GO) vet . && $$staticcheck $(CHECKS) .
	cd $(CHART) && PATH="$(abspath $(or $(KUBE_BIN),bin/control-plane/bin)):$$PATH" LEASEHOLD_CHART_CERT_MANAGER=$(CURDIR)/bin/cert-manager \
		$(GOTEST) -v -count=1 -parallel 2 -timeout 30m -run '^TestWithCertManager' .

rollout-test: $(if $(KUBE_BIN),,bin/control-plane/bin/helm) ## Test a stuck rollout of the chart with the StatefulSet controllers of Kubernetes 1.34 and 1.37 (needs the same as cert-manager-test)
	cd $(KUBE) && $(GO) build -o $(CURDIR)/bin/test/ ./statefulsets
	cd $(CHART) && PATH="$(abspath $(or $(KUBE_BIN),bin/control-plane/bin)):$$PATH" LEASEHOLD_CHART_STATEFULSETS=$(CURDIR)/bin/test/statefulsets \
		$(GOTEST) -v -count=1 -parallel 2 -timeout 30m -run '^TestAStuckRollout' .

cert-manager-programs: ## Build cert-manager's controllers as bin/cert-manager/certmanager, and copy its CRDs to bin/cert-manager/crds.yaml
	cd $(ISSUER) && $(GO) build -o $(CURDIR)/bin/cert-manager/ .
	cd $(ISSUER) && cat "$$($(GO) list -m -f '{{.Dir}}' github.com/cert-manager/cert-manager)"/deploy/crds/*.yaml > $(CURDIR)/bin/cert-manager/crds.yaml

kubeadm: ## Run the guides in docs/migrate and the Helm chart on kubeadm clusters in namespaces, as root (SETUPS: NewCluster|Migration|Package|Chart; PARTS; KEEP=DIR; KUBE_BIN=DIR)
	KUBE_BIN=$(KUBE_BIN) $(KUBE)/kubeadm/provide.sh bin/kubeadm
	$(MAKE) release PLATFORMS=linux/$(ARCH)
	cd $(KUBE) && LEASEHOLD_KUBEADM_PROGRAMS=$(CURDIR)/bin/kubeadm LEASEHOLD_KUBEADM_KEEP=$(abspath $(KEEP)) \
		$(GOTEST) -count=1 -v -timeout 6h $(KUBEFLAGS) -run '^Test($(SETUPS))$$/^($(PARTS))$$' ./kubeadm
