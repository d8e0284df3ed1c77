package main

import (
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

func TestTableNames(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newAuditedStore(t)
	first := s.sql(`CREATE TABLE "Old" (id int PRIMARY KEY)`)
	s.sql(`DROP TABLE "Old"`)
	s.sql("CREATE TABLE old (id int PRIMARY KEY)")
	s.sql("ALTER TABLE old RENAME TO sales")
	for text, want := range map[string]string{
		"Old": `DROP TABLE "Old"`, `public."Old"`: `DROP TABLE "Old"`,
		"OLD": "RENAME TABLE old TO sales", "PUBLIC.Sales": "RENAME TABLE old TO sales",
	} {
		wantText(t, strings.Join(s.column("summary", "log", "-n", "1", "--table", text), ""), want)
	}
	wantText(t, s.ask("diff", "--from", "0", "--table", "public.SALES"), "+ SQL TABLE sales\n")
	wantText(t, s.ask("diff", "--from", "0", "--to", first, "--table", "sales"), "")
	for _, place := range s.places() {
		for _, c := range []struct {
			line, says string
			code       int
		}{
			{"log --table nosuch", "never had a table named nosuch", cli.ExitNotFound},
			{`diff --from 0 --table "Sales"`, `never had a table named "Sales"`, cli.ExitNotFound},
			{"log --follow --to 1 --table NoSuch", "named nosuch; waiting", cli.ExitOK},
			{"log --table sales --actor nobody", "see them with --table old", cli.ExitOK},
			{"log --table old", "see them with --table sales", cli.ExitOK},
			{"log --table ÄPFEL", "äpfel", cli.ExitNotFound},
			{"diff --from 2001-01-01", "--from 0", cli.ExitNotFound},
		} {
			if code, _, said := runWords(t, slices.Concat(strings.Fields(c.line), place)...); code != c.code || !strings.Contains(said, c.says) {
				t.Errorf("graven %s %s: exit code %d, expected %d and %q:\n%s", c.line, place[0], code, c.code, c.says, said)
			}
		}
	}
}
