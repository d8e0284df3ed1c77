//go:build !linux

package local

import "time"

func machineUptime() (boot string, since time.Duration, ok bool) { return "", 0, false }
