// The supervisor connects the serial channel to the engine, and starts and stops the engine. It trusts neither side.
//
// The channel carries frames, and between any two bytes it may carry a notice; see docs/spec/envelope.md. The server
// asks for a new run of the engine with a notice. That must get through whatever the engine does, so the supervisor
// always drains the channel and never waits.
#include <string.h>

#include "domain.h"
#include "line.h"

enum { ESCAPE = 0xfe, MAX_FRAME = 72 << 20, LENGTH_BYTES = 4 };

// A ring for all requests that a server may have sent ahead. The Microkit sets both from appliance.system.
uint8_t *inbox;
size_t inbox_bytes;

// The state of one run. Positions count the bytes of its requests, and taken <= whole <= received.
static struct {
  bool active;
  uint64_t taken;     // by the engine
  uint64_t whole;     // the end of the last complete frame
  uint64_t received;  // from the channel
  uint32_t announced; // the length field of the frame that starts at whole
} run;

static struct {
  bool escaped; // the bytes since the last ESCAPE are in notice
  struct line notice;
} input;

// Escaped bytes that the driver has not taken. Replies leave space for the notice that ends the run.
static uint8_t outbox[WINDOW_BYTES];
static size_t outbox_length;
enum { REPLY_BYTES = sizeof outbox - 2 * sizeof(struct line) };

static void append(const char *text) {
  memcpy(outbox + outbox_length, text, strlen(text));
  outbox_length += strlen(text);
}

static void send_notice(const char *kind, const char *text) {
  outbox[outbox_length++] = ESCAPE;
  append(kind);
  append(text);
  append("\n");
}

static void flush(void) {
  if (outbox_length == 0) return;
  struct message m = {.label = STREAM_WRITE, .in = outbox, .in_len = outbox_length};
  if (call(SERIAL, m) > 0) outbox_length = 0; // the driver takes all or nothing
}

static void start_run(const char *nonce) {
  memset(&run, 0, sizeof run);
  run.active = true;
  outbox_length = 0;
  call(SERIAL, (struct message){.label = STREAM_DISCARD});
  send_notice("started 1 ", nonce);
  restart_engine();
}

static void end_run(const char *reason) {
  if (!run.active) return;
  run.active = false;
  stop_engine();
  send_notice("ended ", reason);
  flush();
}

static void abort_run(const char *reason) {
  if (run.active) print_line(reason);
  end_run(reason);
}

static void store(uint8_t byte) {
  if (run.received - run.taken == inbox_bytes) abort_run("more requests were sent ahead than the appliance can hold");
  if (!run.active) return;
  inbox[run.received++ % inbox_bytes] = byte;
  uint64_t arrived = run.received - run.whole;
  if (arrived <= LENGTH_BYTES) run.announced = run.announced << 8 | byte;
  if (arrived < LENGTH_BYTES) return;
  if (run.announced > MAX_FRAME - LENGTH_BYTES) {
    abort_run("malformed message: a frame announces more than 72 MiB");
  } else if (arrived - LENGTH_BYTES == run.announced) {
    run.whole = run.received;
  }
}

static void obey(const struct line *notice) {
  static const char start[] = "start ";
  if (line_starts(notice, start)) {
    start_run(notice->text + sizeof start - 1);
  } else {
    abort_run("malformed message: an unknown notice");
  }
}

static void decode(uint8_t byte) {
  if (byte == ESCAPE) {
    if (input.escaped) abort_run("malformed message: an unfinished notice");
    input.escaped = true;
    line_clear(&input.notice);
  } else if (!input.escaped) {
    store(byte);
  } else if (byte == 0 && input.notice.length == 0) {
    input.escaped = false;
    store(ESCAPE);
  } else if (byte == '\n') {
    input.escaped = false;
    obey(&input.notice);
  } else {
    line_put(&input.notice, byte);
  }
}

void on_boot(void) { stop_engine(); }

void on_notified(void) {
  static uint8_t bytes[WINDOW_BYTES];
  int64_t length = call(SERIAL, (struct message){.label = STREAM_READ, .out = bytes, .out_len = sizeof bytes});
  for (int64_t i = 0; i < length; i++) decode(bytes[i]);
  bool had_output = outbox_length > 0;
  flush();
  if (had_output || run.taken < run.whole) notify(ENGINE);
}

static size_t give_requests(uint8_t *to, size_t limit) {
  size_t at = run.taken % inbox_bytes;
  size_t length = smaller(smaller(limit, run.whole - run.taken), inbox_bytes - at);
  memcpy(to, inbox + at, length);
  run.taken += length;
  return length;
}

static size_t take_replies(const uint8_t *from, size_t length) {
  size_t taken = 0;
  flush();
  while (taken < length && outbox_length < REPLY_BYTES) {
    uint8_t byte = from[taken++];
    outbox[outbox_length++] = byte;
    if (byte == ESCAPE) outbox[outbox_length++] = 0;
  }
  if (taken > 0) flush(); // otherwise the engine waits, and only a flush in on_notified wakes it
  return taken;
}

int64_t on_call(enum peer from, struct message m) {
  switch (m.label) {
  case RUN_PENDING:
    return (int64_t)(run.whole - run.taken);
  case STREAM_READ:
    return (int64_t)give_requests(m.out, m.out_len);
  case STREAM_WRITE:
    return (int64_t)take_replies(m.in, m.in_len);
  case RUN_END: {
    struct line reason = {0};
    for (size_t i = 0; i < m.in_len; i++) line_put(&reason, m.in[i]);
    end_run(reason.text);
    return 0;
  }
  default:
    return ERROR_MESSAGE;
  }
}

void on_engine_fault(const char *kind, uint64_t address) {
  struct line reason = {0};
  line_add(&reason, "the engine was stopped by ");
  line_add(&reason, kind);
  line_add(&reason, " at 0x");
  line_add_number(&reason, address, 16);
  abort_run(reason.text);
}
