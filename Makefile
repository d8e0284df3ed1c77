# Graven. `make help` lists what can be made.
GO ?= go
export CGO_ENABLED = 0
# SQLite's sqllogictest (a .tar.xz), if it lies beside this repository.
export GRAVEN_LOGICTEST ?= $(wildcard $(CURDIR)/../shared/sqllogictest.tar.xz)
TOOL = $(GO) tool -modfile=tools/go.mod
FUZZTIME ?= 5s
FUZZED ?= ./...

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: demo
demo: ## run the demonstration
	$(GO) run ./cmd/graven demo

.PHONY: build
build: ## build the command into ./bin
	$(GO) build -trimpath -o bin/graven ./cmd/graven

.PHONY: fmt
fmt: ## format everything
	$(TOOL) gofumpt -w .

.PHONY: lint
lint: ## look for what a reviewer should not have to find
	$(GO) vet ./...
	$(TOOL) staticcheck -tags browser ./...
	@out=$$($(TOOL) gofumpt -l .); [ -z "$$out" ] || { echo "not formatted:"; echo "$$out"; exit 1; }

.PHONY: quick
quick: ## before every commit: vet and the short tests, but for .ci/slow-tests (under 3 minutes)
	$(GO) vet ./...
	GOGC=400 $(GO) test -short -skip "^($$(grep ^Test .ci/slow-tests | paste -sd '|' -))\$$" ./...

.PHONY: test
test: ## everything that must pass before a change lands, and how much it tried
	$(GO) vet ./...
	$(MAKE) fuzz FUZZED="./record ./state ./proof" FUZZTIME=5000x
	$(MAKE) interop
	@tally=$$(mktemp) && GRAVEN_TALLY=$$tally $(GO) test -timeout 60m ./... && GRAVEN_TALLY=$$tally $(MAKE) browser && $(GO) run ./internal/tally/table $$tally; \
	  status=$$?; rm -f $$tally; exit $$status

.PHONY: test-deep
test-deep: ## hours: more states, more fuzzing, and the short tests with the race detector
	CGO_ENABLED=1 $(GO) test -race -short -skip 'TestScale$$' -timeout 60m ./...
	@tally=$$(mktemp) && GRAVEN_DEEP=1 GRAVEN_TALLY=$$tally $(GO) test -timeout 240m ./... && GRAVEN_DEEP=1 GRAVEN_TALLY=$$tally $(MAKE) browser && $(GO) run ./internal/tally/table -deep $$tally; \
	  status=$$?; rm -f $$tally; exit $$status
	$(MAKE) fuzz FUZZTIME=5m

.PHONY: interop
interop: ## clients that others wrote against the server; fetches their modules, needs curl
	cd interop && $(GO) vet ./... && $(GO) test -count=1 -timeout 5m ./...

.PHONY: browser screenshots
browser: ## the console in Chromium, alone, since it measures; needs node, npm and chromium
	$(GO) test -tags browser -count=1 -v ./console/browser

screenshots: ## the same, and its pictures go into docs/console
	GRAVEN_SCREENSHOTS=$(CURDIR)/docs/console $(MAKE) browser

.PHONY: fuzz
fuzz: ## run every fuzz target of the packages FUZZED for FUZZTIME, which may be a number of inputs (5000x)
	@set -e; for pkg in $$($(GO) list $(FUZZED)); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "$$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 2s $$pkg; \
	  done; done

.PHONY: bench
bench: ## benchmarks, with the limits of this machine beside them
	$(GO) test -run '^$$' -bench . -benchtime 1s ./...

.PHONY: bench-peers
bench-peers: ## Graven beside other ledgers, whose modules it fetches; see bench/README.md
	cd bench && $(GO) run .

.PHONY: proto
proto: ## make the code of the typed API again from its .proto (needs protoc)
	@bin=$$(mktemp -d) && trap 'rm -rf "$$bin"' EXIT && \
	  $(GO) build -modfile=tools/go.mod -o "$$bin" google.golang.org/protobuf/cmd/protoc-gen-go connectrpc.com/connect/cmd/protoc-gen-connect-go && \
	  PATH="$$bin:$$PATH" protoc --go_out=. --go_opt=module=graven --connect-go_out=. --connect-go_opt=module=graven server/ledgerpb/ledger.proto && \
	  (cd interop && $(GO) build -o "$$bin" google.golang.org/grpc/cmd/protoc-gen-go-grpc) && \
	  PATH="$$bin:$$PATH" protoc --go-grpc_out="$$bin" --go-grpc_opt=module=graven/server/ledgerpb server/ledgerpb/ledger.proto && \
	  sed -e 's/^package ledgerpb$$/package ledgergrpc/' -e 's|^.status "google.golang.org/grpc/status"$$|&\n\t. "graven/server/ledgerpb"|' "$$bin/ledger_grpc.pb.go" > interop/ledgergrpc/ledger_grpc.pb.go

.PHONY: golden
golden: ## write the golden vectors of testdata/format again
	$(GO) test ./... -run 'Golden|Vectors' -update

.PHONY: noble
noble: ## make the third-party module of the JavaScript verifier again (needs npm)
	sh console/verifier/third_party/make.sh
