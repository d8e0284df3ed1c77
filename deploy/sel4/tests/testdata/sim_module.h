// The memory of a simulated module. AddressSanitizer guards both of its ends.
#pragma once

#include "module.h"
#include "sim.h"

enum { MEMORY_BYTES = 256 << 10 };

extern uint8_t memory[MEMORY_BYTES];

// overhanging returns the address at which only the last byte of a range is outside the memory.
static inline uint32_t overhanging(uint32_t length) { return MEMORY_BYTES - length + 1; }

#define CHECK_OUTSIDE(expression) CHECK_FAILS(expression, "a range outside its memory")
