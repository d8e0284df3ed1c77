// lib/wasi.c, and the ranges of lib/sha256.c. The offsets and numbers are those of WASI preview 1.
#include <string.h>

#include "sim_module.h"

enum { REALTIME = 0, MONOTONIC = 1, BADF = 8, NOTSUP = 58 };
enum { SUBSCRIPTION_BYTES = 48, TAG = 8, TIMEOUT = 24, FLAGS = 40, EVENT_BYTES = 32 };
enum { IN = 101, OUT = 203, RESULT = 305, TEXT = 407 }; // addresses, none of them aligned

static uint64_t booted_at = 1800000000 * SECOND;
static bool peers_halted;

int64_t answer_call(enum peer to, struct message m) {
  static int64_t words;
  if (peers_halted) return ERROR_IO;
  if (to == BOARD && m.label == BOARD_TIME) return (int64_t)(booted_at + clock_now);
  CHECK(to == ENTROPY && m.label == ENTROPY_WORD);
  return 0x64636261 + 0x04040404 * words++; // "abcd", "efgh" and so on
}

static void store(uint32_t address, uint64_t value) { memcpy(memory + address, &value, sizeof value); }
static void store_part(uint32_t at, uint32_t address, uint64_t length) { store(at, length << 32 | address); }

static uint64_t load(uint32_t address, size_t bytes) {
  uint64_t value = 0;
  memcpy(&value, memory + address, bytes);
  return value;
}

static uint64_t read_clock(uint32_t clock) {
  CHECK(WASI(clock_time_get)(NULL, clock, 0, MEMORY_BYTES - 8) == 0);
  return load(MEMORY_BYTES - 8, 8);
}

static void write_text(uint32_t descriptor, const char *text) {
  uint32_t length = (uint32_t)strlen(text), half = length / 2;
  memcpy(memory + TEXT, text, length);
  store_part(IN, TEXT, half);
  store_part(IN + 8, TEXT + half, length - half);
  CHECK(WASI(fd_write)(NULL, descriptor, IN, 2, RESULT) == 0 && load(RESULT, 4) == length);
}

static void ranges_outside_the_memory_end_the_module(void) {
  CHECK_OUTSIDE(WASI(clock_time_get)(NULL, MONOTONIC, 0, overhanging(8)));
  CHECK_OUTSIDE(WASI(random_get)(NULL, overhanging(5), 5));
  CHECK_OUTSIDE(WASI(random_get)(NULL, UINT32_MAX, 2));
  CHECK_OUTSIDE(WASI(poll_oneoff)(NULL, overhanging(SUBSCRIPTION_BYTES), OUT, 1, RESULT));
  CHECK_OUTSIDE(WASI(poll_oneoff)(NULL, IN, overhanging(EVENT_BYTES), 1, RESULT));
  CHECK_OUTSIDE(WASI(poll_oneoff)(NULL, IN, OUT, 1, overhanging(4)));
  CHECK_OUTSIDE(WASI(args_sizes_get)(NULL, overhanging(4), OUT));
  CHECK_OUTSIDE(WASI(environ_sizes_get)(NULL, OUT, overhanging(4)));
  CHECK_OUTSIDE(WASI(fd_write)(NULL, 2, overhanging(16), 2, RESULT));
  CHECK_OUTSIDE(WASI(fd_write)(NULL, 2, IN, 1 << 29, RESULT)); // 0 bytes in 32-bit arithmetic
  CHECK_OUTSIDE(WASI(fd_write)(NULL, 2, IN, 1, overhanging(4)));
  store_part(IN, overhanging(3), 3);
  CHECK_OUTSIDE(WASI(fd_write)(NULL, 2, IN, 1, RESULT));
  CHECK_OUTSIDE(w2c_graven_sha256(NULL, overhanging(32), IN, 1));
  CHECK_OUTSIDE(w2c_graven_sha256(NULL, OUT, overhanging(70), 70));
  CHECK_OUTSIDE(w2c_graven_sha256_blocks(NULL, overhanging(32), IN, 64));
  CHECK_OUTSIDE(w2c_graven_sha256_blocks(NULL, OUT, overhanging(64), 64));
}

static void clocks_follow_the_board(void) {
  for (clock_now = 1; clock_now < 3 * SECOND; clock_now += SECOND / 7) {
    CHECK(read_clock(MONOTONIC) == clock_now && read_clock(REALTIME) == booted_at + clock_now);
  }
  booted_at += 3600 * SECOND;
  clock_now += SECOND;
  CHECK_FAILS((peers_halted = true, read_clock(REALTIME)), "the clock has failed");
  CHECK(read_clock(REALTIME) == booted_at + clock_now);
  CHECK(WASI(clock_time_get)(NULL, 2, 0, OUT) == NOTSUP);
}

static void all_random_bytes_come_from_the_driver(void) {
  CHECK(WASI(random_get)(NULL, OUT, 10) == 0 && memcmp(memory + OUT, "abcdefghij\0", 12) == 0);
  CHECK_FAILS((peers_halted = true, WASI(random_get)(NULL, OUT, 1)), "no source of random bytes");
}

static void a_sleep_lasts_its_time(void) {
  const uint64_t event[EVENT_BYTES / 8] = {0x1122334455667788};
  memset(memory + OUT, 0xff, EVENT_BYTES);
  store(IN, event[0]);
  store(IN + TIMEOUT, 5 * SECOND);
  clock_now = SECOND;
  CHECK(WASI(poll_oneoff)(NULL, IN, OUT, 1, RESULT) == 0 && clock_now == 6 * SECOND);
  CHECK(load(RESULT, 4) == 1 && memcmp(memory + OUT, event, EVENT_BYTES) == 0);
  store(IN + TIMEOUT, UINT64_MAX);
  CHECK(WASI(poll_oneoff)(NULL, IN, OUT, 1, RESULT) == 0 && clock_now >= INT64_MAX);
}

static void other_subscriptions_are_refused(void) {
  CHECK(WASI(poll_oneoff)(NULL, IN, OUT, 2, RESULT) == NOTSUP);
  store(IN + FLAGS, 1);
  CHECK(WASI(poll_oneoff)(NULL, IN, OUT, 1, RESULT) == NOTSUP);
  store(IN + FLAGS, 0);
  store(IN + TAG, 1);
  CHECK(WASI(poll_oneoff)(NULL, IN, OUT, 1, RESULT) == NOTSUP);
}

static void there_are_no_arguments_variables_or_files(void) {
  store(OUT, UINT64_MAX);
  CHECK(WASI(args_sizes_get)(NULL, OUT, OUT + 4) == 0 && load(OUT, 8) == 0);
  store(OUT, UINT64_MAX);
  CHECK(WASI(environ_sizes_get)(NULL, OUT, OUT + 4) == 0 && load(OUT, 8) == 0);
  CHECK(WASI(fd_write)(NULL, 0, IN, 1, RESULT) == BADF && WASI(fd_write)(NULL, 3, IN, 1, RESULT) == BADF);
}

static void an_exit_quotes_the_first_crash(void) {
  write_text(1, "a\tb\033\n\npan");
  write_text(2, "ic: first\nfatal error: second\n");
  CHECK(strcmp(console, "a b?\npanic: first\nfatal error: second\n") == 0);
  CHECK_FAILS(WASI(proc_exit)(NULL, 2), "status 2, after printing: panic: first\n");
  wasi_reset();
  CHECK_FAILS(WASI(proc_exit)(NULL, UINT32_MAX), "status 4294967295\n");
  CHECK_FAILS(WASI(proc_exit)(NULL, 0), "stopped on request");
  for (int i = 0; i < 100; i++) write_text(2, "fatal error: ");
  write_text(2, "\n");
  CHECK_FAILS(WASI(proc_exit)(NULL, 10), "status 10, after printing: fatal error: ");
}

int main(void) {
  RUN(ranges_outside_the_memory_end_the_module);
  RUN(clocks_follow_the_board);
  RUN(all_random_bytes_come_from_the_driver);
  RUN(a_sleep_lasts_its_time);
  RUN(other_subscriptions_are_refused);
  RUN(there_are_no_arguments_variables_or_files);
  RUN(an_exit_quotes_the_first_crash);
}
