// SHA-256 (FIPS 180-4), which the modules import from their host.
#include <string.h>

#include "module.h"

enum { BLOCK = 64, WORDS = 8, ROUNDS = 64 };

static const uint32_t constants[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

static uint32_t rotate(uint32_t x, unsigned bits) { return x >> bits | x << (32 - bits); }

static void compress(uint32_t state[WORDS], const uint8_t block[BLOCK]) {
  uint32_t w[ROUNDS];
  memcpy(w, block, BLOCK);
  for (size_t t = 0; t < 16; t++) w[t] = __builtin_bswap32(w[t]);
  for (size_t t = 16; t < ROUNDS; t++) {
    uint32_t x = w[t - 15], y = w[t - 2];
    w[t] = w[t - 16] + (rotate(x, 7) ^ rotate(x, 18) ^ x >> 3) + w[t - 7] + (rotate(y, 17) ^ rotate(y, 19) ^ y >> 10);
  }
  uint32_t a = state[0], b = state[1], c = state[2], d = state[3];
  uint32_t e = state[4], f = state[5], g = state[6], h = state[7];
  for (size_t t = 0; t < ROUNDS; t++) {
    uint32_t t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g)) + constants[t] + w[t];
    uint32_t t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    h = g, g = f, f = e, e = d + t1;
    d = c, c = b, b = a, a = t1 + t2;
  }
  const uint32_t result[WORDS] = {a, b, c, d, e, f, g, h};
  for (size_t i = 0; i < WORDS; i++) state[i] += result[i];
}

static void compress_all(uint32_t state[WORDS], const uint8_t *blocks, size_t length) {
  for (size_t at = 0; length - at >= BLOCK; at += BLOCK) compress(state, blocks + at);
}

void w2c_graven_sha256_blocks(graven g, uint32_t state, uint32_t blocks, uint32_t length) {
  uint32_t words[WORDS];
  memcpy(words, module_view(state, sizeof words), sizeof words);
  compress_all(words, module_view(blocks, length), length);
  memcpy(module_view(state, sizeof words), words, sizeof words);
}

void w2c_graven_sha256(graven g, uint32_t sum, uint32_t data, uint32_t length) {
  uint32_t words[WORDS] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                           0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
  const uint8_t *bytes = module_view(data, length);
  compress_all(words, bytes, length);

  uint8_t tail[2 * BLOCK] = {0};
  uint64_t bits = __builtin_bswap64((uint64_t)length * 8);
  size_t rest = length % BLOCK, padded = rest < BLOCK - sizeof bits ? BLOCK : 2 * BLOCK;
  memcpy(tail, bytes + length - rest, rest);
  tail[rest] = 0x80;
  memcpy(tail + padded - sizeof bits, &bits, sizeof bits);
  compress_all(words, tail, padded);

  for (size_t i = 0; i < WORDS; i++) words[i] = __builtin_bswap32(words[i]);
  memcpy(module_view(sum, sizeof words), words, sizeof words);
}
