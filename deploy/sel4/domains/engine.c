// The engine's domain: the unchanged guest, and its imports as calls to other domains (docs/spec/envelope.md).
// Nothing here is trusted. The supervisor runs on_boot again for each run, without reloading the program.
#include <string.h>

#include "domain.h"
#include "module.h"

enum { MAX_CALLS = 64, MAX_REPLY = 8 << 10, TICKET_BYTES = 4 };
enum { KIND_OFFSET = 5, KIND_START = 1 };
enum { KEY_BYTES = 32, SIGNATURE_BYTES = 64 };

struct frame {
  size_t length;
  uint8_t bytes[TICKET_BYTES + MAX_REPLY];
};

static struct {
  struct frame start; // the guest's first request, until it is received
  // There is one thread, so a call that the guest begins runs at once. Its answer waits here.
  struct frame answers[MAX_CALLS];
  uint32_t begun, collected;
} run;

void fail(const char *reason) {
  print_line(reason);
  for (;;)
    call(SUPERVISOR, (struct message){.label = RUN_END, .in = (const uint8_t *)reason, .in_len = strlen(reason)});
}

// ask is call for a message that fails only if the peer has halted.
static size_t ask(enum peer to, struct message m) {
  int64_t result = call(to, m);
  if (result < 0) fail("a domain that the engine needs has halted; see the console, and boot the appliance again");
  return (size_t)result;
}

static void send_all(const uint8_t *bytes, size_t length) {
  for (size_t at = 0; at < length;) {
    struct message m = {.label = STREAM_WRITE, .in = bytes + at, .in_len = smaller(length - at, WINDOW_BYTES)};
    size_t taken = ask(SUPERVISOR, m);
    if (taken == 0) await();
    at += taken;
  }
}

// open_service makes a service forget the previous run. If it answers with a failure, that goes to the server.
static void open_service(enum peer service) {
  struct frame *f = &run.start;
  struct message m = {.label = SERVICE_OPEN, .a = (int64_t)module_memory_bytes, .out = f->bytes, .out_len = MAX_REPLY};
  f->length = ask(service, m);
  if (f->length > 0 && f->bytes[KIND_OFFSET] != KIND_START) {
    send_all(f->bytes, f->length);
    fail("the vault cannot be opened");
  }
}

void on_boot(void) {
  memset(&run, 0, sizeof run);
  print("\n", 1); // the previous run may have been stopped within a line
  open_service(STORAGE);
  open_service(SIGNER);
  w2c_module_0x5Fstart(module_instantiate());
  fail("the guest has returned");
}

void module_idle(uint64_t deadline) { await_until(deadline); }

uint32_t w2c_graven_wait(graven g, uint32_t milliseconds) {
  if (run.start.length > 0) return (uint32_t)run.start.length;
  uint64_t deadline = uptime() + milliseconds * (SECOND / 1000);
  for (;;) {
    size_t pending = ask(SUPERVISOR, (struct message){.label = RUN_PENDING});
    if (pending > 0 || run.collected != run.begun || uptime() >= deadline) return (uint32_t)pending;
    await_until(deadline);
  }
}

void w2c_graven_receive(graven g, uint32_t address, uint32_t length) {
  uint8_t *batch = module_view(address, length);
  size_t at = smaller(run.start.length, length);
  memcpy(batch, run.start.bytes, at);
  run.start.length = 0;
  while (at < length) {
    struct message m = {.label = STREAM_READ, .out = batch + at, .out_len = smaller(length - at, WINDOW_BYTES)};
    size_t given = ask(SUPERVISOR, m);
    if (given == 0) fail("the guest asked for more requests than have arrived");
    at += given;
  }
}

void w2c_graven_send(graven g, uint32_t address, uint32_t length) { send_all(module_view(address, length), length); }

uint64_t w2c_graven_port(graven g, uint32_t op, uint64_t a, uint64_t b, uint32_t in, uint32_t in_len, uint32_t out,
                         uint32_t out_len) {
  struct message m = {PORT + op, (int64_t)a, (int64_t)b, module_span(in, in_len), in_len, module_span(out, out_len),
                      out_len};
  bool valid = op <= UINT8_MAX && m.in != NULL && m.out != NULL;
  return (uint64_t)(valid ? call(STORAGE, m) : ERROR_MESSAGE);
}

static size_t sign(uint32_t in, uint32_t in_len, uint8_t *out, size_t out_len) {
  return ask(SIGNER, (struct message){SERVICE_SIGN, 0, 0, module_view(in, in_len), in_len, out, out_len});
}

uint32_t w2c_graven_sign(graven g, uint32_t in, uint32_t in_len, uint32_t out, uint32_t out_len) {
  return (uint32_t)sign(in, in_len, module_view(out, out_len), smaller(out_len, MAX_REPLY));
}

static void put_big_endian(struct frame *f, uint64_t value, size_t bytes) {
  while (bytes-- > 0) f->bytes[f->length++] = (uint8_t)(value >> 8 * bytes);
}

static struct frame *begin(uint32_t ticket) {
  if (run.begun - run.collected == MAX_CALLS) fail("the guest began more than 64 calls");
  struct frame *answer = &run.answers[run.begun++ % MAX_CALLS];
  answer->length = 0;
  put_big_endian(answer, ticket, TICKET_BYTES);
  return answer;
}

void w2c_graven_begin_port(graven g, uint32_t ticket, uint32_t op, uint64_t a, uint64_t b, uint32_t in,
                           uint32_t in_len) {
  struct frame *answer = begin(ticket);
  put_big_endian(answer, w2c_graven_port(g, op, a, b, in, in_len, 0, 0), sizeof(uint64_t));
}

void w2c_graven_begin_sign(graven g, uint32_t ticket, uint32_t in, uint32_t in_len) {
  struct frame *answer = begin(ticket);
  answer->length += sign(in, in_len, answer->bytes + TICKET_BYTES, MAX_REPLY);
}

uint32_t w2c_graven_collect(graven g, uint32_t block, uint32_t out, uint32_t out_len) {
  if (run.collected == run.begun) return 0;
  const struct frame *answer = &run.answers[run.collected++ % MAX_CALLS];
  size_t length = smaller(answer->length, out_len);
  memcpy(module_view(out, out_len), answer->bytes, length);
  return (uint32_t)length;
}

// The storage domain has Go's Ed25519 and no secret, so it verifies for the guest.
uint32_t w2c_graven_ed25519_verify(graven g, uint32_t key, uint32_t signature, uint32_t message, uint32_t length) {
  static uint8_t request[WINDOW_BYTES];
  enum { HEAD = KEY_BYTES + SIGNATURE_BYTES };
  if (length > sizeof request - HEAD) fail("a signed message is too long to be verified");
  memcpy(request, module_view(key, KEY_BYTES), KEY_BYTES);
  memcpy(request + KEY_BYTES, module_view(signature, SIGNATURE_BYTES), SIGNATURE_BYTES);
  memcpy(request + HEAD, module_view(message, length), length);
  return ask(STORAGE, (struct message){.label = SERVICE_VERIFY, .in = request, .in_len = HEAD + length}) == 1;
}
