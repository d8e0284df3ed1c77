// The storage domain or the signer's domain. Both are the Go package internal/services, with a role of their own.
#include <string.h>

#include "domain.h"
#include "module.h"

// The Makefile defines ROLE as STORAGE or SIGNER, and generates the origin for a new log.
extern const char service_origin[];

static struct w2c_module *module;
static uint8_t *input, *output; // in the module's memory, which no caller can reach

void on_boot(void) {
  module = module_instantiate();
  w2c_module_0x5Finitialize(module);
  input = module_view(w2c_module_buffer(module), 2 * WINDOW_BYTES);
  output = input + WINDOW_BYTES;
  size_t length = smaller(strlen(service_origin), WINDOW_BYTES);
  memcpy(input, service_origin, length);
  w2c_module_boot(module, ROLE, module_memory_bytes, (uint32_t)length);
}

int64_t on_call(enum peer from, struct message m) {
  memcpy(input, m.in, m.in_len);
  int64_t result = (int64_t)w2c_module_serve(module, from, m.label, (uint64_t)m.a, (uint64_t)m.b, (uint32_t)m.in_len,
                                             (uint32_t)m.out_len);
  if (result > 0) memcpy(m.out, output, smaller((size_t)result, m.out_len));
  return result;
}

uint64_t w2c_graven_call(graven g, uint32_t to, uint32_t label, uint64_t a, uint64_t b, uint32_t in, uint32_t in_len,
                         uint32_t out, uint32_t out_len) {
  struct message m = {label,  (int64_t)a, (int64_t)b, module_view(in, in_len), in_len, module_view(out, out_len),
                      out_len};
  return (uint64_t)call(to, m);
}

// A service has no timer. Only Go's runtime sleeps, briefly, and that spins.
void module_idle(uint64_t deadline) {}
