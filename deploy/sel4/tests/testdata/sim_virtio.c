#include "sim_virtio.h"

#include <linux/virtio_mmio.h>
#include <linux/virtio_ring.h>
#include <string.h>

#include "device.h"

extern void *virtio_memory;
extern uint64_t virtio_physical;

enum { MAX_QUEUES = 6, MAX_QUEUE_SIZE = 8, UNDEFINED_INTERRUPT = 1 << 7 };

// The steps of initialization, in their order (3.1.1).
enum {
  FOUND = VIRTIO_CONFIG_S_ACKNOWLEDGE,
  NEGOTIATING = FOUND | VIRTIO_CONFIG_S_DRIVER,
  CONFIGURING = NEGOTIATING | VIRTIO_CONFIG_S_FEATURES_OK,
  LIVE = CONFIGURING | VIRTIO_CONFIG_S_DRIVER_OK,
};

struct virtqueue {
  uint32_t registers[VIRTIO_MMIO_CONFIG / 4];
  struct vring ring; // its size is zero until the queue is ready
  uint16_t notified, finished;
};

// What a reset clears.
static struct {
  uint32_t status, interrupts, offered_word, accepted_word, selected, accepted[2];
  struct virtqueue queues[MAX_QUEUES];
} state;

struct device device;
_Alignas(64) uint8_t dma[2 << 20];

static bool read_magic, read_version, read_type, masked;
static uint32_t generation, reads_until_reset;

void device_attach(uint32_t type, uint32_t queues, uint64_t supported) {
  device = (struct device){.version = 2, .type = type, .queues = queues, .offered = UINT64_MAX};
  device.supported = supported | FEATURE(VIRTIO_F_VERSION_1);
  memcpy(&device.magic, "virt", sizeof device.magic);
  state.status = LIVE; // as a boot loader may leave it
  virtio_memory = memset(dma, 0xa5, sizeof dma);
  virtio_physical = UINT64_C(0x340200000);
  clock_step = SECOND / 1000;
}

static void *reach(uint64_t address, size_t length) {
  CHECK(address >= virtio_physical && address - virtio_physical + length <= sizeof dma);
  return dma + (address - virtio_physical);
}

static void *area(const struct virtqueue *q, uint32_t low, size_t alignment, size_t length) {
  uint64_t address = q->registers[low / 4] | (uint64_t)q->registers[low / 4 + 1] << 32;
  CHECK(address % alignment == 0);
  return reach(address, length);
}

// The sizes and alignments are those of 2.7.
static void enable(struct virtqueue *q) {
  uint32_t size = q->registers[VIRTIO_MMIO_QUEUE_NUM / 4];
  CHECK(size <= MAX_QUEUE_SIZE && __builtin_popcount(size) == 1);
  q->ring.num = size;
  q->ring.desc = area(q, VIRTIO_MMIO_QUEUE_DESC_LOW, 16, 16 * size);
  q->ring.avail = area(q, VIRTIO_MMIO_QUEUE_AVAIL_LOW, 2, 6 + 2 * size);
  q->ring.used = area(q, VIRTIO_MMIO_QUEUE_USED_LOW, 4, 6 + 8 * size);
  CHECK(q->ring.avail->idx == 0 && q->ring.used->idx == 0 && q->ring.used->flags == 0);
}

static struct virtqueue *configurable_queue(void) {
  CHECK(state.status == CONFIGURING && state.selected < device.queues);
  CHECK(state.queues[state.selected].ring.num == 0); // 4.2.2.2
  return &state.queues[state.selected];
}

// A reset is complete only when the status reads as zero (2.4).
static uint32_t read_status(void) {
  if (reads_until_reset > 0 && --reads_until_reset == 0) {
    memset(&state, 0, sizeof state);
    state.offered_word = state.accepted_word = state.selected = UINT32_MAX;
    device.resets++;
  }
  return state.status;
}

static void write_status(uint32_t status) {
  static const uint32_t next[LIVE + 1] = {
      [0] = FOUND, [FOUND] = NEGOTIATING, [NEGOTIATING] = CONFIGURING, [CONFIGURING] = LIVE};
  if (status == 0) {
    reads_until_reset = 3;
    return;
  }
  CHECK(status == next[state.status]);
  if (status == CONFIGURING) {
    uint64_t accepted = state.accepted[0] | (uint64_t)state.accepted[1] << 32;
    CHECK(accepted == device.supported && (accepted & ~device.offered) == 0); // 2.2.1
    if (device.refuses) return;
  }
  state.status = status;
}

static uint32_t read_config(uint32_t offset) {
  CHECK(offset == 0 || offset == 4);
  uint32_t half = (uint32_t)(device.config >> 8 * offset);
  if (device.next_config != 0) {
    device.config = device.next_config;
    device.next_config = 0;
    generation++;
  }
  return half;
}

uint32_t device_read(uint32_t offset) {
  switch (offset) {
  case VIRTIO_MMIO_MAGIC_VALUE:
    read_magic = true;
    return device.magic;
  case VIRTIO_MMIO_VERSION:
    read_version = true;
    return device.version;
  case VIRTIO_MMIO_DEVICE_ID:
    CHECK(read_magic && read_version); // 4.2.3.1.1
    read_type = true;
    return device.type;
  case VIRTIO_MMIO_DEVICE_FEATURES:
    CHECK(state.status == NEGOTIATING && state.offered_word < 2);
    return (uint32_t)(device.offered >> 32 * state.offered_word);
  case VIRTIO_MMIO_QUEUE_NUM_MAX:
    return state.selected < device.queues ? MAX_QUEUE_SIZE : 0;
  case VIRTIO_MMIO_INTERRUPT_STATUS:
    return state.interrupts | UNDEFINED_INTERRUPT;
  case VIRTIO_MMIO_STATUS:
    return read_status();
  case VIRTIO_MMIO_CONFIG_GENERATION:
    return generation;
  default:
    return read_config(offset - VIRTIO_MMIO_CONFIG);
  }
}

// The device sees only the requests that it was notified of.
static void notify_queue(uint32_t number) {
  CHECK(state.status == LIVE && number < device.queues);
  struct virtqueue *q = &state.queues[number];
  CHECK(q->ring.num > 0);
  q->notified = q->ring.avail->idx;
  CHECK((uint16_t)(q->notified - q->finished) <= q->ring.num);
  if (device.immediate) device_work();
}

void device_write(uint32_t offset, uint32_t value) {
  CHECK(read_type && reads_until_reset == 0);
  switch (offset) {
  case VIRTIO_MMIO_STATUS:
    write_status(value);
    break;
  case VIRTIO_MMIO_DEVICE_FEATURES_SEL:
    state.offered_word = value;
    break;
  case VIRTIO_MMIO_DRIVER_FEATURES_SEL:
    state.accepted_word = value;
    break;
  case VIRTIO_MMIO_DRIVER_FEATURES:
    CHECK(state.status == NEGOTIATING && state.accepted_word < 2);
    state.accepted[state.accepted_word] = value;
    break;
  case VIRTIO_MMIO_QUEUE_SEL:
    state.selected = value;
    break;
  case VIRTIO_MMIO_QUEUE_NUM:
  case VIRTIO_MMIO_QUEUE_DESC_LOW:
  case VIRTIO_MMIO_QUEUE_DESC_HIGH:
  case VIRTIO_MMIO_QUEUE_AVAIL_LOW:
  case VIRTIO_MMIO_QUEUE_AVAIL_HIGH:
  case VIRTIO_MMIO_QUEUE_USED_LOW:
  case VIRTIO_MMIO_QUEUE_USED_HIGH:
    configurable_queue()->registers[offset / 4] = value;
    break;
  case VIRTIO_MMIO_QUEUE_READY:
    CHECK(value == 1);
    enable(configurable_queue());
    break;
  case VIRTIO_MMIO_QUEUE_NOTIFY:
    notify_queue(value);
    break;
  default:
    CHECK(offset == VIRTIO_MMIO_INTERRUPT_ACK && !(value & UNDEFINED_INTERRUPT)); // 4.2.2.2
    state.interrupts &= ~value;
  }
}

static uint16_t head(const struct virtqueue *q) { return q->ring.avail->ring[q->finished % q->ring.num]; }

static const struct vring_desc *descriptor(const struct virtqueue *q, uint16_t index) {
  CHECK(index < q->ring.num);
  return &q->ring.desc[index];
}

static const struct vring_desc *following(const struct virtqueue *q, const struct vring_desc *d) {
  return (d->flags & VRING_DESC_F_NEXT) ? descriptor(q, d->next) : NULL;
}

const struct request *device_peek(uint32_t queue) {
  static struct request r;
  const struct virtqueue *q = &state.queues[queue];
  if (q->finished == q->notified) return NULL;
  r.in_len = r.out_len = 0;
  for (const struct vring_desc *d = descriptor(q, head(q)); d != NULL; d = following(q, d)) {
    CHECK(d->len > 0 && !(d->flags & VRING_DESC_F_INDIRECT) && r.in_len + r.out_len + d->len <= sizeof r.in);
    const void *bytes = reach(d->addr, d->len);
    if (d->flags & VRING_DESC_F_WRITE) {
      r.out_len += d->len;
    } else {
      CHECK(r.out_len == 0); // 2.7.4.2
      memcpy(r.in + r.in_len, bytes, d->len);
      r.in_len += d->len;
    }
  }
  return &r;
}

// A length beyond the request's buffers is reported to the driver, as by a faulty device.
void device_finish(uint32_t queue, const void *out, size_t length) {
  struct virtqueue *q = &state.queues[queue];
  size_t at = 0;
  for (const struct vring_desc *d = descriptor(q, head(q)); d != NULL && at < length; d = following(q, d)) {
    if (!(d->flags & VRING_DESC_F_WRITE)) continue;
    memcpy(reach(d->addr, d->len), (const uint8_t *)out + at, smaller(d->len, length - at));
    at += d->len;
  }
  q->ring.used->ring[q->finished % q->ring.num] = (struct vring_used_elem){head(q), (uint32_t)length};
  q->ring.used->idx = ++q->finished;
  if (!(q->ring.avail->flags & VRING_AVAIL_F_NO_INTERRUPT)) state.interrupts |= VIRTIO_MMIO_INT_VRING;
}

bool take_interrupt(void) {
  if (masked || state.interrupts == 0) return false;
  masked = true;
  return true;
}

void unmask_interrupt(void) {
  CHECK(state.interrupts == 0); // or it would fire again at once
  masked = false;
}

void await(void) {
  if (take_interrupt()) return; // from an earlier request
  device_work();
  CHECK(take_interrupt()); // or the driver would sleep forever
}

void time_passes(void) {
  if (random_below(3) == 0) device_work();
}
