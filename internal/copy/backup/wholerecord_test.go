package backup_test

import (
	"maps"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// Each value is large, so it has a block of its own.
func TestALaterHoldLocksTheWholeRecord(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	f.Class("main", "none", retention.Governance, false)
	put := func(space byte, key, text, mediaType string) {
		c, err := f.Vault.StageBytes(t.Context(), []byte(text+strings.Repeat(" ", 300_000)), "")
		f.Must(err)
		tx := &vault.Tx{}
		tx.In(space)
		tx.Put([]byte(key), c, vault.PutOptions{Type: mediaType})
		_, err = f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	put(record.SpaceUser, "file", "held", "")
	put(record.SpaceUser, "other", "free", "")
	put(record.SpaceUser, ".graven-meta.00000001", `{"name":"file","type":"file"}`, "application/vnd.graven.tree+jsonl")
	put(record.SpaceTags, "file@1", `{"v":1}`, "application/json")
	placed, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfKey, Value: "file"}, retentiontest.By)
	f.Must(err)
	for _, since := range []uint64{0, placed} {
		keeps, whole, err := backup.KeepsOf(t.Context(), f.Vault.View(), f.Clock.Now(), since)
		f.Must(err)
		held := 0
		for _, keep := range keeps {
			if keep.Hold {
				held++
			}
		}
		if held != 3 || whole != (since == 0) {
			t.Errorf("since record %d: %v, from the whole log: %v", since, keeps, whole)
		}
	}
}

func TestALaterRoundLocksWhatAHoldWasMeantToKeep(t *testing.T) {
	t.Parallel()
	f := retentiontest.New(t, base.Options{})
	f.Class("main", "none", retention.Governance, false)
	for _, key := range []string{"Ja\u0308ger/offer", "old", "other"} {
		f.Put(key, []byte(key+strings.Repeat(" ", 300_000)), "", "")
	}
	hold := func(s retention.Scope) uint64 {
		seq, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", s, retentiontest.By)
		f.Must(err)
		return seq
	}
	locksSince := func(since uint64, want int) {
		t.Helper()
		keeps, whole, err := backup.KeepsOf(t.Context(), f.Vault.View(), f.Clock.Now(), since)
		f.Must(err)
		maps.DeleteFunc(keeps, func(_ string, keep backupwire.Keep) bool { return !keep.Hold })
		if len(keeps) != want || whole {
			t.Errorf("since record %d: %v, from the whole log: %v", since, keeps, whole)
		}
	}
	locksSince(hold(retention.Scope{Kind: retention.OfPrefix, Value: "J\u00e4ger/"}), 1)
	locksSince(hold(retention.Scope{Kind: retention.OfPrefix, Value: "o"}.During(retention.Dates{Before: f.Clock.Now().AddDate(-1, 0, 0)})), 0)
	tx := &vault.Tx{}
	tx.Put([]byte(".graven-meta.00000001"), vault.Bytes([]byte(`{"name":"old","type":"file","mtime":"2020-03-31T12:00:00Z"}`)), vault.PutOptions{Type: "application/vnd.graven.tree+jsonl"})
	r, err := f.Vault.Commit(t.Context(), tx)
	f.Must(err)
	locksSince(r.Seq, 2) // the file and its metadata
}
