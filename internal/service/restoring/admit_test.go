package restoring

import (
	"cmp"
	"errors"
	"testing"

	"graven"
	"graven/internal/service/keybackup"
)

func TestAdmit(t *testing.T) {
	plain, signed := graven.BackupInfo{Vault: "v", ID: "1", Size: 8}, graven.BackupInfo{Vault: "v", ID: "1", Size: 8, Keys: true}
	removedAt := func(id string, seq uint64) *KeyBackup {
		return &KeyBackup{Vaults: []keybackup.Vault{{ID: id, Removed: seq}}}
	}
	for name, c := range map[string]struct {
		run      Run
		storedAs string
		info     graven.BackupInfo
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
