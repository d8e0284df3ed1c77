// The functions of WASI preview 1 that Go's runtime needs: clocks, random bytes, sleep, exit and diagnostics.
// They behave as those of package sandbox do. WebAssembly and the processor are both little-endian.
#include <string.h>

#include "domain.h"
#include "line.h"
#include "module.h"

enum { BAD_DESCRIPTOR = 8, NOT_SUPPORTED = 58 };
enum { REALTIME, MONOTONIC };

static struct {
  struct line line;
  struct line crash;     // the first line that reports one
  uint64_t boot_time;    // in POSIX nanoseconds
  uint64_t ask_board_at; // an uptime; a call for every reading would be slow
} state;

void wasi_reset(void) { memset(&state, 0, sizeof state); }

void wasi_fail(const char *what, uint32_t number) {
  struct line reason = {0};
  line_add(&reason, what);
  line_add_number(&reason, number, 10);
  if (state.crash.length > 0) line_add(&reason, ", after printing: ");
  line_add(&reason, state.crash.text);
  fail(reason.text);
}

uint8_t *module_view(uint32_t address, uint64_t length) {
  uint8_t *bytes = module_span(address, length);
  if (bytes == NULL) wasi_fail("the module passed a range outside its memory, at address ", address);
  return bytes;
}

static void put_u32(uint32_t address, uint32_t value) {
  memcpy(module_view(address, sizeof value), &value, sizeof value);
}

static uint64_t real_time(void) {
  if (uptime() >= state.ask_board_at) {
    int64_t now = call(BOARD, (struct message){.label = BOARD_TIME});
    if (now < 0) fail("the clock has failed");
    state.boot_time = (uint64_t)now - uptime();
    state.ask_board_at = uptime() + SECOND;
  }
  return state.boot_time + uptime();
}

uint32_t WASI(clock_time_get)(wasi w, uint32_t clock, uint64_t precision, uint32_t result) {
  if (clock != REALTIME && clock != MONOTONIC) return NOT_SUPPORTED;
  uint64_t now = clock == REALTIME ? real_time() : uptime();
  memcpy(module_view(result, sizeof now), &now, sizeof now);
  return 0;
}

uint32_t WASI(random_get)(wasi w, uint32_t address, uint32_t length) {
  uint8_t *bytes = module_view(address, length);
  for (size_t at = 0; at < length; at += sizeof(uint32_t)) {
    int64_t word = call(ENTROPY, (struct message){.label = ENTROPY_WORD});
    if (word < 0) fail("there is no source of random bytes");
    memcpy(bytes + at, &word, smaller(sizeof(uint32_t), length - at));
  }
  return 0;
}

// Only one subscription to a clock, with a relative timeout, is supported.
uint32_t WASI(poll_oneoff)(wasi w, uint32_t in, uint32_t out, uint32_t count, uint32_t result) {
  struct {
    uint64_t user_data;
    uint8_t type, padding[15];
    uint64_t timeout, precision;
    uint16_t flags;
  } subscription;
  memcpy(&subscription, module_view(in, sizeof subscription), sizeof subscription);
  if (count != 1 || subscription.type != 0 || subscription.flags != 0) return NOT_SUPPORTED;
  uint64_t deadline = uptime() + smaller(subscription.timeout, INT64_MAX);
  while (uptime() < deadline) module_idle(deadline);
  const uint64_t event[4] = {subscription.user_data};
  memcpy(module_view(out, sizeof event), event, sizeof event);
  put_u32(result, 1);
  return 0;
}

static void diagnose(uint8_t c) {
  if (c != '\n') {
    line_put(&state.line, c == '\t' ? ' ' : c);
    return;
  }
  bool crashed = line_starts(&state.line, "panic: ") || line_starts(&state.line, "fatal error: ");
  if (crashed && state.crash.length == 0) state.crash = state.line;
  if (state.line.length > 0) print_line(state.line.text);
  line_clear(&state.line);
}

uint32_t WASI(fd_write)(wasi w, uint32_t descriptor, uint32_t parts, uint32_t count, uint32_t result) {
  if (descriptor != 1 && descriptor != 2) return BAD_DESCRIPTOR;
  struct {
    uint32_t address, length;
  } part;
  const uint8_t *list = module_view(parts, count * sizeof part);
  uint32_t written = 0;
  for (size_t i = 0; i < count; i++) {
    memcpy(&part, list + i * sizeof part, sizeof part);
    const uint8_t *text = module_view(part.address, part.length);
    for (size_t at = 0; at < part.length; at++) diagnose(text[at]);
    written += part.length;
  }
  put_u32(result, written);
  return 0;
}

uint32_t WASI(args_sizes_get)(wasi w, uint32_t count, uint32_t bytes) {
  put_u32(count, 0);
  put_u32(bytes, 0);
  return 0;
}

uint32_t WASI(environ_sizes_get)(wasi w, uint32_t count, uint32_t bytes) {
  return WASI(args_sizes_get)(w, count, bytes);
}

uint32_t WASI(args_get)(wasi w, uint32_t pointers, uint32_t text) { return 0; }
uint32_t WASI(environ_get)(wasi w, uint32_t pointers, uint32_t text) { return 0; }
uint32_t WASI(sched_yield)(wasi w) { return 0; }

void WASI(proc_exit)(wasi w, uint32_t status) {
  if (status == 0) fail("stopped on request");
  wasi_fail("the module exited with status ", status);
}
