// A test build of the engine's domain. It runs the real guest until a request tells it to misbehave. The linker puts
// it between the guest and the import receive.
//
// A batch that contains "misbehave/hang" or "misbehave/crash", for example in a key, has that effect. A batch that is
// one frame of length 0 hands the domain to the test: the domain answers with 8 zero bytes, and then obeys one struct
// order after another. Each answer is a result in 8 bytes, followed by the output of a call.
#include <string.h>

#include <microkit.h>

#include "domain.h"
#include "module.h"

enum action {
  CALL,     // call(target, ...)
  LOAD,     // read 8 bytes at the address a
  STORE,    // write b to the address a
  RAW_CALL, // call without libmicrokit's checks, with b words, and lengths that may be false
};

// All fields but the frame's length are little-endian. The input of a CALL follows.
struct order {
  uint32_t frame_length, action, target, label, in_len, out_len;
  int64_t a, b;
};

static void read_all(void *to, size_t length) {
  for (size_t at = 0; at < length;) {
    int64_t n =
        call(SUPERVISOR, (struct message){.label = STREAM_READ, .out = (uint8_t *)to + at, .out_len = length - at});
    if (n == 0) await();
    at += (size_t)n;
  }
}

static void write_all(const void *from, size_t length) {
  for (size_t at = 0; at < length;) {
    int64_t n = call(SUPERVISOR,
                     (struct message){.label = STREAM_WRITE, .in = (const uint8_t *)from + at, .in_len = length - at});
    if (n == 0) await();
    at += (size_t)n;
  }
}

static int64_t raw_call(const struct order *o) {
  const seL4_Word words[] = {(seL4_Word)o->a, 0, o->in_len, o->out_len};
  for (uint8_t i = 0; i < 4; i++) microkit_mr_set(i, words[i]);
  seL4_MessageInfo_t answer = seL4_Call(BASE_ENDPOINT_CAP + o->target, microkit_msginfo_new(o->label, (uint16_t)o->b));
  if (microkit_msginfo_get_label(answer) != seL4_NoError) fail("the kernel refused a call");
  return (int64_t)microkit_mr_get(0);
}

static _Noreturn void obey(void) {
  static uint8_t in[WINDOW_BYTES], out[WINDOW_BYTES];
  int64_t result = 0;
  write_all(&result, sizeof result);
  for (;;) {
    struct order o;
    read_all(&o, sizeof o);
    volatile int64_t *address = (volatile int64_t *)(uintptr_t)o.a;
    switch (o.action) {
    case CALL:
      read_all(in, o.in_len);
      result = call(o.target, (struct message){o.label, o.a, o.b, in, o.in_len, out, o.out_len});
      break;
    case LOAD:
      result = *address;
      break;
    case STORE:
      *address = result = o.b;
      break;
    default:
      result = raw_call(&o);
    }
    write_all(&result, sizeof result);
    if (o.action == CALL && result > 0) write_all(out, smaller((size_t)result, o.out_len));
  }
}

static bool contains(const uint8_t *batch, size_t length, const char *text) {
  size_t n = strlen(text);
  for (size_t at = 0; at + n <= length; at++) {
    if (memcmp(batch + at, text, n) == 0) return true;
  }
  return false;
}

void __real_w2c_graven_receive(graven g, uint32_t address, uint32_t length);
void __wrap_w2c_graven_receive(graven g, uint32_t address, uint32_t length);

void __wrap_w2c_graven_receive(graven g, uint32_t address, uint32_t length) {
  __real_w2c_graven_receive(g, address, length);
  const uint8_t *batch = module_view(address, length);
  if (length == sizeof(uint32_t)) obey();
  if (contains(batch, length, "misbehave/crash")) __builtin_trap();
  if (contains(batch, length, "misbehave/hang")) {
    for (;;) continue;
  }
}
