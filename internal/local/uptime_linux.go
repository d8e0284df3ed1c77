package local

import (
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// bootID is empty if /proc cannot be read, as in a confined process.
var bootID = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

// machineUptime counts the time in which the machine was suspended too, so that waking up is no jump.
func machineUptime() (boot string, since time.Duration, ok bool) {
	var t unix.Timespec
	if bootID() == "" || unix.ClockGettime(unix.CLOCK_BOOTTIME, &t) != nil {
		return "", 0, false
	}
	return bootID(), time.Duration(t.Nano()), true
}
