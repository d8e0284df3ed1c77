// The driver of a virtio entropy device (Virtio 1.2, section 5.4). It gives each byte to one caller, and forgets it.
#include "domain.h"
#include "virtio.h"

enum { ENTROPY_DEVICE = 4 };

static struct {
  struct queue queue;
  uint8_t pool[256];
} * shared;

static size_t unused; // bytes at the start of the pool

void on_boot(void) {
  shared = virtio_memory;
  virtio_reset(ENTROPY_DEVICE, 0);
  virtio_add_queue(&shared->queue, 0);
  virtio_start();
}

static uint8_t take_byte(void) {
  if (unused == 0) {
    queue_submit(&shared->queue, &(struct buffer){shared->pool, sizeof shared->pool, true}, 1);
    queue_spin(&shared->queue);
    unused = queue_written(&shared->queue);
    if (unused == 0) fail("the device returned no random bytes");
  }
  uint8_t byte = shared->pool[--unused];
  shared->pool[unused] = 0;
  return byte;
}

int64_t on_call(enum peer from, struct message m) {
  if (m.label != ENTROPY_WORD) return ERROR_MESSAGE;
  int64_t word = 0;
  for (size_t i = 0; i < sizeof(uint32_t); i++) word = word << 8 | take_byte();
  return word;
}
