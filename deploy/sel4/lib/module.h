// A WebAssembly module that wasm2c has translated: what the glue can do with it, and the functions that it imports.
// platform/runtime.c includes this header and the generated one, so the compiler compares their declarations.
#pragma once

#include <stddef.h>
#include <stdint.h>

struct w2c_module;
struct w2c_graven;
struct w2c_wasi__snapshot__preview1;
typedef struct w2c_graven *graven;
typedef struct w2c_wasi__snapshot__preview1 *wasi;

// The limit of the module's memory. The Microkit sets it from appliance.system.
extern size_t module_memory_bytes;

// module_instantiate gives the module fresh memory. Nothing of an earlier instance remains.
struct w2c_module *module_instantiate(void);
// module_span returns a range of the module's memory, or NULL if there is no such range.
uint8_t *module_span(uint32_t address, uint64_t length);
// module_view is module_span, but fails instead.
uint8_t *module_view(uint32_t address, uint64_t length);
// module_idle lets time pass, at most until a time of uptime. The domain defines it.
void module_idle(uint64_t deadline);

// wasi_reset forgets what an earlier instance printed.
void wasi_reset(void);
// wasi_fail is fail, with the first line in which the module reported a crash.
_Noreturn void wasi_fail(const char *what, uint32_t number);

// The exports of the guest, and of the services.
void w2c_module_0x5Fstart(struct w2c_module *);
void w2c_module_0x5Finitialize(struct w2c_module *);
uint32_t w2c_module_buffer(struct w2c_module *);
void w2c_module_boot(struct w2c_module *, uint32_t role, uint64_t memory, uint32_t origin_len);
uint64_t w2c_module_serve(struct w2c_module *, uint32_t from, uint32_t label, uint64_t a, uint64_t b, uint32_t in_len,
                          uint32_t out_len);

// domains/engine.c
uint64_t w2c_graven_port(graven g, uint32_t op, uint64_t a, uint64_t b, uint32_t in, uint32_t in_len, uint32_t out,
                         uint32_t out_len);
uint32_t w2c_graven_wait(graven g, uint32_t milliseconds);
void w2c_graven_receive(graven g, uint32_t address, uint32_t length);
void w2c_graven_send(graven g, uint32_t address, uint32_t length);
uint32_t w2c_graven_sign(graven g, uint32_t in, uint32_t in_len, uint32_t out, uint32_t out_len);
void w2c_graven_begin_port(graven g, uint32_t ticket, uint32_t op, uint64_t a, uint64_t b, uint32_t in,
                           uint32_t in_len);
void w2c_graven_begin_sign(graven g, uint32_t ticket, uint32_t in, uint32_t in_len);
uint32_t w2c_graven_collect(graven g, uint32_t block, uint32_t out, uint32_t out_len);
uint32_t w2c_graven_ed25519_verify(graven g, uint32_t key, uint32_t signature, uint32_t message, uint32_t length);

// domains/service.c
uint64_t w2c_graven_call(graven g, uint32_t to, uint32_t label, uint64_t a, uint64_t b, uint32_t in, uint32_t in_len,
                         uint32_t out, uint32_t out_len);

// lib/sha256.c
void w2c_graven_sha256(graven g, uint32_t sum, uint32_t data, uint32_t length);
void w2c_graven_sha256_blocks(graven g, uint32_t state, uint32_t blocks, uint32_t length);

// lib/wasi.c
#define WASI(name) w2c_wasi__snapshot__preview1_##name
uint32_t WASI(clock_time_get)(wasi w, uint32_t clock, uint64_t precision, uint32_t result);
uint32_t WASI(random_get)(wasi w, uint32_t address, uint32_t length);
uint32_t WASI(poll_oneoff)(wasi w, uint32_t in, uint32_t out, uint32_t count, uint32_t result);
uint32_t WASI(sched_yield)(wasi w);
void WASI(proc_exit)(wasi w, uint32_t status);
uint32_t WASI(fd_write)(wasi w, uint32_t descriptor, uint32_t parts, uint32_t count, uint32_t result);
uint32_t WASI(args_sizes_get)(wasi w, uint32_t count, uint32_t bytes);
uint32_t WASI(args_get)(wasi w, uint32_t pointers, uint32_t text);
uint32_t WASI(environ_sizes_get)(wasi w, uint32_t count, uint32_t bytes);
uint32_t WASI(environ_get)(wasi w, uint32_t pointers, uint32_t text);
