package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func storedKeyOf(t *testing.T, line []byte) []byte {
	t.Helper()
	op, err := record.ParseOp(line)
	if err != nil {
		t.Fatal(err)
	}
	return op.StoredKey()
}

// Each line of a wide transaction is found without hashing the others, however their lengths and spellings vary.
func TestOpLineAlone(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	defer s.Close()
	rng := rand.New(rand.NewPCG(1, 2))
	for round, spread := range []int{1, 1, 20, 300, 300} {
		tx := &vault.Tx{}
		for i := range 30 + rng.IntN(70) {
			odd := []string{"a", `"`, ",", "\xff", "\n", "é"}[rng.IntN(6)]
			key := fmt.Appendf(nil, "%d/%d%s", round, i, strings.Repeat(odd, 1+rng.IntN(spread)))
			if spread > 1 && rng.IntN(4) == 0 {
				tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
			} else {
				tx.Put(key, vault.Bytes([]byte("the same")), vault.PutOptions{})
			}
		}
		seq := s.Group(tx)[0].Seq
		view := s.Vault.View()
		lines, err := view.OpLines(seq)
		if err != nil {
			t.Fatal(err)
		}
		reader := view.OpLineReader()
		for i, want := range lines {
			key, digest := storedKeyOf(t, want), record.OpDigest(want)
			got, alone, estimated, err := view.ColdOpLine(key, seq, digest)
			if err != nil || !alone || !bytes.Equal(got, want) {
				t.Fatalf("round %d, op %d: %q, alone: %v, %v; expected %q", round, i, got, alone, err, want)
			}
			if spread == 1 && !estimated {
				t.Errorf("round %d, op %d: all lines were read, although their lengths are similar", round, i)
			}
			if got, err = reader.Line(key, seq, digest); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("round %d, op %d, in order: %q, %v; expected %q", round, i, got, err, want)
			}
		}
	}
}

// A damaged line is reported with its file, and is found again once the file is intact.
func TestOpLineDamaged(t *testing.T) {
	disk := fsx.NewMem()
	s := vaulttest.NewScript(t, disk, nil)
	defer s.Close()
	seq := s.Group(vaulttest.Wide("w", 40))[0].Seq
	s.Settle()
	view := s.Vault.View()
	lines, err := view.OpLines(seq)
	if err != nil {
		t.Fatal(err)
	}
	const file = "vaults/main/blocks/open/log-00000000.blk"
	want := lines[17]
	key, digest, start := storedKeyOf(t, want), record.OpDigest(want), bytes.Index(vaulttest.ReadAll(disk, file), want)
	for i := range want {
		vaulttest.Overwrite(t, disk, file, int64(start+i), []byte{"\n#"[i%2]})
		got, err := view.OpLine(key, seq, digest)
		if got != nil || !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), path.Base(file)) {
			t.Fatalf("byte %d is damaged: %q, %v", i, got, err)
		}
		vaulttest.Overwrite(t, disk, file, int64(start), want)
		if got, err = view.OpLine(key, seq, digest); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("byte %d is intact again: %q, %v", i, got, err)
		}
	}
}

// The value that a write replaces is found in a wide transaction, whatever a proof has left in the cache.
func TestPredecessorInWideTransaction(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	defer s.Close()
	seq := s.Group(vaulttest.Wide("w", 20))[0].Seq
	view := s.Vault.View()
	lines, err := view.OpLines(seq)
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range lines {
		key := storedKeyOf(t, line)
		if i%3 == 1 {
			if _, _, _, err := view.ColdOpLine(key, seq, record.OpDigest(line)); err != nil {
				t.Fatal(err)
			}
		}
		was, err := view.Predecessors(view.Size()).Of(&record.Op{Kind: record.OpDelete, Space: key[0], Key: key[1:]})
		if err != nil || was.Seq != seq || was.Op.Value != record.IDOf(fmt.Appendf(nil, "value %d of w", i)) {
			t.Errorf("op %d: %+v, %v", i, was, err)
		}
	}
}
