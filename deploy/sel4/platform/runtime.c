// wasm2c's runtime, for one module with one memory and one table. No other file depends on wasm2c's headers.
//
// Loads and stores are not checked in software. They reach at most 8 GiB past the start of the memory, and
// appliance.system maps nothing else there.
#include "domain.h"
#include "module.h"
#include "translated.h"

uint8_t *module_memory; // set by the Microkit
size_t module_memory_bytes;

static w2c_module instance;
static wasm_rt_funcref_t functions[1 << 15];

w2c_module *module_instantiate(void) {
  wasi_reset();
  memset(&instance, 0, sizeof instance);
  wasm2c_module_instantiate(&instance, NULL, NULL);
  return &instance;
}

uint8_t *module_span(uint32_t address, uint64_t length) {
  uint64_t size = w2c_module_memory(&instance)->size;
  return length <= size && address <= size - length ? module_memory + address : NULL;
}

uint64_t wasm_rt_grow_memory(wasm_rt_memory_t *memory, uint64_t pages) {
  uint64_t before = memory->pages, bytes = pages * memory->page_size;
  if (pages > memory->max_pages - before) return UINT64_MAX;
  memset(memory->data_end, 0, bytes); // an earlier instance may have used them
  memory->pages += pages;
  memory->size += bytes;
  memory->data_end += bytes;
  return before;
}

void wasm_rt_allocate_memory(wasm_rt_memory_t *memory, uint64_t initial_pages, uint64_t max_pages, bool is64,
                             uint32_t page_size) {
  *memory = (wasm_rt_memory_t){
      .data = module_memory,
      .data_end = module_memory,
      .page_size = page_size,
      .max_pages = smaller(max_pages, module_memory_bytes / page_size),
  };
  if (wasm_rt_grow_memory(memory, initial_pages) != 0) fail("the module needs more memory than its domain has");
}

void wasm_rt_allocate_funcref_table(wasm_rt_funcref_table_t *table, uint32_t elements, uint32_t max_elements) {
  if (elements > sizeof functions / sizeof *functions) fail("the module has more functions than its table holds");
  memset(functions, 0, sizeof functions);
  *table = (wasm_rt_funcref_table_t){.data = functions, .max_size = elements, .size = elements};
}

void wasm_rt_free_memory(wasm_rt_memory_t *memory) {}
void wasm_rt_free_funcref_table(wasm_rt_funcref_table_t *table) {}
void wasm_rt_trap(wasm_rt_trap_t trap) { wasi_fail("the module ran into WebAssembly trap ", trap); }
