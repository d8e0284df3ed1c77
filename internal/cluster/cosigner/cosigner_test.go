package cosigner

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// history is a log that a replica may have: its name is in every root.
type history struct {
	name string
	size uint64
}

// at is the checkpoint of the history at a size.
func (h history) at(size uint64) (proof.Checkpoint, error) {
	if size > h.size {
		return proof.Checkpoint{}, base.ErrFuture
	}
	root := record.IDOf(fmt.Appendf(nil, "%s %d", h.name, size))
	return proof.Checkpoint{Origin: "example.com/log", Size: size, Root: [32]byte(root)}, nil
}

// asks is a request to cosign another history than a replica has, or the same.
func asks(t *testing.T, other history, size uint64, replica history) Petition {
	t.Helper()
	head, err := other.at(size)
	if err != nil {
		t.Fatal(err)
	}
	return Petition{Head: head, Own: replica.at}
}

func cosignerOn(disk fsx.Disk, seed byte) (*Cosigner, error) {
	rules := fsx.Rules{{Pattern: CosignedFile, Verbs: fsx.Replace}, {Pattern: CosignerFile, Verbs: fsx.Publish | fsx.Private}}
	return Open(fsx.NewDir(disk, rules), record.VaultID{7}, rand.NewChaCha8([32]byte{seed}))
}

// one asks a cosigner for one signature.
func one(c *Cosigner, p Petition) (proof.NoteSignature, error) {
	sigs, errs := c.Sign(1_700_000_000, []Petition{p})
	return sigs[0], errs[0]
}

// TestCosignerRefuses: a node cosigns what its replica has, and nothing older than it has cosigned
// already, also after a restart and with a replica that was exchanged.
func TestCosignerRefuses(t *testing.T) {
	disk := fsx.NewMem()
	c, err := cosignerOn(disk, 1)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := history{"ours", 20}, history{"theirs", 30}
	if _, err := one(c, asks(t, theirs, 10, ours)); !errors.Is(err, base.ErrDiverged) {
		t.Errorf("another root: %v", err)
	}
	if _, err := one(c, asks(t, theirs, 25, ours)); !errors.Is(err, base.ErrFuture) {
		t.Errorf("more than the replica has: %v", err)
	}
	p := asks(t, ours, 10, ours)
	sig, err := one(c, p)
	if err != nil {
		t.Fatal(err)
	}
	key, err := proof.ParseVKey(c.key.VKey())
	if err != nil {
		t.Fatal(err)
	}
	if err := key.CheckCosignature(p.Head, sig); err != nil || key.Name() != "graven.local/node/"+(record.VaultID{7}).String() {
		t.Errorf("it has signed as %s: %v", key.Name(), err)
	}
	for _, life := range []string{"the same life", "a restart"} {
		if life == "a restart" {
			before := c.key.VKey()
			if c, err = cosignerOn(disk, 2); err != nil {
				t.Fatal(err)
			}
			if c.key.VKey() != before {
				t.Errorf("behind a restart it has another key")
			}
		}
		if _, err := one(c, p); err != nil {
			t.Errorf("%s, the same once more: %v", life, err)
		}
		if _, err := one(c, asks(t, ours, 9, ours)); !errors.Is(err, base.ErrConflict) {
			t.Errorf("%s, an older size: %v", life, err)
		}
		if _, err := one(c, asks(t, theirs, 10, theirs)); !errors.Is(err, base.ErrDiverged) {
			t.Errorf("%s, another root for the same size, which the replica has by now: %v", life, err)
		}
		if _, err := one(c, asks(t, theirs, 15, theirs)); !errors.Is(err, base.ErrDiverged) {
			t.Errorf("%s, a longer history that does not contain what was cosigned: %v", life, err)
		}
	}
	if _, err := one(c, asks(t, ours, 15, ours)); err != nil {
		t.Errorf("the same history, longer: %v", err)
	}
	// In one request too.
	_, errs := c.Sign(1, []Petition{asks(t, ours, 17, ours), asks(t, theirs, 17, theirs)})
	if errs[0] != nil || !errors.Is(errs[1], base.ErrDiverged) {
		t.Errorf("two roots in one request: %v", errs)
	}
}

// TestCosignerForgets: a key without its memory signs nothing, and a memory gets no other key.
func TestCosignerForgets(t *testing.T) {
	for _, lost := range []string{CosignedFile, CosignerFile} {
		disk := fsx.NewMem()
		c, err := cosignerOn(disk, 1)
		if err != nil {
			t.Fatal(err)
		}
		ours := history{"ours", 20}
		if _, err := one(c, asks(t, ours, 10, ours)); err != nil {
			t.Fatal(err)
		}
		if err := disk.Remove(lost); err != nil {
			t.Fatal(err)
		}
		if _, err := cosignerOn(disk, 2); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("without %s: %v", lost, err)
		}
	}
}

func FuzzCosigned(f *testing.F) {
	f.Add([]byte(cosignedTitle))
	head, _ := history{"a", 5}.at(5)
	f.Add(appendCosigned(nil, map[string]proof.Checkpoint{head.Origin: head}))
	f.Add([]byte(cosignedTitle + "a\n1\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		last, err := parseCosigned(text)
		if err != nil {
			return
		}
		if got := appendCosigned(nil, last); !bytes.Equal(got, text) {
			t.Errorf("%q is read, and written as %q", text, got)
		}
	})
}

// cosigned is an event: a signature under a root has left the node.
type cosigned struct {
	vkey string
	head proof.Checkpoint
}

// TestCosignerCrash kills the process behind any change of the disk, lets another one begin, and
// cuts the power at any moment of both. Whoever lives behind that is asked for another history. No
// node may then have cosigned two roots for one size.
func TestCosignerCrash(t *testing.T) {
	ours, theirs := history{"ours", 20}, history{"theirs", 20}
	life := func(disk fsx.Disk, seed byte, h history, sent func(cosigned)) error {
		c, err := cosignerOn(disk, seed)
		if err != nil {
			return err
		}
		for _, size := range []uint64{5, 5, 8} {
			p := asks(t, h, size, h)
			if _, err := one(c, p); err == nil {
				sent(cosigned{c.key.VKey(), p.Head})
			}
		}
		return nil
	}
	states, refused := 0, 0
	for changes, whole := 0, false; !whole; changes++ {
		disk := fsx.NewMem()
		disk.Record()
		mark := func(s cosigned) { disk.Mark(s) }
		done := 0
		dies := fsx.Fault(disk, func(c fsx.Call) error {
			if c.Mutates() {
				done++
			}
			if done > changes {
				return fsx.ErrIO
			}
			return nil
		})
		_ = life(dies, 1, ours, mark) // of a process that is dying
		whole = done <= changes
		disk.Kill()
		if err := life(disk, 2, ours, mark); err != nil {
			t.Fatalf("behind a kill: %v", err)
		}
		for s := range disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 16}) {
			states++
			roots := map[string]proof.Checkpoint{}
			for _, e := range s.Events {
				sent := e.(cosigned)
				roots[fmt.Sprint(sent.vkey, sent.head.Size)] = sent.head
			}
			others := 0
			err := life(s.Disk, 3, theirs, func(sent cosigned) {
				others++
				if before, ok := roots[fmt.Sprint(sent.vkey, sent.head.Size)]; ok && before != sent.head {
					t.Fatalf("killed behind %d changes, then %s: one key has cosigned %v and %v", changes, s.Desc, before, sent.head)
				}
			})
			if err != nil {
				t.Fatalf("killed behind %d changes, then %s: %v", changes, s.Desc, err)
			}
			if others == 0 {
				refused++
			}
		}
	}
	if refused == 0 || refused == states {
		t.Errorf("of %d states %d refuse the other history: the test shows nothing", states, refused)
	}
	t.Logf("%d states, %d refuse the other history", states, refused)
}
