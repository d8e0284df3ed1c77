package lanes

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"sync"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

func expectError(t *testing.T, err, kind error) {
	t.Helper()
	if !errors.Is(err, kind) {
		t.Fatalf("the error is %v, expected %v", err, kind)
	}
}

func expectEvidence(t *testing.T, err error, d *device) {
	t.Helper()
	fork, ok := errors.AsType[*Fork](err)
	if !ok || !proof.ShowsFork(fork.Proof, fork.Checkpoint, must(proof.ParseVKey(d.vault.VKeys()[0]))) {
		t.Fatalf("the error is %v, expected evidence of a fork", err)
	}
}

// TestForkedLane lets the second history be shorter than the merged one, as long, and longer.
func TestForkedLane(t *testing.T) {
	for writes := 1; writes <= 3; writes++ {
		h := newHome(t)
		d := newDevice(h, "laptop")
		d.commit(put("shared", "1"))
		h.mustMerge(d, 1, 0)
		twin := d.copied()
		d.commit(put("a", "1"))
		d.commit(put("a", "2"))
		for i := range writes {
			twin.commit(put(fmt.Sprint("twin", i), "1"))
		}
		h.mustMerge(d, 2, 0)
		size := h.vault.View().Size()

		// Home's mirror refuses it.
		_, err := h.receive(twin, "laptop")
		refused, ok := errors.AsType[*base.ForkError](err)
		if !ok {
			t.Fatalf("the sync of a fork: %v", err)
		}
		file := must(h.disk.Open("vaults/laptop/"+refused.File, fsx.Read))
		saved := must(io.ReadAll(io.NewSectionReader(file, 0, must(file.Size()))))
		expectEvidence(t, ExplainFork(must(h.store.Vault(t.Context(), "laptop")).View(), refused, saved), d)

		// So does the cursor, if the merge runs on a machine without that mirror.
		if _, err = Merge(t.Context(), h, must(h.receive(twin, "fresh"))); writes == 1 {
			expectError(t, err, base.ErrLost)
		} else {
			expectEvidence(t, err, d)
		}
		if h.vault.View().Size() != size {
			t.Fatal("home has merged something of the second history")
		}

		// The copy learns of it, keeps its own writes readable, and takes no more.
		twin.refresh(h)
		if got := twin.contents(); got["twin0"] != "1" || got["a"] != "2" {
			t.Errorf("the copy reads %v", got)
		}
		_, err = twin.lane.Commit(t.Context(), &Tx{Ops: []Op{put("x", "1")}})
		expectError(t, err, base.ErrFork)
		d.commit(put("a", "3"))
		h.mustMerge(d, 1, 0)
	}
}

// TestTwoHistoriesAtOnce races two histories whose next transactions have different numbers, so that only the
// condition on the cursor keeps home from taking both.
func TestTwoHistoriesAtOnce(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	h.mustMerge(d, 0, 0)
	twin := d.copied()
	d.commit(put("first", "1"))
	must(twin.vault.Snapshot(t.Context()))
	twin.commit(put("second", "1"))
	slow := &testHome{machine: h.machine}
	slow.before = func(*Batch) error {
		slow.before = nil
		h.mustMerge(d, 1, 0)
		return nil
	}
	_, err := Merge(t.Context(), slow, must(h.receive(twin, "twin")))
	expectEvidence(t, err, d)
	if h.get("second") != "absent" {
		t.Error("home has merged both histories")
	}
}

func TestConcurrentMerges(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	h.put("taken", "home")
	for i := range 10 {
		d.commit(put("counter", fmt.Sprint(i)))
		d.commit(put("taken", fmt.Sprint(i)))
	}
	lane, reports, errs := must(h.receive(d, "laptop")), make([]*Report, 4), make([]error, 4)
	var group sync.WaitGroup
	for i := range reports {
		group.Go(func() { reports[i], errs[i] = Merge(t.Context(), h, lane) })
	}
	group.Wait()
	applied, conflicts := 0, 0
	for _, r := range reports {
		applied, conflicts = applied+r.Applied, conflicts+len(r.Conflicts)
	}
	if e := must(h.reader().Get([]byte("counter"))); errors.Join(errs...) != nil || applied != 10 || conflicts != 10 || e.N != 10 {
		t.Errorf("%d applied, %d conflicts, %d versions: %v", applied, conflicts, e.N, errs)
	}
}

func TestResolve(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	d.commit(put("a", "lane 1"), Op{Kind: record.OpAppend, Value: vault.Bytes([]byte("appended"))})
	d.commit(put("a", "lane 2"))
	d.commit(del("a"))
	h.put("a", "home")
	c := h.mustMerge(d, 0, 3).Conflicts
	if side := c[0].Ops[0]; side.Home.Value != record.IDOf([]byte("home")) || side.Lane.Value != record.IDOf([]byte("lane 1")) || !side.Stale {
		t.Errorf("the conflict is %s", encode(c[0]))
	}
	resolve := func(c *Conflict, choice Choice) error {
		_, err := Resolve(t.Context(), h, c.Seq, choice)
		return err
	}
	check(resolve(c[0], TakeLane))
	expectError(t, resolve(c[0], TakeLane), base.ErrNotFound)
	if ops := must(h.reader().Ops(h.reader().Seq() - 1)); ops[1].Kind != record.OpAppend || ops[1].Value != record.IDOf([]byte("appended")) {
		t.Errorf("the resolution lacks the append: %v", ops)
	}
	expectError(t, resolve(c[2], TakeLane), ErrChanged) // it builds on the second one
	check(resolve(c[1], TakeLane))
	if o := must(OriginOf(h.reader(), []byte("a"))); h.get("a") != "lane 2" || !o.Resolved || o.Op.Seq != c[1].LaneSeq {
		t.Errorf("key a is %q, from record %d", h.get("a"), o.Op.Seq)
	}
	h.put("a", "home again")
	expectError(t, resolve(c[2], TakeLane), ErrChanged)
	if check(resolve(c[2], ForceLane)); h.get("a") != "absent" || len(must(Conflicts(h.reader()))) != 0 {
		t.Errorf("key a is %q after the last resolution", h.get("a"))
	}
}

// TestWriteOnceHome makes every key of home write-once while the device is offline.
func TestWriteOnceHome(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	d.commit(put("a", "1"))
	d.commit(put("a", "2"), put("b", "2"))
	d.commit(put("c", "3"))
	policy, number := h.vault.Policy()
	policy.Once = []string{"a", "b", "c"}
	must(h.vault.SetPolicy(t.Context(), policy, number))
	c := h.mustMerge(d, 2, 1).Conflicts[0]
	if !strings.Contains(c.Reason, "write-once") || h.get("a")+h.get("b")+h.get("c") != "1absent3" {
		t.Errorf("the conflict is %s", encode(c))
	}
	_, err := Resolve(t.Context(), h, c.Seq, TakeLane)
	expectError(t, err, base.ErrDenied)
	must(Resolve(t.Context(), h, c.Seq, TakeHome))
	d.refresh(h)
	_, err = d.lane.Commit(t.Context(), &Tx{Ops: []Op{put("a", "4")}})
	expectError(t, err, base.ErrDenied)
}

// TestClasses closes one class and encrypts another while the device is offline.
func TestClasses(t *testing.T) {
	h := newHome(t)
	setClass := func(c retention.Class) {
		c.Mode = "governance"
		must(retentionadmin.New(h.vault).SetClass(t.Context(), c, retention.Change{}))
	}
	setClass(retention.Class{Name: "closed"})
	setClass(retention.Class{Name: "secret"})
	d := newDevice(h, "laptop")
	write := func(class string) error {
		_, err := d.lane.Commit(t.Context(), &Tx{Class: class, Ops: []Op{put(class, "value")}})
		return err
	}
	check(errors.Join(write("closed"), write("secret")))
	expectError(t, write("unknown"), base.ErrInvalid)
	setClass(retention.Class{Name: "closed", Closed: true})
	setClass(retention.Class{Name: "secret", Encrypt: true})
	c := h.mustMerge(d, 1, 1).Conflicts[0]
	if h.get(string(c.ValueKey(c.Ops[0].Lane))) != "value" {
		t.Error("the refused value is lost")
	}
	if e := must(h.reader().Get([]byte("secret"))); e.Value == record.IDOf([]byte("value")) || h.get("secret") != "value" {
		t.Error("home did not encrypt the value")
	}
	must(OriginOf(h.reader(), []byte("secret")))
	d.refresh(h)
	if n := must(must(d.lane.View()).Unmerged()); n != 0 {
		t.Errorf("%d transactions are unmerged after a receipt that the device cannot decrypt", n)
	}
	expectError(t, write("closed"), base.ErrDenied)
	expectError(t, write("secret"), base.ErrInvalid)
}

// TestDirectWrites writes to a lane's vault as a program that ignores the rules would.
func TestDirectWrites(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	direct := func(space byte, key string, noted bool) {
		tx := &vault.Tx{}
		tx.In(space)
		tx.Put([]byte(key), vault.Bytes([]byte("direct")), vault.PutOptions{})
		if tx.In(record.SpaceSystem); noted {
			n := note{V: version, HomeSeq: 1, HomeLine: record.IDOf(must(h.reader().Record(1))), Bases: []uint64{0}}
			tx.Put([]byte(noteKey), vault.Bytes(encode(n)), vault.PutOptions{})
		}
		must(d.vault.Commit(t.Context(), tx))
	}
	forged := string(keyFor(receiptsFolder, d.lane.ID(), 999))
	direct(record.SpaceUser, "plain", false)
	direct(record.SpaceUser, forged, true)
	direct(record.SpaceSQL, "row", true)
	direct(record.SpaceSystem, "grant/me", true)
	policy, number := d.vault.Policy()
	policy.Once = []string{"x/"}
	must(d.vault.SetPolicy(t.Context(), policy, number))
	direct(record.SpaceUser, "noted", true)
	conflicts := h.mustMerge(d, 1, 5).Conflicts
	for _, c := range conflicts[1:] {
		_, err := Resolve(t.Context(), h, c.Seq, ForceLane)
		expectError(t, err, base.ErrInvalid)
	}
	must(Resolve(t.Context(), h, conflicts[0].Seq, TakeLane))
	if got := h.get("plain") + h.get(forged) + h.get("row") + h.get("grant/me"); got != "directabsentabsentabsent" {
		t.Errorf("home has %q", got)
	}
	_, err := d.lane.Commit(t.Context(), &Tx{Ops: []Op{put(forged, "")}})
	expectError(t, err, base.ErrDenied)

	must(d.vault.Rotate(t.Context()))
	_, err = h.merge(d)
	expectError(t, err, base.ErrOtherKey)
}

func TestOtherHome(t *testing.T) {
	d := newDevice(newHome(t), "laptop")
	d.commit(put("a", "1"))
	other := &testHome{machine: newMachine(t, "other")}
	_, err := other.merge(d)
	if expectError(t, err, base.ErrConflict); other.vault.View().Size() != foundingSize {
		t.Error("the other home was written to")
	}
}

// TestRestoredHome gives the number of a base to another version.
func TestRestoredHome(t *testing.T) {
	h := newHome(t)
	backup := h.disk.Clone()
	h.put("a", "seen")
	d := newDevice(h, "laptop")
	d.commit(put("a", "lane"))
	h.restart(backup)
	h.put("a", "never seen")
	h.mustMerge(d, 0, 1)
}

func TestDeletedReceipt(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	key := keyFor(receiptsFolder, d.lane.ID(), d.commit(Op{Kind: record.OpAppend, Value: vault.Bytes(nil)}))
	h.mustMerge(d, 1, 0)
	e, text := must(h.reader().Get(key)), h.get(string(key))
	must(h.Commit(t.Context(), &Batch{Ops: []HomeOp{{Op: record.Op{Kind: record.OpDelete, Key: key}}}}))
	_, err := h.merge(d)
	expectError(t, err, base.ErrDamaged)
	tx := &vault.Tx{}
	tx.Put(key, vault.Bytes([]byte(text)), vault.PutOptions{Type: e.Type})
	must(h.vault.Commit(t.Context(), tx))
	h.mustMerge(d, 0, 0)
}

// TestLargeTransactions merges the most ops that a lane takes, and a chunked value, both applied and as a conflict.
func TestLargeTransactions(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	large := bytes.Repeat([]byte("0123456789"), tally.Cases(30_000, 900_000, 900_000))
	n := tally.Cases(keepOps+10, keepOps+10, MaxOps)
	for _, prefix := range []string{"applied/", "refused/"} {
		ops := []Op{{Kind: record.OpPut, Key: []byte(prefix + "large"), Value: must(d.vault.StageBytes(t.Context(), large, ""))}}
		for i := range n - 1 {
			ops = append(ops, put(fmt.Sprint(prefix, i), fmt.Sprint(i)))
		}
		d.commit(ops...)
	}
	h.put("refused/7", "home")
	must(Resolve(t.Context(), h, h.mustMerge(d, 1, 1).Conflicts[0].Seq, TakeLane))
	for key, value := range map[string]string{"applied/large": string(large), "refused/large": string(large), "applied/7": "7", "refused/1030": "1030"} {
		o := must(OriginOf(h.reader(), []byte(key)))
		result := must(must(proof.NewVerifier(d.vault.VKeys()[0])).Verify(o.Proof))
		if err := result.CheckValue(strings.NewReader(value)); err != nil || h.get(key) != value {
			t.Errorf("key %s: %v", key, err)
		}
	}
	_, err := d.lane.Commit(t.Context(), &Tx{Ops: make([]Op, MaxOps+1)})
	expectError(t, err, base.ErrLimit)
	full := Op{Kind: record.OpAppend, Value: vault.Bytes(large[:256<<10])}
	tx := &Tx{}
	for range MaxInline/(256<<10) + 1 {
		tx.Ops = append(tx.Ops, full)
	}
	_, err = d.lane.Commit(t.Context(), tx)
	expectError(t, err, base.ErrLimit)
}

// TestFalseOrigin lets a writer at home attribute its own value to a lane.
func TestFalseOrigin(t *testing.T) {
	h := newHome(t)
	d := newDevice(h, "laptop")
	seq := d.commit(put("a", "lane"))
	h.mustMerge(d, 1, 0)
	h.put("a", "home")
	_, err := OriginOf(h.reader(), []byte("a"))
	expectError(t, err, base.ErrNotFound)
	tx := &vault.Tx{}
	tx.Put([]byte("a"), vault.Bytes([]byte("forged")), vault.PutOptions{})
	tx.Put(keyFor(resolvedFolder, d.lane.ID(), seq), vault.Bytes(nil), vault.PutOptions{})
	must(h.vault.Commit(t.Context(), tx))
	_, err = OriginOf(h.reader(), []byte("a"))
	expectError(t, err, proof.ErrValue)
}

func TestConditionsAndRetries(t *testing.T) {
	h := newHome(t)
	h.put("a", "home")
	d := newDevice(h, "laptop")
	write := func(id, value string, c record.Cond) (*vault.Receipt, error) {
		op := put("a", value)
		op.If = &c
		return d.lane.Commit(t.Context(), &Tx{ID: id, Ops: []Op{op}})
	}
	first := must(write("once", "lane", record.Cond{Kind: record.AtSeq, Seq: 2}))
	for _, c := range []record.Cond{{Kind: record.Absent}, {Kind: record.AtSeq, Seq: first.Seq}, {Kind: record.HasValue, Value: record.IDOf([]byte("home"))}} {
		_, err := write("", "wrong", c)
		expectError(t, err, base.ErrConflict)
	}
	must(write("", "later", record.Cond{Kind: record.AtSeq, Seq: Provisional + first.Seq}))
	h.mustMerge(d, 2, 0)
	d.refresh(h)
	if again := must(write("once", "lane", record.Cond{Kind: record.AtSeq, Seq: 2})); !again.Replayed || again.Seq != first.Seq {
		t.Errorf("the retry is record %d, the original was %d", again.Seq, first.Seq)
	}
	_, err := write("once", "other", record.Cond{Kind: record.Present})
	expectError(t, err, base.ErrConflict)
	_, err = d.lane.Commit(t.Context(), &Tx{Ops: []Op{{Kind: record.OpDelete, Key: []byte("none")}}})
	expectError(t, err, base.ErrNotFound)
	then := must(must(d.lane.View()).At(Provisional + first.Seq))
	if e := must(then.Get([]byte("a"))); e.Seq != Provisional+first.Seq || !maps.Equal(d.contents(), map[string]string{"a": "later"}) {
		t.Errorf("key a was at record %d, and the device reads %v", e.Seq, d.contents())
	}
}
