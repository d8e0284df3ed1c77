// A line of printable ASCII that is cut off instead of growing. Text from an untrusted domain goes through it, so that
// it cannot start a line of its own or control a terminal.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

// The zero value is an empty line.
struct line {
  size_t length;
  char text[512]; // ends with a zero byte
};

static inline void line_clear(struct line *l) {
  l->length = 0;
  l->text[0] = '\0';
}

static inline void line_put(struct line *l, uint8_t c) {
  if (l->length == sizeof l->text - 1) return;
  l->text[l->length++] = (char)(c >= ' ' && c <= '~' ? c : '?');
  l->text[l->length] = '\0';
}

static inline void line_add(struct line *l, const char *text) {
  for (; *text != '\0'; text++) line_put(l, (uint8_t)*text);
}

static inline void line_add_number(struct line *l, uint64_t n, unsigned base) {
  uint64_t place = 1;
  while (n / place >= base) place *= base;
  for (; place > 0; place /= base) line_put(l, (uint8_t) "0123456789abcdef"[n / place % base]);
}

static inline bool line_starts(const struct line *l, const char *prefix) {
  return l->length >= strlen(prefix) && memcmp(l->text, prefix, strlen(prefix)) == 0;
}
