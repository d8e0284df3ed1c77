package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/testkit/tally"
)

// largeValue returns 900 KB in which no chunk equals another.
func largeValue() string {
	var b strings.Builder
	for i := range 100_000 {
		fmt.Fprintf(&b, "%08d,", i)
	}
	return b.String()
}

// withLargeValue is a lab whose vault has a chunked value under the key "large".
func withLargeValue(t *testing.T, value string, encrypted bool) *lab {
	l := begin(t, 71, nil, "", "", "")
	if encrypted {
		l.encrypting("none")
		l.secret(l.leader(), "large", value, "somebody")
	} else {
		l.with(l.leader(), "writing a large value", func(ctx context.Context, v *vault.Vault) error {
			c, err := v.Stage(ctx, strings.NewReader(value))
			if err != nil {
				return err
			}
			defer c.Discard()
			tx := &vault.Tx{Actor: "lab"}
			tx.Put([]byte("large"), c, vault.PutOptions{})
			_, err = v.Commit(ctx, tx)
			return err
		})
	}
	time.Sleep(2 * settleEvery)
	return l
}

const damageAt = 500_000

// spoilChunk flips a bit in the middle of the chunk block, and returns the block's file.
func (m *machine) spoilChunk(t *testing.T) string {
	t.Helper()
	for name, text := range allFiles(m.disk, "vaults/main/blocks/sealed") {
		if len(text) > 800_000 && m.flipAt(name, damageAt, 1) {
			return name
		}
	}
	t.Fatalf("node %d has no chunk block", m.member.ID)
	return ""
}

func (l *lab) openLarge(m *machine) *ledger.Value {
	l.t.Helper()
	w := l.replica(m).View()
	e, err := w.Get([]byte("large"))
	l.must(err)
	value, err := w.Value(e)
	l.must(err)
	return value
}

// logged reports whether a node has logged a text.
func (l *lab) logged(text string) bool { return strings.Contains(l.tail(10_000), text) }

const rebuilding = "will be rebuilt from a peer"

// TestDamagedChunkIsHealed expects that the read which meets a damaged chunk gets it from a peer.
func TestDamagedChunkIsHealed(t *testing.T) {
	want := largeValue()
	for _, encrypted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := withLargeValue(t, want, encrypted)
			whole, ranged := l.machines[0], l.machines[1]
			whole.spoilChunk(t)
			ranged.spoilChunk(t)
			if got, err := l.openLarge(whole).Bytes(); err != nil || string(got) != want {
				t.Errorf("encrypted %v: the whole value: %d bytes, %v", encrypted, len(got), err)
			}
			part := make([]byte, 20_000)
			from := damageAt - len(part)/2
			if _, err := l.openLarge(ranged).ReadAt(part, int64(from)); err != nil || string(part) != want[from:from+len(part)] {
				t.Errorf("encrypted %v: a range: %v", encrypted, err)
			}
			if !l.logged("was repaired from a peer") {
				t.Errorf("encrypted %v: no repair was logged", encrypted)
			}
			l.stop()
		})
	}
}

type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

// TestDamagedChunkIsReported damages a chunk on every node, so that no read can be healed.
func TestDamagedChunkIsReported(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := withLargeValue(t, largeValue(), false)
		_, err := l.openLarge(l.machines[0]).WriteTo(failingWriter{fs.ErrNotExist})
		if time.Sleep(time.Second); !errors.Is(err, fs.ErrNotExist) || errors.Is(err, base.ErrDamaged) || l.logged(rebuilding) {
			t.Fatalf("a writer's error counts as damage: %v", err)
		}
		for _, m := range l.machines {
			m.spoilChunk(t)
		}
		if _, err := l.openLarge(l.machines[0]).Bytes(); !errors.Is(err, base.ErrDamaged) {
			t.Fatalf("the read: %v", err)
		}
		time.Sleep(time.Minute)
		if !l.logged(rebuilding + `" node=1 `) {
			t.Errorf("the node did not try to rebuild its replica\n%s", l.tail(20))
		}
		for _, m := range l.machines {
			l.put(m.now().node.Load(), "main", fmt.Sprint("after", m.member.ID), "v")
		}
		l.stop()
	})
}

// TestDamagedRecordIsRebuilt flips a bit of a log line, which only its leaf hash reveals.
func TestDamagedRecordIsRebuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 72, nil, "", "", "")
		l.put(l.node(0), "main", "a-key-to-find", "v")
		time.Sleep(2 * settleEvery)
		m := l.others(l.leader())[0]
		w := l.replica(m).View()
		e, err := w.Get([]byte("a-key-to-find"))
		l.must(err)
		for name, text := range allFiles(m.disk, "vaults/main/log") {
			m.flipAt(name, int64(strings.Index(text, "a-key-to-find")), 2)
		}
		if _, err := w.Record(e.Seq); !errors.Is(err, base.ErrDamaged) {
			t.Fatalf("the read: %v", err)
		}
		time.Sleep(10 * time.Second)
		_, err = l.replica(m).View().Record(e.Seq)
		l.must(err)
		l.equal()
	})
}
