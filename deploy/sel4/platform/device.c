// device.h on AArch64.
#include "device.h"

volatile uint32_t *device_registers; // set by the Microkit

static void barrier(void) { __asm__ volatile("dsb sy" : : : "memory"); }

uint32_t device_read(uint32_t offset) {
  barrier();
  uint32_t value = device_registers[offset / sizeof value];
  barrier();
  return value;
}

void device_write(uint32_t offset, uint32_t value) {
  barrier();
  device_registers[offset / sizeof value] = value;
  barrier();
}
