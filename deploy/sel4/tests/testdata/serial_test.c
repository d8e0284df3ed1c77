// domains/serial.c, against a console device with the feature multiport (Virtio 1.2, section 5.3).
#include <linux/virtio_console.h>
#include <string.h>

#include "sim_virtio.h"

enum { CONTROL_RECEIVE = 2, CONTROL_TRANSMIT, PORT_RECEIVE, PORT_TRANSMIT, QUEUES };

static const uint16_t handshake[] = {VIRTIO_CONSOLE_DEVICE_READY, VIRTIO_CONSOLE_PORT_READY, VIRTIO_CONSOLE_PORT_OPEN};
enum { STEPS = sizeof handshake / sizeof *handshake };

static uint32_t port = 1;
static unsigned steps; // of all handshakes; each reset requires another
static unsigned notifications;
static uint8_t window[WINDOW_BYTES], bytes[WINDOW_BYTES];

void notify(enum peer to) {
  CHECK(to == SUPERVISOR);
  notifications++;
}

// The device answers control messages by itself. The tests move the port's bytes.
void device_work(void) {
  const struct request *r = device_peek(CONTROL_TRANSMIT);
  if (r == NULL) return;
  struct virtio_console_control message;
  CHECK(r->in_len == sizeof message && r->out_len == 0);
  memcpy(&message, r->in, sizeof message);
  CHECK(message.event == handshake[steps % STEPS] && message.value == 1);
  steps++;
  device_finish(CONTROL_TRANSMIT, NULL, 0);
  if (message.event != VIRTIO_CONSOLE_DEVICE_READY) {
    CHECK(message.id == port);
    return;
  }
  r = device_peek(CONTROL_RECEIVE);
  CHECK(r != NULL && r->in_len == 0 && r->out_len >= sizeof message);
  message = (struct virtio_console_control){.id = port, .event = VIRTIO_CONSOLE_PORT_ADD};
  device_finish(CONTROL_RECEIVE, &message, sizeof message);
}

static int64_t ask(uint32_t label, size_t in_len, size_t out_len) {
  return on_call(SUPERVISOR, (struct message){label, 0, 0, window, in_len, window, out_len});
}

static void finish_and_interrupt(uint32_t queue, size_t length) {
  CHECK(steps == STEPS * device.resets); // the port is open
  device_finish(queue, bytes, length);
  CHECK(take_interrupt());
  notifications = 0;
  on_notified();
  CHECK(notifications == 1);
}

static void check_input(size_t length) {
  CHECK(ask(STREAM_READ, 0, WINDOW_BYTES) == 0);
  const struct request *r = device_peek(PORT_RECEIVE);
  CHECK(r != NULL && r->in_len == 0 && r->out_len >= length);
  random_fill(bytes, length);
  finish_and_interrupt(PORT_RECEIVE, length);
  CHECK(ask(STREAM_READ, 0, WINDOW_BYTES) == (int64_t)length && memcmp(window, bytes, length) == 0);
}

static void check_output(size_t length) {
  random_fill(bytes, length);
  memcpy(window, bytes, length);
  CHECK(ask(STREAM_WRITE, length, 0) == (int64_t)length);
  window[0]++;
  CHECK(ask(STREAM_WRITE, 1, 0) == 0); // the device still has the buffer
  const struct request *r = device_peek(PORT_TRANSMIT);
  CHECK(r != NULL && r->in_len == length && r->out_len == 0 && memcmp(r->in, bytes, length) == 0);
  finish_and_interrupt(PORT_TRANSMIT, 0);
}

static void unsuitable_devices_are_refused(void) {
  CHECK_FAILS((device.offered = ~FEATURE(VIRTIO_CONSOLE_F_MULTIPORT), on_boot()), "needs multiport");
  CHECK_FAILS((device.queues = PORT_RECEIVE, on_boot()), "lacks a queue");
  CHECK_FAILS((port = 0, on_boot()), "with the number 1");
}

static void bytes_pass_unchanged(void) {
  on_boot();
  check_input(WINDOW_BYTES);
  check_output(WINDOW_BYTES);
  for (int i = 0; i < WRAPPING_REQUESTS; i++) {
    check_input(random_below(8));
    check_output(1 + random_below(8));
  }
}

static void discarding_frees_a_stuck_queue(void) {
  device.immediate = true;
  on_boot();
  check_input(3);
  CHECK(ask(STREAM_DISCARD, 0, 0) == 0 && device.resets == 1);
  CHECK(ask(STREAM_WRITE, 9, 0) == 9);
  CHECK(ask(STREAM_DISCARD, 0, 0) == 0 && device_peek(PORT_TRANSMIT) == NULL);
  check_output(4);
  check_input(5);
}

static void bad_lengths_do_no_harm(void) {
  on_boot();
  CHECK(ask(DISK_READ, 0, WINDOW_BYTES) == ERROR_MESSAGE);
  CHECK(ask(STREAM_WRITE, 0, 0) == 0 && device_peek(PORT_TRANSMIT) == NULL);
  finish_and_interrupt(PORT_RECEIVE, UINT32_MAX);
  CHECK(ask(STREAM_READ, 0, WINDOW_BYTES - 1) == ERROR_MESSAGE);
  CHECK(ask(STREAM_READ, 0, WINDOW_BYTES) == WINDOW_BYTES);
}

int main(void) {
  device_attach(VIRTIO_ID_CONSOLE, QUEUES, FEATURE(VIRTIO_CONSOLE_F_MULTIPORT));
  RUN(unsuitable_devices_are_refused);
  RUN(bytes_pass_unchanged);
  RUN(discarding_frees_a_stuck_queue);
  RUN(bad_lengths_do_no_harm);
}
