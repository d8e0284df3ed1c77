package restoring

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
)

func TestAdmit(t *testing.T) {
	plain, signed := backup.Info{Vault: "v", ID: "1", Size: 8}, backup.Info{Vault: "v", ID: "1", Size: 8, Keys: true}
	removedAt := func(id string, seq uint64) *KeyBackup {
		return &KeyBackup{Vaults: []keybackup.Vault{{ID: id, Removed: seq}}}
	}
	for name, c := range map[string]struct {
		run      Run
		storedAs string
		info     backup.Info
		named    bool
		want     error
	}{
		"no keys":                     {info: plain, want: ErrNoKeys},
		"only the ledger":             {run: Run{LedgerOnly: true}, info: plain},
		"signing keys in plain files": {info: signed},
		"saved keys that are left":    {run: Run{HasKeys: true}, info: signed, want: ErrNoKeys},
		"a mirror":                    {storedAs: "copy", info: plain},
		"a key backup":                {run: Run{Keys: removedAt("1", 0)}, info: plain},
		"removed directly after":      {run: Run{Keys: removedAt("1", 8)}, info: plain, want: ErrRemoved},
		"removed, but named":          {run: Run{Keys: removedAt("1", 8)}, info: plain, named: true},
		"removed in a test copy":      {run: Run{Keys: removedAt("1", 7)}, info: plain},
		"another vault is removed":    {run: Run{Keys: removedAt("2", 8)}, info: plain},
	} {
		if err := c.run.Admit(t.Context(), cmp.Or(c.storedAs, "v"), c.info, c.named); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, expected %v", name, err, c.want)
		}
	}
}

func TestAdmitReadsTheNoteOfARemoval(t *testing.T) {
	run := Run{Source: t.TempDir(), List: backupset.List{"main", "v"}, LedgerOnly: true}
	if err := os.Mkdir(filepath.Join(run.Source, backupset.Others), 0o700); err != nil {
		t.Fatal(err)
	}
	for note, want := range map[backupset.Removal]error{{ID: "1", Seq: 8}: ErrRemoved, {ID: "1"}: ErrRemoved, {ID: "1", Seq: 7}: nil, {ID: "2", Seq: 8}: nil} {
		err := os.WriteFile(filepath.Join(run.Source, backupset.RemovalPrefix+"v"), note.Text(), 0o600)
		if err = cmp.Or(err, run.Admit(t.Context(), "v", backup.Info{Vault: "v", ID: "1", Size: 8}, false)); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, expected %v", note, err, want)
		}
	}
}
