# Graven. `make help` lists the targets.
GO ?= go
export CGO_ENABLED = 0
# With -trimpath, tests, `make install` and other clones share one build cache.
# Debug information takes a fifth of the compiler's time, and the linker drops it from tests and from the command.
export GOFLAGS := $(shell $(GO) env GOFLAGS 2>/dev/null) -trimpath -gcflags=all=-dwarf=false
# SQLite's sqllogictest (a .tar.xz), if it is next to this repository.
export GRAVEN_LOGICTEST ?= $(wildcard $(CURDIR)/../shared/sqllogictest.tar.xz)
FUZZTIME ?= 5s
FUZZED ?= ./...

# go test, with a report that counts every skip. `make lint` runs go vet.
# Collecting garbage less often, and returning memory lazily, saves about a quarter of the time.
# Tests that bound memory go back to the defaults.
RUNNER = ./internal/testkit/tally/run
# The compiler and the linker run briefly, so they collect garbage only at a limit. That changes nothing in the build cache.
LAZY_TOOLS = '-toolexec=env GOGC=off GOMEMLIMIT=1500MiB'
TEST = GOFLAGS="$(LAZY_TOOLS) $$GOFLAGS" GOGC=400 GODEBUG=madvdontneed=0 $(GO) run $(RUNNER)
TESTFLAGS = -vet=off -count=1
# With this, -short gives the sizes of make test, but leaves no test to .ci/run.
ALL_TESTS = GRAVEN_ALL_TESTS=1
# PART=2/3 runs the second third of the tests of test-sweeps, test-budgets or test-arm.
PART = 1/1
# Many tests wait for disks and child processes, so more packages run at once than two cores suggest.
# The slowest come first.
PACKAGES = -p 4 ./internal/tests/faults/matrix ./internal/tests/faults ./cmd/graven ./internal/engine/vault ./internal/maintenance/scrub ./internal/sql ./internal/cluster ./...
# test-clients runs these in full, so test-sweeps leaves them out.
CLIENT_TESTS = ^(TestClients|TestForeignClients)$$
# At the size of test-release, these need the machine to themselves.
LARGE_TESTS = ^(TestClusterFourTimesItsDisks|TestPushes)$$
PLANTED_TESTS = ^TestPlantedBugs$$
# These need a browser, the clients and the scripts; test-readers runs them.
READER_TESTS = ^(TestMatrix|TestVerdictsWithoutAFeature|TestReadersOf.*|TestPackagesOfLives)$$
UPGRADE = ./internal/tests/upgrade
INTEROP = internal/tests/interop
# The planted bugs and the readers have targets of their own. In a release, so have the large tests and the upgrade.
NOT_SWEPT = $(if $(GRAVEN_RELEASE),-without $(UPGRADE) -skip '$(CLIENT_TESTS)|$(LARGE_TESTS)|$(PLANTED_TESTS)|$(READER_TESTS)',-skip '$(CLIENT_TESTS)|$(PLANTED_TESTS)|$(READER_TESTS)')
DEPLOYMENTS = cluster tenant
# The files in $(INTEROP) whose tests take their deployment from GRAVEN_DEPLOYMENT.
DEPLOYED_SUITES = sql_test.go frameworks_test.go pgbench_test.go s3clients_test.go s3compare_test.go
ARM_PACKAGES = ./internal/engine/...
CONCURRENT = ./internal/sql ./internal/server ./internal/sql/wire ./internal/server/s3
# SQLite is translated C with its own heap, which the race detector cannot see. Instrumenting it only takes minutes.
# A package that instantiates generics of sync must be instrumented: the linker may use its copy in the whole program.
RACE = -race -gcflags='modernc.org/sqlite/lib=-race=false -dwarf=false'
# $(TALLY) COMMAND && $(TABLE) FLAGS prints the faults that COMMAND injected, and fails if they were too few.
TALLY = GRAVEN_TALLY=$$(mktemp) && export GRAVEN_TALLY && trap 'rm -f "$$GRAVEN_TALLY"' EXIT &&
TABLE = $(GO) run ./internal/testkit/tally/table

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  %-16s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

include deploy/packaging/packaging.mk
include deploy/sel4/sel4.mk

.PHONY: demo
demo: ## run the demonstration
	$(GO) run ./cmd/graven demo

.PHONY: fmt
fmt: ## format the Go source
	$(GO) tool -modfile=tools/go.mod gofumpt -w .

.PHONY: lint
lint: export GODEBUG = madvdontneed=0
lint: ## go vet, then linters and type checkers on new files; .ci/install-linters installs them
ifeq ($(filter-out main,$(LINT_PART)),)
	$(GO) vet ./...
endif
	.ci/lint

.PHONY: test
test: ## before every commit: the functional tests and a sample of faults; needs only Go, and repeats only what changed
	@$(TALLY) $(TEST) -select shallow -vet=off -short -timeout 30m $(PACKAGES) && $(TABLE) -sample "$$GRAVEN_TALLY"

.PHONY: test-sweeps
test-sweeps: ## the fault sweeps, and the tests that make test leaves to .ci/run
	$(TEST) -select deeper -part $(PART) $(NOT_SWEPT) $(TESTFLAGS) -timeout 120m $(PACKAGES)

.PHONY: test-planted
test-planted: ## the planted bugs of CI; with GRAVEN_RELEASE=1, all of them
	$(TEST) $(TESTFLAGS) -run '$(PLANTED_TESTS)' -timeout 60m ./internal/tests/faults

.PHONY: test-faults
test-faults: ## test-sweeps, test-planted, browser and fuzz-sample, with the minimum counts of faults
	@$(TALLY) $(MAKE) test-sweeps test-planted browser fuzz-sample && $(TABLE) "$$GRAVEN_TALLY"

.PHONY: test-cgo
test-cgo: ## process confinement in a build with cgo, and with GRAVEN_RELEASE=1 the tenants; needs a C compiler
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) -short ./internal/util/confine
ifdef GRAVEN_RELEASE
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) -short ./internal/server/tenants
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) -short -run Tenant ./cmd/graven
endif

.PHONY: test-concurrent
test-concurrent: ## the engine, the pipeline and the concurrent tests of the server and SQL under the race detector; needs a C compiler
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) -select concurrent $(TESTFLAGS) $(RACE) -short -timeout 20m $(CONCURRENT)
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) $(RACE) -short -timeout 30m ./internal/engine/... ./internal/util/pipeline
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) $(RACE) -short -timeout 20m -run Workers ./internal/maintenance/check

BUDGETS ?= 33554432 2000000000
.PHONY: test-budgets
test-budgets: ## the sweeps for crashes, damage and planted bugs, with each of BUDGETS as the memory of every store
	@set -e; GOFLAGS="$$GOFLAGS -tags=testbudget"; for bytes in $(BUDGETS); do echo "== $$bytes bytes"; \
	  GRAVEN_TEST_MEMORY=$$bytes $(ALL_TESTS) $(TEST) -select sweeps -part $(PART) $(TESTFLAGS) -timeout 120m \
	  ./internal/tests/faults ./internal/engine/... ./internal/maintenance/...; done

.PHONY: test-release
test-release: ## before a release: upgrades, packages, other platforms and the sweeps in full; it resumes, and RELEASE_TESTS selects parts
	.ci/release $(RELEASE_TESTS)

.PHONY: test-upgrade
test-upgrade: ## upgrade a cluster of the previous release, and roll it back; needs the Git history
	GRAVEN_RELEASE=1 $(TEST) $(TESTFLAGS) -skip '$(READER_TESTS)' -timeout 30m $(UPGRADE)

.PHONY: test-large
test-large: ## the cluster tests that need the machine to themselves; part of make test-release
	GRAVEN_RELEASE=1 $(TEST) $(TESTFLAGS) -timeout 60m -parallel 1 -run '$(LARGE_TESTS)' ./internal/tests/faults/matrix

SOAK ?= 30m
.PHONY: test-soak
test-soak: ## a cluster with every feature on, under load and faults for SOAK; needs pgbench and a quiet machine
	GRAVEN_SOAK=$(SOAK) $(GO) test $(TESTFLAGS) -v -timeout 0 -run '^TestSoak$$' ./internal/tests/faults/matrix

.PHONY: test-deployments
test-deployments: ## the suites for SQL, isolation, S3, Python and TypeScript against each of DEPLOYMENTS; needs what .ci/run installs
	@set -e; for GRAVEN_DEPLOYMENT in $(DEPLOYMENTS); do export GRAVEN_DEPLOYMENT; echo "== $$GRAVEN_DEPLOYMENT"; \
	  $(TEST) -C $(INTEROP) $(TESTFLAGS) -timeout 30m -run "^($$(cd $(INTEROP) && sed -n 's/^func \(Test[A-Za-z0-9]*\).*/\1/p' $(DEPLOYED_SUITES) | paste -sd '|' -))\$$" . -transactions 0; \
	  $(TEST) $(TESTFLAGS) -timeout 30m -run '^TestIsolation$$/^deployed$$' ./internal/sql; \
	  $(TEST) $(TESTFLAGS) -timeout 30m -run '^TestClients$$' ./internal/tests/conformance; \
	done

# The runner itself is built for this machine, so it gets GOARCH only when it starts.
.PHONY: test-arm test-arm-64 test-arm-32
test-arm: test-arm-64 test-arm-32 ## the short tests of ARM_PACKAGES for arm64 and 32-bit ARM, emulated; needs .ci/install-qemu
test-arm-64: EMULATED = GRAVEN_EMULATOR=qemu-aarch64 GOARCH=arm64
test-arm-32: EMULATED = GRAVEN_EMULATOR=qemu-arm GOARCH=arm GOARM=7
test-arm-64 test-arm-32:
	$(ALL_TESTS) $(GO) run -exec 'env $(EMULATED)' $(RUNNER) -select all -part $(PART) $(TESTFLAGS) -short -timeout 240m $(ARM_PACKAGES)

.PHONY: test-windows
test-windows: ## graven.exe under Wine, against a Linux server; needs .ci/install-wine
	$(TEST) $(TESTFLAGS) -tags wine -timeout 30m ./internal/tests/windows

.PHONY: test-zfs
test-zfs: ## a server on zfs-fuse: a full pool, kills and rollbacks; needs root and .ci/install-zfs
	$(TEST) $(TESTFLAGS) -tags zfs -timeout 30m -run '^TestZFS$$' ./internal/tests/faults

.PHONY: test-race
test-race: ## all tests, at the sizes of make test, under the race detector; needs a C compiler
	CGO_ENABLED=1 $(ALL_TESTS) $(TEST) $(TESTFLAGS) -race -short -skip 'TestScale$$' -timeout 120m ./...

.PHONY: test-deep
test-deep: test-race ## before a release, about ten hours: test-race, larger sweeps and more fuzzing
	@export GRAVEN_DEEP=1 && $(TALLY) $(TEST) $(TESTFLAGS) -timeout 600m ./... && $(MAKE) browser && $(TABLE) -deep "$$GRAVEN_TALLY"
	$(MAKE) fuzz FUZZTIME=5m

.PHONY: interop
interop: ## third-party clients against the server; fetches their modules, needs curl
	cd $(INTEROP) && $(GO) vet ./...
	$(TEST) -C $(INTEROP) $(TESTFLAGS) -timeout 30m ./...

.PHONY: test-clients
test-clients: ## the Python and TypeScript clients: their suites, the lying server and their packages; see internal/tests/conformance
	$(TEST) $(TESTFLAGS) -run '$(CLIENT_TESTS)' -timeout 15m ./internal/tests/conformance ./internal/client

.PHONY: browser screenshots
browser: ## the console in Chromium; needs node, npm and chromium
	$(TEST) $(TESTFLAGS) -tags browser -timeout 30m ./internal/console/browser

screenshots: ## the same, and write its pictures to bin/screenshots
	GRAVEN_SCREENSHOTS=$(CURDIR)/bin/screenshots $(MAKE) browser

.PHONY: test-readers
test-readers: ## every stored feature and random lives, honest and forged, with every reader; needs what .ci/run installs
	$(TEST) $(TESTFLAGS) -run '$(READER_TESTS)' -timeout 120m $(UPGRADE) ./cmd/graven

.PHONY: test-spreadsheet
test-spreadsheet: ## the CSV files of an audit package in LibreOffice Calc
	$(TEST) $(TESTFLAGS) -run TestSpreadsheet ./cmd/graven

.PHONY: fuzz
fuzz: ## run every fuzz target of the packages FUZZED for FUZZTIME, which may be a number of inputs (5000x)
	@set -e; packages=$$($(GO) list $(FUZZED)); for pkg in $$packages; do \
	  listed=$$($(GO) test -vet=off -list '^Fuzz' $$pkg); \
	  for target in $$(echo "$$listed" | grep '^Fuzz' || true); do \
	    echo "$$pkg $$target"; $(GO) test -vet=off -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 2s $$pkg; \
	  done; done

.PHONY: fuzz-sample
fuzz-sample: ## a short fuzzing run of the verifier packages
	$(MAKE) fuzz FUZZED="./internal/format/record ./internal/format/state ./internal/format/proof ./internal/format/proof/tsa ./internal/format/proof/evidence" FUZZTIME=5000x

.PHONY: test-immudb
test-immudb: ## graven ingest against a real immudb, whose modules it fetches
	$(TEST) -C bench $(TESTFLAGS) -timeout 15m ./immudbingest

.PHONY: test-bench
test-bench: ## the tests in bench/, with test-immudb, and every step of bench/figures at a tiny size; needs .ci/install-bench
	$(TEST) -C bench $(TESTFLAGS) -timeout 30m ./...
	@out=$$(mktemp -d) && trap 'rm -rf "$$out"' EXIT && bench/figures --tiny "$$out"

.PHONY: bench
bench: ## benchmarks, including the bounds on time; run them on a quiet machine
	$(GO) test -run '^$$' -bench . -benchtime 1s -timeout 120m -p 1 -tags browser ./...

.PHONY: bench-peers
bench-peers: ## compare Graven with other ledgers, whose modules it fetches; see bench/README.md
	cd bench && $(GO) run .

.PHONY: bench-growth
bench-growth: ## fail if a job costs more in an older store; GROWTH has flags, such as -years 7; see bench/README.md
	cd bench && $(GO) run ./growth $(GROWTH)

.PHONY: proto
proto: ## regenerate the code of the typed API from its .proto (needs protoc)
	@bin=$$(mktemp -d) && trap 'rm -rf "$$bin"' EXIT && \
	  $(GO) build -modfile=tools/go.mod -o "$$bin" google.golang.org/protobuf/cmd/protoc-gen-go connectrpc.com/connect/cmd/protoc-gen-connect-go && \
	  PATH="$$bin:$$PATH" protoc --go_out=. --go_opt=module=graven --connect-go_out=. --connect-go_opt=module=graven internal/wire/ledgerpb/ledger.proto && \
	  (cd $(INTEROP) && $(GO) build -o "$$bin" google.golang.org/grpc/cmd/protoc-gen-go-grpc) && \
	  PATH="$$bin:$$PATH" protoc --go-grpc_out="$$bin" --go-grpc_opt=module=graven/internal/wire/ledgerpb internal/wire/ledgerpb/ledger.proto && \
	  sed -e 's/^package ledgerpb$$/package ledgergrpc/' -e 's|^.status "google.golang.org/grpc/status"$$|&\n\t. "graven/internal/wire/ledgerpb"|' "$$bin/ledger_grpc.pb.go" > $(INTEROP)/ledgergrpc/ledger_grpc.pb.go

.PHONY: golden
golden: ## regenerate the golden vectors in testdata/format
	$(GO) test ./... -run 'Golden|Vectors' -update

.PHONY: noble
noble: ## rebuild the third-party module of the JavaScript verifier (needs npm)
	sh internal/console/verifier/third_party/make.sh
