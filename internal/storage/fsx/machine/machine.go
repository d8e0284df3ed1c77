// Package machine lets a context replace the clock and the disk that package local gives to a store. So several commands
// in one process can each run on a simulated machine. No flag or variable reaches it.
package machine

import (
	"context"
	"time"

	"graven/internal/storage/fsx"
)

// Machine has the replacements. Now and Uptime are as in a store's host.
type Machine struct {
	Now    func() time.Time
	Uptime func() (boot string, since time.Duration)
	// Disks replaces the files of stores, by their directories.
	Disks map[string]fsx.Disk
}

type key struct{}

// With returns a context in which stores are opened on m.
func With(ctx context.Context, m *Machine) context.Context { return context.WithValue(ctx, key{}, m) }

// Of returns the machine of a context, or nil for the real one.
func Of(ctx context.Context) *Machine {
	m, _ := ctx.Value(key{}).(*Machine)
	return m
}
