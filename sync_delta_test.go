package graven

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

	"graven/internal/fsx"
	"graven/internal/tally"
	"graven/proof"
	"graven/record"
)

// deltaFor is what a vault has for a mirror.
func deltaFor(t testing.TB, v *Vault, m *Mirror) []byte {
	t.Helper()
	var delta bytes.Buffer
	at, err := m.Position(t.Context())
	if err == nil {
		at, err = ParsePosition(at.String())
	}
	if err = errors.Join(err, v.WriteDelta(t.Context(), &delta, at)); err != nil {
		t.Fatal(err)
	}
	return delta.Bytes()
}

// mirrorOn opens a store for the mirror "main".
func mirrorOn(t testing.TB, d fsx.Disk) *Mirror {
	t.Helper()
	store, err := OpenForSync(t.Context(), scriptHost(d, 6), scriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	return store.Mirror("main", SyncOptions{Where: "a test"})
}

// take applies a delta, or fails the test.
func (m *Mirror) take(t testing.TB, delta []byte) {
	t.Helper()
	if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err != nil {
		t.Fatal(err)
	}
}

func (m *Mirror) end(t testing.TB) {
	t.Helper()
	if err := m.s.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestDeltaCutAtEveryByte syncs over a line that breaks behind each byte, from a source that grows
// meanwhile to a mirror that is killed now and then. No byte goes over it twice.
func TestDeltaCutAtEveryByte(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	sourceStory(t, from)[0]()
	s := &script{t: t, host: scriptHost(from, 2)}
	s.reopen()
	m, unbroken, step := mirrorOn(t, to), mirrorOn(t, fsx.NewMem()), tally.Cases(23, 1, 1)
	var want, got []byte
	atOnce := func() {
		delta := deltaFor(t, s.vault, unbroken)
		unbroken.take(t, delta)
		want = append(want, delta[bytes.IndexByte(delta, '\n')+1:]...)
	}
	atOnce()
	grows, cuts := len(want)-2000, 0
	for ; len(got) <= len(want); cuts++ {
		if len(got) >= grows {
			s.group(put("meanwhile", "more"))
			atOnce()
			grows = math.MaxInt
		}
		if cuts%211 == 210 {
			to.Kill()
			m = mirrorOn(t, to)
		}
		delta := deltaFor(t, s.vault, m)
		first := bytes.IndexByte(delta, '\n') + 1
		delta = delta[:min(len(delta), first+step)]
		got = append(got, delta[first:]...)
		if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); err == nil {
			break
		} else if !errors.Is(err, ErrInterrupted) {
			t.Fatalf("behind %d bytes: %v", len(got), err)
		}
	}
	if t.Logf("%d cuts, %d bytes of frames; without a cut %d", cuts, len(got), len(want)); !bytes.Equal(got, want) {
		t.Error("they are not the same")
	}
	if again := deltaFor(t, s.vault, m); bytes.Count(again, []byte{'\n'}) != 1 {
		t.Errorf("nothing is new, and the delta is %.200q", again)
	}
	s.close()
	m.end(t)
	sameLedger(t, from, to)
}

// TestDeltaDamaged changes one bit of a delta, or of what the mirror has kept of it. Whatever the
// mirror says to that, a good delta then brings it to the source's bytes.
func TestDeltaDamaged(t *testing.T) {
	for _, fresh := range []bool{true, false} {
		from, to, old := syncStory(t, fresh)
		want := ledgerOf(t, from)
		_, v := openMain(t, from.Clone(), readingOptions())
		delta := deltaFor(t, v, mirrorOn(t, to.Clone()))
		places := rand.New(rand.NewPCG(1, 2)).Perm(len(delta))[:tally.Cases(15, 100, len(delta))]
		ended := regexp.MustCompile(`ended [1-9]\d*\n\S+ \d+ \d`).FindIndex(delta)
		refused := 0
		for i, at := range append(places, ended[1]-1) {
			disk, bad := to.Clone(), bytes.Clone(delta)
			if bad[at] ^= 1; i%3 == 1 {
				bad = bad[:at+1]
			}
			m := mirrorOn(t, disk)
			_, err := m.ReadDelta(t.Context(), bytes.NewReader(bad))
			if m.end(t); err != nil {
				refused++
			}
			if err != nil && !slices.ContainsFunc([]error{ErrDamaged, ErrInterrupted, ErrInvalid, ErrUnsupported}, func(kind error) bool { return errors.Is(err, kind) }) {
				t.Errorf("byte %d: %v", at, err)
			}
			mustSync(t, from, disk) // which may end under the checkpoint of the bad one, whose cosigner is another
			if err := syncGoesOn(from, want, disk, old, 0); err != nil {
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
	parts, m := sourceStory(t, from), mirrorOn(t, to)
	var deltas [][]byte
	var other *script
	for i, part := range parts {
		part()
		_, v := openMain(t, from.Clone(), readingOptions())
		if deltas = append(deltas, deltaFor(t, v, m)); i == 0 {
			other = &script{t: t, host: scriptHost(from.Clone(), 2)}
		}
	}
	other.reopen()
	for range 60 {
		other.group(put("another", "history"))
	}
	forked := deltaFor(t, other.vault, m)
	m.take(t, deltas[1])
	m.take(t, deltas[1])
	for want, delta := range map[error][]byte{ErrInterrupted: deltas[0], ErrFork: forked} {
		if _, err := m.ReadDelta(t.Context(), bytes.NewReader(delta)); !errors.Is(err, want) {
			t.Errorf("%v, wanted %v", err, want)
		}
	}
	m.take(t, deltas[2])
	m.end(t)
	sameLedger(t, from, to)
}

// TestGoldenDeltas: sticks carry them from one version of the program to another. Each leads from
// the position before it to the one behind it.
func TestGoldenDeltas(t *testing.T) {
	from, m := fsx.NewMem(), mirrorOn(t, fsx.NewMem())
	golden := func(name string, now []byte) []byte {
		name = "testdata/format/sync/" + name
		b, err := os.ReadFile(name)
		if err != nil && *update {
			b, err = now, os.WriteFile(name, now, 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for i, part := range sourceStory(t, from) {
		part()
		_, v := openMain(t, from.Clone(), readingOptions())
		m.take(t, golden(fmt.Sprint(i, ".delta"), deltaFor(t, v, m)))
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
		m, one, other := mirrorOn(t, to), &script{t: t, host: scriptHost(from.Clone(), 2)}, &script{t: t, host: scriptHost(from, 3)}
		one.reopen()
		one.group(put("one", "history"))
		m.takeHalf(t, deltaFor(t, one.vault, m))
		other.reopen()
		for _, groups := range append(steps, 0) {
			for range groups {
				other.group(put("another", "history"))
			}
			_, err := m.ReadDelta(t.Context(), bytes.NewReader(deltaFor(t, other.vault, m)))
			signed := one.vault.View().Size()
			if _, is := errors.AsType[*ForkError](err); is != (other.vault.View().Size() >= signed) || m.reader(t).View().Size() >= signed {
				t.Errorf("%v: %v; the mirror shows %d records, and has taken another checkpoint of %d", steps, err, m.reader(t).View().Size(), signed)
			}
		}
	}
}

// TestDeltaOfAStolenKey: who has a key that the log has given up adds nothing to a mirror that knows it.
func TestDeltaOfAStolenKey(t *testing.T) {
	s, m := newScript(t, fsx.NewMem(), small), mirrorOn(t, fsx.NewMem())
	old := s.vault.View().authority
	s.rotate()
	m.take(t, deltaFor(t, s.vault, m))
	before, _ := m.Position(t.Context())
	s.group(put("by", "the thief"))
	good := deltaFor(t, s.vault, m)
	note, err := old.hands.signer.SignCheckpoint(s.vault.View().Head())
	if err != nil {
		t.Fatal(err)
	}
	for want, succession := range map[error][]byte{proof.ErrSignature: nil, ErrOtherKey: old.succession().Append(nil)} {
		bad := slices.Concat(good[:bytes.IndexByte(good, '\n')+1], checkpointFrame.append(successionFrame.append(nil, succession), note), good[bytes.Index(good, []byte("path ")):])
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
	s := newScript(t, from, func(g *record.Genesis) {
		small(g)
		g.RunRecords, g.RunOps, g.BlockBytes = 30+random.Uint64N(40), 1000, 1000+random.Uint64N(1500)
	})
	for i := range groups {
		s.group(put(fmt.Sprint("k", random.IntN(9)), fmt.Sprint("value ", random.IntN(2*i+1))))
		switch random.IntN(25) {
		case 0:
			s.border()
		case 1:
			s.settle()
		case 2:
			s.group(wide("w", 6))
		}
	}
	s.settle()
	s.group(put("last", "word"))
	s.close()
	_, v := openMain(t, from.Clone(), Options{ReadOnly: true})
	return from, deltaFor(t, v, mirrorOn(t, fsx.NewMem()))
}

// TestJoinedGroups: a mirror makes many groups durable with one sync, and has the same bytes.
func TestJoinedGroups(t *testing.T) {
	for seed := range uint64(tally.Cases(3, 20, 500)) {
		from, delta := longStory(t, seed, 150)
		to, frames := fsx.NewMem(), 0
		m := mirrorOn(t, to)
		m.opts.Progress = func(int64, int64) { frames++ }
		m.take(t, delta)
		m.end(t)
		if sameLedger(t, from, to); frames > 75 || t.Failed() {
			t.Fatalf("seed %d: %d frames", seed, frames)
		}
	}
}

// TestJoinedCrashStates cuts the power after every disk operation of such a sync.
func TestJoinedCrashStates(t *testing.T) {
	from, delta := longStory(t, 1, 45)
	to, want := fsx.NewMem(), ledgerOf(t, from)
	to.Record()
	mirrorOn(t, to).take(t, delta)
	states := some(tally.Cases(9, 1, 1), to.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 2, 50), Seed: 4}), nil)
	if n := eachCut(t, states, func(state *fsx.CrashState, _ int) error { return syncGoesOn(from.Clone(), want, state.Disk, 0, 0) }); n < 20 {
		t.Errorf("%d states", n)
	}
}

// TestReadersOfAMirrorThatGrows: who has a mirror of this process open sees each checkpoint when it is
// covered whole and nothing in between, whatever is sealed, merged and paged behind it.
func TestReadersOfAMirrorThatGrows(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	parts, m := sourceStory(t, from), mirrorOn(t, to)
	m.name = "renamed"
	next := func() []byte {
		parts[0]()
		parts = parts[1:]
		_, v := openMain(t, from.Clone(), readingOptions())
		return deltaFor(t, v, m)
	}
	m.take(t, next())
	v, err := m.s.Vault(t.Context(), m.name)
	if err != nil {
		t.Fatal(err)
	}
	for len(parts) > 0 {
		size := v.View().Size()
		looks := func() {
			readsAll(t, v.View(), size)
			file, err := v.View().ProveList(Query{})
			if _, bad := verifierOf(t, v.VKeys()[0]).Verify(file); err != nil || bad != nil {
				t.Fatal(err, bad)
			}
		}
		m.opts.Progress = func(int64, int64) { looks() }
		m.take(t, next())
		if v.View().Size() == size {
			t.Fatal("it has not grown")
		}
		size = v.Status().Published
		looks()
	}
	if r, err := m.s.Check(t.Context(), m.name, CheckOptions{}); err != nil || len(r.Findings) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	m.end(t)
}

// FuzzDelta: no input brings a mirror anything but what its log has signed.
func FuzzDelta(f *testing.F) {
	s, to := newScript(f, fsx.NewMem(), small), fsx.NewMem()
	m := mirrorOn(f, to)
	m.take(f, deltaFor(f, s.vault, m))
	s.group(wide("w", 6), s.stage("big", strings.Repeat("0123456789", 25)))
	at, _ := m.Position(f.Context())
	f.Add(deltaFor(f, s.vault, m), at.String())
	m.end(f)
	f.Fuzz(func(t *testing.T, delta []byte, position string) {
		if at, err := ParsePosition(position); err == nil {
			_ = s.vault.WriteDelta(t.Context(), io.Discard, at)
		}
		m := mirrorOn(t, to.Clone())
		_, _ = m.ReadDelta(t.Context(), bytes.NewReader(delta))
		m.take(t, deltaFor(t, s.vault, m))
		m.end(t)
	})
}
