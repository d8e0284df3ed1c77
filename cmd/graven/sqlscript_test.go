package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/sqlcmd"
	"graven/internal/testkit/tally"
)

// wantRun checks the exit code of a command, and that its output, followed by what it says, has each of the texts.
func (s scratchStore) wantRun(in string, words []string, code int, texts ...string) {
	s.t.Helper()
	got, stdout, stderr := s.run(strings.NewReader(in), words...)
	for _, text := range append(texts, "") {
		if got != code || !strings.Contains(stdout+stderr, text) {
			s.t.Errorf("graven %q with %.200q: exit code %d, expected %d and %q in:\n%s%s", words, in, got, code, text, stdout, stderr)
			return
		}
	}
}

func saveFile(t *testing.T, name, text string) string {
	t.Helper()
	name = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestSQLCopy(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	s.ok("", "sql", "CREATE TABLE t (id int PRIMARY KEY, name text)")
	const rows = "id,name\n1,é\n2,\"a\n\\.\nb\"\n3,\n"
	for form, text := range map[string]string{"plain": rows, "mark": "\uFEFF" + rows} {
		s.wantRun(text, []string{"sql", "TRUNCATE t; COPY t FROM STDIN (FORMAT csv, HEADER match)"}, cli.ExitOK, "COPY 3")
		if got := s.ok("", "sql", "COPY t TO STDOUT CSV HEADER"); got != rows {
			t.Errorf("%s: the rows come back as %q", form, got)
		}
	}
	binary := s.ok("", "sql", "COPY t TO STDOUT BINARY")
	s.wantRun(binary, []string{"sql", "TRUNCATE t; COPY t FROM STDIN BINARY"}, cli.ExitOK, "COPY 3")

	file := saveFile(t, "it is.csv", "")
	s.wantRun("\\copy t to '"+file+"' csv\nTRUNCATE t;\n\\copy t from '"+file+"' csv\nSELECT count(*) * 11 FROM t", []string{"sql"}, cli.ExitOK, "33")
	s.wantRun("", []string{"sql", `\copy t from '` + file + `' csv`}, cli.ExitOther, "it is.csv: line 1: duplicate key")
	s.wantRun("7,a\n\\.\n8,b\n", []string{"sql", "COPY t FROM STDIN CSV"}, cli.ExitOther, "standard input: line 2: ", "data follows the end-of-copy marker")
	s.wantRun("COPY t FROM STDIN CSV;\n7,a\n", []string{"sql"}, cli.ExitUsage, "ends in the rows of a COPY")
	s.wantRun("BEGIN;\nINSERT INTO t VALUES (7, 'a');\n", []string{"sql"}, cli.ExitUsage, "end it with COMMIT")
	s.wantRun("", []string{"sql", `\copy t from absent`}, cli.ExitNotFound)
	s.wantRun("", []string{"sql", "COPY t FROM 'file'"}, cli.ExitUsage, `write \copy instead`)
	s.wantRun("7\ta\nx\tb\n", []string{"sql", "COPY t FROM STDIN"}, cli.ExitOther, "standard input: line 2: ", "column id")
	s.wantRun("7\t\xe9\n", []string{"sql", "COPY t FROM STDIN"}, cli.ExitOther, "ENCODING 'WIN1252'")
	s.wantRun("7\t\xe9\n", []string{"sql", "COPY t FROM STDIN ENCODING 'WIN1252'; SELECT name || id FROM t"}, cli.ExitOK, "é7")
	s.wantRun("", []string{"sql", "COPY (DELETE FROM t WHERE id = 7 RETURNING id * 11) TO STDOUT"}, cli.ExitOK, "77\n")
}

func TestSQLScript(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	const script = "\\restrict key\nDROP TABLE IF EXISTS t;\nCREATE TABLE t (id int PRIMARY KEY, name text);\n" +
		"COPY t (id, name) FROM stdin;\n1\ta;\\\nb\n%s\t'\n\\.\nSELECT $$;$$ || count(*) FROM t;\n\\unrestrict key\n"
	s.wantRun("", []string{"sql", "-f", saveFile(t, "dump.sql", fmt.Sprintf(script, "2"))}, cli.ExitOK, ";2", `NOTICE: table "t" does not exist, skipping`)
	for form, text := range inputForms(strings.Replace(fmt.Sprintf(script, "x"), "\\\nb", "b\n3\tc", 1)) {
		t.Log(form)
		s.wantRun(text, []string{"sql"}, cli.ExitOther, "line 7: invalid input syntax")
	}
	s.wantRun("", []string{"sql", "-f", saveFile(t, "dump.sql", fmt.Sprintf(script, "1"))}, cli.ExitOther, "dump.sql: line 7: duplicate key")

	// A mistake anywhere in a short script lets nothing run.
	for _, mistake := range []string{`\dt`, "SELEC 1;", "COPY t FROM stdin;"} {
		s.wantRun("DROP TABLE t;\n"+mistake+"\n", []string{"sql"}, cli.ExitUsage, "line 2: ")
	}
	s.wantRun("SET application_name = 'x';\n\\connect app\nSELECT current_setting('application_name') || count(*) + 70 AS n FROM t", []string{"sql", "-f", "-"}, cli.ExitOK, "n\n70", "continues in vault main")
	s.wantRun("", []string{"sql", "-f", "a.sql", "SELECT 1"}, cli.ExitUsage, "not both")
	s.wantRun("", []string{"sql", "SELECT $1"}, cli.ExitOther, "42P02")
}

// TestSQLLongResult has one row more than a block.
func TestSQLLongResult(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	query := fmt.Sprintf("SELECT n FROM generate_series(1, %d) AS n", sqlcmd.ResultRows+1)
	for output, headers := range map[string]int{"text": 1, "csv": 1, "json": 0} {
		got := s.ok("", "sql", "-o", output, query)
		if lines := strings.Count(got, "\n"); lines != sqlcmd.ResultRows+1+headers {
			t.Errorf("%s: %d lines", output, lines)
		}
	}
}
