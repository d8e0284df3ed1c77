package mirror

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/maintenance/scrub"
	"graven/internal/oversight/witness"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/wire/tlog"
)

// TestSizes: a log is served as it is at each size around the borders of tiles, also behind a restart.
func TestSizes(t *testing.T) {
	tally.FromCI(t)
	h, mem := newHistory(origin, 70_000, 0, ""), fsx.NewMem()
	h.entries[3], h.entries[300] = nil, make([]byte, 65535)
	h.leaves = leavesOf(h.entries)
	for _, size := range []uint64{0, 1, 255, 256, 257, 65535, 65536, 65537, 70_000} {
		m := open(t, mem)
		m.serves(h)
		check(t, m.bring(h, size))
		if got := m.serves(h); got != size {
			t.Fatalf("size %d is served, wanted %d", got, size)
		}
		for _, path := range []string{merkle.EntriesPath(size/256, int(size%256)+1), "tile/0/000.p/0", "tile/0/000.p/256", "tile/00/000", "tile/9/000", "tail", "entries/000"} {
			if status, _ := m.get(path); status != 404 {
				t.Errorf("%s at size %d: %d", path, size, status)
			}
		}
		check(t, m.Close())
	}
}

// TestStatusCodes goes through every answer that C2SP tlog-mirror has for add-entries.
func TestStatusCodes(t *testing.T) {
	m, h, other := open(t, fsx.NewMem()), newHistory(origin, 10_000, 0, ""), newHistory(origin, 10_000, 300, "x")
	goesOn := func(got tlog.Info, size, next uint64) []byte {
		t.Helper()
		if got.Size != size || got.Next != next {
			t.Fatalf("it wants %d to %d, not %d to %d", got.Next, got.Size, next, size)
		}
		return got.Ticket
	}
	m.post("another log", 404, tlog.Upload{Origin: "c.example/log"}.Append(nil))
	m.post("nothing is pending", 422, h.body(0, 5, nil))
	check(t, m.pend(h, 600))
	whole := h.body(0, 600, nil)
	m.post("another type", 415, whole, "Content-Type", "text/plain")
	m.post("another coding", 415, whole, "Content-Encoding", "br")
	m.post("no gzip", 400, whole, "Content-Encoding", "gzip")
	m.post("half a header", 400, whole[:20])
	m.post("half a package", 400, whole[:200])
	m.post("backwards", 400, tlog.Upload{Origin: origin, Start: 601, End: 600}.Append(nil))
	m.post("64 hashes", 400, tlog.Package{Entries: tlog.Bundle(h.entries[:256]), Path: make([]merkle.Hash, 64)}.Append(tlog.Upload{Origin: origin, End: 600}.Append(nil)))
	goesOn(m.post("asking", 409, h.body(0, 0, nil)), 600, 0)
	goesOn(m.post("a gap", 409, h.body(1, 600, nil)), 600, 0)
	goesOn(m.post("never pending", 409, h.body(0, 500, nil)), 600, 0)
	m.post("another history", 422, other.body(0, 600, nil))
	m.post("another entry in the second package", 422, bytes.Replace(whole, []byte("\x03400"), []byte("\x03401"), 1))
	goesOn(m.post("the first one was kept", 409, h.body(0, 0, nil)), 600, 256)
	ticket := goesOn(m.post("cut off", 202, whole[:len(whole)-1]), 600, 512)
	if m.serves(h) != 0 {
		t.Fatal("something is cosigned")
	}
	check(t, m.pend(h, 10_000))
	goesOn(m.post("pending no more", 409, h.body(512, 600, nil)), 10_000, 512)
	m.post("a ticket for another history", 409, other.body(512, 600, slices.Concat(ticket[:32], must(other.signer.SignCheckpoint(other.head(600))))))
	b := newHistory("b.example/log", 600, 0, "b")
	check(t, m.pend(b, 600))
	m.post("a ticket of another log", 409, h.body(512, 600, m.post("asking", 409, b.body(0, 0, nil)).Ticket))
	m.post("with its ticket, and some again", 200, h.body(500, 600, ticket))
	goesOn(m.post("32 packages", 202, h.body(600, 10_000, nil)), 10_000, 512+8192)
	goesOn(m.post("too much again", 409, h.body(0, 10_000, nil)), 10_000, 512+8192)
	if m.serves(h) != 600 {
		t.Fatal("wanted size 600")
	}
	m.post("the rest", 200, h.body(512+8192, 10_000, nil))
	m.post("a fresh signature", 200, h.body(10_000, 10_000, nil))
	goesOn(m.post("below the mirror's checkpoint", 409, h.body(600, 600, ticket)), 10_000, 10_000)

	_, note := m.get("checkpoint")
	part := tlog.Subtree{Start: 256, End: 512, Root: merkle.RootOf(h.leaves[256:512]), Path: must(merkle.SubtreeProof(256, 512, 10_000, tlog.Log(h.file).Hashes(10_000)))}
	for want, note := range map[int][]byte{200: note, 403: m.pending.Newest(origin)} {
		part.Note = note
		if status, said := m.ask("POST", tlog.SignSubtreePath, bytes.NewReader(part.Encode())); status != want {
			t.Errorf("a subtree: %d, wanted %d: %s", status, want, said)
		}
	}
}

// TestEveryBit: no upload with one bit changed gets anything else into the mirror.
func TestEveryBit(t *testing.T) {
	m, h := open(t, fsx.NewMem()), newHistory(origin, 270, 0, "")
	check(t, errors.Join(m.bring(h, 250), m.pend(h, 270)))
	body := h.body(250, 270, nil)
	for bit := range 8 * len(body) {
		bad := bytes.Clone(body)
		bad[bit/8] ^= 1 << (bit % 8)
		if status, said := m.ask("POST", tlog.AddEntriesPath, bytes.NewReader(bad)); status == 200 || status >= 500 {
			t.Fatalf("bit %d: %d: %s", bit, status, said)
		}
	}
	m.post("as it was", 200, body)
	m.serves(h)
}

// TestSlowUpload: who stands still holds up nobody, and does not lead the mirror back when he goes on.
func TestSlowUpload(t *testing.T) {
	m, h := open(t, fsx.NewMem()), newHistory(origin, 3000, 0, "")
	check(t, m.pend(h, 600))
	r, w := io.Pipe()
	status, body := make(chan int), h.body(0, 600, nil)
	go func() {
		got, _ := m.ask("POST", tlog.AddEntriesPath, r)
		status <- got
	}()
	must(w.Write(body[:2000]))
	must(w.Write(body[2000:2001])) // what came before is dealt with
	check(t, m.pend(h, 3000))
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if _, err := m.peer().AddEntries(t.Context(), h.head(3000), h.file); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	must(w.Write(body[2001:]))
	if got := <-status; got != 409 || m.serves(h) != 3000 {
		t.Errorf("he gets %d, and size %d is served", got, m.serves(h))
	}
}

// TestRoom: long packages wait while others fill the memory, short ones never; all of it comes back.
func TestRoom(t *testing.T) {
	m, h := open(t, fsx.NewMem()), newHistory(origin, 300, 10, strings.Repeat("x", 4000))
	check(t, m.room.Acquire(t.Context(), roomBytes-1000))
	check(t, m.bring(h, 20))
	if err := m.bring(h, 300); statusOf(err) != 503 {
		t.Error(err)
	}
	m.room.Release(roomBytes - 1000)
	check(t, m.bring(h, 300))
	if m.serves(h); !m.room.TryAcquire(roomBytes) {
		t.Error("room is missing")
	}
}

// TestDamage: tiles are made again. Other damage is never served, and ends the cosigning of that log until
// what the message says was done.
func TestDamage(t *testing.T) {
	sound, h, folder := fsx.NewMem(), newHistory(origin, 900, 0, ""), "copies/"+tlog.OriginHash(origin)
	m := open(t, sound)
	check(t, errors.Join(m.bring(h, 800), m.Close()))
	for _, file := range []string{"tile/0/001", "entries/001", "tail", "checkpoint"} {
		for _, lost := range []bool{false, true} {
			mem := sound.Clone()
			if flip(t, mem, folder+"/"+file, 9); lost {
				check(t, mem.Remove(folder+"/"+file))
			}
			m := open(t, mem)
			for _, path := range []string{"tile/0/001", "tile/entries/001", "tile/entries/003.p/32"} {
				if status, got := m.get(path); status == 200 && !bytes.Equal(got, must(h.file(path))) {
					t.Errorf("%s: a wrong %s is served", file, path)
				}
			}
			harmless := file == "tile/0/001" || file == "checkpoint" && lost
			if err := m.bring(h, 900); harmless != (err == nil) {
				t.Errorf("%s, lost %v: %v", file, lost, err)
			}
			check(t, errors.Join(m.bring(newHistory("b.example/log", 5, 0, ""), 5), m.Close(), mem.Rename(folder, "away")))
			m = open(t, mem)
			check(t, m.bring(h, 900))
			m.serves(h)
		}
	}
	// Who has lost the pending checkpoint is not led into a second history.
	check(t, sound.Rename("logs/"+tlog.OriginHash(origin), "away"))
	for range 2 {
		m = open(t, sound)
		if err := m.bring(newHistory(origin, 900, 0, "x"), 800); err == nil || m.serves(h) != 800 {
			t.Error("a second history was cosigned")
		}
		check(t, m.Close())
	}
}

// TestOneRole: keys of a mirror never sign as a witness, nor the other way round.
func TestOneRole(t *testing.T) {
	ofMirror, ofWitness := fsx.NewMem(), fsx.NewMem()
	check(t, errors.Join(open(t, ofMirror).Close(), must(witness.Open(hostOf(ofWitness), witness.Options{Name: "w"})).Close()))
	_, errWitness := witness.Open(hostOf(ofMirror), witness.Options{})
	_, errMirror := Open(hostOf(ofWitness), Options{})
	if !errors.Is(errWitness, base.ErrInvalid) || !errors.Is(errMirror, base.ErrDamaged) {
		t.Error(errWitness, errMirror)
	}
}

// TestValues: a vault is cosigned only with its values.
func TestValues(t *testing.T) {
	ctx, source := t.Context(), fsx.NewMem()
	from := must(store.Create(ctx, hostOf(source), base.CreateOptions{Origin: origin}, base.Options{}, scrub.New))
	defer from.Close()
	v, store := must(from.Vault(ctx, "main")), must(store.OpenForSync(ctx, hostOf(fsx.NewMem()), base.Options{}, scrub.New))
	defer store.Close()
	m := tested{must(Open(hostOf(fsx.NewMem()), Options{
		Name: "m", Logs: []proof.PolicyLog{{Key: must(proof.ParseVKey(v.VKeys()[0]))}}, Store: store, Vaults: map[string]Vault{origin: {"theirs", delta.SourceOf(v)}},
	})), t}
	tx := &vault.Tx{}
	tx.Put([]byte("k"), vault.Bytes([]byte("a value")), vault.PutOptions{})
	must(v.Commit(ctx, tx))
	w := v.View()
	log := func(path string) ([]byte, error) {
		file, _, err := prove.Resource(w, path)
		return file, err
	}
	check(t, m.announce(w.Head(), w.Checkpoint(), log))
	for _, want := range []int{503, 0} {
		flip(t, source, "vaults/main/blocks/open/main-00000000.blk", 2) // and back
		if _, err := m.peer().AddEntries(ctx, w.Head(), log); statusOf(err) != want || (err == nil) != (want == 0) {
			t.Fatalf("%v, wanted status %d", err, want)
		}
	}
	kept := must(store.Vault(ctx, "theirs")).View()
	if got := must(must(kept.Value(must(kept.Get([]byte("k"))))).Bytes()); string(got) != "a value" {
		t.Errorf("it has %q", got)
	}
}
