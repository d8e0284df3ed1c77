// domain.h on the Microkit for AArch64. No other file depends on the SDK.
#include <string.h>

#include <microkit.h>

#include "domain.h"

// The slots of a domain's own endpoint and reply object. libmicrokit does not export them, because it expects a domain
// to block only in its event loop. The Makefile accepts only a release of the SDK that has them here.
enum { INPUT_CAP = 1, REPLY_CAP = 4 };

enum { INTERRUPT = PEERS, ENGINE_CHILD = 0 };
enum { WORD_A, WORD_B, WORD_IN_LEN, WORD_OUT_LEN, WORDS };

static uint8_t *window(enum peer peer) { return (uint8_t *)(uintptr_t)(0x30000000 + 0x100000 * peer); }

int64_t call(enum peer to, struct message m) {
  if (m.in_len > WINDOW_BYTES || m.out_len > WINDOW_BYTES) return ERROR_MESSAGE;
  if (m.in_len > 0) memcpy(window(to), m.in, m.in_len);
  microkit_mr_set(WORD_A, (seL4_Word)m.a);
  microkit_mr_set(WORD_B, (seL4_Word)m.b);
  microkit_mr_set(WORD_IN_LEN, m.in_len);
  microkit_mr_set(WORD_OUT_LEN, m.out_len);
  if (microkit_msginfo_get_count(microkit_ppcall(to, microkit_msginfo_new(m.label, WORDS))) != 1) return ERROR_IO;
  int64_t result = (int64_t)microkit_mr_get(0);
  if (result <= 0 || m.out_len == 0) return result;
  if ((size_t)result > m.out_len) return ERROR_MESSAGE;
  memcpy(m.out, window(to), (size_t)result);
  return result;
}

static microkit_msginfo reply(int64_t result) {
  microkit_mr_set(0, (seL4_Word)result);
  return microkit_msginfo_new(0, 1);
}

microkit_msginfo protected(microkit_channel ch, microkit_msginfo msginfo) {
  seL4_Word label = microkit_msginfo_get_label(msginfo);
  struct message m = {
      .label = (uint32_t)label,
      .a = (int64_t)microkit_mr_get(WORD_A),
      .b = (int64_t)microkit_mr_get(WORD_B),
      .in = window(ch),
      .in_len = microkit_mr_get(WORD_IN_LEN),
      .out = window(ch),
      .out_len = microkit_mr_get(WORD_OUT_LEN),
  };
  bool complete = microkit_msginfo_get_count(msginfo) == WORDS && label <= UINT32_MAX;
  bool fits = m.in_len <= WINDOW_BYTES && m.out_len <= WINDOW_BYTES;
  return reply(complete && fits ? on_call(ch, m) : ERROR_MESSAGE);
}

void refuse_calls(void) {
  for (;;) seL4_ReplyRecv(INPUT_CAP, reply(ERROR_IO), NULL, REPLY_CAP);
}

void init(void) { on_boot(); }
void notified(microkit_channel ch) { on_notified(); }
void notify(enum peer to) { microkit_notify(to); }
void await(void) { seL4_Wait(INPUT_CAP, NULL); }
void unmask_interrupt(void) { microkit_irq_ack(INTERRUPT); }

__attribute__((weak)) void on_notified(void) {}
__attribute__((weak)) int64_t on_call(enum peer from, struct message m) { return ERROR_MESSAGE; }
__attribute__((weak)) void on_engine_fault(const char *kind, uint64_t address) {}

static uint64_t frequency(void) {
  uint64_t hertz = 0;
  __asm__("mrs %0, cntfrq_el0" : "=r"(hertz));
  return hertz;
}

// scale returns value * to / from without overflow.
static uint64_t scale(uint64_t value, uint64_t from, uint64_t to) {
  return value / from * to + value % from * to / from;
}

uint64_t uptime(void) {
  uint64_t ticks = 0;
  __asm__ volatile("mrs %0, cntpct_el0" : "=r"(ticks));
  return scale(ticks, frequency(), SECOND);
}

// The kernel lets every domain program this timer, so no trusted domain relies on it.
void await_until(uint64_t deadline) {
  uint64_t ticks = scale(deadline, SECOND, frequency()) + 1;
  __asm__ volatile("msr cntp_cval_el0, %0; msr cntp_ctl_el0, %1; isb" : : "r"(ticks), "r"(UINT64_C(1)));
  unmask_interrupt();
  await();
  __asm__ volatile("msr cntp_ctl_el0, xzr");
}

// The engine's registers before its first instruction. microkit_pd_restart would leave the stack pointer as it is.
static seL4_UserContext first_registers;
enum { REGISTERS = sizeof first_registers / sizeof(seL4_Word), ENGINE_THREAD = BASE_TCB_CAP + ENGINE_CHILD };

static seL4_UserContext engine_registers(void) {
  seL4_UserContext registers;
  if (seL4_TCB_ReadRegisters(ENGINE_THREAD, false, 0, REGISTERS, &registers) != seL4_NoError) {
    fail("the engine's registers cannot be read");
  }
  return registers;
}

void stop_engine(void) {
  microkit_pd_stop(ENGINE_CHILD);
  if (first_registers.pc == 0) first_registers = engine_registers();
}

void restart_engine(void) {
  stop_engine();
  if (seL4_TCB_WriteRegisters(ENGINE_THREAD, true, 0, REGISTERS, &first_registers) != seL4_NoError) {
    fail("the engine cannot be restarted");
  }
}

seL4_Bool fault(microkit_child child, microkit_msginfo msginfo, microkit_msginfo *reply_msginfo) {
  switch (microkit_msginfo_get_label(msginfo)) {
  case seL4_Fault_VMFault:
    on_engine_fault("a memory fault", microkit_mr_get(seL4_VMFault_Addr));
    break;
  case seL4_Fault_CapFault:
    on_engine_fault("a capability fault", microkit_mr_get(seL4_CapFault_Addr));
    break;
  default:
    on_engine_fault("an exception", engine_registers().pc);
  }
  return seL4_False;
}
