// domains/entropy.c, against an entropy device that may fill only part of a buffer (Virtio 1.2, section 5.4).
#define _GNU_SOURCE
#include <string.h>

#include "sim_virtio.h"

static uint8_t supplied[4096]; // for the latest request
static size_t supply;          // the length that the device reports
static bool silent;
static unsigned requests;
static unsigned unspent[256]; // how often each value was supplied, and not given to a caller

void device_work(void) {
  const struct request *r = device_peek(0);
  if (r == NULL || silent) return;
  CHECK(r->in_len == 0);
  size_t length = smaller(supply, r->out_len);
  random_fill(supplied, length);
  for (size_t at = 0; at < length; at++) unspent[supplied[at]]++;
  requests++;
  device_finish(0, supplied, supply);
}

static void spend_word(void) {
  int64_t word = on_call(random_below(2) == 0 ? SIGNER : ENGINE, (struct message){.label = ENTROPY_WORD});
  CHECK(word >= 0 && word <= UINT32_MAX);
  for (int shift = 0; shift < 32; shift += 8) {
    uint8_t byte = (uint8_t)(word >> shift);
    CHECK(unspent[byte] > 0);
    unspent[byte]--;
  }
}

static void no_byte_is_invented_or_given_twice(void) {
  while (requests < WRAPPING_REQUESTS) {
    supply = 1 + random_below(requests < 100 ? 400 : 5);
    spend_word();
  }
}

static void given_bytes_are_forgotten(void) {
  supply = 8;
  spend_word();
  spend_word();
  CHECK(requests == 1 && memmem(dma, sizeof dma, supplied, 4) == NULL);
  CHECK(memmem(dma, sizeof dma, supplied + 4, 4) == NULL);
}

static void failures_give_no_bytes(void) {
  CHECK(on_call(ENGINE, (struct message){.label = DISK_READ}) == ERROR_MESSAGE);
  CHECK_FAILS((supply = 0, spend_word()), "no random bytes");
  CHECK_FAILS((silent = true, spend_word()), "did not answer");
}

int main(void) {
  device_attach(VIRTIO_ID_RNG, 1, 0);
  on_boot();
  RUN(no_byte_is_invented_or_given_twice);
  RUN(given_bytes_are_forgotten);
  RUN(failures_give_no_bytes);
}
