package retentiontest

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/testkit/tally"
)

// Every value here is large, so it has a data key and a block of its own.
func TestCompanionsStayWithTheirKey(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	companions := map[string]func(tx *vault.Tx, key string, c vault.Content){
		"custody": func(tx *vault.Tx, key string, c vault.Content) { tx.Append(c, custody.RecordType([]byte(key))) },
		"receipt": func(tx *vault.Tx, key string, c vault.Content) {
			tx.Put([]byte(".graven-lanes/merged/"+key), c, vault.PutOptions{})
		},
		"metadata": func(tx *vault.Tx, key string, c vault.Content) {
			tx.In(record.SpaceObject)
			tx.Put([]byte(key), c, vault.PutOptions{Type: record.TypeObjectMeta})
		},
	}
	scopes := []retention.Scope{{Kind: retention.OfKey, Value: "held"}, {Kind: retention.OfPrefix, Value: "he"}, retention.VersionScope([]byte("held"), 1)}
	for name, add := range companions {
		for i := range 2 * len(scopes) {
			scope, encrypt := scopes[i/2], i%2 == 0
			t.Run(fmt.Sprint(name, " ", scope.Kind, " encrypted ", encrypt), func(t *testing.T) {
				f, ctx := New(t, base.Options{}), t.Context()
				f.Class("short", "1h", retention.Governance, encrypt)
				large := func(text string) vault.Content {
					c, err := f.Vault.StageBytes(ctx, bytes.Repeat([]byte(text), 70_000), "short")
					f.Must(err)
					return c
				}
				for _, key := range []string{"held", "free"} {
					tx := &vault.Tx{Class: "short"}
					tx.Put([]byte(key), large(key), vault.PutOptions{})
					add(tx, key, large(key+"+"))
					_, err := f.Vault.Commit(ctx, tx)
					f.Must(err)
				}
				r, changed := disposal.RetentionOf(f.Vault), func(_ uint64, err error) { f.Must(err) }
				changed(r.SetClass(ctx, retention.Class{Name: "short", Keep: retention.Period{Seconds: 3600}, Mode: retention.Governance, Encrypt: encrypt, Closed: true}, By))
				changed(r.PlaceHold(ctx, "case", scope, By))
				f.Clock.Pass(2 * time.Hour)
				disposesOfOneKey := func(when string) {
					if report, err := r.Dispose(ctx, retention.DisposeRequest{Change: By}); err != nil || len(report.Disposed) != 2 {
						t.Fatalf("%s: %+v, %v; expected one value and its companion to go", when, report, err)
					}
				}
				disposesOfOneKey("under the hold")
				changed(r.ReleaseHold(ctx, "case", nil, By))
				disposesOfOneKey("after the release")
				f.check()
			})
		}
	}
}
