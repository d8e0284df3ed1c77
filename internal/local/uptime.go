package local

import (
	"crypto/rand"
	"time"
)

// process stands in for the machine's run where the system does not name one.
var process = struct {
	id    string
	start time.Time
}{rand.Text(), time.Now()}

// uptime implements [base.Host.Uptime].
func uptime() (boot string, since time.Duration) {
	if boot, since, ok := machineUptime(); ok {
		return boot, since
	}
	return process.id, time.Since(process.start)
}
