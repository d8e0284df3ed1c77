package retentiontest

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// What the outside world knows at a moment of the story.
type (
	written struct {
		key, subject string
		value        []byte
		dataKey      string
	}
	shredAsked struct{ subject string }
	shredDone  struct{ subject string }
)

// keyStory makes keys, uses them, shreds some, and replaces the master key. It tells each acknowledgement to mark, and
// stops at the first error.
func keyStory(disk fsx.Disk, mark func(any)) (err error) {
	ctx, clock := context.Background(), NewClock()
	s, err := store.Open(ctx, base.Host{Disk: disk, Now: clock.Now, Uptime: clock.Uptime, Rand: rand.Reader}, base.Options{}, scrub.New)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	f := &Fixture{}
	if f.Vault, err = s.Vault(ctx, "main"); err != nil {
		return err
	}
	r := disposal.RetentionOf(f.Vault)
	put := func(key, subject string, size int) func() error {
		return func() error {
			value := bytes.Repeat([]byte(key), size)
			if _, err := f.TryPut(key, value, "people", subject); err != nil {
				return err
			}
			versions, err := r.Show(ctx, []byte(key))
			if err == nil {
				mark(written{key, subject, value, versions[0].DataKey})
			}
			return err
		}
	}
	shred := func(subject string) func() error {
		return func() error {
			mark(shredAsked{subject})
			_, err := r.Shred(ctx, retention.ShredRequest{DataSubject: subject})
			if err == nil {
				mark(shredDone{subject})
			}
			return err
		}
	}
	for _, step := range []func() error{
		func() error {
			_, err := r.SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, By)
			return err
		},
		put("a", "ann", 3), put("b", "bob", 3), put("c", "cy", 3), put("d", "", 3), put("e", "ann", 270_000), shred("ann"),
		put("f", "dee", 3), func() error { return f.Vault.Keyring().Rotate(nil) }, shred("bob"), put("g", "cy", 3),
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// examineKeys opens what a crash has left. Every acknowledged value must have its key, unless it was shredded. A subject
// is shredded entirely or not at all, and then no file has its keys.
func examineKeys(t *testing.T, disk *fsx.Mem, events []any) (err error) {
	ctx, clock := context.Background(), NewClock()
	s, err := store.Open(ctx, base.Host{Disk: disk, Now: clock.Now, Uptime: clock.Uptime, Rand: rand.Reader}, base.Options{}, scrub.New)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.Vault(ctx, "main")
	if err != nil {
		return err
	}
	asked, done, gone := map[string]bool{}, map[string]bool{}, map[string]bool{}
	var values []written
	for _, e := range events {
		switch e := e.(type) {
		case written:
			values = append(values, e)
		case shredAsked:
			asked[e.subject] = true
		case shredDone:
			done[e.subject] = true
		}
	}
	for _, w := range values {
		got, err := Get(v.View(), w.key)
		erased := errors.Is(err, retention.ErrErased)
		if earlier, known := gone[w.subject]; known && earlier != erased {
			return fmt.Errorf("only some values of %s are erased", w.subject)
		}
		gone[w.subject] = erased
		switch {
		case erased && !asked[w.subject], !erased && (done[w.subject] || !bytes.Equal(got, w.value)):
			return fmt.Errorf("key %s of %q: %d bytes, %v; the shred was asked for: %v, acknowledged: %v", w.key, w.subject, len(got), err, asked[w.subject], done[w.subject])
		case erased:
			if name := fileWithKey(t, fsx.Under(disk, "vaults/main/meta"), w.dataKey); name != "" {
				return fmt.Errorf("data key %s is shredded, but still in %s", w.dataKey, name)
			}
		}
	}
	if len(values) == 0 {
		return nil
	}
	_, err = (&Fixture{Vault: v}).TryPut("later", []byte("later"), "people", "somebody new")
	return err
}

// fileWithKey names a file that has the line of a data key with its wrapped secret, or returns "".
func fileWithKey(t *testing.T, disk fsx.Disk, id string) string {
	for name, text := range Files(t, disk) {
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(line, id+" ") && !strings.HasPrefix(line, id+" shredded ") {
				return name
			}
		}
	}
	return ""
}

// emptyStore returns a disk with a store that was closed.
func emptyStore(t *testing.T) *fsx.Mem {
	f := New(t, base.Options{})
	f.Must(f.Store.Close())
	return f.Disk.(*fsx.Mem)
}

// TestCrashesWithKeys cuts the power after every disk operation of making keys, shredding and rotating.
func TestCrashesWithKeys(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	mem := emptyStore(t)
	mem.Record()
	if err := keyStory(mem, mem.Mark); err != nil {
		t.Fatal(err)
	}
	states := mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(2, 8, 200), Seed: tally.Seed(1)})
	if n := vaulttest.EachCut(t, states, func(s *fsx.CrashState, _ int) error { return examineKeys(t, s.Disk, s.Events) }); n < 100 {
		t.Errorf("%d crash states are too few", n)
	}
}

// TestFailedCallsWithKeys lets each call on the keyring fail. The story may stop, but what it has acknowledged holds.
func TestFailedCallsWithKeys(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	empty, failed := emptyStore(t), 0
	for n := 0; ; n += tally.Cases(3, 1, 1) {
		mem, calls := empty.Clone(), 0
		var events []any
		_ = keyStory(fsx.Fault(mem, func(c fsx.Call) error {
			if strings.Contains(c.Name, "meta/keys/data") {
				if calls++; calls == n+1 {
					return fsx.ErrIO
				}
			}
			return nil
		}), func(e any) { events = append(events, e) })
		if calls <= n {
			break
		}
		if err := examineKeys(t, mem, events); err != nil {
			t.Fatalf("after call %d on the keyring failed: %v", n, err)
		}
		failed++
	}
	if failed < 30 {
		t.Errorf("only %d calls failed", failed)
	}
	tally.Add(t, tally.FailedCalls, failed)
}
