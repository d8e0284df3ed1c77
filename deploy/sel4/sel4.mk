# The targets of the seL4 appliance, for the Makefile in the top folder.
export SEL4_ORIGIN
# .ci/install-sel4 puts wasm2c here.
sel4 sel4-demo test-sel4: export PATH := $(CURDIR)/tools/.sel4/bin:$(PATH)

.PHONY: sel4
sel4: ## build the seL4 appliance and its server into ./bin; needs the Microkit SDK in MICROKIT_SDK
	@deploy/sel4/require build
	$(GO) build -buildvcs=false -ldflags -s -o bin/graven-envelope ./cmd/graven-envelope
	@$(MAKE) -s -C deploy/sel4 MICROKIT_SDK='$(abspath $(MICROKIT_SDK))' image
	@echo "The appliance is bin/sel4/appliance.img. Boot it with deploy/sel4/boot."
	@echo "On new disks, this build names the log $${SEL4_ORIGIN:-graven.local/ID; SEL4_ORIGIN sets another name}."

.PHONY: sel4-demo
sel4-demo: ## boot the appliance under QEMU, store a file and verify its proof
	@deploy/sel4/require build run demo
	@$(MAKE) --no-print-directory sel4 build
	@deploy/sel4/demo

.PHONY: test-sel4
test-sel4: ## the appliance under QEMU: requests, kills, a misbehaving engine and 10,000 records
	@deploy/sel4/require build run
	@$(MAKE) --no-print-directory sel4 build
	@$(MAKE) -s -C deploy/sel4 MICROKIT_SDK='$(abspath $(MICROKIT_SDK))' rogue
	$(TEST) $(TESTFLAGS) -tags sel4 -timeout 120m ./deploy/sel4/tests/qemu
	@cat bin/sel4/rates.txt
