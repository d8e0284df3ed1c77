// lib/string.c, against the C library. The compiler's flags give its functions the prefix glue_.
#include <string.h>

#include "sim.h"

void *glue_memmove(void *dest, const void *src, size_t n);
void *glue_memcpy(void *dest, const void *src, size_t n);
void *glue_memset(void *s, int c, size_t n);
int glue_memcmp(const void *s1, const void *s2, size_t n);
size_t glue_strlen(const char *s);

// Every range of these is tried, including those at the ends, which AddressSanitizer guards.
enum { SIZE = 48 };
static uint8_t actual[SIZE], expected[SIZE], other[SIZE];

static void refill(void) {
  for (size_t i = 0; i < SIZE; i++) actual[i] = expected[i] = (uint8_t)(5 * i + 1);
}

static int sign(int n) { return (n > 0) - (n < 0); }

static void check_two_ranges(size_t to, size_t from, size_t n) {
  refill();
  memmove(expected + to, expected + from, n);
  CHECK(glue_memmove(actual + to, actual + from, n) == actual + to && memcmp(actual, expected, SIZE) == 0);
  memcpy(expected + to, other + from, n);
  CHECK(glue_memcpy(actual + to, other + from, n) == actual + to && memcmp(actual, expected, SIZE) == 0);
  for (int changes = 0; changes < 3; changes++) {
    CHECK(sign(glue_memcmp(actual + to, other + from, n)) == sign(memcmp(actual + to, other + from, n)));
    random_fill(actual + random_below(SIZE), 1);
  }
}

static void check_range(size_t at, size_t n) {
  int value = (int)random_below(1024) - 512;
  refill();
  memset(expected + at, value, n);
  CHECK(glue_memset(actual + at, value, n) == actual + at && memcmp(actual, expected, SIZE) == 0);
  if (at + n == SIZE) return;
  refill();
  actual[at + n] = 0;
  CHECK(glue_strlen((const char *)actual + at) == n);
}

int main(void) {
  random_fill(other, SIZE);
  for (size_t n = 0; n <= SIZE; n++) {
    for (size_t to = 0; to + n <= SIZE; to++) {
      check_range(to, n);
      for (size_t from = 0; from + n <= SIZE; from++) check_two_ranges(to, from, n);
    }
  }
}
