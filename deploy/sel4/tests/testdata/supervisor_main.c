// domains/supervisor.c for machine_linux_test.go, which plays the serial driver and the engine.
// The program reads one event at a time, and writes its effects. Its argument is the size of the inbox.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "sim.h"

extern uint8_t *inbox;
extern size_t inbox_bytes;

enum { INTERRUPT, FAULT, CALL_PENDING, CALL_READ, CALL_WRITE, CALL_END, CALL_OTHER };

static const uint32_t labels[] = {
    [CALL_PENDING] = RUN_PENDING, [CALL_READ] = STREAM_READ,     [CALL_WRITE] = STREAM_WRITE,
    [CALL_END] = RUN_END,         [CALL_OTHER] = STREAM_DISCARD,
};

// The input follows: that of a call, or what the driver has received.
static struct event {
  uint32_t kind, in_len, out_len;
  uint32_t refusals; // for how many writes the driver stays busy
} event;

// The output of a call follows, and then what the driver has taken.
static struct effects {
  int32_t result;
  uint32_t sent_len;
  bool running, restarted, notified, discarded;
} effects = {.running = true};

static uint8_t window[WINDOW_BYTES], sent[WINDOW_BYTES];

void stop_engine(void) { effects.running = false; }
void restart_engine(void) { effects.running = effects.restarted = true; }

void notify(enum peer to) {
  CHECK(to == ENGINE);
  effects.notified = true;
}

int64_t answer_call(enum peer to, struct message m) {
  CHECK(to == SERIAL);
  if (m.label == STREAM_READ) {
    CHECK(event.kind == INTERRUPT && m.out_len == WINDOW_BYTES);
    uint32_t length = event.in_len;
    memcpy(m.out, window, length);
    event.in_len = 0;
    return length;
  }
  if (m.label == STREAM_DISCARD) {
    effects.discarded = true;
    effects.sent_len = event.refusals = 0;
    return 0;
  }
  CHECK(m.label == STREAM_WRITE);
  if (event.refusals > 0) {
    event.refusals--;
    return 0;
  }
  event.refusals = UINT32_MAX;
  memcpy(sent, m.in, m.in_len);
  effects.sent_len = (uint32_t)m.in_len;
  return effects.sent_len;
}

static void handle_event(void) {
  if (event.kind == INTERRUPT) {
    on_notified();
  } else if (event.kind == FAULT) {
    on_engine_fault("a memory fault", 0xfedcba9876543210);
  } else {
    CHECK(effects.running);
    struct message m = {labels[event.kind], 0, 0, window, event.in_len, window, event.out_len};
    effects.result = (int32_t)on_call(ENGINE, m);
  }
}

static void put(const void *bytes, size_t length) { CHECK(fwrite(bytes, 1, length, stdout) == length); }

int main(int argc, char **argv) {
  CHECK(argc == 2);
  inbox_bytes = strtoul(argv[1], NULL, 10);
  inbox = malloc(inbox_bytes);
  on_boot();
  while (fread(&event, sizeof event, 1, stdin) == 1) {
    CHECK(fread(window, 1, event.in_len, stdin) == event.in_len);
    effects = (struct effects){.running = effects.running};
    console[0] = '\0';
    handle_event();
    put(&effects, sizeof effects);
    if (event.kind == CALL_READ) put(window, (size_t)effects.result);
    put(sent, effects.sent_len);
    CHECK(fflush(stdout) == 0);
  }
}
