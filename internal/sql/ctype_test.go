package sql

import (
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

func (k *kit) chooseLocale(locale string) string {
	return `ALTER DATABASE "` + k.db.opts.Name + `" SET lc_ctype = '` + locale + "';"
}

// newKitInC returns a kit whose catalogue has the locale C, as those of release 0.5.0 and earlier begin.
func newKitInC(t testing.TB) *kit {
	k := newKit(t)
	k.must(k.chooseLocale("C"))
	return k
}

// warnings returns the messages of the notices that some statements give.
func (k *kit) warnings(text string) (messages []string) {
	k.t.Helper()
	k.Notify = func(_ string, n *sqlstate.Error) { messages = append(messages, n.Message) }
	defer func() { k.Notify = nil }()
	k.must(text)
	return messages
}

func (k *kit) storedDocument(key []byte) string {
	k.t.Helper()
	r := tables.NewReader(tables.Stored(k.vault.View()), false)
	it, _, err := r.Get(key)
	if err != nil {
		k.t.Fatal(err)
	}
	text, err := r.Text(it)
	if err != nil {
		k.t.Fatal(err)
	}
	return string(text)
}

func (k *kit) wantsCatalog(want string) {
	k.t.Helper()
	if got := k.storedDocument([]byte(tables.CatalogKey)); got != want {
		k.t.Errorf("the catalogue is %s, expected %s", got, want)
	}
}

const localeFacts = "SELECT upper('müller'), current_setting('lc_ctype'), datctype, datcollate, setting FROM pg_database, pg_settings WHERE name = 'lc_ctype'"

func TestNewCatalogueKnowsAllLetters(t *testing.T) {
	t.Parallel()
	const unicode = "MÜLLER|C.UTF-8|C.UTF-8|C|C.UTF-8"
	k := newKit(t)
	k.wants(unicode, localeFacts)
	k.must("CREATE TABLE t (login text); CREATE UNIQUE INDEX ON t (lower(login)); INSERT INTO t VALUES ('Özil')")
	k.wantsCatalog(`{"v":4,"last":1,"ctype":"unicode-15.0"}`)
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t VALUES ('özil')")

	large, _ := newKit(t).cramped(false) // the first catalogue is that of a reservation
	large.wants(unicode, "BEGIN; CREATE TABLE t AS SELECT generate_series(1, 2000) AS n; ROLLBACK;"+localeFacts)

	old := newKitInC(t)
	old.must("CREATE TABLE t (n int)")
	old.wantsCatalog(`{"v":1,"last":1}`)
	old.reopened(Vault{old.vault}, false).wants("MüLLER|C|C|C|C", localeFacts)
}

// The statements are those of pg_dump --create.
func TestDumpChoosesTheLocale(t *testing.T) {
	t.Parallel()
	const create = "CREATE DATABASE main WITH TEMPLATE = template0 ENCODING = 'UTF8' LOCALE_PROVIDER = libc "
	k := newKit(t)
	k.wants("C", create+"LOCALE = 'C'; SHOW lc_ctype")
	k.wants("C.UTF-8", create+"LC_COLLATE = 'C' LC_CTYPE = 'C.UTF-8'; SHOW lc_ctype")
	for _, text := range []string{
		create + "LOCALE = 'de_DE.UTF-8'", create + "LC_COLLATE = 'de_DE.UTF-8' LC_CTYPE = 'C'", create + "LOCALE = 'C' OWNER = ann",
		"CREATE DATABASE other LOCALE = 'C'", "CREATE DATABASE main",
	} {
		k.fails(sqlstate.FeatureNotSupported, text)
	}
	k.fails(duplicateDatabase, "CREATE TABLE t (n int);"+create+"LOCALE = 'C'")
}

func TestCtypeIsChosenInATransaction(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	const ascii, unicode = "MüLLER|C|C|C|C", "MÜLLER|C.UTF-8|C.UTF-8|C|C.UTF-8"
	k.must("CREATE TABLE t (d date);" + k.chooseLocale("POSIX"))
	k.wantsCatalog(`{"v":1,"last":1}`)
	k.wants(unicode, "BEGIN; SAVEPOINT s;"+k.chooseLocale("C.utf8")+localeFacts)
	k.wants("C.UTF-8", "SHOW lc_ctype")
	k.wants(ascii, "ROLLBACK TO s;"+localeFacts)
	k.wants(ascii, k.chooseLocale("c.utf-8")+"ROLLBACK;"+localeFacts)
	k.wantsCatalog(`{"v":1,"last":1}`)
	k.wants(unicode, "BEGIN;"+k.chooseLocale("C.UTF-8")+"INSERT INTO t VALUES ('infinity'); COMMIT;"+localeFacts)
	k.must("CREATE TABLE u (n int)")
	k.wantsCatalog(`{"v":4,"last":2,"ctype":"unicode-15.0"}`)
	k.wants(ascii, k.chooseLocale("C")+localeFacts)
	k.wantsCatalog(`{"v":4,"last":2}`)
	k.wants(unicode, `ALTER DATABASE "`+k.db.opts.Name+`" RESET lc_ctype;`+localeFacts)

	k.fails(sqlstate.FeatureNotSupported, k.chooseLocale("de_DE.UTF-8"))
	k.fails(sqlstate.NoDatabase, "ALTER DATABASE other SET lc_ctype TO 'C.UTF-8'")
	k.fails(sqlstate.FeatureNotSupported, "ALTER DATABASE other SET timezone TO 'UTC'")
	k.fails(sqlstate.Syntax, "ALTER DATABASE my-shop RESET lc_ctype")
	k.fails("55P02", "SET lc_ctype = 'C.UTF-8'")
}

func TestCtypeReachesOpenSessions(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.must(`CREATE TABLE t (s text DEFAULT upper('ü')); INSERT INTO t VALUES ('Über'); CREATE VIEW v AS SELECT lower(s) FROM t;
		PREPARE q AS SELECT count(*), (SELECT * FROM v LIMIT 1) FROM t WHERE s ILIKE $1`)
	k.wants("0|Über", "EXECUTE q('über')")
	const totals = "SELECT count(*) FROM t WHERE s ILIKE 'über'"
	k.wants("0", totals)
	before := k.must("SHOW graven.position")[0]
	if _, _, err := run(k.session("other"), k.chooseLocale("C.UTF-8")); err != nil {
		t.Fatal(err)
	}
	k.wants("1|über", "EXECUTE q('über')")
	k.wants("1", totals)
	k.wants("Ü", "INSERT INTO t DEFAULT VALUES RETURNING s")
	k.wants("über|über", "SELECT lower(s), v.* FROM t AS OF SYSTEM TIME "+before+", v AS OF SYSTEM TIME "+before)
	k.wants("Über|C", "SET graven.as_of = '"+before+"'; SELECT lower(s), current_setting('lc_ctype') FROM t")
}

const ctypeDefinitions = `CREATE DOMAIN small AS text CHECK (VALUE = lower(VALUE));
	CREATE TABLE t (id int PRIMARY KEY, s text, c text CONSTRAINT is_small CHECK (c = lower(c)), d small, g text GENERATED ALWAYS AS (upper(s)) STORED,
		CHECK (s !~ '^[0-9]+$' AND substring(s, 1, 1) <> '-'));
	CREATE UNIQUE INDEX by_lower ON t (lower(s)); CREATE INDEX by_length ON t (length(s)); CREATE INDEX partial ON t (c) WHERE s ILIKE 'ü%';`

func TestDefinitionsKeepC(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.must(ctypeDefinitions + "INSERT INTO t VALUES (1, 'Ü', 'Ä', 'Ö')")
	const keeps = " keeps the letter case of locale C"
	want := []string{
		`index "by_lower" of table "t"` + keeps, `index "partial" of table "t"` + keeps, `check constraint "is_small" of table "t"` + keeps,
		`generated column "g" of table "t"` + keeps, `check constraint "small_check" of domain "small"` + keeps,
	}
	if got := k.warnings(k.chooseLocale("C.UTF-8")); !slices.Equal(got, want) {
		t.Errorf("the warnings are %q", got)
	}
	k.must("ALTER TABLE t RENAME s TO name; ALTER TABLE t ALTER name TYPE varchar(9), DROP g; ALTER TABLE t RENAME name TO s; INSERT INTO t VALUES (2, 'ü', 'Ä', 'Ö'::small)")
	k.wants("1\n2", "SELECT id FROM t WHERE lower(s) = 'ü' ORDER BY id")
	k.wants("1\n2", "SELECT id FROM t WHERE c = 'Ä' AND s ILIKE 'ü%' ORDER BY id")
	k.wants("", "INSERT INTO t VALUES (3, 'ü') ON CONFLICT (lower(s)) DO NOTHING RETURNING id")
	k.must("INSERT INTO t SELECT i, 'x' || i FROM generate_series(3, 30) i")
	k.wants("30", "SELECT graven_check('t')")
	if doc := k.storedDocument(tables.DocKey(tables.TablePrefix, "t")); strings.Contains(doc, "ctype") {
		t.Errorf("a definition has changed its rule: %s", doc)
	}

	// The advice of the warnings checks the stored rows under the new rule.
	k.fails(sqlstate.CheckViolation, "ALTER TABLE t DROP CONSTRAINT is_small, ADD CONSTRAINT is_small CHECK (c = lower(c))")
	k.fails(sqlstate.CheckViolation, "ALTER DOMAIN small ADD CHECK (VALUE = lower(VALUE))")
	k.fails(sqlstate.UniqueViolation, "CREATE UNIQUE INDEX ON t (lower(s))")
	k.must("CREATE TABLE u (LIKE t INCLUDING ALL); INSERT INTO u VALUES (1, 'Ü')")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO u VALUES (2, 'ü')")
	k.fails(sqlstate.CheckViolation, "INSERT INTO u VALUES (2, 'a', 'Ä')")

	k.db.opts.Rows = 10
	k.wants("1", `SELECT id FROM t WHERE lower(s COLLATE "C") = 'Ü'`)
	k.db.opts.Rows = 0
	k.must("DELETE FROM t WHERE id = 2; CREATE UNIQUE INDEX ON t (lower(s))")
	k.wants("", "INSERT INTO t VALUES (2, 'ü') ON CONFLICT (lower(s)) DO NOTHING RETURNING id")
	k.db.opts.Rows = 10
	k.wants("1", "SELECT id FROM t WHERE lower(s) = 'ü'")
}

func TestDefinitionsKeepUnicode(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	k.must(k.chooseLocale("C.UTF-8") + ctypeDefinitions)
	members := func() int {
		return strings.Count(k.storedDocument(tables.DocKey(tables.TablePrefix, "t")), `"ctype":"unicode-15.0"`)
	}
	if got := k.warnings(k.chooseLocale("C")); len(got) != 5 || members() != 4 {
		t.Errorf("%d parts of the table name their rule, and the warnings are %q", members(), got)
	}
	k.wants("ÄÜ", "INSERT INTO t VALUES (1, 'äÜ') RETURNING g")
	k.fails(sqlstate.UniqueViolation, "INSERT INTO t VALUES (2, 'Äü')")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t (id, c) VALUES (2, 'Ä')")
	k.fails(sqlstate.CheckViolation, "INSERT INTO t (id, d) VALUES (2, 'Ä')")
	k.fails(sqlstate.CheckViolation, "SELECT 'Ä'::small")
	k.wants("1", "SELECT id FROM t WHERE lower(s) = 'äÜ'")
	k.wants("", "SELECT id FROM t WHERE lower(s) = 'äü'")
	k.wants("1", "ALTER TABLE t ALTER g DROP EXPRESSION, ALTER id TYPE numeric; SELECT graven_check('t')")
	if members() != 3 {
		t.Errorf("%d parts name their rule after DROP EXPRESSION, expected 3", members())
	}
}

func TestGeneratedColumnKeepsC(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.must("CREATE TABLE t (s text, old text GENERATED ALWAYS AS (upper(s)) STORED); INSERT INTO t VALUES ('aü');" + k.chooseLocale("C.UTF-8"))
	k.wants("Aü|AÜ\nBä|BÄ", "ALTER TABLE t ADD new text GENERATED ALWAYS AS (upper(s)) STORED; INSERT INTO t VALUES ('bä'); SELECT old, new FROM t ORDER BY s")
}

func TestUnknownCtypeIsRefused(t *testing.T) {
	t.Parallel()
	for _, key := range [][]byte{[]byte(tables.CatalogKey), tables.DocKey(tables.TablePrefix, "t"), tables.DocKey(tables.DomainPrefix, "small")} {
		k := newKit(t)
		k.must(k.chooseLocale("C.UTF-8") + ctypeDefinitions)
		tx := &vault.Tx{}
		tx.In(record.SpaceSQL)
		tx.Put(key, vault.Bytes([]byte(strings.Replace(k.storedDocument(key), "unicode-15.0", "unicode-99.0", 1))), vault.PutOptions{})
		if _, err := k.vault.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		k.reopened(Vault{k.vault}, false).fails(sqlstate.FeatureNotSupported, "SELECT * FROM t")
	}
}

func TestLooseCollationIsRefused(t *testing.T) {
	t.Parallel()
	k := newKitInC(t)
	k.fails(sqlstate.FeatureNotSupported, `CREATE TABLE t (s text COLLATE "C")`)
	k.fails(sqlstate.FeatureNotSupported, `CREATE DOMAIN d AS text COLLATE "C"`)
	k.must(`CREATE TABLE t (s text); CREATE VIEW v AS SELECT s COLLATE "C" FROM t`)
	k.fails(sqlstate.FeatureNotSupported, k.chooseLocale("C.UTF-8"))
	k.must("DROP VIEW v;" + k.chooseLocale("C.UTF-8"))
	for text, refused := range map[string]bool{
		`CREATE TABLE a (s text COLLATE "C")`:                                    true,
		`CREATE TABLE b (s text DEFAULT '' COLLATE "POSIX")`:                     true,
		`CREATE TABLE c AS SELECT s COLLATE "C" FROM t`:                          true,
		`CREATE DOMAIN d AS text COLLATE "C"`:                                    true,
		`ALTER TABLE a0 ALTER s TYPE text COLLATE "C"`:                           true,
		`SELECT lower(s) FROM (SELECT s COLLATE "C" FROM t) q`:                   true,
		`SELECT lower(format('%s', s COLLATE "C")) FROM t`:                       true,
		`DO $$ BEGIN CREATE TABLE e (s text COLLATE "C"); END $$`:                true,
		`SELECT s FROM (SELECT s COLLATE "C" FROM t) q ORDER BY s`:               false,
		`CREATE TABLE f (s text COLLATE "default")`:                              false,
		`CREATE TABLE g (s text CHECK (s COLLATE "C" ~ '^\w+$'))`:                false,
		`CREATE INDEX ON t (s COLLATE "C", lower(s COLLATE "C"))`:                false,
		`SELECT lower(s COLLATE "C") FROM t ORDER BY s COLLATE "C"`:              false,
		`DELETE FROM t WHERE s COLLATE "C" NOT ILIKE 'a' OR s < 'b' COLLATE "C"`: false,
	} {
		_, _, err := run(k.Session, "BEGIN; CREATE TABLE a0 (s text);"+text)
		if (err != nil) != refused || err != nil && !strings.Contains(err.Error(), `COLLATE "C" in the statement`) {
			t.Errorf("%s ends with %v, expected a refusal: %v", text, err, refused)
		}
		k.must("ROLLBACK")
	}
	k.wants(`CREATE INDEX i ON public.t USING btree (lower(s COLLATE "C"))`, `CREATE INDEX i ON t (lower(s COLLATE "C")); SELECT pg_get_indexdef('i'::regclass)`)
}
