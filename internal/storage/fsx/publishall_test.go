package fsx

import (
	"errors"
	"fmt"
	"testing"
)

// TestPublishAllFailsCleanly lets each disk operation of a PublishAll fail in turn. No
// temporary file may stay, and a second call must finish the job.
func TestPublishAllFailsCleanly(t *testing.T) {
	items := make([]Item, syncedTogether+3)
	for i := range items {
		items[i] = Item{fmt.Sprintf("tile/0/%03d", i), fmt.Append(nil, "tile ", i)}
	}
	for _, op := range []string{"create", "write", "sync", "link"} {
		for at := range items {
			m, calls := NewMem(), 0
			d := NewDir(Fault(m, func(c Call) error {
				if c.Op == op {
					if calls++; calls == at+1 {
						return ErrIO
					}
				}
				return nil
			}), VaultRules())
			if _, err := d.PublishAll(items); !errors.Is(err, ErrIO) {
				t.Fatalf("%s %d fails: the error is %v", op, at, err)
			}
			there, err := m.ReadDir("tile/0")
			if err != nil || len(there) < at || len(there) >= len(items) {
				t.Fatalf("%s %d fails: %d files, %v", op, at, len(there), err)
			}
			if taken, err := d.PublishAll(items); err != nil || len(taken) != len(there) {
				t.Fatalf("%s %d failed: %d of %d files are taken, %v", op, at, len(taken), len(there), err)
			}
			for _, item := range items {
				if got, err := d.ReadFile(item.Name, 100); err != nil || string(got) != string(item.Data) {
					t.Fatalf("%s %d failed: %s holds %q, %v", op, at, item.Name, got, err)
				}
			}
		}
	}
}
