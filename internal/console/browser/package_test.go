//go:build browser

package browser

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/oversight/timestamps"
	"graven/internal/sql"
	"graven/internal/testkit/retentiontest"
)

// markup would run a script if it were ever parsed as HTML.
const markup = `</script><img src=x onerror=alert(1)>`

// writePackages writes the audit packages that package.test.js opens, and the log's key.
func writePackages(t testing.TB, dir string) {
	f := retentiontest.New(t, base.Options{})
	commit := func(actor string, build func(tx *vault.Tx)) {
		tx := &vault.Tx{Actor: actor}
		build(tx)
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	f.Class("people", "none", retention.Governance, true)
	for _, put := range [][2]string{{"trades/1", "buy 100"}, {"trades/1", "buy 200"}, {"trades/2", "sell 50"}, {"gone", "soon deleted"}} {
		f.Put(put[0], []byte(put[1]), "", "")
	}
	commit("clerk", func(tx *vault.Tx) { tx.Delete([]byte("gone"), vault.DeleteOptions{}) })
	for _, key := range []string{markup, "javascript:alert(1)", "../../x.html", "=1+1", "fdp.\u202eexe", "\xff\x00"} {
		commit(markup, func(tx *vault.Tx) {
			tx.Put([]byte(key), vault.Bytes([]byte(markup)), vault.PutOptions{Type: "text/html"})
		})
	}
	f.Put("people/ann", bytes.Repeat([]byte("Ann, London\n"), 100_000), "people", "ann") // the page reads it in two chunks
	f.Put("people/bob", []byte("Bob, Paris"), "people", "bob")
	_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "bob", Change: retentiontest.By})
	f.Must(err)
	runSQL(f, `CREATE TABLE "<b>orders" (id int, item text, note text, PRIMARY KEY (id, item));
		INSERT INTO "<b>orders" VALUES (-7, 'ripe pears!', '=A1'), (2, 'figs', NULL)`)
	stampAndRenew(f)
	commit("loader", func(tx *vault.Tx) { // enough for a second part
		for i := range 1000 {
			tx.Put(fmt.Appendf(nil, "bulk/%04d", i), vault.Bytes(fmt.Append(nil, i)), vault.PutOptions{})
		}
	})

	f.Must(os.Mkdir(dir, 0o777))
	f.Must(os.WriteFile(filepath.Join(dir, "log.vkey"), []byte(f.Vault.VKeys()[0]), 0o666))
	for name, prefix := range map[string]string{"whole": "", "trades": "trades/", "trade-1": "trades/1"} {
		folder, err := export.CreateFolder(filepath.Join(dir, name))
		f.Must(err)
		_, err = export.Write(t.Context(), f.Vault, pack.Selection{Prefix: []byte(prefix)}, folder, export.Options{})
		f.Must(err)
		f.Must(folder.Commit())
	}
}

func runSQL(f *retentiontest.Fixture, script string) {
	db, err := sql.Open(sql.Vault{Vault: f.Vault}, sql.Options{Rand: rand.Reader, Now: f.Clock.Now})
	f.Must(err)
	s, err := db.Session("clerk")
	f.Must(err)
	defer s.Close()
	statements, err := sql.Parse(script)
	f.Must(err)
	for _, statement := range statements {
		p, err := s.Prepare(statement, nil)
		f.Must(err)
		_, err = p.Run(f.T.Context(), nil, func([]any) error { return nil })
		f.Must(err)
		f.Must(s.End(f.T.Context()))
	}
}

func stampAndRenew(f *retentiontest.Fixture) {
	ctx, authority := f.T.Context(), tsatest.New(f.Clock.Real)
	server := httptest.NewServer(authority)
	defer server.Close()
	s := timestamps.New(f.Vault, timestamps.Options{Client: server.Client(), Now: f.Clock.Now})
	_, err := s.Set(ctx, stamping.Settings{Authorities: []stamping.Authority{{URL: server.URL, Roots: [][]byte{authority.Root.Raw}}}}, retentiontest.By)
	f.Must(err)
	_, err = s.Stamp(ctx)
	f.Must(err)
	for _, request := range []stamping.RenewRequest{{}, {Hash: stamping.SHA512}} {
		_, err = s.Renew(ctx, request, nil)
		f.Must(err)
	}
}
