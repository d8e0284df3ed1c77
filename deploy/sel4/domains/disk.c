// The driver of a virtio block device (Virtio 1.2, section 5.2). Each disk has a domain of its own, with one client.
#include <string.h>

#include "domain.h"
#include "virtio.h"

enum { BLOCK_DEVICE = 2, FEATURE_FLUSH = 1 << 9, SECTOR = 512 };
enum { REQUEST_READ = 0, REQUEST_WRITE = 1, REQUEST_FLUSH = 4 };

static struct {
  struct queue queue;
  struct {
    uint32_t type, reserved;
    uint64_t sector;
  } header;
  uint8_t status;
  uint8_t data[WINDOW_BYTES];
} * shared;

static int64_t disk_bytes;

void on_boot(void) {
  shared = virtio_memory;
  virtio_reset(BLOCK_DEVICE, FEATURE_FLUSH);
  virtio_add_queue(&shared->queue, 0);
  virtio_start();
  disk_bytes = (int64_t)smaller(virtio_config(), INT64_MAX / SECTOR) * SECTOR;
}

void on_notified(void) { virtio_acknowledge(); }

// perform returns 0 once the device has reported success.
static int64_t perform(uint32_t type, int64_t offset, size_t length) {
  shared->header.type = type;
  shared->header.sector = (uint64_t)offset / SECTOR;
  shared->status = UINT8_MAX;
  struct buffer parts[3] = {{&shared->header, sizeof shared->header, false}};
  uint16_t count = 1;
  if (length > 0) parts[count++] = (struct buffer){shared->data, length, type == REQUEST_READ};
  parts[count++] = (struct buffer){&shared->status, 1, true};
  queue_submit(&shared->queue, parts, count);
  while (queue_busy(&shared->queue)) {
    await();
    virtio_acknowledge();
  }
  return shared->status == 0 ? 0 : ERROR_IO;
}

static bool whole_sectors(int64_t offset, size_t length) {
  bool inside = offset >= 0 && offset <= disk_bytes - (int64_t)length;
  return inside && length > 0 && offset % SECTOR == 0 && length % SECTOR == 0;
}

int64_t on_call(enum peer from, struct message m) {
  switch (m.label) {
  case DISK_SIZE:
    return disk_bytes;
  case DISK_READ:
    if (!whole_sectors(m.a, m.out_len)) return ERROR_MESSAGE;
    if (perform(REQUEST_READ, m.a, m.out_len) != 0) return ERROR_IO;
    memcpy(m.out, shared->data, m.out_len);
    return (int64_t)m.out_len;
  case DISK_WRITE:
    if (!whole_sectors(m.a, m.in_len)) return ERROR_MESSAGE;
    memcpy(shared->data, m.in, m.in_len);
    return perform(REQUEST_WRITE, m.a, m.in_len);
  case DISK_FLUSH:
    return perform(REQUEST_FLUSH, 0, 0);
  default:
    return ERROR_MESSAGE;
  }
}
