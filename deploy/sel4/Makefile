# Builds the appliance. Run it from the top folder as `make sel4`; deploy/sel4/README.md has the requirements.
GO ?= go
CROSS ?= aarch64-linux-gnu-
BUILD ?= ../../bin/sel4
# Only the release kernel lacks the system calls with which any domain can print or halt the machine.
BOARD = qemu_virt_aarch64
CONFIG = release
SDK = $(MICROKIT_SDK)/board/$(BOARD)/$(CONFIG)

CC = $(CROSS)gcc
TARGET = -mcpu=cortex-a53 -fno-pie -fno-stack-protector -U_FORTIFY_SOURCE -fno-unwind-tables -fno-asynchronous-unwind-tables
WARNINGS = -Werror -Wall -Wextra -Wconversion -Wshadow -Wmissing-prototypes -Wno-unused-parameter
# Without -ffreestanding, the loops of lib/string.c would be compiled into calls to themselves.
CFLAGS = -std=gnu11 -O2 $(TARGET) $(WARNINGS) -Ilib -isystem $(SDK)/include
$(BUILD)/lib/string.o: CFLAGS += -ffreestanding -fno-tree-loop-distribute-patterns
LINK = $(CROSS)ld -nostdlib -L$(SDK)/lib $(filter %.o %.a,$^) -lmicrokit -Tmicrokit.ld -o $@
HEADERS = $(wildcard lib/*.h)

objects = $(patsubst %,$(BUILD)/%.o,$(1))
BASE = $(call objects,platform/kernel lib/print lib/string)
TRUSTED = $(BASE) $(call objects,lib/halt)
DRIVER = $(TRUSTED) $(call objects,platform/device lib/virtio)
module = $(call objects,lib/wasi lib/sha256 $(1)/runtime) $(BUILD)/$(1)/translated.a
ENGINE = $(BASE) $(call objects,domains/engine) $(call module,guest)
PROGRAMS = $(patsubst %,$(BUILD)/%.elf,board disk entropy serial supervisor signer storage engine)

.DELETE_ON_ERROR:
.SECONDARY:
.PHONY: image rogue modules
image: $(BUILD)/appliance.img
rogue: $(BUILD)/rogue/appliance.img

# A program in the image's own folder takes precedence.
%/appliance.img: %/engine.elf $(PROGRAMS) appliance.system
	$(MICROKIT_SDK)/bin/microkit appliance.system --search-path $* $(BUILD) --board $(BOARD) --config $(CONFIG) -o $@ -r $*/report.txt >/dev/null

$(BUILD)/board.elf: $(TRUSTED) $(call objects,platform/device domains/board)
	$(LINK)
$(BUILD)/disk.elf $(BUILD)/entropy.elf $(BUILD)/serial.elf: $(BUILD)/%.elf: $(DRIVER) $(BUILD)/domains/%.o
	$(LINK)
$(BUILD)/supervisor.elf: $(TRUSTED) $(call objects,domains/supervisor)
	$(LINK)
$(BUILD)/signer.elf $(BUILD)/storage.elf: $(BUILD)/%.elf: $(TRUSTED) $(call objects,origin service-%) $(call module,services)
	$(LINK)
$(BUILD)/engine.elf: $(ENGINE)
	$(LINK)
$(BUILD)/rogue/engine.elf: $(call objects,tests/testdata/rogue) $(ENGINE)
	@mkdir -p $(@D)
	$(LINK) --wrap=w2c_graven_receive

$(BUILD)/%.o: %.c $(HEADERS) Makefile
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -c $< -o $@
$(BUILD)/service-signer.o: ROLE = SIGNER
$(BUILD)/service-storage.o: ROLE = STORAGE
$(BUILD)/service-%.o: domains/service.c $(HEADERS) Makefile
	$(CC) $(CFLAGS) -DROLE=$(ROLE) -c $< -o $@
$(BUILD)/origin.o: $(BUILD)/origin.c
	$(CC) $(CFLAGS) -c $< -o $@
$(BUILD)/%/runtime.o: platform/runtime.c $(BUILD)/%/translated.a $(HEADERS) Makefile
	$(CC) $(CFLAGS) -isystem $(@D) -c $< -o $@

$(BUILD)/%/translated.a: $(BUILD)/%.wasm translate Makefile
	./translate $< $(@D) $(CROSS) $(TARGET)

# Go decides whether these have changed.
$(BUILD)/guest.wasm $(BUILD)/services.wasm $(BUILD)/origin.c: modules ;
modules:
	@mkdir -p $(BUILD)
	$(GO) run -C ../.. ./deploy/sel4/internal/modules $(abspath $(BUILD)) "$$SEL4_ORIGIN"
