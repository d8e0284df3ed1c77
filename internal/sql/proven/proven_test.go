package proven_test

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/sql/proven"
	"graven/internal/storage/fsx"
)

// ledger is a vault whose holder writes into the space of SQL what he likes.
type forgedVault struct {
	*testing.T
	vault *vault.Vault
}

func newLedger(t *testing.T) *forgedVault {
	store, err := store.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return &forgedVault{t, v}
}

// verify writes a table's document and rows, by key, and verifies a proof of those between two keys.
func (l *forgedVault) verify(table string, rows [][2]string, from, to string) (*proven.Rows, error) {
	l.Helper()
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	key := proven.TableKey("t")
	tx.Put(key, vault.Bytes([]byte(table)), vault.PutOptions{})
	var texts [][]byte
	for _, r := range rows {
		tx.Put([]byte(r[0]), vault.Bytes([]byte(r[1])), vault.PutOptions{})
		texts = append(texts, []byte(r[1]))
	}
	if _, err := l.vault.Commit(l.Context(), tx); err != nil {
		l.Fatal(err)
	}
	w := l.vault.View().In(record.SpaceSQL)
	schema, err1 := prove.List(w, ledger.Query{From: key, To: proven.After(key)})
	list, err2 := prove.List(w, ledger.Query{From: []byte(from), To: []byte(to)})
	v, err3 := proof.NewVerifier(l.vault.VKeys()[0])
	if err := errors.Join(err1, err2, err3); err != nil {
		l.Fatal(err)
	}
	return proven.Verify(v, proven.Make([]byte(table), texts, schema, list))
}

const (
	id    = `{"column":1,"name":"id","member":"id","type":"integer","notNull":true}`
	owed  = `{"column":2,"name":"owed","member":"owed","type":"text"}`
	paid  = `{"column":2,"name":"owed","member":"paid","type":"text"}`
	whole = `{"table":7,"name":"t","columns":[` + id + `,` + owed + `],"primary":[1],"last":2,"members":["id","owed","paid"]}`
)

// TestOneReading: a document that two readers could understand differently is refused, though the log has it.
func TestOneReading(t *testing.T) {
	row := func(text string) [][2]string { return [][2]string{{"a7 a0 a1 ", text}} }
	good := `{"id":"1","owed":"5","paid":"0"}`
	if r, err := newLedger(t).verify(whole, row(good), "a7 a0 ", "a7 a0!"); err != nil || *r.Rows[0][1] != "5" {
		t.Fatalf("%+v, %v", r, err)
	}
	other := `[` + id + `,` + paid + `]`
	for what, x := range map[string][2]string{
		"columns in other letters":      {strings.TrimSuffix(whole, "}") + `,"COLUMNS":` + other + `}`, good},
		"two lists of columns":          {strings.TrimSuffix(whole, "}") + `,"columns":` + other + `}`, good},
		"a member in other letters":     {strings.Replace(whole, `"member":"owed"`, `"member":"owed","Member":"paid"`, 1), good},
		"a name that is spelled longer": {strings.Replace(whole, `"name":"owed"`, `"name":"\u006fwed"`, 1), good},
		"two columns of one number":     {strings.Replace(whole, `"column":2`, `"column":1`, 1), good},
		"two columns of one name":       {strings.Replace(whole, `"name":"owed"`, `"name":"id"`, 1), good},
		"an array in the primary key":   {strings.Replace(whole, `"primary":[`, `"primary":[[],`, 1), good},
		"white space":                   {strings.Replace(whole, `,"primary"`, `, "primary"`, 1), good},
		"a row with two values":         {whole, `{"id":"1","owed":"5","owed":"0"}`},
		"a value that is no text":       {whole, `{"id":"1","owed":5}`},
		"something behind the row":      {whole, good + " "},
	} {
		if r, err := newLedger(t).verify(x[0], row(x[1]), "a7 a0 ", "a7 a0!"); !errors.Is(err, proven.ErrRows) {
			t.Errorf("%s: %+v, %v", what, r, err)
		}
	}
	later := strings.TrimSuffix(whole, "}") + `,"rules":{"of":["a","later",true,null]}}`
	if _, err := newLedger(t).verify(later, row(good), "a7 a0 ", "a7 a0!"); err != nil {
		t.Errorf("what a later program adds: %v", err)
	}
}

// TestRowUnderItsKey: a row whose values belong under another key is refused.
func TestRowUnderItsKey(t *testing.T) {
	for _, text := range []string{`{"id":"1","owed":"5"}`, `{"owed":"5"}`, `{"id":"two"}`} {
		if r, err := newLedger(t).verify(whole, [][2]string{{"a7 a0 a2 ", text}}, "a7 a0 ", "a7 a0!"); !errors.Is(err, proven.ErrRows) {
			t.Errorf("%s under the key 2: %+v, %v", text, r, err)
		}
	}
}

// TestRangeInWords: a range is told in values, of all types that keys may have.
func TestRangeInWords(t *testing.T) {
	for _, x := range []struct{ typ, from, to, want string }{
		{"integer", "", "", ""},
		{"integer", "b42 ", "b42!", "id = 42"},
		{"integer", "Y57 ", "a5 ", "id >= -42 AND id < 5"},
		{"integer", "a1!", "a5!", "id > 1 AND id <= 5"},
		{"numeric(8,2)", "nZ7.874~ ", "pa2.125 ", "id >= -12.5 AND id < 12.5"},
		{"numeric(8,2)", "pZ8.5 ", "pa3.1 ", "id >= 0.05 AND id < 100"},
		{"double precision", "bff0000000000000 ", "", "id >= 1"},
		{"character varying(9)", "'a!`b' ", "", "id >= 'a b'''"},
		{"timestamp(3) with time zone", "2026-01-02T03:04:05.25 ", "", "id >= '2026-01-02 03:04:05.25+00'"},
		{"timestamp without time zone", "2026-01-02T03:04:05 ", "", "id >= '2026-01-02 03:04:05'"},
		{"date", "2026-01-02 ", "", "id >= '2026-01-02'"},
		{"bytea", "00ff ", "", `id >= '\x00ff'`},
		{"boolean", "t ", "", "id >= 't'"},
		{"text", "'ab", "'ac", `the key >= "'ab" AND the key < "'ac"`},
		{"integer", "nonsense ", "", `the key >= "nonsense "`},
	} {
		to := "a7 a0!"
		if x.to != "" {
			to = "a7 a0 " + x.to
		}
		r, err := newLedger(t).verify(strings.Replace(whole, "integer", x.typ, 1), nil, "a7 a0 "+x.from, to)
		if err != nil || r.Between != x.want {
			t.Errorf("%s from %q to %q: %+v, %v, wanted %s", x.typ, x.from, x.to, r, err, x.want)
		}
		if err == nil && time.Since(r.Time) > time.Hour {
			t.Errorf("committed at %v", r.Time)
		}
	}
	named := strings.Replace(whole, `"name":"id"`, `"name":"id >= 0 AND x"`, 1)
	if r, err := newLedger(t).verify(named, nil, "a7 a0 b42 ", "a7 a0!"); err != nil || r.Between != `"id >= 0 AND x" >= 42` {
		t.Errorf("%+v, %v", r, err)
	}
}
