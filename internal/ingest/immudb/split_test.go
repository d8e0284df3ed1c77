package immudb

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

func testEntry(key, value []byte) entry {
	digest := sha256.Sum256(value)
	return entry{Key: key, Digest: digest[:], Value: value}
}

// limitedKeys accepts what is within Graven's limits, and keeps the keys and the newest cursor.
type limitedKeys struct {
	Keys
	keys    []string
	cursor  []byte
	commits uint64
}

func (k *limitedKeys) Commit(_ context.Context, writes []Write) (uint64, error) {
	size := 0
	for _, w := range writes {
		if size += len(w.Value); w.Type == cursorType {
			k.cursor = w.Value
		} else {
			k.keys = append(k.keys, string(w.Key))
		}
	}
	if len(writes) > record.MaxOps || size > vault.MaxInline {
		return 0, fmt.Errorf("%w: %d ops with %d bytes", base.ErrLimit, len(writes), size)
	}
	k.commits++
	return k.commits, nil
}

func TestSplitsOnlyAtLimitsAndResumesInside(t *testing.T) {
	tally.FromCI(t)
	for _, c := range []struct {
		entries, size int
		commits       uint64
	}{{160, 256 << 10, 1}, {300, 256 << 10, 2}, {record.MaxOps, 1, 2}} {
		tx := &transaction{Header: header{ID: 1, Count: c.entries}}
		e := testEntry(nil, make([]byte, c.size))
		var want []string
		for i := range c.entries {
			want = append(want, fmt.Sprint(i))
			e.Key = []byte("\x00" + want[i])
			tx.Entries = append(tx.Entries, e)
		}
		keys, at := &limitedKeys{}, &cursor{}
		for at.Header.ID == 0 || !at.complete() {
			// Each part is a run of its own, which knows only the stored cursor.
			r := &run{source: &Source{}, keys: &keyWriter{Keys: keys, written: map[string]uint64{}}, at: at, report: &Report{Entries: Counts{}}}
			if err := r.commitPart(t.Context(), tx); err != nil {
				t.Fatal(err)
			}
			at = &cursor{}
			if err := decodeStored("the cursor", keys.cursor, at); err != nil || keys.commits > c.commits {
				t.Fatalf("%+v: after %d commits: %v", c, keys.commits, err)
			}
		}
		if keys.commits != c.commits || !slices.Equal(keys.keys, want) || at.Totals[Value] != uint64(c.entries) {
			t.Errorf("%+v: %d commits wrote %d keys, and counted %v", c, keys.commits, len(keys.keys), at.Totals)
		}
	}
}
