#include "sim_module.h"

uint8_t memory[MEMORY_BYTES];
size_t module_memory_bytes = MEMORY_BYTES;

struct w2c_module *module_instantiate(void) {
  wasi_reset();
  return NULL;
}

uint8_t *module_span(uint32_t address, uint64_t length) {
  return length <= MEMORY_BYTES && address + length <= MEMORY_BYTES ? memory + address : NULL;
}

// Like a real wait, this one may end early.
__attribute__((weak)) void module_idle(uint64_t deadline) { clock_now += (deadline - clock_now + 1) / 2; }
