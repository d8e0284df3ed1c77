package sql

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

func (k *kit) verifier() *proof.Verifier {
	v, err := proof.NewVerifier(k.vault.VKeys()[0])
	if err != nil {
		k.t.Fatal(err)
	}
	return v
}

// TestProveRows proves ranges of a table, and what they were.
func TestProveRows(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE orders (id int PRIMARY KEY, name text, price numeric(6,2))`)
	for i := range 20 {
		k.must(fmt.Sprintf("INSERT INTO orders VALUES (%d, 'n%d', %d.5)", i*2, i, i))
	}
	then := k.vault.View().Seq()
	k.must(`UPDATE orders SET name = NULL WHERE id = 8; DELETE FROM orders WHERE id = 10; ALTER TABLE orders ADD COLUMN paid boolean DEFAULT false`)
	v := k.verifier()
	for _, x := range []struct{ query, want string }{
		{"SELECT * FROM orders WHERE id = 8", "8 ~ 4.50 f"},
		{"SELECT * FROM orders WHERE id = 7", ""},
		{"SELECT * FROM orders WHERE id BETWEEN 6 AND 12", "6 n3 3.50 f|8 ~ 4.50 f|12 n6 6.50 f"},
		{"SELECT * FROM orders WHERE id > 34", "36 n18 18.50 f|38 n19 19.50 f"},
		{fmt.Sprintf("SELECT * FROM orders AS OF SYSTEM TIME %d WHERE id >= 8 AND id < 12", then), "8 n4 4.50|10 n5 5.50"},
	} {
		file := k.must("SELECT graven_prove($1)", x.query)[0]
		r, err := proven.Verify(v, []byte(file))
		if err != nil {
			t.Errorf("%s: %v", x.query, err)
			continue
		}
		if got := inOneLine(r.Rows); got != x.want || r.Table != "orders" || r.Columns[2].Type != "numeric(6,2)" {
			t.Errorf("%s proves %+v %q, wanted %q", x.query, r.Columns, got, x.want)
		}
	}
	if all, err := proven.Verify(v, []byte(k.must("SELECT graven_prove('SELECT * FROM orders')")[0])); err != nil || len(all.Rows) != 19 {
		t.Errorf("all rows: %v", err)
	}
	for _, query := range []string{"SELECT id FROM orders", "SELECT * FROM orders WHERE name = 'n3'", "SELECT * FROM orders WHERE id IN (2, 4)", "SELECT * FROM orders LIMIT 1", "SELECT * FROM orders, orders AS b", "DELETE FROM orders"} {
		k.fails(sqlstate.FeatureNotSupported, "SELECT graven_prove($1)", query)
	}
	for _, x := range [][2]string{
		{"8)", "8 ~ 4.50 f"}, {"'8')", "8 ~ 4.50 f"}, {"ARRAY[8])", "8 ~ 4.50 f"}, {"10)", ""}, {fmt.Sprint("10, ", then, ")"), "10 n5 5.50"},
	} {
		if r, err := proven.Verify(v, []byte(k.must("SELECT graven_proof('orders', " + x[0])[0])); err != nil || inOneLine(r.Rows) != x[1] {
			t.Errorf("%s: %+v, %v", x[0], r, err)
		}
	}
	k.fails(sqlstate.FeatureNotSupported, "SELECT graven_verify_url('orders', 8)")
	k.db.opts.ProofURL = func(query string) string { return "https://here/?" + query }
	k.wants(fmt.Sprintf(`https://here/?SELECT * FROM orders AS OF SYSTEM TIME %d WHERE id = '8'`, k.vault.View().Seq()), "SELECT graven_verify_url('orders', 8)")
	k.must(fmt.Sprint("SET graven.as_of = '", then, "'")) // the session is proven what it sees
	if r, err := proven.Verify(v, []byte(k.must("SELECT graven_prove('SELECT * FROM orders WHERE id = 8')")[0])); err != nil || inOneLine(r.Rows) != "8 n4 4.50" {
		t.Errorf("in the past: %+v, %v", r, err)
	}
}

func inOneLine(list [][]*string) string {
	var rows []string
	for _, row := range list {
		var parts []string
		for _, p := range row {
			if p == nil {
				parts = append(parts, "~")
			} else {
				parts = append(parts, *p)
			}
		}
		rows = append(rows, strings.Join(parts, " "))
	}
	return strings.Join(rows, "|")
}

func (k *kit) table(name string) *tables.Table {
	r, err := k.reader(false)
	if err != nil {
		k.t.Fatal(err)
	}
	c, err := k.catalogOf(r)
	if err != nil {
		k.t.Fatal(err)
	}
	return c.Tables.Get(name)
}

// TestForgedRows changes a proven answer in every line and byte: nothing of it is believed.
func TestForgedRows(t *testing.T) {
	k := newKit(t)
	k.must(`CREATE TABLE orders (id int PRIMARY KEY, name text); INSERT INTO orders VALUES (1, 'a'), (2, 'b'), (3, 'c'), (4, 'd')`)
	v := k.verifier()
	file := []byte(k.must("SELECT graven_prove('SELECT * FROM orders WHERE id BETWEEN 2 AND 3')")[0])
	if _, err := proven.Verify(v, file); err != nil {
		t.Fatal(err)
	}
	lies := map[string][]byte{}
	for old, new := range map[string]string{
		`row {"id":"2","name":"b"}` + "\n": "", `"name":"b"}`: `"name":"x"}`, `"type":"text"`: `"type":"integer"`, `"name":"name"`: `"name":"nome"`, `"name":"orders"`: `"name":"others"`,
		"row {\"id\":\"2\",\"name\":\"b\"}\nrow {\"id\":\"3\",\"name\":\"c\"}\n": "row {\"id\":\"3\",\"name\":\"c\"}\nrow {\"id\":\"2\",\"name\":\"b\"}\n",
		"row {\"id\":\"3\",\"name\":\"c\"}\n":                                    "row {\"id\":\"3\",\"name\":\"c\"}\nrow {\"id\":\"4\",\"name\":\"d\"}\n",
	} {
		lie := bytes.Replace(file, []byte(old), []byte(new), 1)
		if bytes.Equal(lie, file) {
			t.Fatalf("%q is not in the file", old)
		}
		lies[old+" → "+new] = lie
	}
	for i := range file {
		lie := bytes.Clone(file)
		lie[i] ^= 1 << (i % 8)
		lies[fmt.Sprint("bit of byte ", i)] = lie
		if i%97 == 0 {
			lies[fmt.Sprint("cut at ", i)] = file[:i]
		}
	}
	// Parts of two answers, each of them true.
	k.must(`INSERT INTO orders VALUES (5, 'e')`)
	later := []byte(k.must("SELECT graven_prove('SELECT * FROM orders WHERE id BETWEEN 2 AND 3')")[0])
	at := bytes.Index(file, []byte("\nrows "))
	lies["two moments"] = append(bytes.Clone(file[:at]), later[bytes.Index(later, []byte("\nrows ")):]...)
	// True, and no answer: that no key lies between one and itself.
	r := tables.NewReader(tables.Stored(k.vault.View()), false)
	it, _, err := r.Get(tables.DocKey(tables.TablePrefix, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	table, err1 := r.Text(it)
	schema, err2 := r.View.ProveList(ledger.Query{From: it.Key, To: tables.After(it.Key)})
	rows := proven.RowPrefix(k.table("orders").Number)
	none, err3 := r.View.ProveList(ledger.Query{From: rows, To: rows})
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	lies["a table without rows"] = proven.Make(table, nil, schema, none)
	for what, lie := range lies {
		if r, err := proven.Verify(v, lie); err == nil {
			t.Errorf("%.200s: believed, as %+v", what, r)
		}
	}
	t.Logf("%d lies", len(lies))
}

// TestProveBeforeAndAfter proves a row as a change has made it, and as it was right before, one after the other.
func TestProveBeforeAndAfter(t *testing.T) {
	k := newKit(t)
	v := k.verifier()
	k.must("CREATE TABLE orders (id int PRIMARY KEY, price numeric(8,2)); INSERT INTO orders VALUES (1, 3.20); UPDATE orders SET price = price * 2 WHERE id = 1")
	seq := k.vault.View().Seq()
	for _, x := range []struct {
		seq  uint64
		want string
	}{{seq, "1 6.40"}, {seq - 1, "1 6.40"}, {seq - 2, "1 3.20"}, {seq, "1 6.40"}} { // the change, and its commit behind it
		if r, err := proven.Verify(v, []byte(k.must(fmt.Sprintf("SELECT graven_proof('orders', 1, %d)", x.seq))[0])); err != nil || inOneLine(r.Rows) != x.want {
			t.Errorf("after record %d: %+v, %v; wanted %s", x.seq, r, err, x.want)
		}
	}
}
