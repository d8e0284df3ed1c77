// lib/sha256.c for sha256_linux_test.go. Standard input is the module's memory, which has a state at address 1.
// Each argument is a length. For so many bytes at the memory's end, the program writes the next state and their hash.
#include <stdio.h>
#include <stdlib.h>

#include "sim_module.h"

enum { STATE = 1, SUM = STATE + 32 };

int main(int argc, char **argv) {
  CHECK(fread(memory, MEMORY_BYTES, 1, stdin) == 1);
  for (int i = 1; i < argc; i++) {
    uint32_t length = (uint32_t)strtoul(argv[i], NULL, 10);
    w2c_graven_sha256_blocks(NULL, STATE, MEMORY_BYTES - length, length);
    w2c_graven_sha256(NULL, SUM, MEMORY_BYTES - length, length);
    CHECK(fwrite(memory + STATE, 64, 1, stdout) == 1);
  }
}
