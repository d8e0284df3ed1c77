package sql_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"graven/internal/sql"
	"graven/internal/testkit/tally"
)

// client runs one of PostgreSQL's client programs, and returns what it prints.
func client(t *testing.T, program, input string, args ...string) string {
	t.Helper()
	c := exec.CommandContext(t.Context(), program, args...)
	c.Stdin = strings.NewReader(input)
	c.Env = append(os.Environ(), "PGTZ=UTC")
	var complaints strings.Builder
	c.Stderr = &complaints
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, args, err, complaints.String())
	}
	return string(out)
}

func psql(t *testing.T, database, script string) string {
	t.Helper()
	return client(t, "psql", script, "-X", "-q", "-A", "-v", "ON_ERROR_STOP=1", database)
}

// incidental matches the lines of a dump that depend on the server or the run.
var incidental = regexp.MustCompile(`(?m)^(--.*|\\(un)?restrict .*|)\n`)

func dump(t *testing.T, database string) string {
	t.Helper()
	return incidental.ReplaceAllString(client(t, "pg_dump", "", "--no-owner", "-d", database), "")
}

func compareLines(t *testing.T, what, ours, theirs string) {
	t.Helper()
	if ours == theirs {
		return
	}
	missing := func(text, from string) (lines string) {
		for line := range strings.Lines(text) {
			if !strings.Contains("\n"+from, "\n"+line) {
				lines += "    " + line
			}
		}
		return lines
	}
	t.Errorf("%s differs\n  only Graven:\n%s  only PostgreSQL:\n%s", what, missing(ours, theirs), missing(theirs, ours))
}

func script(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestCatalogs creates every kind of object in Graven and in PostgreSQL, and compares what psql and pg_dump show.
func TestCatalogs(t *testing.T) {
	tally.FromCI(t)
	cluster := "host=" + sql.StartPostgres(t) + " user=postgres dbname="
	psql(t, cluster+"postgres", "CREATE ROLE admin SUPERUSER LOGIN; CREATE DATABASE main OWNER admin; CREATE DATABASE restored")
	ours, theirs := served(t), cluster+"main user=admin"
	psql(t, ours, script(t, "catalog-schema.sql"))
	psql(t, theirs, script(t, "catalog-schema.sql"))

	questions := strings.Split(strings.TrimSpace(script(t, "catalog-questions.sql")), "\n")
	all := "SET graven.list_history = off; BEGIN;\n" + strings.Join(questions, "\n;ROLLBACK;\n\\echo ====\nBEGIN;\n")
	ourAnswers, theirAnswers := strings.Split(psql(t, ours, all), "===="), strings.Split(psql(t, theirs, all), "====")
	for i, question := range questions {
		compareLines(t, question, ourAnswers[i], theirAnswers[i])
	}
	compareLines(t, "the dump", dump(t, ours), dump(t, theirs))

	checks := "BEGIN;" + script(t, "catalog-checks.sql") +
		"SELECT conname, pg_get_constraintdef(oid), pg_get_constraintdef(oid, true) FROM pg_constraint WHERE conrelid = 'spelled'::regclass ORDER BY 1; ROLLBACK"
	compareLines(t, "the spelling of expressions", psql(t, ours, checks), psql(t, theirs, checks))

	// Graven shows the query of a view as it was typed, so views are compared by what they return.
	psql(t, ours, `SET search_path = books, public;
		CREATE VIEW public.totals (who, total) AS SELECT a.name, sum(e.amount) FROM public.accounts a JOIN entries e ON e.account = a.id GROUP BY a.id;
		CREATE VIEW active AS SELECT id, 'debit'::side AS side FROM entries WHERE state = 'open'::state AND EXISTS (SELECT 1 FROM totals);
		COMMENT ON COLUMN active.side IS 'Always the same'`)
	const views = `SELECT * FROM totals; SELECT *, col_description('books.active'::regclass, 2) FROM books.active`
	for _, target := range []string{cluster + "restored", served(t)} {
		psql(t, target, dump(t, ours))
		compareLines(t, "what the restored views return", psql(t, ours, views), psql(t, target, views))
		psql(t, target, "DROP VIEW books.active; DROP VIEW totals")
		compareLines(t, "the dump of the restored dump", dump(t, target), dump(t, theirs))
	}
}
