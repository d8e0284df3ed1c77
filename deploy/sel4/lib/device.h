// The registers of the domain's device. platform/device.c reaches the hardware, and the tests simulate it.
#pragma once

#include <stdint.h>

// Both are ordered after all earlier accesses to memory, and before all later ones.
uint32_t device_read(uint32_t offset);
void device_write(uint32_t offset, uint32_t value);
