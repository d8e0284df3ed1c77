package graven

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/fsx"
	"graven/record"
)

// TestWrittenOnce: what the policy says is written once has one version, and no delete, whoever
// tries, also in the group that puts the policy into force, and after a restart.
func TestWrittenOnce(t *testing.T) {
	mem := fsx.NewMem()
	s := newScript(t, mem, small)
	s.group(put("final/old", "1", "other", "1"))
	early, err := s.vault.encode(put("final/old", "under the old policy"))
	if err != nil {
		t.Fatal(err)
	}
	doc, number := s.vault.Policy()
	doc.Once = []string{"final/", "z"}
	change, err := s.vault.encodePolicy(doc, number)
	if err != nil {
		t.Fatal(err)
	}
	if receipts, err := groupOf(s.vault, change, early); receipts[0] == nil || receipts[1] != nil || !errors.Is(err, ErrDenied) {
		t.Errorf("a request that was judged by the old policy: %v, %v", receipts, err)
	}
	for range 2 {
		for name, c := range map[string]struct {
			tx   *Tx
			fine bool
		}{
			"a new key":                      {put(fmt.Sprint("final/", s.vault.View().Size()), "1"), true},
			"another place":                  {put("other", "2"), true},
			"a beginning of the beginning":   {put("final", "2"), true},
			"a key from before":              {put("final/old", "2"), false},
			"the same value again":           {put("final/old", "1"), false},
			"a delete":                       {del("final/old"), false},
			"a delete of what is not there":  {del("final/never"), false},
			"one of several":                 {put("a", "1", "final/old", "2"), false},
			"a delete with the last of them": {del("zebra"), false},
		} {
			_, err := commitGroup(s.vault, c.tx)
			if (err == nil) != c.fine || err != nil && !errors.Is(err, ErrDenied) {
				t.Errorf("%s: %v", name, err)
			}
		}
		s.close()
		s.reopen()
	}
	first := put("zebra", "1")
	first.ID = "once"
	receipt := s.group(first)[0]
	again := put("zebra", "1")
	again.ID = "once"
	if r := s.group(again)[0]; !r.Replayed || r.Seq != receipt.Seq {
		t.Errorf("a retry is answered with %+v", r)
	}
	if _, err := commitGroup(s.vault, put("zebra", "1")); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), fmt.Sprint("record ", receipt.Seq)) {
		t.Errorf("a second version: %v", err)
	}
	tables := &Tx{Actor: "script"}
	tables.In(record.SpaceSystem)
	tables.Put([]byte("final/old"), Bytes([]byte("1")), PutOptions{})
	s.group(tables) // keys of other spaces are not users'
	s.group(tables)
	s.close()
	if r := checkAll(t, mem, false); len(r.Findings) > 0 {
		t.Errorf("check finds %v", r.Findings)
	}
}

// TestCheckFindsASecondVersion writes one past the policy.
func TestCheckFindsASecondVersion(t *testing.T) {
	for _, tx := range []*Tx{put("final/a", "2"), del("final/a")} {
		mem := fsx.NewMem()
		s := newScript(t, mem, small)
		s.group(put("final/a", "1"))
		if _, err := s.setPolicy(func(p *record.Policy) { p.Once = []string{""} }); err != nil {
			t.Fatal(err)
		}
		open := *s.vault.ledger.tip.policy // a committer that has forgotten it
		open.Once = nil
		view := *s.vault.View()
		view.policy, s.vault.ledger.tip.policy = &open, &open
		s.vault.ledger.view.Store(&view)
		s.group(tx)
		s.close()
		if found := fmt.Sprint(checkAll(t, mem, true).Findings); !strings.Contains(found, "policy 1 did not allow it") {
			t.Errorf("check finds %v", found)
		}
	}
}

// TestNotices: where nobody may write without a key, a server may still say how it keeps the vault, if the
// policy has reads recorded, and nothing else.
func TestNotices(t *testing.T) {
	s := newScript(t, fsx.NewMem(), small)
	doc, number := s.vault.Policy()
	doc.Refuse = true
	notice := func(ops ...string) *Tx {
		tx := &Tx{}
		for _, key := range ops {
			tx.In(record.SpaceSystem)
			tx.Put([]byte(key), Bytes([]byte("x")), PutOptions{})
		}
		return tx
	}
	for _, reads := range []string{"", "strict"} {
		doc.Reads = reads
		change, err := s.vault.encodePolicy(doc, number)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := groupOf(s.vault, change); err != nil {
			t.Fatal(err)
		}
		number++
		deletes, named := &Tx{}, notice("apart")
		deletes.In(record.SpaceSystem)
		deletes.Delete([]byte("reads"), DeleteOptions{})
		named.Actor = "mallory"
		for name, c := range map[string]struct {
			tx   *Tx
			fine bool
		}{
			"the read ledger's checkpoint": {notice("reads"), reads != ""},
			"how the process is kept":      {notice("apart"), reads != ""},
			"a grant":                      {notice("grant/token"), false},
			"both":                         {notice("reads", "apart"), false},
			"a user's key of that name":    {put("reads", "x"), false},
			"a delete":                     {deletes, false},
			"by somebody":                  {named, false},
		} {
			if _, err := commitGroup(s.vault, c.tx); (err == nil) != c.fine || err != nil && !errors.Is(err, ErrDenied) {
				t.Errorf("reads %q, %s: %v", reads, name, err)
			}
		}
	}
	s.close()
}
