package export

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/testkit/retentiontest"
)

func (f *fixture) bindAnother() {
	f.Class("other", "none", retention.Governance, true)
	f.bind("other", retention.OfPrefix, "other-customer/")
}

func TestPackageWithholdsBindingsThatItDoesNotNeed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.bindAnother()
	f.putTyped("plain/a.PDF", "")
	f.put("plain/a €.2024", "v")
	f.put("letters/ü", "v")
	f.put("extension/a.eml", "v")
	f.put("007", "v")
	f.commit(func(tx *vault.Tx) {
		tx.Actor = "4711"
		putIn(tx, record.SpaceUser, "actor", "v", "")
	})
	f.commit(func(tx *vault.Tx) {
		putIn(tx, record.SpaceUser, "reason", "v", "")
		tx.Append(vault.Bytes([]byte("why")), record.TypeReason)
	})
	f.sql(`CREATE TABLE plain (id int PRIMARY KEY, n numeric); INSERT INTO plain VALUES (1, 0);
		CREATE TABLE refund (id int PRIMARY KEY, n numeric); INSERT INTO refund VALUES (1, 1), (2, -1);
		CREATE TABLE header ("2024" int)`)
	table := func(name string) pack.Selection { return pack.Selection{Tables: []string{name}} }
	for _, s := range []pack.Selection{prefix("plain/"), table("plain")} {
		m, r := f.export(s, 0)
		for name := range m {
			if r.Version != 1 || strings.Contains(m.text(name), "other-customer") {
				t.Fatalf("%v has version %d, and %s is\n%s", s, r.Version, name, m.text(name))
			}
		}
	}
	for _, s := range []pack.Selection{prefix("letters/"), prefix("extension/"), prefix("007"), prefix("actor"), prefix("reason"), table("refund"), table("header")} {
		if _, r := f.export(s, 0); r.Version != 4 {
			t.Errorf("%v has version %d, which would show it differently", s, r.Version)
		}
	}
}

func TestErasuresInVersion1(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.bindAnother()
	f.Class("people", "none", retention.Governance, true)
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "plans", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, retentiontest.By)
	f.Must(err)
	f.Put("shredded", []byte("v"), "people", "ann")
	f.shred("ann")
	f.Put("moved/draft", bytes.Repeat([]byte("draft"), 40<<10), "plans", "")
	f.Put("moved/roof", []byte("the final roof"), "plans", "")
	f.delete("moved/draft")
	f.Clock.Pass(time.Hour)
	_, err = disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: retentiontest.By})
	f.Must(err)
	f.Lose(func() { f.Put("lost", []byte("v"), "people", "bob") })
	f.WriteOff()
	for key, version := range map[string]int{"shredded": 1, "moved/": 4, "lost": 4} {
		if _, r := f.export(prefix(key), 0); r.Version != version {
			t.Errorf("%s has version %d, expected %d", key, r.Version, version)
		}
	}
}
