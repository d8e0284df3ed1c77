package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/scrub"
	"graven/internal/testkit/vaulttest"
)

const noCopyAdmitted = "no copy of it is admitted"

// uncopiedMove returns a request that is valid, except that it has no copy of its only survivor. A commit would add the
// copy, so the vault is scripted, and a test hands the request to the committer itself.
func uncopiedMove(t *testing.T) (f *fixture, move *vault.Request, survivor record.ID) {
	f = roomy(t, 16).pruneDaily()
	c := retention.Class{Name: "pruned", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 86400}}
	f.SetClass(c)
	f.put("key", []byte("old"), "pruned", "")
	f.put("key", []byte("new"), "pruned", "")
	f.Must(f.Vault.SealBlocks(ctx, []string{"pruned"}))
	f.Clock.Pass(2 * day)
	f.Must(f.Store.Close())

	o := f.options()
	o.Scripted = true
	s, err := store.Open(ctx, f.host(), o, scrub.New)
	f.Must(err)
	f.use(s)
	survivor = record.IDOf([]byte("new"))
	move, err = f.Vault.Encode(f.forged("pruned", 0, func(d *retain.Disposal) { d.Moved = retain.MovedOf(survivor) }))
	f.Must(err)
	return f, move, survivor
}

func TestCommitterRefusesAMoveWithoutItsCopy(t *testing.T) {
	f, move, _ := uncopiedMove(t)
	if _, err := vaulttest.GroupOf(f.Vault, move); !strings.Contains(fmt.Sprint(err), noCopyAdmitted) {
		t.Errorf("the move gives %v, expected that it lacks a copy", err)
	}
}

// The committer takes the block of another value for the copy.
func TestCheckFindsAMoveWithoutItsCopy(t *testing.T) {
	f, move, survivor := uncopiedMove(t)
	other, err := f.Vault.StageFor(ctx, bytes.NewReader(make([]byte, 300_000)), "pruned")
	f.Must(err)
	move.Contents = append(move.Contents, other.Mislabeled(survivor, 3))
	f.Must(move.TakeContents())
	_, err = vaulttest.GroupOf(f.Vault, move)
	f.Must(err)
	f.Must(f.Store.Close())
	if found := vaulttest.CheckAll(t, f.Disk, true).Findings; !strings.Contains(fmt.Sprint(found), noCopyAdmitted) {
		t.Errorf("the check finds %v, expected that the move lacks a copy", found)
	}
}

func TestEverySurvivorNeedsACopyInItsClass(t *testing.T) {
	var survivors []retain.Survivor
	for i := range byte(3) {
		survivors = append(survivors, retain.Survivor{Class: "main", ID: record.ID{i}})
	}
	for _, missing := range survivors {
		copies := map[retain.Survivor]bool{}
		for _, s := range survivors {
			if s == missing {
				s.Class = "other"
			}
			copies[s] = true
		}
		if err := retain.JudgeCopies(survivors, copies); !errors.As(err, new(*retain.Breach)) {
			t.Errorf("without a copy of %v, the move gives %v, expected a breach", missing.ID, err)
		}
	}
}
