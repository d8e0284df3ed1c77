#include "sim.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

char console[1 << 16];
uint64_t clock_now, clock_step;

static const char *expected_failure;

// This ends an endless loop. Unlike a timeout, it does not depend on the machine's load.
__attribute__((constructor)) static void limit_cpu_seconds(void) { setrlimit(RLIMIT_CPU, &(struct rlimit){30, 30}); }

void check_failed(const char *file, int line, const char *condition) {
  fprintf(stderr, "%s:%d: not true: %s\n", file, line, condition);
  exit(EXIT_FAILURE);
}

bool in_child(const char *name, const char *failure) {
  pid_t child = fork();
  CHECK(child >= 0);
  if (child == 0) {
    expected_failure = failure;
    return true;
  }
  int status = 0;
  CHECK(waitpid(child, &status, 0) == child);
  if (status == 0) return false;
  fprintf(stderr, "  in %s (wait status %#x)\n", name, (unsigned)status);
  exit(EXIT_FAILURE);
}

void run_test(const char *name, void (*test)(void)) {
  if (!in_child(name, NULL)) return;
  test();
  exit(EXIT_SUCCESS);
}

void domain_ended(const char *reason) {
  if (expected_failure != NULL && strstr(reason, expected_failure) != NULL) exit(EXIT_SUCCESS);
  fprintf(stderr, "the domain ended for an unexpected reason: %s\n", reason);
  exit(EXIT_FAILURE);
}

size_t random_below(size_t limit) { return (size_t)random() % limit; }

void random_fill(uint8_t *bytes, size_t length) {
  for (size_t at = 0; at < length; at++) bytes[at] = (uint8_t)random();
}

int64_t call(enum peer to, struct message m) {
  if (m.in_len > WINDOW_BYTES || m.out_len > WINDOW_BYTES) return ERROR_MESSAGE;
  if (to != BOARD || m.label != BOARD_PRINT) return answer_call(to, m);
  size_t length = strlen(console);
  CHECK(length + sizeof m.a < sizeof console);
  memcpy(console + length, &m.a, sizeof m.a);
  console[length + sizeof m.a] = 0;
  return 0;
}

void refuse_calls(void) {
  const char *reason = strstr(console, "halted: ");
  CHECK(reason != NULL);
  domain_ended(reason);
}

uint64_t uptime(void) {
  time_passes();
  return clock_now += clock_step;
}

__attribute__((weak)) int64_t answer_call(enum peer to, struct message m) {
  check_failed(__FILE__, __LINE__, "the domain calls no other");
}

__attribute__((weak)) void time_passes(void) {}
