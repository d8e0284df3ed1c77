// The driver of port 1 of a virtio console device (Virtio 1.2, section 5.3). It moves bytes and interprets none.
// Port 0 would need no control queues, but QEMU drops its output when the reader is slow.
#include <string.h>

#include "domain.h"
#include "virtio.h"

enum { CONSOLE_DEVICE = 3, FEATURE_MULTIPORT = 1 << 1, PORT_NUMBER = 1 };
enum { DEVICE_READY = 0, DEVICE_ADD = 1, PORT_READY = 3, PORT_OPEN = 6 };

struct control {
  uint32_t port;
  uint16_t event, value;
};

static struct {
  struct queue control_in, control_out, in, out;
  struct control control;
  uint8_t received[WINDOW_BYTES], sending[WINDOW_BYTES];
  struct control announced;
} * shared;

static void send_control(uint16_t event) {
  shared->control = (struct control){PORT_NUMBER, event, 1};
  queue_submit(&shared->control_out, &(struct buffer){&shared->control, sizeof shared->control, false}, 1);
  queue_spin(&shared->control_out);
}

static void expect_input(void) { queue_submit(&shared->in, &(struct buffer){shared->received, WINDOW_BYTES, true}, 1); }

static void open_port(void) {
  virtio_reset(CONSOLE_DEVICE, FEATURE_MULTIPORT);
  virtio_add_queue(&shared->control_in, 2);
  virtio_add_queue(&shared->control_out, 3);
  virtio_add_queue(&shared->in, 4);
  virtio_add_queue(&shared->out, 5);
  virtio_start();
  queue_submit(&shared->control_in, &(struct buffer){&shared->announced, sizeof shared->announced, true}, 1);
  send_control(DEVICE_READY);
  queue_spin(&shared->control_in);
  if (shared->announced.event != DEVICE_ADD || shared->announced.port != PORT_NUMBER) {
    fail("the device must have exactly one port, with the number 1");
  }
  send_control(PORT_READY);
  send_control(PORT_OPEN);
  expect_input();
}

void on_boot(void) {
  shared = virtio_memory;
  open_port();
}

void on_notified(void) {
  virtio_acknowledge();
  notify(SUPERVISOR);
}

static size_t receive(uint8_t *to) {
  if (queue_busy(&shared->in)) return 0;
  size_t length = queue_written(&shared->in);
  memcpy(to, shared->received, length);
  expect_input();
  return length;
}

static size_t transmit(const uint8_t *from, size_t length) {
  if (length == 0 || queue_busy(&shared->out)) return 0;
  memcpy(shared->sending, from, length);
  queue_submit(&shared->out, &(struct buffer){shared->sending, length, false}, 1);
  return length;
}

int64_t on_call(enum peer from, struct message m) {
  switch (m.label) {
  case STREAM_READ:
    return m.out_len == WINDOW_BYTES ? (int64_t)receive(m.out) : ERROR_MESSAGE;
  case STREAM_WRITE:
    return (int64_t)transmit(m.in, m.in_len);
  case STREAM_DISCARD:
    // QEMU never returns a buffer that it had partly sent when its client left. Only a reset frees the queue.
    if (queue_busy(&shared->out)) open_port();
    return 0;
  default:
    return ERROR_MESSAGE;
  }
}
