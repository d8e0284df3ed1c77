package retentiontest

// A writer keeps more than the recorded rule demands where a hold was probably meant to cover it.

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/vaulttest"
)

// The spellings of one name.
const typed, mac, mixed = "J\u00e4ger-M\u00fcller", "Ja\u0308ger-Mu\u0308ller", "J\u00e4ger-Mu\u0308ller"

// putAlone gives each key a data key of its own.
func (f *Fixture) putAlone(keys ...string) {
	for _, key := range keys {
		f.Put(key, []byte(key), "papers", fmt.Sprintf("%x", key))
	}
}

func TestRulesKeepEverySpelling(t *testing.T) {
	t.Parallel()
	for _, named := range []string{typed, mac} {
		for _, rule := range []string{"hold", "extension"} {
			f, ctx := New(t, base.Options{}), t.Context()
			f.Class("papers", "1h", retention.Governance, true)
			keeps := map[string]bool{"c/Jager-Muller/1": false, "c/" + strings.ToLower(typed) + "/1": false, "k/" + mixed + "x": false}
			for _, name := range []string{typed, mac, mixed} {
				keeps["c/"+name+"/1"], keeps["k/"+name] = true, true
			}
			for key := range keeps {
				f.putAlone(key)
			}
			for _, s := range []retention.Scope{{Kind: retention.OfPrefix, Value: "c/" + named + "/"}, {Kind: retention.OfKey, Value: "k/" + named}} {
				if rule == "hold" {
					f.recorded(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", s, By))
				} else {
					f.recorded(retentionadmin.New(f.Vault).Extend(ctx, s, f.Clock.Now().Add(day), By))
				}
			}
			later := "c/Ja\u0308ger-M\u00fcller/\xff"
			f.putAlone(later)
			keeps[later] = true
			f.Clock.Pass(2 * time.Hour)
			f.expiryLeaves(keeps)
			f.Must(vaulttest.ReachesAsScan(f.Vault.View()))
			if f.Clock.Pass(day); rule == "hold" {
				f.release("case")
			}
			for key := range keeps {
				keeps[key] = false
			}
			f.expiryLeaves(keeps)
			f.check()
		}
	}
}

func TestAnEventStartsOnlyItsOwnSpelling(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.recorded(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "papers", Keep: retention.Period{Seconds: 60}, Mode: retention.Compliance, Encrypt: true, FromEvent: true}, By))
	f.putAlone(typed+"/1", mac+"/1")
	f.recorded(retentionadmin.New(f.Vault).Event(ctx, retention.Scope{Kind: retention.OfPrefix, Value: typed + "/"}, By))
	f.Clock.Pass(time.Hour)
	f.expiryLeaves(map[string]bool{typed + "/1": false, mac + "/1": true})
}

func TestAWriteWarnsOfClearTextThatNoDisposalFrees(t *testing.T) {
	t.Parallel()
	f := New(t, base.Options{})
	f.Class("brief", "1h", retention.Compliance, false)
	f.recorded(retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Class: "brief", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "b/"}}, By))
	warned := map[string]bool{}
	for _, keys := range [][]string{{"b/alone"}, {"b/mixed", "other"}} {
		tx := &vault.Tx{}
		for _, key := range keys {
			tx.Put([]byte(key), vault.Bytes([]byte(key)), vault.PutOptions{})
		}
		r, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
		warned[keys[0]] = strings.Contains(strings.Join(r.Warnings, "\n"), "no disposal destroys them")
	}
	f.recorded(retentionadmin.New(f.Vault).SetClass(t.Context(), retention.Class{Name: "brief", Keep: retention.Period{Seconds: 3600}, Mode: retention.Compliance, Closed: true}, By))
	f.Clock.Pass(day)
	_, err := disposal.RetentionOf(f.Vault).Dispose(t.Context(), retention.DisposeRequest{Change: By})
	f.Must(err)
	for key, said := range warned {
		if _, err := Get(f.Vault.View(), key); (err == nil) != said || said != (key == "b/mixed") {
			t.Errorf("%s: the write warned: %v; after the disposal a read gives %v", key, said, err)
		}
	}
}

// putDated writes the metadata of files with their modification times.
func (f *Fixture) putDated(key string, times map[string]time.Time) {
	text := `{"format":"graven/tree","v":1}` + "\n"
	for name, modified := range times {
		text += fmt.Sprintf(`{"name":%q,"type":"file","mode":"0600","mtime":%q}`+"\n", name, modified.Format(time.RFC3339Nano))
	}
	tx := &vault.Tx{Class: "papers"}
	tx.Put([]byte(key), vault.Bytes([]byte(text)), vault.PutOptions{Type: retain.FileMetaType})
	_, err := f.Vault.Commit(f.T.Context(), tx)
	f.Must(err)
}

var year2020 = retention.Dates{From: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), Before: time.Date(2021, 1, 1, 0, 0, 0, 0, time.UTC)}

func TestADatedHoldKeepsAFileByItsOwnDate(t *testing.T) {
	t.Parallel()
	f, ctx := New(t, base.Options{}), t.Context()
	f.Class("papers", "1h", retention.Governance, true)
	f.putAlone("d/first", "d/last", "d/early", "d/late", "d/undated", "e/first")
	times := map[string]time.Time{"first": year2020.From, "last": year2020.Before.Add(-1), "early": year2020.From.Add(-1), "late": year2020.Before}
	f.putDated("d/.graven-meta.00000001", times)
	f.putDated("e/.graven-meta.00000001", times)
	f.putDated("d/.graven-meta.00000002", map[string]time.Time{"first": f.Clock.Now()}) // a touch does not free it
	f.recorded(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfPrefix, Value: "d/"}.During(year2020), By))
	f.Clock.Pass(2 * time.Hour)
	for range 2 { // the first shred must leave the metadata on which the second relies
		f.expiryLeaves(map[string]bool{"d/first": true, "d/last": true, "d/early": false, "d/late": false, "d/undated": false, "e/first": false})
	}
	f.Must(vaulttest.ReachesAsScan(f.Vault.View()))
	f.release("case")
	f.expiryLeaves(map[string]bool{"d/first": false, "d/last": false})
	f.check()
}

// Earlier releases have shredded such values, so their logs must stay valid. A shred that is under way must notice a
// rule or a date that arrives meanwhile.
func TestOnlyAWriterKeepsWhatWasMeant(t *testing.T) {
	t.Parallel()
	prefix := func(name string) retention.Scope { return retention.Scope{Kind: retention.OfPrefix, Value: name} }
	for name, keep := range map[string]func(f *Fixture){
		"a hold": func(f *Fixture) { f.hold("case", retention.OfPrefix, typed) },
		"an extension": func(f *Fixture) {
			f.recorded(retentionadmin.New(f.Vault).Extend(t.Context(), prefix(typed), f.Clock.Now().Add(day), By))
		},
		"a date": func(f *Fixture) { f.putDated(".graven-meta.00000001", map[string]time.Time{mac: year2020.From}) },
	} {
		f := New(t, base.Options{})
		f.Class("papers", "none", retention.Governance, true)
		f.putAlone(mac)
		f.recorded(retentionadmin.New(f.Vault).Extend(t.Context(), prefix("other"), f.Clock.Now().Add(day), By))
		f.recorded(retentionadmin.New(f.Vault).PlaceHold(t.Context(), "dates", prefix("").During(year2020), By))
		log := func() retain.VaultLog { return f.Vault.View().Facts().(retain.VaultLog) }
		tx := f.shredOf(mac, log())
		classes, err := retain.ReadClasses(log())
		f.Must(err)
		verdict, err := classes.JudgeAhead(t.Context(), log(), tx)
		f.Must(err)
		_, err = classes.Judge(log(), &tx)
		f.Must(err)
		keep(f)
		if _, err := verdict.Follow(log()); !errors.Is(err, retain.ErrOutdated) {
			t.Errorf("after %s, the verdict gives %v", name, err)
		}
		classes, err = retain.ReadClasses(log())
		f.Must(err)
		if _, err := classes.Judge(log(), &tx); !errors.Is(err, retention.ErrRetained) {
			t.Errorf("after %s, a new shred gives %v", name, err)
		}
		tx.New = false
		if _, err := classes.Judge(log(), &tx); err != nil {
			t.Errorf("after %s, a recorded shred gives %v", name, err)
		}
	}
}

// shredOf returns the new transaction that shreds the data key of a key's value.
func (f *Fixture) shredOf(key string, log retain.Log) retain.Tx {
	shown, err := retentionadmin.New(f.Vault).Show(f.T.Context(), []byte(key))
	f.Must(err)
	prefix := retain.MarkerPrefix + shown[0].DataKey
	marker, err := log.FirstFact(prefix, prefix)
	f.Must(err)
	note := []byte(`{"v":1}`)
	return retain.Tx{Class: "main", DefaultClass: "main", New: true, Time: f.Clock.Now(), Value: func(int) ([]byte, error) { return note, nil }, Ops: []record.Op{
		{Kind: record.OpPut, Space: record.SpaceSystem, Key: []byte(retain.ErasureKey), Size: uint64(len(note))},
		{Kind: record.OpPut, Space: record.SpaceSystem, Key: []byte(retain.ShredPrefix + shown[0].DataKey)},
		{Kind: record.OpDelete, Space: record.SpaceSystem, Key: []byte(marker.Key)},
	}}
}
