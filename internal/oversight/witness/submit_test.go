package witness

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// TestSubmit: each answer that C2SP has, and what a refusal leaves as it was.
func TestSubmit(t *testing.T) {
	const size = 21
	a, fork := newHistory(t, "a.example/log", 40, 40, ""), newHistory(t, "a.example/log", 40, 10, " other")
	stranger := newHistory(t, "stranger.example/log", 5, 5, "")
	other := key(t, "a.example/log", proof.TypeCosignEd25519) // a name that is trusted, another key
	w := open(t, fsx.NewMem(), noon(), "a.example/log", "b.example/log")
	first, err := w.Submit(a.body(0, size))
	check(t, err)
	cosigned(t, w, first, a.head(size))

	submission := func(old uint64, path []merkle.Hash, note []byte) []byte {
		return tlog.Submission{Old: old, Path: path, Note: note}.Encode()
	}
	path, err := merkle.ConsistencyProof(size, 30, a)
	check(t, err)
	wrong := bytes.Clone(path[0][:])
	wrong[5] ^= 1
	badPath := append([]merkle.Hash{merkle.Hash(wrong)}, path[1:]...)
	badSignature := bytes.Replace(a.note(30), []byte("\n30\n"), []byte("\n31\n"), 1)
	cosigner, err := proof.NewCosigner(other.SKey)
	check(t, err)
	theirs, err := cosigner.Sign(a.head(30), 1)
	check(t, err)
	unsigned := append(append(a.head(30).Text(), '\n'), theirs.Line()...)
	empty := []byte("b.example/log\n0\n" + merkle.Hash{}.String() + "\n")
	for _, c := range []struct {
		name string
		body []byte
		want int
	}{
		{"nothing", nil, 400},
		{"no checkpoint", []byte("old 21\n\n"), 400},
		{"an old size with a zero before it", bytes.Replace(a.body(size, 30), []byte("old 21"), []byte("old 021"), 1), 400},
		{"a size with a zero before it", bytes.Replace(a.body(size, 30), []byte("\n30\n"), []byte("\n030\n"), 1), 400},
		{"64 hashes", submission(size, make([]merkle.Hash, 64), a.note(30)), 400},
		{"no signature", submission(size, path, append(a.head(30).Text(), '\n')), 400},
		{"an old size above the checkpoint's", submission(31, nil, a.note(30)), 400},
		{"an unknown log", stranger.body(0, 5), 404},
		{"an unknown log that is malformed", []byte("old 0\n\nstranger.example/log\n5\n"), 400},
		{"the log's name, and another key", submission(size, path, unsigned), 403},
		{"a signature of another text", submission(size, path, badSignature), 403},
		{"an old size that is too small", a.body(10, 30), 409},
		{"an old size that is too great", a.body(25, 30), 409},
		{"a smaller checkpoint", a.body(10, 11), 409},
		{"the first submission again", a.body(0, size), 409},
		{"no proof", submission(size, nil, a.note(30)), 422},
		{"a proof that leads elsewhere", submission(size, badPath, a.note(30)), 422},
		{"a proof with a hash too many", submission(size, append(path, merkle.Hash{}), a.note(30)), 422},
		{"the same size with a proof", submission(size, path, a.note(size)), 422},
		{"the same size with another root", submission(size, nil, fork.note(size)), 422},
		{"a second history", fork.body(size, 30), 422},
		{"a first submission with a proof", submission(0, path, newHistory(t, "b.example/log", 9, 9, "").note(9)), 422},
		{"size 0 with another root", submission(0, nil, signedText(t, "b.example/log", empty)), 422},
	} {
		lines, err := w.Submit(c.body)
		if status(err) != c.want || lines != nil {
			t.Errorf("%s: %d, %v, wanted %d", c.name, status(err), err, c.want)
		}
		if r := (*Refusal)(nil); c.want == 409 && errors.As(err, &r) && r.Size != size {
			t.Errorf("%s: it says size %d, wanted %d", c.name, r.Size, size)
		}
	}
	if last, _, err := proof.OpenCosigned(w.Newest("a.example/log"), w.vkeys...); err != nil || last != a.head(size) {
		t.Errorf("after all that it has %v, %v", last, err)
	}
	if note := w.Newest("b.example/log"); note != nil {
		t.Errorf("of another log it has %s", note)
	}
	lines, err := w.Submit(submission(size, path, withLines(a.note(30), first, theirs.Line())))
	check(t, err)
	cosigned(t, w, lines, a.head(30))
	if _, n, err := proof.OpenForeign(w.Newest("a.example/log"), w.logs["a.example/log"].keys...); err != nil || len(n.Sigs) != 3 {
		t.Errorf("kept are %d signatures, wanted those of the log and of two keys: %v", len(n.Sigs), err)
	}
}

// signedText signs any text with a log's key: [proof.Signer] would refuse some.
func signedText(t testing.TB, origin string, text []byte) []byte {
	t.Helper()
	pair := key(t, origin, proof.TypeEd25519)
	s, err := proof.NewMessageSigner(pair.SKey)
	check(t, err)
	sig, err := s.Sign(text)
	check(t, err)
	k, err := proof.ParseVKey(pair.VKey)
	check(t, err)
	return proof.Note{Text: text, Sigs: []proof.NoteSignature{{Name: k.Name(), ID: k.ID(), Sig: sig.Sig}}}.Bytes()
}

// TestSubmitForeign: a log may have extension lines, several keys, and nothing in it yet.
func TestSubmitForeign(t *testing.T) {
	w := open(t, fsx.NewMem(), noon(), "a.example/log")
	a := newHistory(t, "a.example/log", 8, 8, "")
	lines, err := w.Submit(a.body(0, 0))
	check(t, err)
	cosigned(t, w, lines, a.head(0))
	text := append(a.head(8).Text(), "an extension\nanother one\n"...)
	lines, err = w.Submit(tlog.Submission{Note: signedText(t, "a.example/log", text)}.Encode())
	check(t, err)
	if _, _, err := proof.OpenCosigned(append(append(text, '\n'), lines...), w.vkeys...); err != nil || bytes.Count(lines, []byte{'\n'}) != 1 {
		t.Errorf("%v: %s, wanted a signature that covers the extension, alone", err, lines)
	}
}

// TestTimes: the times of a log's cosignatures never go back, also when the clock does and behind a restart.
func TestTimes(t *testing.T) {
	disk, c, a := fsx.NewMem(), noon(), newHistory(t, "a.example/log", 9, 9, "")
	begin, last := uint64(c.Unix()), uint64(0)
	for size, step := range []time.Duration{0, time.Hour, -24 * time.Hour, time.Minute, 48 * time.Hour} {
		w := open(t, disk, c, "a.example/log")
		c.Time = c.Add(step)
		for _, old := range []uint64{uint64(size), uint64(size + 1)} { // to grow, and to be told the time again
			lines, err := w.Submit(a.body(old, uint64(size+1)))
			check(t, err)
			now := cosigned(t, w, lines, a.head(uint64(size+1)))
			if now != max(last, uint64(c.Unix())) {
				t.Errorf("at %d it signs for %d, before that for %d", c.Unix(), now, last)
			}
			last = now
		}
		check(t, w.Close())
	}
	if last != begin+uint64((25*time.Hour+time.Minute)/time.Second) {
		t.Errorf("the last time is %d, %d seconds behind the first", last, last-begin)
	}
}

// TestRace: of many submissions of two histories at the same time, no size gets two roots, and none
// is cosigned behind a greater one.
func TestRace(t *testing.T) {
	const sizes, callers = 60, 8
	w := open(t, fsx.NewMem(), noon(), "a.example/log")
	ways := []*history{newHistory(t, "a.example/log", sizes, 0, " one"), newHistory(t, "a.example/log", sizes, 0, " two")}
	var mu sync.Mutex
	roots, answers := map[uint64]merkle.Hash{}, map[int]int{}
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			h, known := ways[i%len(ways)], uint64(0)
			for step := uint64(1); ; step++ {
				size := min(known+1+(step+uint64(i))%3, sizes)
				lines, err := w.Submit(h.body(known, size))
				mu.Lock()
				answers[status(err)]++
				if lines != nil {
					if root, signed := roots[size]; signed && root != h.roots[size] {
						t.Errorf("size %d has roots %v and %v", size, root, h.roots[size])
					}
					roots[size] = h.roots[size]
				}
				mu.Unlock()
				var r *Refusal
				switch {
				case err == nil && size == sizes:
					return
				case err == nil:
					known = size
				case errors.As(err, &r) && r.Status == 409:
					if r.Size < known {
						t.Errorf("it went back from %d to %d", known, r.Size)
					}
					known = r.Size
				default: // the other history was first
					return
				}
			}
		})
	}
	all.Wait()
	if answers[200] < sizes/3 || answers[422] != callers/2 || answers[409] == 0 {
		t.Errorf("answers %v", answers)
	}
	if last, _, err := proof.OpenCosigned(w.Newest("a.example/log"), w.vkeys...); err != nil || last.Size != sizes {
		t.Errorf("it ends with %v: %v", last, err)
	}
}

// TestFork: who has seen two histories has files that show them to everybody.
func TestFork(t *testing.T) {
	disk := fsx.NewMem()
	a, b := newHistory(t, "a.example/log", 40, 40, ""), newHistory(t, "a.example/log", 40, 10, " other")
	w := open(t, disk, noon(), "a.example/log")
	_, err := w.Submit(a.body(0, 21))
	check(t, err)
	if w.Forked() != nil {
		t.Error("an honest log is said to have two histories")
	}
	for _, size := range []uint64{30, 21, 33} {
		if _, err := w.Submit(b.body(21, size)); status(err) != 422 {
			t.Fatal(err)
		}
	}
	verifier, err := proof.NewVerifier(key(t, "a.example/log", proof.TypeEd25519).VKey)
	check(t, err)
	folder := fsx.NewDir(disk, nil).Sub(w.logs["a.example/log"].folder).Sub(forkFolder)
	for name, size := range map[string]uint64{"first": 30, "newest": 33} {
		known, err := folder.ReadFile(name+".known", 1<<20)
		check(t, err)
		shown, err := folder.ReadFile(name+".proof", 1<<20)
		check(t, err)
		r, err := verifier.Verify(shown)
		check(t, err)
		old, err := verifier.OpenKept(known)
		check(t, err)
		if err := r.CheckOld(old); !errors.Is(err, proof.ErrProof) || !strings.Contains(err.Error(), "two histories") || r.Checkpoint() != b.head(size) {
			t.Errorf("%s: under %v: %v", name, r.Checkpoint(), err)
		}
	}
	_, err = w.Submit(a.body(21, 22)) // the first history goes on
	check(t, err)
	check(t, w.Close())
	w = open(t, disk, noon(), "a.example/log")
	if err := w.Forked(); !errors.Is(err, base.ErrFork) || !strings.Contains(err.Error(), "a.example/log") {
		t.Errorf("after a restart: %v", err)
	}
}

// TestDamage: what was lost of one log stops that log, and is never taken for nothing.
func TestDamage(t *testing.T) {
	disk, origins := fsx.NewMem(), []string{"a.example/log", "b.example/log"}
	a, b := newHistory(t, origins[0], 9, 9, ""), newHistory(t, origins[1], 9, 9, "")
	w := open(t, disk, noon(), origins...)
	for _, h := range []*history{a, b} {
		_, err := w.Submit(h.body(0, 5))
		check(t, err)
	}
	name, other := w.logs[origins[0]].folder+"/"+checkpointFile, w.logs[origins[1]].folder+"/"+checkpointFile
	whole, theirs := w.Newest(origins[0]), w.Newest(origins[1])
	check(t, w.Close())
	damages := map[string][]byte{"lost": nil, "empty": {}, "of another log": theirs, "without our signatures": a.note(5), "whole": whole}
	for i := range 20 {
		rotten := bytes.Clone(whole)
		rotten[i*len(rotten)/20] ^= 1
		damages[fmt.Sprint("rotten ", i)] = rotten
	}
	rotten := 0
	for what, file := range damages {
		d := disk.Clone()
		check(t, d.Remove(name))
		if file != nil {
			check(t, fsx.NewDir(d, rules).Replace(name, file))
		}
		w := open(t, d, noon(), origins...)
		_, err := w.Submit(a.body(0, 7))
		if what == "whole" {
			if status(err) != 409 {
				t.Errorf("whole: %v", err)
			}
			continue
		}
		if intact, _, other := proof.OpenForeign(w.Newest(origins[0]), w.logs[origins[0]].keys...); other == nil && intact == a.head(5) && status(err) == 409 {
			rotten++ // in the name of one of our signatures; the other one vouches for it
		} else if !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), name) || w.Newest(origins[0]) != nil {
			t.Errorf("%s: %v", what, err)
		}
		if _, err := w.Submit(b.body(5, 7)); err != nil {
			t.Errorf("%s: the other log: %v", what, err)
		}
	}
	if rotten > 2 {
		t.Errorf("%d of 20 flipped bits were not seen", rotten)
	}
	d := disk.Clone()
	check(t, errors.Join(d.Remove(name), d.Remove(other), d.Remove(w.logs[origins[0]].folder), d.Remove(w.logs[origins[1]].folder), d.Remove(logsFolder)))
	if _, err := tryOpen(t, d, noon(), origins...); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("without any memory: %v", err)
	}
}

// TestKeys: keys are made once, under one name, and nobody else reads them.
func TestKeys(t *testing.T) {
	disk := fsx.NewMem()
	if _, err := Open(hostOf(disk, noon()), Options{}); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("without a name: %v", err)
	}
	w := open(t, disk, noon())
	made := w.VKeys()
	if len(made) != 2 || w.vkeys[0].Type() != proof.TypeCosignEd25519 || w.vkeys[1].Type() != proof.TypeMLDSA44 {
		t.Errorf("its keys are %v", made)
	}
	if _, err := tryOpen(t, disk, noon()); !errors.Is(err, base.ErrLocked) {
		t.Errorf("a second one in the same folder: %v", err)
	}
	check(t, w.Close())
	w, err := Open(hostOf(disk, noon()), Options{})
	check(t, err)
	if again := w.VKeys(); strings.Join(again, " ") != strings.Join(made, " ") {
		t.Errorf("after a restart: %v, wanted %v", again, made)
	}
	check(t, w.Close())
	if _, err := Open(hostOf(disk, noon()), Options{Name: "witness.example/w2"}); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("another name: %v", err)
	}
	for _, k := range newKeys {
		if info, err := disk.Stat(KeysFolder + "/" + k.file); err != nil || !info.Private {
			t.Errorf("%s: %+v, %v", k.file, info, err)
		}
	}
}

// TestUnsigned: a mirror's checkpoints are taken in the same way, and not cosigned.
func TestUnsigned(t *testing.T) {
	disk, a := fsx.NewMem(), newHistory(t, "a.example/log", 9, 9, "")
	o := Options{Logs: policy(t, key(t, "a.example/log", proof.TypeEd25519).VKey), Unsigned: true}
	for size := range uint64(3) {
		w, err := Open(hostOf(disk, noon()), o)
		check(t, err)
		lines, err := w.Submit(a.body(size, size+1))
		if err != nil || lines != nil || !bytes.Equal(w.Newest("a.example/log"), a.note(size+1)) {
			t.Errorf("%q, %v; it has %s", lines, err, w.Newest("a.example/log"))
		}
		check(t, w.Close())
	}
}

// TestLongText: a checkpoint whose extension lines leave no room for signatures is refused before it is kept.
func TestLongText(t *testing.T) {
	disk, a := fsx.NewMem(), newHistory(t, "a.example/log", 8, 8, "")
	for fill, want := range map[int]int{proof.MaxNote - 250: 400, proof.MaxNote - 1000: 200} {
		w := open(t, disk, noon(), "a.example/log")
		size := uint64(0)
		if note := w.Newest("a.example/log"); note != nil {
			size = 8
		}
		text := append(a.head(8).Text(), strings.Repeat("x", fill)+"\n"...)
		if _, err := w.Submit(tlog.Submission{Old: size, Note: signedText(t, "a.example/log", text)}.Encode()); status(err) != want {
			t.Errorf("%d bytes: %v, wanted %d", fill, err, want)
		}
		check(t, w.Close())
	}
	if w := open(t, disk, noon(), "a.example/log"); w.Newest("a.example/log") == nil {
		t.Error("what was cosigned cannot be read again")
	}
}
