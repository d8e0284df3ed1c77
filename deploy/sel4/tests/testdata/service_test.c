// domains/service.c in the role of the signer. The tests play its module and its callers.
#include <string.h>

#include "sim_module.h"

enum { INPUT = MEMORY_BYTES - 2 * WINDOW_BYTES, OUTPUT = INPUT + WINDOW_BYTES };

const char service_origin[] = "example.org/log";

static uint32_t buffer_address = INPUT;
static bool initialized, booted;
static uint8_t window[WINDOW_BYTES];

void w2c_module_0x5Finitialize(struct w2c_module *module) { initialized = true; }

uint32_t w2c_module_buffer(struct w2c_module *module) {
  CHECK(initialized);
  return buffer_address;
}

void w2c_module_boot(struct w2c_module *module, uint32_t role, uint64_t limit, uint32_t origin_len) {
  CHECK(role == SIGNER && limit == MEMORY_BYTES);
  CHECK(origin_len == strlen(service_origin) && memcmp(memory + INPUT, service_origin, origin_len) == 0);
  booted = true;
}

// The module fills all of its output buffer, and returns the argument a.
uint64_t w2c_module_serve(struct w2c_module *module, uint32_t from, uint32_t label, uint64_t a, uint64_t b,
                          uint32_t in_len, uint32_t out_len) {
  CHECK(booted && from == ENGINE && label == SERVICE_SIGN && b == out_len);
  CHECK(in_len == WINDOW_BYTES && memcmp(memory + INPUT, window, in_len) == 0);
  memset(memory + OUTPUT, 'o', WINDOW_BYTES);
  return a;
}

int64_t answer_call(enum peer to, struct message m) {
  CHECK(to == KEY_DISK && m.label == DISK_READ && m.a == 1 && m.b == 2);
  CHECK(m.in == memory + 3 && m.in_len == 4 && m.out == memory + 5 && m.out_len == 6);
  return ERROR_IO;
}

// revealed returns how many bytes of the module's memory a call with this result puts in the window.
static size_t revealed(int64_t result, uint32_t out_len) {
  memset(window, 'i', WINDOW_BYTES);
  struct message m = {SERVICE_SIGN, result, out_len, window, WINDOW_BYTES, window, out_len};
  CHECK(on_call(ENGINE, m) == result);
  size_t count = 0;
  for (size_t at = 0; at < WINDOW_BYTES; at++) count += window[at] == 'o';
  return count;
}

static void only_the_reply_leaves_the_module(void) {
  on_boot();
  CHECK(revealed(5, 100) == 5 && revealed(WINDOW_BYTES, WINDOW_BYTES) == WINDOW_BYTES);
  CHECK(revealed(0, 100) == 0 && revealed(ERROR_IO, 100) == 0);
  CHECK(revealed(INT64_MAX, 0) == 0 && revealed(INT64_MAX, 100) == 100);
}

static void ranges_are_checked(void) {
  CHECK((int64_t)w2c_graven_call(NULL, KEY_DISK, DISK_READ, 1, 2, 3, 4, 5, 6) == ERROR_IO);
  CHECK_OUTSIDE(w2c_graven_call(NULL, KEY_DISK, DISK_READ, 1, 2, overhanging(4), 4, 5, 6));
  CHECK_OUTSIDE(w2c_graven_call(NULL, KEY_DISK, DISK_READ, 1, 2, 3, 4, overhanging(6), 6));
  buffer_address++;
  CHECK_OUTSIDE(on_boot());
}

int main(void) {
  RUN(only_the_reply_leaves_the_module);
  RUN(ranges_are_checked);
}
