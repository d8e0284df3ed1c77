// The functions of the C library that the glue and the translated modules use. glibc's own need a dynamic loader.
#include <stdint.h>
#include <string.h>

typedef uint64_t __attribute__((may_alias, aligned(1))) word;

void *memmove(void *dest, const void *src, size_t n) {
  uint8_t *to = dest;
  const uint8_t *from = src;
  if ((uintptr_t)to - (uintptr_t)from >= n) {
    size_t at = 0;
    for (; n - at >= sizeof(word); at += sizeof(word)) *(word *)(to + at) = *(const word *)(from + at);
    for (; at < n; at++) to[at] = from[at];
  } else {
    for (; n >= sizeof(word); n -= sizeof(word)) ((word *)(to + n))[-1] = ((const word *)(from + n))[-1];
    for (; n > 0; n--) to[n - 1] = from[n - 1];
  }
  return dest;
}

void *memcpy(void *dest, const void *src, size_t n) { return memmove(dest, src, n); }

void *memset(void *s, int c, size_t n) {
  uint8_t *to = s;
  size_t at = 0;
  for (; n - at >= sizeof(word); at += sizeof(word)) *(word *)(to + at) = (uint8_t)c * (UINT64_MAX / UINT8_MAX);
  for (; at < n; at++) to[at] = (uint8_t)c;
  return s;
}

int memcmp(const void *s1, const void *s2, size_t n) {
  const uint8_t *a = s1, *b = s2;
  for (size_t at = 0; at < n; at++) {
    if (a[at] != b[at]) return a[at] - b[at];
  }
  return 0;
}

size_t strlen(const char *s) {
  size_t n = 0;
  while (s[n] != '\0') n++;
  return n;
}
