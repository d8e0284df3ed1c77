// One virtio device on the MMIO transport, with split virtqueues (Virtio 1.2, sections 2.7 and 4.2).
// Each queue has at most one request under way, which is all that a domain with one thread can wait for.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { QUEUE_SIZE = 4 };

// Queues and buffers must be in the region at virtio_memory.
struct queue {
  _Alignas(16) struct {
    uint64_t address;
    uint32_t length;
    uint16_t flags, next;
  } descriptors[QUEUE_SIZE];
  struct {
    uint16_t flags, index, ring[QUEUE_SIZE], event;
  } available;
  volatile struct {
    uint16_t flags, index;
    struct {
      uint32_t id, length;
    } ring[QUEUE_SIZE];
    uint16_t event;
  } used;
  uint32_t number;
};

struct buffer {
  void *data;
  size_t length;
  bool device_writes;
};

// The Microkit sets these from appliance.system.
extern void *virtio_memory;
extern uint64_t virtio_physical;

// virtio_reset resets the device. It fails unless the device has the type and all of the features.
void virtio_reset(uint32_t type, uint32_t features);
void virtio_add_queue(struct queue *q, uint32_t number);
void virtio_start(void);
// virtio_config returns the first eight bytes of the device's configuration.
uint64_t virtio_config(void);
// virtio_acknowledge ends an interrupt. Look at the queues afterwards, so that no completion is missed.
void virtio_acknowledge(void);

void queue_submit(struct queue *q, const struct buffer *buffers, uint16_t count);
bool queue_busy(const struct queue *q);
// queue_spin waits for a request that the device answers at once.
void queue_spin(const struct queue *q);
// queue_written returns how many bytes the device wrote to the only buffer of the finished request.
size_t queue_written(const struct queue *q);
