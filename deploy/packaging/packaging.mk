# Building, installing and packaging; see docs/start/install.md and CONTRIBUTING.md.
# The scripts read these variables from make's command line or from the environment:
#
#   PREFIX    where to install (default /usr/local)
#   DESTDIR   a staging directory that is put before PREFIX
#   TARGETS   the platforms for `make dist`, such as "linux/amd64 darwin/arm64" (default all)
#   DIST      the output directory of `make dist` (default dist)

.PHONY: build
build: ## build the command into ./bin
	GO='$(GO)' sh deploy/packaging/build bin/graven

.PHONY: envelope
envelope: ## build graven-envelope and its guest, graven-guest.wasm, into ./bin
	$(GO) build -buildvcs=false -ldflags -s -o bin/graven-envelope ./cmd/graven-envelope
	bin/graven-envelope build-guest bin/graven-guest.wasm

.PHONY: install
install: ## install the command, man pages and shell completions under PREFIX (default /usr/local)
	GO='$(GO)' sh deploy/packaging/install

.PHONY: uninstall
uninstall: ## remove what `make install` put under PREFIX
	sh deploy/packaging/install --remove

.PHONY: dist
dist: ## write tarballs, a zip for Windows, .deb, .rpm, wheel and npm packages, and checksums to ./dist; TARGETS=linux/amd64 for one platform
	GO='$(GO)' sh deploy/packaging/dist

.PHONY: test-packages
test-packages: ## install and package for this machine in temporary directories, and run each result
	GO='$(GO)' sh deploy/packaging/check

.PHONY: test-systemd
test-systemd: ## the .deb of make dist under a real systemd; needs root, .ci/install-systemd and the Git history
	$(TEST) $(TESTFLAGS) -tags systemd -parallel 2 -timeout 60m ./internal/tests/systemd

.PHONY: test-chart
test-chart: ## render the Helm chart, and run its commands as local processes; needs helm (.ci/install-helm)
	cd deploy/helm/test && $(GO) vet ./...
	PATH="$(CURDIR)/tools/.helm/bin:$$PATH" $(TEST) -C deploy/helm/test $(TESTFLAGS) -parallel 4 -timeout 15m ./...
