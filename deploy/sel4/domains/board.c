// The console (a PL011 UART) and the calendar (a PL031 real-time clock).
//
// The operator learns the log's verifier key from the console. So each line starts with the name of the domain that
// printed it, which the kernel vouches for.
#include "device.h"
#include "domain.h"
#include "line.h"

// The clock's page is mapped after that of the UART.
enum { UART_DATA = 0x000, UART_FLAGS = 0x018, UART_CONTROL = 0x030, CLOCK_SECONDS = 0x1000 };
enum { FLAG_FULL = 1 << 5, CONTROL_TRANSMIT = 1 << 8 | 1 };
enum { LINES_PER_MINUTE = 200 };

static const char *const names[PEERS] = {
    [BOARD] = "board",       [ENTROPY] = "entropy", [STORE_DISK] = "store-disk",
    [KEY_DISK] = "key-disk", [SERIAL] = "serial",   [SUPERVISOR] = "supervisor",
    [SIGNER] = "signer",     [STORAGE] = "storage", [ENGINE] = "engine",
};

static struct writer {
  struct line line;
  uint64_t minute, lines;
} writers[PEERS];

static uint64_t boot_time; // in POSIX nanoseconds

void on_boot(void) { device_write(UART_CONTROL, device_read(UART_CONTROL) | CONTROL_TRANSMIT); }

static void transmit(const char *text) {
  for (; *text != '\0'; text++) {
    while (device_read(UART_FLAGS) & FLAG_FULL) continue;
    device_write(UART_DATA, (uint8_t)*text);
  }
}

// end_line limits the rate, so that the engine cannot fill the disk that records the console.
static void end_line(struct writer *w, const char *name) {
  if (w->line.length == 0) return;
  uint64_t minute = uptime() / (60 * SECOND);
  w->lines = minute == w->minute ? w->lines + 1 : 1;
  w->minute = minute;
  if (w->lines <= LINES_PER_MINUTE) {
    transmit(name);
    transmit(": ");
    transmit(w->lines < LINES_PER_MINUTE ? w->line.text : "further lines of this minute are left out");
    transmit("\n");
  }
  line_clear(&w->line);
}

// The calendar has only whole seconds. The uptime supplies the fraction, and is corrected whenever it leaves the
// second.
static uint64_t now(void) {
  uint64_t before = uptime();
  uint64_t second = device_read(CLOCK_SECONDS) * SECOND;
  uint64_t after = uptime();
  if (boot_time + after < second) boot_time = second - after;
  if (boot_time + before > second + SECOND) boot_time = second + SECOND - before;
  return boot_time + after;
}

int64_t on_call(enum peer from, struct message m) {
  if (m.label == BOARD_TIME) return (int64_t)now();
  if (m.label != BOARD_PRINT) return ERROR_MESSAGE;
  for (uint64_t characters = (uint64_t)m.a; characters != 0; characters >>= 8) {
    uint8_t c = (uint8_t)characters;
    if (c == '\n') {
      end_line(&writers[from], names[from]);
    } else {
      line_put(&writers[from].line, c);
    }
  }
  return 0;
}
