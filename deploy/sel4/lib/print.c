// Text for the console.
#include <string.h>

#include "domain.h"

void print(const char *text, size_t length) {
  for (size_t at = 0; at < length; at += sizeof(int64_t)) {
    struct message m = {.label = BOARD_PRINT};
    memcpy(&m.a, text + at, smaller(sizeof m.a, length - at));
    call(BOARD, m);
  }
}

void print_line(const char *text) {
  print(text, strlen(text));
  print("\n", 1);
}
