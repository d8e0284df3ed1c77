package main

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

func TestDiffText(t *testing.T) {
	t.Parallel()
	s := newAuditedStore(t)
	s.put("", "binary", "a\x00", "gone", "bye\n", "text", "same\nold\n")
	s.put("", "binary", "\xff", "gone", "-", "new", "no newline", "text", "same\n\tnew \x1b[2J\u009b\u202e\r\n")
	wantText(t, s.ask("diff", "--from", "2", "--text"), `~ binary
    binary value (2 bytes before, 1 byte after)
- gone
--- a/gone
+++ /dev/null
@@ -1,1 +0,0 @@
-bye
+ new
--- /dev/null
+++ b/new
@@ -0,0 +1,1 @@
+no newline
\ No newline at end of file
~ text
--- a/text
+++ b/text
@@ -1,2 +1,2 @@
 same
-old
+	new \x1b[2J\u009b\u202e\r
`)
	wantParts(t, s.ask("diff", "--from", "2", "--text", "-o", "json"), `"not_compared":"binary value`, `+\tnew \u001b[2J\u009b\u202e\r\n"`)
	wantText(t, s.ask("diff", "--from", "2"), "~ binary\n- gone\n+ new\n~ text\n")
}

func TestSQLChangesAreDecoded(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newAuditedStore(t)
	s.sql("CREATE TABLE orders (id int PRIMARY KEY, price numeric(8,2), note text UNIQUE)")
	inserted := s.sql("INSERT INTO orders VALUES (7, 1, 'x'), (8, 2, NULL)")
	updated := s.sql("UPDATE orders SET price = 5, note = E'y\\n' WHERE id = 7")
	s.sql(`CREATE TABLE "Lines" (o int, item text, PRIMARY KEY (o, item))`)
	s.sql(`BEGIN; DELETE FROM orders WHERE id = 8; INSERT INTO "Lines" VALUES (-7, 'it''s a b'); COMMIT`)
	again := s.sql("INSERT INTO orders VALUES (8, 3, NULL)")
	s.sql("ALTER TABLE orders RENAME TO sales")
	s.sql("INSERT INTO sales SELECT i, 0, i::text FROM generate_series(100, 299) i") // its ops are stored outside the record
	s.sql(`DROP TABLE "Lines"`)

	wantText(t, strings.Join(s.column("summary", "log", "--kind", "tx", "--from", "0"), "\n"), `CREATE TABLE orders
INSERT orders (id=7), and 1 more
UPDATE orders (id=7)
CREATE TABLE "Lines"
DELETE orders (id=8), and 1 more, also in "Lines"
INSERT orders (id=8)
RENAME TABLE orders TO sales
INSERT sales (id=100), and 199 more
DROP TABLE "Lines"`)
	wantText(t, strings.Join(s.column("summary", "log", "--table", "Lines"), "\n"), `DROP TABLE "Lines"
INSERT "Lines" (o=-7, item='it''s a b'), and 1 more, also in orders
CREATE TABLE "Lines"`)

	shown := s.ask("show", updated)
	wantParts(t, shown, `UPDATE orders (id=7)
          id = 7
        - price = 1.00
        + price = 5.00
        - note = 'x'
        + note = 'y\n'
hidden  `)
	if strings.Contains(shown, "space:73") {
		t.Errorf("index entries are listed:\n%s", shown)
	}
	wantParts(t, s.ask("show", updated, "--all"), "put space:73:", "delete space:73:")
	wantParts(t, s.ask("show", updated, "-o", "json"), `{"record":`+s.ask("show", updated, "--raw")+`,"leaf"`,
		`"before":{"id":"7","note":"x","price":"1.00"}`, `"primary_key":{"id":"7"},"table":"orders"`)
	if got := s.column("primary_key", "show", inserted); !slices.Equal(got, []string{"id=7", "id=8"}) {
		t.Errorf("show -o csv: primary keys %q", got)
	}

	wantText(t, s.ask("diff", "--from", inserted, "--to", again), `+ SQL TABLE "Lines"
+ SQL "Lines" (o=-7, item='it''s a b')
~ SQL orders (id=7)
~ SQL orders (id=8)
`)
	wantText(t, s.ask("diff", "--from", again, "--table", "Lines"), "- SQL TABLE \"Lines\"\n- SQL \"Lines\" (o=-7, item='it''s a b')\n")
	wantParts(t, s.ask("diff", "--from", again), "~ SQL TABLE orders TO sales\n+ SQL sales (id=100)\n")
	wantParts(t, s.ask("diff", "--from", inserted, "--to", updated, "--text"), " id = 7\n-price = 1.00\n-note = 'x'\n+price = 5.00\n+note = 'y\\n'\n")
	if got := s.ask("diff", "--from", "0", "-o", "json"); strings.Contains(got, `"sql":`) {
		t.Errorf("JSON without --sql has changes made in SQL:\n%s", got)
	}
	wantParts(t, s.ask("diff", "--from", "0", "--to", inserted, "-o", "json", "--sql"), `"sql":{"action":"create","object":"table","table":"orders"}`)
	wantText(t, s.ask("diff", "some/prefix", "--from", "0"), "")
}
