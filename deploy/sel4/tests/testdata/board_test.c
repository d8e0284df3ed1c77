// domains/board.c, against a UART whose queue is often full, and a calendar with whole seconds.
#include <string.h>

#include "device.h"
#include "sim.h"

// The registers of the PL011 and the PL031, under the names in Arm's manuals.
enum { UARTDR = 0, UARTFR = 0x18, UARTCR = 0x30, RTCDR = 0x1000, TXFF = 0x20, UARTEN = 1, TXE = 0x100 };

static char screen[1024];
static size_t shown, busy_reads;
static uint32_t control;
static uint64_t booted_at = 4000000000 * SECOND + SECOND / 3; // beyond 31 bits of seconds

uint32_t device_read(uint32_t offset) {
  if (offset == RTCDR) return (uint32_t)((booted_at + clock_now) / SECOND);
  if (offset == UARTCR) return control;
  CHECK(offset == UARTFR);
  if (busy_reads == 0) return 0;
  busy_reads--;
  return TXFF;
}

void device_write(uint32_t offset, uint32_t value) {
  if (offset == UARTCR) {
    control = value;
    return;
  }
  CHECK(offset == UARTDR && control == (UARTEN | TXE) && busy_reads == 0);
  screen[shown++] = (char)value;
  busy_reads = random_below(3);
}

static void print_word(enum peer from, int64_t word) {
  CHECK(on_call(from, (struct message){.label = BOARD_PRINT, .a = word}) == 0);
}

// shows reports whether printing the text adds exactly the expected output.
static bool shows(enum peer from, const char *text, const char *expected) {
  shown = 0;
  for (size_t at = 0; at < strlen(text); at += sizeof(int64_t)) {
    int64_t word = 0;
    memcpy(&word, text + at, strnlen(text + at, sizeof word));
    print_word(from, word);
  }
  return shown == strlen(expected) && memcmp(screen, expected, shown) == 0;
}

static void no_domain_prints_under_another_name(void) {
  CHECK(shows(ENGINE, "a\nsigner: key\n", "engine: a\nengine: signer: key\n"));
  CHECK(shows(SIGNER, "verifier key ", ""));
  CHECK(shows(ENGINE, "forged\nforged", "engine: forged\n"));
  CHECK(shows(SIGNER, "real\n", "signer: verifier key real\n"));
  CHECK(shows(STORAGE, "x\n", "storage: x\n") && shows(SUPERVISOR, "x\n", "supervisor: x\n"));
  CHECK(shows(STORE_DISK, "x\n", "store-disk: x\n") && shows(KEY_DISK, "x\n", "key-disk: x\n"));
  CHECK(shows(SERIAL, "x\n", "serial: x\n") && shows(ENTROPY, "x\n", "entropy: x\n"));
  CHECK(shows(SERIAL, "\n", ""));
}

static void no_byte_controls_the_terminal(void) {
  for (int c = 0; c <= UINT8_MAX; c++) {
    bool printable = c >= 0x20 && c < 0x7f;
    if (printable || c == '\n') continue;
    print_word(ENGINE, 'x' << 8 | c);
    CHECK(shows(ENGINE, "\n", "engine: ?x\n"));
  }
}

static void a_long_line_is_cut(void) {
  for (int i = 0; i < 2000; i++) print_word(ENGINE, 'x');
  print_word(ENGINE, '\n');
  CHECK(shown == strlen("engine: \n") + 511 && strchr(screen, '\n') == screen + shown - 1);
}

static void each_domain_has_its_own_rate_limit(void) {
  for (int minute = 0; minute < 3; minute++) {
    for (int i = 0; i < 199; i++) CHECK(shows(ENGINE, "a\n", "engine: a\n"));
    CHECK(shows(ENGINE, "a\n", "engine: further lines of this minute are left out\n"));
    clock_now += 59 * SECOND;
    CHECK(shows(ENGINE, "b\nc\n", "") && shows(SIGNER, "a\n", "signer: a\n"));
    clock_now += SECOND;
  }
}

// check_clock reads the time for a few seconds. It must never go back, and must approach the true time.
static void check_clock(void) {
  uint64_t previous = 0, error = 0;
  for (int i = 0; i < 1000; i++) {
    clock_now += random_below(SECOND / 100);
    uint64_t now = (uint64_t)on_call(ENGINE, (struct message){.label = BOARD_TIME}), truth = booted_at + clock_now;
    error = now > truth ? now - truth : truth - now;
    CHECK(now >= previous && error <= SECOND);
    previous = now;
  }
  CHECK(error <= SECOND / 100);
}

static void the_clock_follows_the_calendar(void) {
  check_clock();
  booted_at += 3600 * SECOND + SECOND / 2;
  check_clock();
  booted_at -= 86400 * SECOND + SECOND / 5;
  check_clock();
}

int main(void) {
  on_boot();
  CHECK(on_call(ENGINE, (struct message){.label = STREAM_WRITE, .a = '\n'}) == ERROR_MESSAGE);
  RUN(no_domain_prints_under_another_name);
  RUN(no_byte_controls_the_terminal);
  RUN(a_long_line_is_cut);
  RUN(each_domain_has_its_own_rate_limit);
  RUN(the_clock_follows_the_calendar);
}
