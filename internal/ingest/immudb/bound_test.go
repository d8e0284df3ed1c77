package immudb

import (
	"context"
	"errors"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/ingest"
	"graven/internal/maintenance/filing"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql"
	"graven/internal/testkit/retentiontest"
)

// expiredKeys commits to a vault, and reads every value as erased.
type expiredKeys struct {
	Keys
	vault  *vault.Vault
	cursor Write
}

func (k *expiredKeys) Refresh(context.Context) error { return nil }
func (k *expiredKeys) Any([]byte) (bool, error)      { return false, nil }

func (k *expiredKeys) Seq([]byte, uint64) (uint64, error) { return 1, nil }

func (k *expiredKeys) Read([]byte) ([]byte, uint64, error) {
	if k.cursor.Key == nil {
		return nil, 0, nil
	}
	return nil, 1, &ErasedError{k.cursor.Type, retention.ErrErased}
}

func (k *expiredKeys) Commit(ctx context.Context, writes []Write) (uint64, error) {
	if k.cursor.Key != nil && writes[0].If == unchangedSince(0) {
		return 0, base.ErrConflict
	}
	tx := &vault.Tx{}
	for _, k.cursor = range writes {
		tx.Put(k.cursor.Key, vault.Bytes(k.cursor.Value), vault.PutOptions{Type: k.cursor.Type})
	}
	_, err := k.vault.Commit(ctx, tx)
	return 1, err
}

func TestImportUnderBindings(t *testing.T) {
	t.Parallel()
	f, ctx := retentiontest.New(t, base.Options{}), t.Context()
	f.Class("people", "0s", retention.Governance, true)
	for _, b := range []retention.Binding{
		{Class: "people", Scope: retention.Scope{Kind: retention.OfTable, Value: "t"}, SubjectColumn: "who"},
		{Class: "people", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "in/"}, SubjectSegment: 3},
	} {
		_, err := retentionadmin.New(f.Vault).Bind(ctx, b, retentiontest.By)
		f.Must(err)
	}
	db, err := ingest.Local(sql.Vault{Vault: f.Vault}, "main", "")
	f.Must(err)
	defer db.Close()
	keys, warned := &expiredKeys{vault: f.Vault}, ""
	db.Warn = func(text string) { warned += text }
	r := &run{Options: Options{Keys: keys, Tables: db, Prefix: "in/"}, source: &Source{}, report: &Report{Entries: Counts{}}}
	f.Must(r.resume(ctx))
	r.tables.catalog.Tables[1] = &table{"t", map[uint32]column{1: {"id", "BOOLEAN", 1}, 2: {"who", "VARCHAR", 0}}, []uint32{1}}
	_, err = db.Commit(ctx, r.tables.catalog.changesFrom(r.tables.surveyed))
	f.Must(err)
	r.tables.surveyed = r.tables.catalog
	write := func(key, value string) *transaction {
		return &transaction{Header: header{ID: r.next(), Count: 1}, hash: Hash{0, 7}, Entries: []entry{testEntry([]byte(key), []byte(value))}}
	}
	const one, two, three = "\x00\x00\x00\x01", "\x00\x00\x00\x02", "\x00\x00\x00\x03"
	row, id := string([]byte{spaceSQL})+kindRow+one+one+"\x00\x00\x00\x00\x80\x01", two+one+one+"\x01"
	for _, err := range []error{r.tables.checkSubjects(write(row, id)), r.keys.survey(write("\x00short", "\x00"))} {
		if !errors.Is(err, base.ErrDenied) {
			t.Errorf("a value without a subject: %v", err)
		}
	}
	f.Must(r.commitPart(ctx, write(row, id+two+three+"ada")))
	_, err = retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "ada", Change: retentiontest.By}) // the row stays in its table
	f.Must(err)
	f.Must(r.commitPart(ctx, write(row, id+two+three+"bob")))
	rows, err := db.Rows(ctx, `SELECT who || (SELECT count(*) FROM graven_immudb_history WHERE document::text LIKE '%"value":"%') FROM t`)
	if f.Must(err); len(rows) != 1 || *rows[0][0] != "bob0" || !strings.Contains(warned, "newer version") {
		t.Errorf("the row is missing or in the evidence, or there is no warning: %d rows, %q", len(rows), warned)
	}
	f.Must(r.commitPart(ctx, write("\x00a/ada", "\x01"+one+one+"\x00target")))
	r.at = nil
	if f.Must(r.resume(ctx)); r.next() != 4 || r.at.Hash != (Hash{0, 7}) || strings.Contains(string(keys.cursor.Value), `"value":"`) {
		t.Errorf("resumes at %+v after %s", r.at, keys.cursor.Value)
	}
	if want := cursorType + ";v1=3.1.1.0007" + strings.Repeat("0", 60); keys.cursor.Type != want {
		t.Errorf("the cursor has the type %q, expected %q", keys.cursor.Type, want)
	}
	if f.Must(r.commitPart(ctx, write("\x00a/ada", "\x00again"))); !strings.Contains(warned, `erased key "in/a/ada"`) {
		t.Errorf("the warnings after a new version of an erased key: %q", warned)
	}
}

func TestCursorMustNotExpire(t *testing.T) {
	t.Parallel()
	w := &tableWriter{bindings: filing.Of(&retention.Overview{
		Classes:  []retention.Class{{Name: "brief", Encrypt: true, Keep: retention.Period{Seconds: 1}}},
		Bindings: []retention.Binding{{Class: "brief", Scope: retention.Scope{Kind: retention.OfPrefix}}},
	})}
	for space, want := range map[byte]error{spaceKeys: nil, spaceSQL: base.ErrDenied} {
		if err := w.checkSubjects(&transaction{Entries: []entry{testEntry([]byte{space, 'k'}, nil)}}); !errors.Is(err, want) {
			t.Errorf("an entry in space %d: %v, expected %v", space, err, want)
		}
	}
}
