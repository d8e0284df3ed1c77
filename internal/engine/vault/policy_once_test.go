package vault_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestWrittenOnce: what the policy says is written once has one version, and no delete, whoever
// tries, also in the group that puts the policy into force, and after a restart.
func TestWrittenOnce(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	s.Group(vaulttest.Put("final/old", "1", "other", "1"))
	early, err := s.Vault.Encode(vaulttest.Put("final/old", "under the old policy"))
	if err != nil {
		t.Fatal(err)
	}
	doc, number := s.Vault.Policy()
	doc.Once = []string{"final/", "z"}
	change, err := s.Vault.EncodePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	if receipts, err := vaulttest.GroupOf(s.Vault, change, early); receipts[0] == nil || receipts[1] != nil || !errors.Is(err, base.ErrDenied) {
		t.Errorf("a request that was judged by the old policy: %v, %v", receipts, err)
	}
	for range 2 {
		for name, c := range map[string]struct {
			tx   *vault.Tx
			fine bool
		}{
			"a new key":                      {vaulttest.Put(fmt.Sprint("final/", s.Vault.View().Size()), "1"), true},
			"another place":                  {vaulttest.Put("other", "2"), true},
			"a beginning of the beginning":   {vaulttest.Put("final", "2"), true},
			"a key from before":              {vaulttest.Put("final/old", "2"), false},
			"the same value again":           {vaulttest.Put("final/old", "1"), false},
			"a delete":                       {vaulttest.Del("final/old"), false},
			"a delete of what is not there":  {vaulttest.Del("final/never"), false},
			"one of several":                 {vaulttest.Put("a", "1", "final/old", "2"), false},
			"a delete with the last of them": {vaulttest.Del("zebra"), false},
		} {
			_, err := vaulttest.CommitGroup(s.Vault, c.tx)
			if (err == nil) != c.fine || err != nil && !errors.Is(err, base.ErrDenied) {
				t.Errorf("%s: %v", name, err)
			}
		}
		s.Close()
		s.Reopen()
	}
	first := vaulttest.Put("zebra", "1")
	first.ID = "once"
	receipt := s.Group(first)[0]
	again := vaulttest.Put("zebra", "1")
	again.ID = "once"
	if r := s.Group(again)[0]; !r.Replayed || r.Seq != receipt.Seq {
		t.Errorf("a retry is answered with %+v", r)
	}
	if _, err := vaulttest.CommitGroup(s.Vault, vaulttest.Put("zebra", "1")); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), fmt.Sprint("record ", receipt.Seq)) {
		t.Errorf("a second version: %v", err)
	}
	tables := &vault.Tx{Actor: "script"}
	tables.In(record.SpaceSystem)
	tables.Put([]byte("final/old"), vault.Bytes([]byte("1")), vault.PutOptions{})
	s.Group(tables) // keys of other spaces are not users'
	s.Group(tables)
	s.Close()
	if r := vaulttest.CheckAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestCheckFindsASecondVersion writes one past the policy.
func TestCheckFindsASecondVersion(t *testing.T) {
	for _, tx := range []*vault.Tx{vaulttest.Put("final/a", "2"), vaulttest.Del("final/a")} {
		mem := fsx.NewMem()
		s := vaulttest.NewScript(t, mem, vaulttest.Small)
		s.Group(vaulttest.Put("final/a", "1"))
		if _, err := s.SetPolicy(func(p *record.Policy) { p.Once = []string{""} }); err != nil {
			t.Fatal(err)
		}
		open := *s.Vault.Ledger().Tip.Policy // a committer that has forgotten it
		open.Once = nil
		view, l := s.Vault.View(), s.Vault.Ledger()
		l.Tip.Policy = &open
		l.Current.Store(l.ViewAt(&l.Tip, view.CommitText(), ledger.SignedCheckpoint{Head: view.Head(), Note: view.Note()}))
		s.Group(tx)
		s.Close()
		if found := fmt.Sprint(vaulttest.CheckAll(t, mem, true).Findings); !strings.Contains(found, "policy 1 did not allow it") {
			t.Errorf("check finds %v", found)
		}
	}
}

// TestNotices: where nobody may write without a key, a server may still say how it keeps the vault, if the
// policy has reads recorded, and nothing else.
func TestNotices(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	doc, number := s.Vault.Policy()
	doc.Refuse = true
	notice := func(ops ...string) *vault.Tx {
		tx := &vault.Tx{}
		for _, key := range ops {
			tx.In(record.SpaceSystem)
			tx.Put([]byte(key), vault.Bytes([]byte("x")), vault.PutOptions{})
		}
		return tx
	}
	for _, reads := range []string{"", "strict"} {
		doc.Reads = reads
		change, err := s.Vault.EncodePolicy(doc, number)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := vaulttest.GroupOf(s.Vault, change); err != nil {
			t.Fatal(err)
		}
		number++
		deletes, named := &vault.Tx{}, notice("apart")
		deletes.In(record.SpaceSystem)
		deletes.Delete([]byte("reads"), vault.DeleteOptions{})
		named.Actor = "mallory"
		for name, c := range map[string]struct {
			tx   *vault.Tx
			fine bool
		}{
			"the read ledger's checkpoint": {notice("reads"), reads != ""},
			"how the process is kept":      {notice("apart"), reads != ""},
			"a grant":                      {notice("grant/token"), false},
			"both":                         {notice("reads", "apart"), false},
			"a user's key of that name":    {vaulttest.Put("reads", "x"), false},
			"a delete":                     {deletes, false},
			"by somebody":                  {named, false},
		} {
			if _, err := vaulttest.CommitGroup(s.Vault, c.tx); (err == nil) != c.fine || err != nil && !errors.Is(err, base.ErrDenied) {
				t.Errorf("reads %q, %s: %v", reads, name, err)
			}
		}
	}
	s.Close()
}
