// What all test programs share: assertions, and domain.h on Linux.
#pragma once

#include "domain.h"

#define CHECK(condition) ((condition) ? (void)0 : check_failed(__FILE__, __LINE__, #condition))

// CHECK_FAILS requires an expression to end the domain, with a reason that contains the text. It is evaluated in a
// child process, so it has no effect on the rest of the test.
#define CHECK_FAILS(expression, text)                                                                                  \
  (in_child(#expression, text) ? ((void)(expression), check_failed(__FILE__, __LINE__, "it must fail")) : (void)0)

// RUN runs a test in a child process, so that the domain's variables are as they are at boot.
#define RUN(test) run_test(#test, test)

_Noreturn void check_failed(const char *file, int line, const char *condition);
bool in_child(const char *name, const char *failure);
void run_test(const char *name, void (*test)(void));
// domain_ended ends the process, with success only if CHECK_FAILS expects the reason.
_Noreturn void domain_ended(const char *reason);

// Both give the same sequence in every run.
size_t random_below(size_t limit);
void random_fill(uint8_t *bytes, size_t length);

extern char console[1 << 16];          // what the domain has printed
extern uint64_t clock_now, clock_step; // each call of uptime adds the step

// A test may define these. answer_call plays the other domains, and time_passes runs in each call of uptime.
int64_t answer_call(enum peer to, struct message m);
void time_passes(void);
