// A virtio device on the MMIO transport. It fails the test if the driver breaks a rule of Virtio 1.2, whose sections
// the comments cite. Its numbers and layouts come from Linux's headers, so it shares none with the drivers.
#pragma once

#include <linux/virtio_config.h>
#include <linux/virtio_ids.h>

#include "sim.h"

#define FEATURE(bit) (UINT64_C(1) << (bit))

// So many requests make the 16-bit indexes of a queue wrap.
enum { WRAPPING_REQUESTS = UINT16_MAX + 10 };

// A test may change these after device_attach.
extern struct device {
  uint32_t magic, version, type, queues;
  uint64_t offered;     // at first all features, so that a driver cannot simply accept the offer
  uint64_t supported;   // exactly the features that the driver must accept
  bool refuses;         // never sets FEATURES_OK
  bool immediate;       // works during a notification, and not only while the driver waits
  uint64_t config;      // the first eight bytes
  uint64_t next_config; // unless zero, replaces config after the driver has read half of it
  unsigned resets;
} device;

// The memory that the device can reach.
extern uint8_t dma[2 << 20];

// A chain of descriptors. The device does not see how the driver has divided it (2.7.4).
struct request {
  uint8_t in[2 * WINDOW_BYTES];
  size_t in_len, out_len;
};

void device_attach(uint32_t type, uint32_t queues, uint64_t supported);
// device_peek returns the queue's oldest request, or NULL. The result is valid until the next call.
const struct request *device_peek(uint32_t queue);
// device_finish writes the output of that request, and raises the interrupt.
void device_finish(uint32_t queue, const void *out, size_t length);
// take_interrupt reports whether the kernel would deliver the interrupt now. If so it masks it, as the kernel does.
bool take_interrupt(void);

// Each test defines what its type of device does with requests.
void device_work(void);
