package delta_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// deltaFor is what a vault has for a mirror.
func deltaFor(t testing.TB, v *vault.Vault, m *delta.Mirror) []byte {
	t.Helper()
	var sent bytes.Buffer
	at, err := m.Position(t.Context())
	if err == nil {
		at, err = delta.ParsePosition(at.String())
	}
	if err = errors.Join(err, delta.Write(t.Context(), v, &sent, at)); err != nil {
		t.Fatal(err)
	}
	return sent.Bytes()
}

// mirrorOn opens a store for the mirror "main".
func mirrorOn(t testing.TB, d fsx.Disk) *delta.Mirror {
	t.Helper()
	store, err := vaulttest.OpenForSync(t.Context(), vaulttest.ScriptHost(d, 6), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	return delta.NewMirror(store, "main", delta.Options{Where: "a test"})
}

// take applies a delta, or fails the test.
func take(m *delta.Mirror, t testing.TB, delta []byte) {
	t.Helper()
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err != nil {
		t.Fatal(err)
	}
}

func end(m *delta.Mirror, t testing.TB) {
	t.Helper()
	if err := m.S().Close(); err != nil {
		t.Fatal(err)
	}
}

// TestDeltaCutAtEveryByte syncs over a line that breaks behind each byte, from a source that grows
// meanwhile to a mirror that is killed now and then. No byte goes over it twice.
func TestDeltaCutAtEveryByte(t *testing.T) {
	tally.FromCI(t)
	from, to := fsx.NewMem(), fsx.NewMem()
	vaulttest.SourceStory(t, from)[0]()
	s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from, 2)}
	s.Reopen()
	m, unbroken, step := mirrorOn(t, to), mirrorOn(t, fsx.NewMem()), tally.RareCases(23, 7, 1, 1)
	var want, got []byte
	atOnce := func() {
		delta := deltaFor(t, s.Vault, unbroken)
		take(unbroken, t, delta)
		want = append(want, delta[bytes.IndexByte(delta, '\n')+1:]...)
	}
	atOnce()
	grows, cuts := len(want)-2000, 0
	for ; len(got) <= len(want); cuts++ {
		if len(got) >= grows {
			s.Group(vaulttest.Put("meanwhile", "more"))
			atOnce()
			grows = math.MaxInt
		}
		if cuts%211 == 210 {
			to.Kill()
			m = mirrorOn(t, to)
		}
		delta := deltaFor(t, s.Vault, m)
		first := bytes.IndexByte(delta, '\n') + 1
		delta = delta[:min(len(delta), first+step)]
		got = append(got, delta[first:]...)
		if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err == nil {
			break
		} else if !errors.Is(err, base.ErrInterrupted) {
			t.Fatalf("behind %d bytes: %v", len(got), err)
		}
	}
	if t.Logf("%d cuts, %d bytes of frames; without a cut %d", cuts, len(got), len(want)); !bytes.Equal(got, want) {
		t.Error("they are not the same")
	}
	if again := deltaFor(t, s.Vault, m); bytes.Count(again, []byte{'\n'}) != 1 {
		t.Errorf("nothing is new, and the delta is %.200q", again)
	}
	s.Close()
	end(m, t)
	vaulttest.SameLedger(t, from, to)
}

// TestDeltaDamaged changes one bit of a delta, or of what the mirror has kept of it. Whatever the
// mirror says to that, a good delta then brings it to the source's bytes.
func TestDeltaDamaged(t *testing.T) {
	tally.FromCI(t)
	for _, fresh := range []bool{true, false} {
		from, to, old := syncStory(t, fresh)
		want := vaulttest.LedgerOf(t, from)
		_, v := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
		delta := deltaFor(t, v, mirrorOn(t, to.Clone()))
		places := rand.New(rand.NewPCG(tally.Seed(1), 2)).Perm(len(delta))[:tally.RareCases(15, 40, 100, len(delta))]
		ended := regexp.MustCompile(`ended [1-9]\d*\n\S+ \d+ \d`).FindIndex(delta)
		refused := 0
		for i, at := range append(places, ended[1]-1) {
			disk, bad := to.Clone(), bytes.Clone(delta)
			if bad[at] ^= 1; i%3 == 1 {
				bad = bad[:at+1]
			}
			m := mirrorOn(t, disk)
			_, err := m.ReadDelta(t.Context(), bytes.NewReader(bad))
			if end(m, t); err != nil {
				refused++
			}
			if err != nil && !slices.ContainsFunc([]error{base.ErrDamaged, base.ErrInterrupted, base.ErrInvalid, base.ErrUnsupported}, func(kind error) bool { return errors.Is(err, kind) }) {
				t.Errorf("byte %d: %v", at, err)
			}
			vaulttest.MustSync(t, from, disk) // which may end under the checkpoint of the bad one, whose cosigner is another
			if err := vaulttest.SyncGoesOn(from, want, disk, old, 0); err != nil {
				t.Fatalf("byte %d: %v", at, err)
			}
		}
		if refused < len(places)*8/10 {
			t.Errorf("%d of %d were refused", refused, len(places))
		}
	}
}

// TestOldDelta: of a delta that was made for less than the mirror has by now the rest is taken, if it is
// of the same history. One that cannot be used is no alarm.
func TestOldDelta(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts, m := vaulttest.SourceStory(t, from), mirrorOn(t, to)
	var deltas [][]byte
	var other *vaulttest.Script
	for i, part := range parts {
		part()
		_, v := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
		if deltas = append(deltas, deltaFor(t, v, m)); i == 0 {
			other = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from.Clone(), 2)}
		}
	}
	other.Reopen()
	for range 60 {
		other.Group(vaulttest.Put("another", "history"))
	}
	forked := deltaFor(t, other.Vault, m)
	take(m, t, deltas[1])
	take(m, t, deltas[1])
	for want, delta := range map[error][]byte{base.ErrInterrupted: deltas[0], base.ErrFork: forked} {
		if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); !errors.Is(err, want) {
			t.Errorf("%v, wanted %v", err, want)
		}
	}
	take(m, t, deltas[2])
	end(m, t)
	vaulttest.SameLedger(t, from, to)
}

// TestGoldenDeltas: sticks carry them from one version of the program to another. Each leads from
// the position before it to the one behind it.
func TestGoldenDeltas(t *testing.T) {
	from, m := fsx.NewMem(), mirrorOn(t, fsx.NewMem())
	golden := func(name string, now []byte) []byte {
		name = "../../../testdata/format/sync/" + name
		b, err := os.ReadFile(name)
		if err != nil && *vaulttest.Update {
			b, err = now, os.WriteFile(name, now, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i, part := range vaulttest.SourceStory(t, from) {
		part()
		_, v := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
		take(m, t, golden(fmt.Sprint(i, ".delta"), deltaFor(t, v, m)))
		at, err := m.Position(t.Context())
		if want := golden(fmt.Sprint(i, ".position"), fmt.Appendln(nil, at)); err != nil || fmt.Sprintln(at) != string(want) {
			t.Errorf("behind delta %d: %v, %v; wanted %s", i, at, err, want)
		}
	}
}

// TestForkBeyondTheMirror: the two histories part behind all that a broken line has brought.
func TestForkBeyondTheMirror(t *testing.T) {
	for _, steps := range [][]int{{1}, {3}, {0, 2}} { // groups of the second history, for each sync
		from, to, _ := syncStory(t, false)
		m, one, other := mirrorOn(t, to), &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from.Clone(), 2)}, &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from, 3)}
		one.Reopen()
		one.Group(vaulttest.Put("one", "history"))
		takeHalf(m, t, deltaFor(t, one.Vault, m))
		other.Reopen()
		for _, groups := range append(steps, 0) {
			for range groups {
				other.Group(vaulttest.Put("another", "history"))
			}
			_, err := m.ReadDelta(t.Context(), bytes.NewReader(deltaFor(t, other.Vault, m)))
			signed := one.Vault.View().Size()
			if _, is := errors.AsType[*base.ForkError](err); is != (other.Vault.View().Size() >= signed) || reader(m, t).View().Size() >= signed {
				t.Errorf("%v: %v; the mirror shows %d records, and has taken another checkpoint of %d", steps, err, reader(m, t).View().Size(), signed)
			}
		}
	}
}

// TestDeltaOfAStolenKey: who has a key that the log has given up adds nothing to a mirror that knows it.
func TestDeltaOfAStolenKey(t *testing.T) {
	s, m := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), mirrorOn(t, fsx.NewMem())
	old := s.Vault.View().Authority()
	s.Rotate()
	take(m, t, deltaFor(t, s.Vault, m))
	before, _ := m.Position(t.Context())
	s.Group(vaulttest.Put("by", "the thief"))
	good := deltaFor(t, s.Vault, m)
	note, err := old.Hands.Signer.SignCheckpoint(s.Vault.View().Head())
	if err != nil {
		t.Fatal(err)
	}
	for want, succession := range map[error][]byte{proof.ErrSignature: nil, base.ErrOtherKey: old.Succession().Append(nil)} {
		bad := slices.Concat(good[:bytes.IndexByte(good, '\n')+1], delta.CheckpointFrame.Append(delta.SuccessionFrame.Append(nil, succession), note), good[bytes.Index(good, []byte("path ")):])
		_, err := m.ReadDelta(t.Context(), bytes.NewReader(bad))
		if now, _ := m.Position(t.Context()); !errors.Is(err, want) || now.String() != before.String() {
			t.Errorf("%v, wanted %v; the mirror is at %v", err, want, now)
		}
	}
}

// longStory is a vault with many groups between two borders of runs, log files and blocks, and the
// delta of all of it in long stretches.
func longStory(t testing.TB, seed uint64, groups int) (from *fsx.Mem, delta []byte) {
	from, random := fsx.NewMem(), rand.New(rand.NewPCG(seed, 0))
	s := vaulttest.NewScript(t, from, func(g *record.Genesis) {
		vaulttest.Small(g)
		g.RunRecords, g.RunOps, g.BlockBytes = 30+random.Uint64N(40), 1000, 1000+random.Uint64N(1500)
	})
	for i := range groups {
		s.Group(vaulttest.Put(fmt.Sprint("k", random.IntN(9)), fmt.Sprint("value ", random.IntN(2*i+1))))
		switch random.IntN(25) {
		case 0:
			reachBorder(s)
		case 1:
			s.Settle()
		case 2:
			s.Group(vaulttest.Wide("w", 6))
		}
	}
	s.Settle()
	s.Group(vaulttest.Put("last", "word"))
	s.Close()
	_, v := vaulttest.OpenMain(t, from.Clone(), base.Options{ReadOnly: true})
	return from, deltaFor(t, v, mirrorOn(t, fsx.NewMem()))
}

// TestJoinedGroups: a mirror makes many groups durable with one sync, and has the same bytes.
func TestJoinedGroups(t *testing.T) {
	for seed := range tally.Seeds(uint64(tally.RareCases(3, 8, 20, 500))) {
		from, delta := longStory(t, seed, 150)
		to, frames := fsx.NewMem(), 0
		m := mirrorOn(t, to)
		m.Opts().Progress = func(int64, int64) { frames++ }
		take(m, t, delta)
		end(m, t)
		if vaulttest.SameLedger(t, from, to); frames > 75 || t.Failed() {
			t.Fatalf("seed %d: %d frames", seed, frames)
		}
	}
}

// TestJoinedCrashStates cuts the power after every disk operation of such a sync.
func TestJoinedCrashStates(t *testing.T) {
	tally.FromCI(t)
	from, delta := longStory(t, 1, 45)
	to, want := fsx.NewMem(), vaulttest.LedgerOf(t, from)
	to.Record()
	take(mirrorOn(t, to), t, delta)
	states := vaulttest.Some(tally.RareCases(9, 3, 1, 1), to.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 2, 50), Seed: tally.Seed(4)}), nil)
	if n := vaulttest.EachCut(t, states, func(state *fsx.CrashState, _ int) error {
		return vaulttest.SyncGoesOn(from.Clone(), want, state.Disk, 0, 0)
	}); n < 20 {
		t.Errorf("%d states", n)
	}
}

// TestReadersOfAMirrorThatGrows: who has a mirror of this process open sees each checkpoint when it is
// covered whole and nothing in between, whatever is sealed, merged and paged behind it.
func TestReadersOfAMirrorThatGrows(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts, m := vaulttest.SourceStory(t, from), mirrorOn(t, to)
	*m.Name() = "renamed"
	next := func() []byte {
		parts[0]()
		parts = parts[1:]
		_, v := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
		return deltaFor(t, v, m)
	}
	take(m, t, next())
	v, err := m.S().Vault(t.Context(), *m.Name())
	if err != nil {
		t.Fatal(err)
	}
	for len(parts) > 0 {
		size := v.View().Size()
		looks := func() {
			readsAll(t, v.View(), size)
			file, err := prove.List(v.View(), ledger.Query{})
			if _, bad := vaulttest.VerifierOf(t, v.VKeys()[0]).Verify(file); err != nil || bad != nil {
				t.Fatal(err, bad)
			}
		}
		m.Opts().Progress = func(int64, int64) { looks() }
		take(m, t, next())
		if v.View().Size() == size {
			t.Fatal("it has not grown")
		}
		size = v.Status().Published
		looks()
	}
	if r, err := check.Run(t.Context(), m.S(), *m.Name(), check.Options{}); err != nil || len(r.Findings) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	end(m, t)
}

// FuzzDelta: no input brings a mirror anything but what its log has signed.
func FuzzDelta(f *testing.F) {
	s, to := vaulttest.NewScript(f, fsx.NewMem(), vaulttest.Small), fsx.NewMem()
	m := mirrorOn(f, to)
	take(m, f, deltaFor(f, s.Vault, m))
	s.Group(vaulttest.Wide("w", 6), s.Stage("big", strings.Repeat("0123456789", 25)))
	at, _ := m.Position(f.Context())
	f.Add(deltaFor(f, s.Vault, m), at.String())
	end(m, f)
	f.Fuzz(func(t *testing.T, sent []byte, position string) {
		if at, err := delta.ParsePosition(position); err == nil {
			_ = delta.Write(t.Context(), s.Vault, io.Discard, at)
		}
		m := mirrorOn(t, to.Clone())
		_, _ = m.ReadDelta(t.Context(), bytes.NewReader(sent))
		take(m, t, deltaFor(t, s.Vault, m))
		end(m, t)
	})
}
