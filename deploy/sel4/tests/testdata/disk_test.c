// domains/disk.c and lib/virtio.c, against a block device with a volatile cache (Virtio 1.2, section 5.2).
#include <linux/virtio_blk.h>
#include <string.h>

#include "sim_virtio.h"

enum { SECTOR = 512, SECTORS = 256, BYTES = SECTORS * SECTOR };

static uint8_t cached[BYTES], durable[BYTES], window[WINDOW_BYTES];
static uint64_t first_sector; // of those that are stored
static uint8_t status = VIRTIO_BLK_S_OK;
static bool omits_status;
static unsigned requests;

static uint8_t *sectors(uint64_t sector, size_t length) {
  CHECK(sector - first_sector < SECTORS && length % SECTOR == 0);
  return cached + (sector - first_sector) * SECTOR;
}

void device_work(void) {
  static uint8_t out[WINDOW_BYTES + 1];
  const struct request *r = device_peek(0);
  if (r == NULL) return;
  struct virtio_blk_outhdr header;
  CHECK(r->in_len >= sizeof header && r->out_len >= 1);
  memcpy(&header, r->in, sizeof header);
  size_t to_write = r->in_len - sizeof header, to_read = r->out_len - 1;
  if (header.type == VIRTIO_BLK_T_IN) {
    CHECK(to_write == 0);
    memcpy(out, sectors(header.sector, to_read), to_read);
  } else if (header.type == VIRTIO_BLK_T_OUT) {
    CHECK(to_read == 0);
    memcpy(sectors(header.sector, to_write), r->in + sizeof header, to_write);
  } else {
    CHECK(header.type == VIRTIO_BLK_T_FLUSH && header.sector == 0 && to_read + to_write == 0);
    memcpy(durable, cached, BYTES);
  }
  requests++;
  out[to_read] = status;
  device_finish(0, out, omits_status ? to_read : r->out_len);
}

static int64_t ask(uint32_t label, int64_t offset, size_t in_len, size_t out_len) {
  return on_call(STORAGE, (struct message){label, offset, 0, window, in_len, window, out_len});
}

static int64_t read_at(int64_t offset, size_t length) { return ask(DISK_READ, offset, 0, length); }
static int64_t write_at(int64_t offset, size_t length) { return ask(DISK_WRITE, offset, length, 0); }
static int64_t flush(void) { return ask(DISK_FLUSH, 0, 0, 0); }

static void unsuitable_devices_are_refused(void) {
  CHECK_FAILS((device.magic = 0, on_boot()), "missing");
  CHECK_FAILS((device.type = 0, on_boot()), "missing");
  CHECK_FAILS((device.type = VIRTIO_ID_NET, on_boot()), "missing");
  CHECK_FAILS((device.version = 1, on_boot()), "legacy");
  CHECK_FAILS((device.offered = ~FEATURE(VIRTIO_BLK_F_FLUSH), on_boot()), "a disk needs flush");
  CHECK_FAILS((device.offered = ~FEATURE(VIRTIO_F_VERSION_1), on_boot()), "lacks a required feature");
  CHECK_FAILS((device.refuses = true, on_boot()), "refuses");
  CHECK_FAILS((device.queues = 0, on_boot()), "lacks a queue");
}

static void requests_match_a_model(void) {
  static uint8_t model[BYTES];
  on_boot();
  for (int i = 0; i < 300; i++) {
    size_t count = i < 10 ? WINDOW_BYTES / SECTOR : 1 + random_below(16), length = count * SECTOR;
    int64_t offset = (int64_t)random_below(SECTORS - count + 1) * SECTOR;
    device.immediate = random_below(2) == 0;
    if (random_below(2) == 0 && take_interrupt()) on_notified();
    if (i % 3 == 0) {
      random_fill(window, length);
      memcpy(model + offset, window, length);
      CHECK(write_at(offset, length) == 0 && memcmp(cached, model, BYTES) == 0);
    } else if (i % 3 == 1) {
      CHECK(read_at(offset, length) == (int64_t)length && memcmp(window, model + offset, length) == 0);
    } else {
      CHECK(flush() == 0 && memcmp(durable, model, BYTES) == 0);
    }
  }
}

static void errors_are_reported(void) {
  on_boot();
  for (status = VIRTIO_BLK_S_IOERR; status <= VIRTIO_BLK_S_UNSUPP; status++) {
    CHECK(read_at(0, SECTOR) == ERROR_IO && write_at(0, SECTOR) == ERROR_IO && flush() == ERROR_IO);
  }
  status = VIRTIO_BLK_S_OK;
  CHECK(flush() == 0);
  omits_status = true;
  CHECK(flush() == ERROR_IO);
}

static void bad_ranges_do_not_reach_the_device(void) {
  const int64_t offsets[] = {1, -SECTOR, BYTES - SECTOR, BYTES, INT64_MIN, INT64_MAX - SECTOR + 1};
  const size_t lengths[] = {0, SECTOR - 1, SECTOR + 1};
  on_boot();
  for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
    CHECK(read_at(offsets[i], 2 * SECTOR) == ERROR_MESSAGE && write_at(offsets[i], 2 * SECTOR) == ERROR_MESSAGE);
  }
  for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++) {
    CHECK(read_at(0, lengths[i]) == ERROR_MESSAGE && write_at(0, lengths[i]) == ERROR_MESSAGE);
  }
  CHECK(ask(STREAM_WRITE, 0, SECTOR, 0) == ERROR_MESSAGE);
  CHECK(requests == 0);
}

static void the_last_sector_of_a_large_disk_is_reached(void) {
  const int64_t capacity = INT64_C(5) << 32;
  device.next_config = (uint64_t)capacity;
  first_sector = device.next_config - SECTORS;
  on_boot();
  CHECK(ask(DISK_SIZE, 0, 0, 0) == capacity * SECTOR);
  window[SECTOR - 1] = 7;
  CHECK(write_at((capacity - 1) * SECTOR, SECTOR) == 0 && cached[BYTES - 1] == 7);
}

static void the_size_does_not_overflow(void) {
  device.config = UINT64_MAX;
  on_boot();
  CHECK(ask(DISK_SIZE, 0, 0, 0) == INT64_MAX - SECTOR + 1);
}

static void indexes_wrap(void) {
  on_boot();
  for (unsigned i = 1; i <= WRAPPING_REQUESTS; i++) CHECK(write_at(0, SECTOR) == 0 && requests == i);
}

int main(void) {
  device_attach(VIRTIO_ID_BLOCK, 1, FEATURE(VIRTIO_BLK_F_FLUSH));
  device.config = SECTORS;
  RUN(unsuitable_devices_are_refused);
  RUN(requests_match_a_model);
  RUN(errors_are_reported);
  RUN(bad_ranges_do_not_reach_the_device);
  RUN(the_last_sector_of_a_large_disk_is_reached);
  RUN(the_size_does_not_overflow);
  RUN(indexes_wrap);
}
