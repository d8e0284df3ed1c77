package backup_test

import (
	"fmt"
	"maps"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestANewHoldAddsWhatTheWholeLogGives(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scope retention.Scope
		whole bool
	}{
		{retention.Scope{Kind: retention.OfPrefix, Value: "people/"}, false},
		{retention.Scope{Kind: retention.OfDataSubject, Value: "ann"}, false},
		{retention.Scope{Kind: retention.OfTable, Value: "orders"}, false},
		{retention.Scope{Kind: retention.OfClass, Value: "people"}, true},
	} {
		f := retentiontest.New(t, base.Options{})
		endBlocks := func() { f.Must(f.Vault.SealBlocks(t.Context(), []string{"main", "people"})) }
		f.Class("people", "none", retention.Governance, true)
		f.Put("people/ann/before the binding", []byte("0"), "", "")
		endBlocks()
		_, err := retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{
			Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "people/"}, SubjectSegment: 2,
		}, retentiontest.By)
		f.Must(err)
		for i, key := range []string{"people/ann/1", "people/bob/1", "other", "people/ann/1"} {
			f.Put(key, fmt.Append(nil, i+1), "", "")
			endBlocks()
		}
		f.Put("elsewhere", []byte("5"), "people", "ann")
		endBlocks()
		rows := &vault.Tx{}
		rows.In(record.SpaceSQL)
		rows.Put(retain.DefinitionKey("orders"), vault.Bytes([]byte(`{"name":"orders","table":12}`)), vault.PutOptions{})
		rows.Put(append(retain.TableKeys(12), "a0 1"...), vault.Bytes([]byte("{}")), vault.PutOptions{})
		_, err = f.Vault.Commit(t.Context(), rows)
		f.Must(err)
		endBlocks()
		keepsSince := func(since uint64) (map[string]backupwire.Keep, bool) {
			keeps, whole, err := backup.KeepsOf(t.Context(), f.Vault.View(), f.Clock.Now(), since)
			f.Must(err)
			return keeps, whole
		}
		before, _ := keepsSince(0)
		since := f.Vault.View().Size()
		_, err = retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", c.scope, retentiontest.By)
		f.Must(err)
		added, whole := keepsSince(since)
		got := maps.Clone(before)
		for group, keep := range added {
			got[group] = got[group].Add(keep)
		}
		if want, _ := keepsSince(0); !maps.Equal(got, want) || maps.Equal(before, want) || whole != c.whole {
			t.Errorf("a hold on %v gives %v, from the whole log: %v; expected %v", c.scope, got, whole, want)
		}
	}
}

// A lock until the upper limit would keep a copy of what may be erased.
func TestAnUpperLimitLocksNothing(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	keepsOf := func(keep retention.Period) (all backupwire.Keep) {
		f.SetClass(retention.Class{Name: "activity", Mode: retention.Governance, Keep: keep, DeleteAfter: retention.Period{Months: 12}})
		f.Put("event", []byte("login"), "activity", "")
		keeps, _, err := backup.KeepsOf(t.Context(), f.Vault.View(), f.Clock.Now(), 0)
		f.Must(err)
		for _, k := range keeps {
			all = all.Add(k)
		}
		return all
	}
	if all := keepsOf(retention.Period{}); all.Hold || !all.Governance.IsZero() {
		t.Errorf("a limit alone gives %+v", all)
	}
	if days := keepsOf(retention.Period{Seconds: 30 * 86400}).Governance.Sub(f.Clock.Now()).Hours() / 24; days < 29 || days > 31 {
		t.Errorf("a minimum of 30 days gives a lock for %v days", days)
	}
}
