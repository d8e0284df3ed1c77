#include "virtio.h"

#include <stdatomic.h>
#include <string.h>

#include "device.h"
#include "domain.h"

enum {
  MAGIC = 0x000,
  VERSION = 0x004,
  DEVICE_ID = 0x008,
  DEVICE_FEATURES = 0x010,
  DEVICE_FEATURES_SELECT = 0x014,
  DRIVER_FEATURES = 0x020,
  DRIVER_FEATURES_SELECT = 0x024,
  QUEUE_SELECT = 0x030,
  QUEUE_SIZE_MAX = 0x034,
  QUEUE_SIZE_USED = 0x038,
  QUEUE_READY = 0x044,
  QUEUE_NOTIFY = 0x050,
  INTERRUPT_STATUS = 0x060,
  INTERRUPT_ACK = 0x064,
  STATUS = 0x070,
  QUEUE_DESCRIPTORS = 0x080,
  QUEUE_AVAILABLE = 0x090,
  QUEUE_USED = 0x0a0,
  CONFIG_GENERATION = 0x0fc,
  CONFIG = 0x100,
};
enum { STATUS_ACKNOWLEDGE = 1, STATUS_DRIVER = 2, STATUS_DRIVER_OK = 4, STATUS_FEATURES_OK = 8 };
enum { KNOWN_INTERRUPTS = 3 };
enum { DESCRIPTOR_NEXT = 1, DESCRIPTOR_WRITE = 2 };
enum { MAGIC_VALUE = 0x74726976, MODERN = 2, FEATURE_VERSION_1 = 1 /* in the second word */ };

void *virtio_memory;
uint64_t virtio_physical;

static uint64_t physical(const volatile void *p) { return virtio_physical + ((uintptr_t)p - (uintptr_t)virtio_memory); }

static void write_address(uint32_t offset, const volatile void *p) {
  device_write(offset, (uint32_t)physical(p));
  device_write(offset + 4, (uint32_t)(physical(p) >> 32));
}

static void add_status(uint32_t bit) { device_write(STATUS, device_read(STATUS) | bit); }

static void require_features(uint32_t word, uint32_t features) {
  device_write(DEVICE_FEATURES_SELECT, word);
  if ((device_read(DEVICE_FEATURES) & features) != features) {
    fail("the device lacks a required feature; a disk needs flush, and the channel needs multiport");
  }
  device_write(DRIVER_FEATURES_SELECT, word);
  device_write(DRIVER_FEATURES, features);
}

void virtio_reset(uint32_t type, uint32_t features) {
  if (device_read(MAGIC) != MAGIC_VALUE) fail("the device is missing from its slot");
  if (device_read(VERSION) != MODERN) fail("the device has the legacy interface, but Virtio 1 is required");
  if (device_read(DEVICE_ID) != type) fail("the device is missing from its slot");
  device_write(STATUS, 0);
  while (device_read(STATUS) != 0) continue;
  add_status(STATUS_ACKNOWLEDGE);
  add_status(STATUS_DRIVER);
  require_features(0, features);
  require_features(1, FEATURE_VERSION_1);
  add_status(STATUS_FEATURES_OK);
  if (!(device_read(STATUS) & STATUS_FEATURES_OK)) fail("the device refuses the driver's features");
}

void virtio_add_queue(struct queue *q, uint32_t number) {
  memset(q, 0, sizeof *q);
  q->number = number;
  device_write(QUEUE_SELECT, number);
  if (device_read(QUEUE_SIZE_MAX) < QUEUE_SIZE) fail("the device lacks a queue");
  device_write(QUEUE_SIZE_USED, QUEUE_SIZE);
  write_address(QUEUE_DESCRIPTORS, q->descriptors);
  write_address(QUEUE_AVAILABLE, &q->available);
  write_address(QUEUE_USED, &q->used);
  device_write(QUEUE_READY, 1);
}

void virtio_start(void) { add_status(STATUS_DRIVER_OK); }

uint64_t virtio_config(void) {
  for (;;) {
    uint32_t generation = device_read(CONFIG_GENERATION);
    uint64_t value = device_read(CONFIG) | (uint64_t)device_read(CONFIG + 4) << 32;
    if (device_read(CONFIG_GENERATION) == generation) return value;
  }
}

void virtio_acknowledge(void) {
  device_write(INTERRUPT_ACK, device_read(INTERRUPT_STATUS) & KNOWN_INTERRUPTS);
  unmask_interrupt();
}

// Every request starts at descriptor 0, so the available ring stays zero.
void queue_submit(struct queue *q, const struct buffer *buffers, uint16_t count) {
  for (uint16_t i = 0; i < count; i++) {
    q->descriptors[i].address = physical(buffers[i].data);
    q->descriptors[i].length = (uint32_t)buffers[i].length;
    q->descriptors[i].flags = buffers[i].device_writes ? DESCRIPTOR_WRITE : 0;
    q->descriptors[i].next = (uint16_t)(i + 1);
    if (i + 1 < count) q->descriptors[i].flags |= DESCRIPTOR_NEXT;
  }
  atomic_thread_fence(memory_order_release);
  q->available.index++;
  device_write(QUEUE_NOTIFY, q->number);
}

bool queue_busy(const struct queue *q) {
  bool busy = q->used.index != q->available.index;
  atomic_thread_fence(memory_order_acquire);
  return busy;
}

void queue_spin(const struct queue *q) {
  uint64_t deadline = uptime() + 60 * SECOND;
  while (queue_busy(q)) {
    if (uptime() > deadline) fail("the device did not answer within a minute");
  }
}

size_t queue_written(const struct queue *q) {
  return smaller(q->used.ring[(uint16_t)(q->used.index - 1) % QUEUE_SIZE].length, q->descriptors[0].length);
}
