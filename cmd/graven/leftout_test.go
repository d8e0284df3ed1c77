package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// TestRefusalsPointToIngest requires a way forward for an application with stored code or text search.
func TestRefusalsPointToIngest(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	mustRun(t, store, "sql", "CREATE TABLE notes (body text)")
	const trigger = "TRIGGER t AFTER INSERT ON notes FOR EACH ROW EXECUTE FUNCTION f()"
	quotedCommand := regexp.MustCompile("`graven ([^`]+)`")
	advised := map[string]bool{}
	for feature, statements := range map[string][]string{
		"stored code": {
			"CREATE " + trigger, "CREATE OR REPLACE " + trigger, "CREATE CONSTRAINT " + trigger, "DO $$ BEGIN CREATE " + trigger + "; END $$",
			"CREATE EVENT TRIGGER t ON ddl_command_start EXECUTE FUNCTION f()", "ALTER TRIGGER t ON notes RENAME TO u", "DROP TRIGGER t ON notes",
			"ALTER TABLE notes ENABLE ALWAYS TRIGGER t", "ALTER TABLE notes DISABLE TRIGGER t", "COMMENT ON TRIGGER t ON notes IS 'x'",
			"CREATE OR REPLACE FUNCTION f() RETURNS trigger AS $$ BEGIN RETURN NEW; END $$ LANGUAGE plpgsql", "ALTER FUNCTION f() RENAME TO g", "DROP FUNCTION f()",
			"CREATE PROCEDURE p() LANGUAGE sql AS 'SELECT 1'", "CALL p()", "DROP ROUTINE p()", "CREATE RULE r AS ON DELETE TO notes DO NOTHING",
			"CREATE AGGREGATE a(int) (sfunc = f, stype = int)", "CREATE OPERATOR + (function = f)", "CREATE CAST (int AS text) WITH FUNCTION f",
			"CREATE LANGUAGE plperl", "CREATE EXTENSION plpython3u", "DO LANGUAGE plperl $$ 1 $$",
		},
		"text search": {
			"CREATE TABLE found (words tsvector)", "ALTER TABLE notes ADD words pg_catalog.tsvector[]", "SELECT 'a'::tsquery", "SELECT tsquery 'a'",
			"SELECT to_tsvector('a')", "SELECT * FROM pg_catalog.websearch_to_tsquery('a')", "SELECT * FROM ts_debug('a')", "SELECT ts_rank('a', 'b')",
			"CREATE INDEX ON notes USING gin (to_tsvector('english', body))", "CREATE INDEX ON notes USING gin (to_tsvector('english'::regconfig, body))",
			"SELECT body @@ 'a' FROM notes", "SELECT 'a' @@@ 'a'", "SELECT * FROM notes WHERE body @@ plainto_tsquery('a')",
			"CREATE TEXT SEARCH CONFIGURATION c (COPY = english)", "ALTER TEXT SEARCH DICTIONARY d (language = german)", "DROP TEXT SEARCH CONFIGURATION c",
			"CREATE EXTENSION unaccent",
		},
	} {
		for _, statement := range statements {
			code, _, stderr := runWords(t, "sql", "--store", store, statement)
			if code == cli.ExitOK || !strings.Contains(stderr, "needs "+feature+", keep it on PostgreSQL and record its changes with `graven ingest postgres://") {
				t.Errorf("%s: exit code %d, expected a refusal that points to the ingest:\n%s", statement, code, stderr)
			}
			for _, match := range quotedCommand.FindAllStringSubmatch(stderr, -1) {
				advised[match[1]] = true
			}
		}
	}
	for command := range advised {
		words := strings.Fields(command)
		if words[0] == "ingest" { // Its address is a placeholder, so only the command and its flags can be checked.
			words = append(words, "--help")
		}
		if code, stdout, stderr := runWords(t, words...); code != cli.ExitOK || !strings.Contains(stdout, "--publication") {
			t.Errorf("graven %s: exit code %d, expected the help of the ingest:\n%s%s", command, code, stdout, stderr)
		}
	}
}
