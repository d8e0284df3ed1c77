// The end of any domain but the engine. Its state is unknown, so it does nothing more until the next boot.
#include "domain.h"

void fail(const char *reason) {
  static const char prefix[] = "halted: ";
  print(prefix, sizeof prefix - 1);
  print_line(reason);
  refuse_calls();
}
