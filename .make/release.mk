# The release artifacts.

##@ Releases

ENGINE ?= podman
IMAGE  ?= leasehold
ARCH   ?= $(shell $(GO) env GOARCH)

release: ## Replace dist/ with archives, packages, SBOMs and checksums (PLATFORMS, such as linux/amd64; default all four)
	cd $(RELEASE) && $(GO) run . $(PLATFORMS)

image: PLATFORMS = linux/$(ARCH)
image: release ## Build the container image from a release (IMAGE, ARCH; needs podman, or ENGINE=docker)
	$(ENGINE) build --platform linux/$(ARCH) --build-arg TARGETARCH=$(ARCH) -f docs/deploy/Dockerfile -t $(IMAGE) dist/image
