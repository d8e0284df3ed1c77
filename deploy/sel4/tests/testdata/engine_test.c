// domains/engine.c. The tests play the guest, and answer_call plays the other domains.
#include <endian.h>
#include <setjmp.h>
#include <string.h>

#include "sim_module.h"

enum { IN = 101, OUT = 20001, MAX_CALLS = 64, MAX_REPLY = 8 << 10, FRAME_BYTES = 6 };

static const uint8_t start[FRAME_BYTES] = {0, 0, 0, 2, 1, 1}, failure[FRAME_BYTES] = {0, 0, 0, 2, 1, 0xff};
static const uint8_t *open_answers[PEERS] = {[SIGNER] = start};
static unsigned opens[PEERS];
static bool services_halted;
static struct message stored; // the latest call of the storage domain, which returns the argument a
static int64_t verdict;

static uint8_t requests[MEMORY_BYTES], replies[MEMORY_BYTES];
static size_t arriving, arrived, taken, replied;
static bool outbox_full;
static jmp_buf guest_started;

static _Noreturn void end_run(struct message m) {
  char reason[1024] = "";
  memcpy(reason, m.in, m.in_len);
  bool refused = open_answers[STORAGE] == failure || open_answers[SIGNER] == failure;
  if (refused) CHECK(replied == FRAME_BYTES && memcmp(replies, failure, FRAME_BYTES) == 0);
  domain_ended(reason);
}

// The supervisor moves only a part of what it is asked to.
static size_t supervisor(struct message m) {
  if (m.label == RUN_END) end_run(m);
  if (m.label == RUN_PENDING) return arrived - taken;
  if (m.label == STREAM_READ) {
    size_t length = smaller(1 + random_below(m.out_len), arrived - taken);
    memcpy(m.out, requests + taken, length);
    taken += length;
    return length;
  }
  CHECK(m.label == STREAM_WRITE && !outbox_full);
  outbox_full = random_below(2) == 0;
  size_t length = outbox_full ? 0 : 1 + random_below(m.in_len);
  memcpy(replies + replied, m.in, length);
  replied += length;
  return length;
}

int64_t answer_call(enum peer to, struct message m) {
  if (to == SUPERVISOR) return (int64_t)supervisor(m);
  if (services_halted) return ERROR_IO;
  if (m.label == SERVICE_OPEN) {
    CHECK(m.a == MEMORY_BYTES);
    opens[to]++;
    if (open_answers[to] == NULL) return 0;
    memcpy(m.out, open_answers[to], FRAME_BYTES);
    return FRAME_BYTES;
  }
  if (to == STORAGE) {
    stored = m;
    return m.label == SERVICE_VERIFY ? verdict : m.a;
  }
  CHECK(to == SIGNER && m.label == SERVICE_SIGN && m.in_len <= m.out_len);
  memcpy(m.out, m.in, m.in_len); // the signer echoes
  return (int64_t)m.in_len;
}

void await(void) {
  CHECK(outbox_full); // or no notification would come
  outbox_full = false;
}

// A notification ends the wait after a second at most.
void await_until(uint64_t deadline) {
  clock_now = smaller(deadline, clock_now + SECOND);
  arrived = arriving;
}

void w2c_module_0x5Fstart(struct w2c_module *module) { longjmp(guest_started, 1); }

// boot starts a run, and receives its first request.
static void boot(void) {
  if (setjmp(guest_started) == 0) on_boot();
  CHECK(w2c_graven_wait(NULL, 0) == FRAME_BYTES);
  w2c_graven_receive(NULL, OUT, FRAME_BYTES);
  CHECK(memcmp(memory + OUT, start, FRAME_BYTES) == 0);
}

static void a_failure_to_open_reaches_the_server(void) {
  CHECK_FAILS((open_answers[STORAGE] = failure, boot()), "cannot be opened");
  CHECK_FAILS((open_answers[SIGNER] = failure, boot()), "cannot be opened");
  CHECK_FAILS((services_halted = true, boot()), "has halted");
}

static void a_restart_forgets_the_previous_run(void) {
  w2c_graven_begin_sign(NULL, 1, IN, 1);
  arrived = 100;
  boot();
  CHECK(opens[STORAGE] == 2 && opens[SIGNER] == 2 && w2c_graven_collect(NULL, 1, OUT, 100) == 0);
}

static void batches_may_exceed_the_window(void) {
  random_fill(requests, MEMORY_BYTES);
  arriving = MEMORY_BYTES;
  CHECK(w2c_graven_wait(NULL, 9000) == MEMORY_BYTES && clock_now == SECOND);
  w2c_graven_receive(NULL, 0, MEMORY_BYTES);
  w2c_graven_send(NULL, 0, MEMORY_BYTES);
  CHECK(replied == MEMORY_BYTES && memcmp(replies, requests, MEMORY_BYTES) == 0);
  CHECK_FAILS(w2c_graven_receive(NULL, 0, 1), "more requests than have arrived");
}

static void a_wait_ends_at_its_deadline_or_with_an_answer(void) {
  CHECK(w2c_graven_wait(NULL, 0) == 0 && clock_now == 0);
  CHECK(w2c_graven_wait(NULL, 9000) == 0 && clock_now == 9 * SECOND);
  w2c_graven_begin_sign(NULL, 1, IN, 1);
  CHECK(w2c_graven_wait(NULL, 9000) == 0 && clock_now == 9 * SECOND);
}

static void only_valid_messages_reach_the_port(void) {
  CHECK((int64_t)w2c_graven_port(NULL, 1, 0, 0, overhanging(4), 4, OUT, 4) == ERROR_MESSAGE);
  CHECK((int64_t)w2c_graven_port(NULL, 1, 0, 0, IN, 4, overhanging(4), 4) == ERROR_MESSAGE);
  CHECK((int64_t)w2c_graven_port(NULL, 256, 0, 0, IN, 4, OUT, 4) == ERROR_MESSAGE);
  CHECK((int64_t)w2c_graven_port(NULL, (uint32_t)(SERVICE_OPEN - PORT), 0, 0, IN, 4, OUT, 4) == ERROR_MESSAGE);
  CHECK(stored.label == 0);
  CHECK((int64_t)w2c_graven_port(NULL, 255, (uint64_t)-15, INT64_MAX, IN, 3, OUT, 4) == -15);
  CHECK(stored.label == PORT + 255 && stored.b == INT64_MAX);
  CHECK(stored.in == memory + IN && stored.in_len == 3 && stored.out == memory + OUT && stored.out_len == 4);
}

static void ranges_outside_the_memory_end_the_run(void) {
  CHECK_OUTSIDE(w2c_graven_receive(NULL, overhanging(9), 9));
  CHECK_OUTSIDE(w2c_graven_send(NULL, overhanging(9), 9));
  CHECK_OUTSIDE(w2c_graven_send(NULL, 1, UINT32_MAX));
  CHECK_OUTSIDE(w2c_graven_sign(NULL, overhanging(9), 9, OUT, 9));
  CHECK_OUTSIDE(w2c_graven_sign(NULL, IN, 9, overhanging(9), 9));
  CHECK_OUTSIDE(w2c_graven_begin_sign(NULL, 1, overhanging(9), 9));
  CHECK_OUTSIDE(w2c_graven_ed25519_verify(NULL, overhanging(32), IN, IN, 9));
  CHECK_OUTSIDE(w2c_graven_ed25519_verify(NULL, IN, overhanging(64), IN, 9));
  CHECK_OUTSIDE(w2c_graven_ed25519_verify(NULL, IN, IN, overhanging(9), 9));
  w2c_graven_begin_sign(NULL, 1, IN, 9);
  CHECK_OUTSIDE(w2c_graven_collect(NULL, 0, overhanging(9), 9));
  CHECK(w2c_graven_collect(NULL, 0, MEMORY_BYTES - 5, 5) == 5);
}

// Every third ticket is a signature of the largest size. The others are calls of the port.
static void begin(uint32_t ticket) {
  if (ticket % 3 == 0) {
    w2c_graven_begin_sign(NULL, ticket, IN + ticket, MAX_REPLY);
  } else {
    w2c_graven_begin_port(NULL, ticket, 7, -(uint64_t)ticket, 0, IN, 3);
  }
}

static void collect(uint32_t ticket) {
  uint32_t length = w2c_graven_collect(NULL, ticket % 2, OUT, 4 + MAX_REPLY), head = htobe32(ticket);
  CHECK(memcmp(memory + OUT, &head, 4) == 0);
  if (ticket % 3 == 0) {
    CHECK(length == 4 + MAX_REPLY && memcmp(memory + OUT + 4, memory + IN + ticket, MAX_REPLY) == 0);
  } else {
    uint64_t result = htobe64(-(uint64_t)ticket);
    CHECK(length == 4 + 8 && memcmp(memory + OUT + 4, &result, 8) == 0);
  }
}

static void begun_calls_are_limited_and_answered_in_order(void) {
  uint32_t begun = 0, collected = 0;
  while (begun < 300) {
    while (begun - collected < MAX_CALLS) begin(begun++);
    CHECK_FAILS(begin(begun), "more than 64 calls");
    for (size_t n = random_below(MAX_CALLS); n > 0; n--) collect(collected++);
  }
  while (collected < begun) collect(collected++);
  CHECK(w2c_graven_collect(NULL, 1, OUT, 100) == 0);
}

static void signatures_come_from_the_services(void) {
  const uint32_t longest = WINDOW_BYTES - 96;
  CHECK(w2c_graven_sign(NULL, IN, 9, OUT, 2 * WINDOW_BYTES) == 9 && memcmp(memory + OUT, memory + IN, 9) == 0);
  for (verdict = 0; verdict <= 1; verdict++) CHECK(w2c_graven_ed25519_verify(NULL, 1, IN, OUT, longest) == verdict);
  CHECK(memcmp(stored.in, memory + 1, 32) == 0 && memcmp(stored.in + 32, memory + IN, 64) == 0);
  CHECK(stored.in_len == WINDOW_BYTES && memcmp(stored.in + 96, memory + OUT, longest) == 0);
  CHECK_FAILS(w2c_graven_ed25519_verify(NULL, 1, IN, OUT, longest + 1), "too long");
  services_halted = true;
  CHECK_FAILS(w2c_graven_ed25519_verify(NULL, 1, IN, OUT, 9), "has halted");
  CHECK_FAILS(w2c_graven_sign(NULL, IN, 9, OUT, 9), "has halted");
}

int main(void) {
  random_fill(memory, MEMORY_BYTES);
  boot();
  RUN(a_failure_to_open_reaches_the_server);
  RUN(a_restart_forgets_the_previous_run);
  RUN(batches_may_exceed_the_window);
  RUN(a_wait_ends_at_its_deadline_or_with_an_answer);
  RUN(only_valid_messages_reach_the_port);
  RUN(ranges_outside_the_memory_end_the_run);
  RUN(begun_calls_are_limited_and_answered_in_order);
  RUN(signatures_come_from_the_services);
}
