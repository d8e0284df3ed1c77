// How protection domains call each other.
//
// Every call has a label, two integers, input bytes and an output buffer, as a message of the storage port has. The
// bytes travel through a window that only the two domains map. platform/kernel.c implements this header on the
// Microkit, and the tests implement it on Linux.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A domain's end of a channel has the number of the domain at the other end. See appliance.system.
enum peer { BOARD, ENTROPY, STORE_DISK, KEY_DISK, SERIAL, SUPERVISOR, SIGNER, STORAGE, ENGINE, PEERS };

// internal/services/calls.go repeats the numbers that Go needs.
enum label {
  SERVICE_OPEN = 1,   // a: the engine's memory; out: nothing, the frame that starts the guest, or a failure
  SERVICE_SIGN = 2,   // in: a frame; out: its reply
  SERVICE_VERIFY = 3, // in: an Ed25519 key, a signature and a message; returns 1 if they match
  SERVICE_FOUND = 4,  // out: nothing, or a failure
  DISK_SIZE = 16,     // returns bytes
  DISK_READ = 17,     // a: offset; out: whole sectors
  DISK_WRITE = 18,    // a: offset; in: whole sectors
  DISK_FLUSH = 19,
  STREAM_READ = 32,    // out: what has arrived
  STREAM_WRITE = 33,   // in: bytes; returns how many were taken, and notifies when it can take more
  STREAM_DISCARD = 34, // drops what was taken and is not sent yet
  RUN_PENDING = 48,    // returns how many bytes of whole requests have arrived
  RUN_END = 49,        // in: the reason
  BOARD_PRINT = 64,    // a: up to eight characters, the first in the lowest byte
  BOARD_TIME = 65,     // returns POSIX nanoseconds
  ENTROPY_WORD = 80,   // returns 32 random bits
  PORT = 256,          // plus an operation of the storage port
};

// The errors of the storage port that the glue returns.
enum { ERROR_IO = -1, ERROR_MESSAGE = -2 };

enum { WINDOW_BYTES = 64 << 10 };

#define SECOND UINT64_C(1000000000)

struct message {
  uint32_t label;
  int64_t a, b;
  const uint8_t *in;
  size_t in_len;
  uint8_t *out;
  size_t out_len;
};

// call returns the peer's result. If the message has an output buffer, a positive result counts the bytes in it.
int64_t call(enum peer to, struct message m);
void notify(enum peer to);

// uptime is a monotonic clock, in nanoseconds.
uint64_t uptime(void);
// await blocks until a notification or an interrupt. Use it only while no other domain can call this one.
void await(void);
// await_until also ends at a time of uptime. Only the engine has the timer's interrupt.
void await_until(uint64_t deadline);
void unmask_interrupt(void);
// refuse_calls answers the current call and all later ones with ERROR_IO.
_Noreturn void refuse_calls(void);

// The supervisor's control of the engine's thread. stop_engine must be called before the engine first runs.
void stop_engine(void);
void restart_engine(void);

// Each domain defines on_boot, and the others as far as it needs them.
void on_boot(void);
void on_notified(void);
// Both lengths are at most WINDOW_BYTES, and both buffers are the same window. The caller can change that window
// whenever this domain blocks, so copy the input before you check it.
int64_t on_call(enum peer from, struct message m);
void on_engine_fault(const char *kind, uint64_t address);

// fail prints the reason and ends the domain's work.
_Noreturn void fail(const char *reason);

// print writes to the console, where the board puts the domain's name before each line.
void print(const char *text, size_t length);
void print_line(const char *text);

static inline size_t smaller(size_t a, size_t b) { return a < b ? a : b; }
