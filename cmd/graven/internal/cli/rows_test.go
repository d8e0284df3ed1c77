package cli

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/format/csvcell"
	"graven/internal/sql/proven"
)

func TestCSVCells(t *testing.T) {
	var out strings.Builder
	a := &App{Out: &out, Conf: Config{Output: "csv"}}
	var rows [][]*string
	for _, text := range []string{"plain", "", "=1+1", "+1", "-1", "@SUM(A1)", "\t=1", "\r=1", "'=1", "'a", "a;=1", "a,\"b\"\r\nc\n"} {
		rows = append(rows, []*string{&text, nil})
	}
	if err := a.PrintRowsCSV([]string{"=name", "null"}, rows, []csvcell.Kind{csvcell.Text, csvcell.Text}, true); err != nil {
		t.Fatal(err)
	}
	wantText(t, out.String(), strings.Join([]string{
		"'=name,null", "plain,", `"",`, "'=1+1,", "'+1,", "'-1,", "'@SUM(A1),", "\"'\t=1\",", "\"'\r=1\",", "''=1,", "''a,", `"a;=1",`, "\"a,\"\"b\"\"\r\nc\n\",", "",
	}, "\r\n"))

	out.Reset()
	if err := a.Listing("a", "b", "c", "d", "e", "f").Row(-4.5, "007", 7, true, CSVCell{"=1", csvcell.Number}, CSVCell{"2021-03-04", csvcell.Typed}); err != nil {
		t.Fatal(err)
	}
	wantText(t, out.String(), "a,b,c,d,e,f\r\n-4.5,'007,7,true,'=1,2021-03-04\r\n")

	out.Reset()
	l := a.Listing("only")
	l.Terminal = true
	if l.Row(nil) != nil || l.Row("\x1b[2J\r") != nil {
		t.Fatal("writing failed")
	}
	wantText(t, out.String(), "only\r\n\r\n\\x1b[2J\\r\r\n")
}

// TestForgedRowsExit: rows that are not proven are a failed verification, for scripts too.
func TestForgedRowsExit(t *testing.T) {
	if got := Code(fmt.Errorf("rows.proof: %w: row 1", proven.ErrRows)); got != ExitDamage {
		t.Errorf("exit code %d, wanted %d", got, ExitDamage)
	}
}

// TestRowsOnOneLine: nothing in names and values makes another row, moves the cursor, or looks like NULL.
func TestRowsOnOneLine(t *testing.T) {
	text := func(s string) *string { return &s }
	var out strings.Builder
	PrintRows(&out, []string{"a\nb\x1b[2J", "c"}, [][]*string{{nil, text("NULL")}, {text(`"NULL"`), text("x\ny\tz\x1b[1A")}})
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3 || strings.ContainsAny(out.String(), "\x1b\t") {
		t.Fatalf("%q", out.String())
	}
	if f := strings.Fields(lines[1]); len(f) != 2 || f[0] != "NULL" || f[1] != `"NULL"` || strings.Fields(lines[2])[0] != `""NULL""` {
		t.Errorf("%q", lines)
	}
}

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got\n%s\nexpected\n%s", got, want)
	}
}
