package e2e_test

//lint:file-ignore SA1019 This file tests that the deprecated API keeps working.

import (
	"bytes"
	"errors"
	"testing"

	"graven"
	"graven/record"
)

func TestDeprecatedFoundingMakesTheSameVault(t *testing.T) {
	t.Parallel()
	first, _ := publicVault(t)
	second, _ := publicVault(t)
	founding, err := first.Draft(graven.CreateOptions{Vault: "shared"})
	if err != nil {
		t.Fatal(err)
	}
	if name, err := founding.Name(); name != "shared" || err != nil {
		t.Fatalf("the name is %q, %v", name, err)
	}
	for _, s := range []*graven.Store{first, second} {
		if err := s.Plant(founding); err != nil {
			t.Fatal(err)
		}
		again, size, err := s.Founded(t.Context(), "shared")
		if err != nil || size != 2 || !bytes.Equal(again.Lines, founding.Lines) {
			t.Fatalf("Founded returns size %d, %v", size, err)
		}
	}
	if err := first.Plant(founding); !errors.Is(err, graven.ErrVaultExists) {
		t.Errorf("planting twice: %v", err)
	}

	aside, err := first.Retire("shared")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := first.Vault(t.Context(), "shared"); !errors.Is(err, graven.ErrNoVault) {
		t.Errorf("opening a retired vault: %v", err)
	}
	if err := first.Reinstate("shared", aside); err != nil {
		t.Fatal(err)
	}
	v, err := first.Vault(t.Context(), "shared")
	if err != nil {
		t.Fatal(err)
	}
	if id, err := founding.Vault(); err != nil || id != v.ID() {
		t.Errorf("the vault is %v, expected %v (%v)", v.ID(), id, err)
	}
}

func TestDeprecatedReadsForReplicas(t *testing.T) {
	t.Parallel()
	_, v := publicVault(t)
	receipt, err := v.Commit(t.Context(), putTx("key", graven.PutOptions{}))
	if err != nil {
		t.Fatal(err)
	}
	lines, err := v.Lines(receipt.Seq)
	if err != nil || bytes.Count(lines, []byte("\n")) != 2 || !bytes.Contains(lines, receipt.Commit) {
		t.Errorf("Lines returns %q, %v", lines, err)
	}
	values, err := v.Artifacts([]record.ID{graven.Bytes([]byte("value")).ID()})
	if err != nil || len(values) != 1 || string(values[0]) != "value" {
		t.Errorf("Artifacts returns %q, %v", values, err)
	}
	if head, err := v.OpenCheckpoint(v.Head()); err != nil || head.Size != receipt.Size {
		t.Errorf("Head is %v, %v", head, err)
	}
}
