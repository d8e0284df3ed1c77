package main

import (
	"encoding/csv"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// savedColumn is a kind of column. cell returns what a file has, and what the table must then have.
type savedColumn struct {
	name, typ string
	doubtful  bool // the file may be refused
	cell      func(r *rand.Rand, german bool) (saved, meant string)
}

func savedChoice(values ...string) func(*rand.Rand, bool) (string, string) {
	return func(r *rand.Rand, _ bool) (string, string) {
		value := values[r.IntN(len(values))]
		return value, value
	}
}

func savedAmount(r *rand.Rand, german, currency bool) (saved, meant string) {
	sign, whole, cents := []string{"", "", "-"}[r.IntN(3)], 1+r.IntN(1<<r.IntN(19)), r.IntN(100)
	saved = fmt.Sprintf("%d.%02d", whole, cents)
	if meant = sign + saved; whole >= 1000 && currency {
		saved = fmt.Sprintf("%d,%03d.%02d", whole/1000, whole%1000, cents)
	}
	if german {
		saved = strings.NewReplacer(".", ",", ",", ".").Replace(saved)
	}
	switch {
	case currency && german:
		saved += " €"
	case currency:
		saved = "$" + saved
	}
	return sign + saved, meant
}

var savedColumns = []savedColumn{
	{"city", "text", false, savedChoice("Gdańsk", "Wrocław", "Köln", "Kent, UK", `the "Nest"`, "two\nlines", "a;b")},
	{"zip", "text", false, savedChoice("01234", "00950")},
	{"mail", "text", false, savedChoice("ann@example.org", "bob@example.org")},
	{"count", "bigint", false, savedChoice("9", "100", "-3", "0", "1", "2")},
	{"weight", "numeric", false, func(r *rand.Rand, german bool) (string, string) { return savedAmount(r, german, false) }},
	{"price", "numeric", false, func(r *rand.Rand, german bool) (string, string) { return savedAmount(r, german, true) }},
	{"day", "date", false, func(r *rand.Rand, german bool) (string, string) {
		month, day := 1+r.IntN(12), 13+r.IntN(16)
		meant := fmt.Sprintf("2021-%02d-%d", month, day)
		return map[bool]string{false: meant, true: fmt.Sprintf("%d.%02d.2021", day, month)}[german], meant
	}},
	{"items", "text", true, savedChoice("101,102", "103,104,105")},
	{"version", "text", true, savedChoice("1.9", "1.10", "1.1")},
	{"at", "text", true, savedChoice("2021-12-31 23:59:59.9999999")},
}

// savedTable returns a file, the columns and rows that it means, and whether it has only that meaning.
func savedTable(r *rand.Rand) (file string, columns []savedColumn, rows [][]string, clean bool) {
	german, clean := r.IntN(2) == 0, true
	header := []string{"id"}
	for _, i := range r.Perm(len(savedColumns))[:2+r.IntN(4)] {
		if c := savedColumns[i]; !c.doubtful || r.IntN(3) == 0 {
			columns, header, clean = append(columns, c), append(header, c.name), clean && !c.doubtful
		}
	}
	padded := func(first string) []string { return append([]string{first}, make([]string, len(columns))...) }
	var saved [][]string
	for n := range 2 + r.IntN(8) {
		line, row := []string{fmt.Sprint(n + 1)}, []string{fmt.Sprint(n + 1)}
		for _, c := range columns {
			text, meant := c.cell(r, german)
			if n > 0 && r.IntN(8) == 0 {
				if text, meant = "", ""; c.typ != "text" && r.IntN(6) == 0 {
					text, clean = "n/a", false
				}
			}
			line, row = append(line, text), append(row, meant)
		}
		if saved, rows = append(saved, line), append(rows, row); r.IntN(10) == 0 {
			saved = append(saved, padded(""))
		}
	}
	switch r.IntN(8) {
	case 0:
		clean = false // no header
	case 1:
		saved = slices.Concat([][]string{header}, saved[:1], [][]string{header}, saved[1:])
		clean = clean && len(header) > 1 // one name could be a value
	case 2:
		saved = slices.Concat([][]string{padded("Orders of March"), padded(""), header}, saved)
		clean = clean && len(header) > 1 // the title could be the name of the only column
	default:
		saved = slices.Insert(saved, 0, header)
	}
	var text strings.Builder
	w := csv.NewWriter(&text)
	if w.Comma = rune(",;\t"[r.IntN(3)]); german && w.Comma == ',' {
		w.Comma = ';'
	}
	cli.Must(w.WriteAll(saved))
	switch file = text.String(); r.IntN(6) {
	case 0:
		file = "\uFEFF" + file
	case 1:
		file, _ = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(file) // it has every character
	case 2:
		file, _ = charmap.Windows1250.NewEncoder().String(file) // likewise
		clean = clean && file == text.String()
	}
	return file, columns, rows, clean
}

// TestLoadGeneratedTables requires of each file that it loads with its meaning, or else fails and writes nothing.
func TestLoadGeneratedTables(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	r := rand.New(rand.NewPCG(tally.Seed(1), 113))
	for n := range tally.Cases(15, 120, 1000) {
		file, columns, rows, clean := savedTable(r)
		table, before := fmt.Sprint("t", n), s.ok("", "log", "-n", "1")
		if code, _, stderr := s.run(strings.NewReader(file), "load", table, "-", "--create"); code != cli.ExitOK {
			if clean || code != cli.ExitUsage || !strings.Contains(stderr, " --") || s.ok("", "log", "-n", "1") != before {
				t.Errorf("%q (clean: %v): exit code %d: %s", file, clean, code, stderr)
			}
			continue
		}
		types, want := "0", []string{"0"}
		for _, c := range columns {
			types, want = types+", pg_typeof("+c.name+")", append(want, c.typ)
		}
		got, err := csv.NewReader(strings.NewReader(s.ok("", "sql",
			fmt.Sprintf("COPY (SELECT * FROM %s ORDER BY id) TO STDOUT CSV; COPY (SELECT %s FROM %[1]s LIMIT 1) TO STDOUT CSV", table, types)))).ReadAll()
		if rows = append(rows, want); err != nil || !slices.EqualFunc(got, rows, slices.Equal) {
			t.Errorf("%q gives %q, %v; expected %q", file, got, err, rows)
		}
	}
}

// lateFaults are values that only the table refuses, each in the column with its index.
var lateFaults = []struct {
	column      int
	value, code string
}{{0, "1", "23505"}, {0, "0", "23505"}, {1, "c1", "23505"}, {1, "too long a code", "22001"}, {2, "", "23502"}, {2, "-1", "23514"}, {3, "2", "23503"}, {4, "-1", "23503"}}

// TestLoadGeneratedLateFaults plants a fault beyond the first batch. The log must not grow, and the corrected file must load.
func TestLoadGeneratedLateFaults(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, through := range []string{"store", "server"} {
		t.Run(through, func(t *testing.T) {
			t.Parallel()
			s, r := newScratchStore(t), rand.New(rand.NewPCG(tally.Seed(1), 113))
			if through == "server" { // the commands write through its socket
				startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0")
			}
			s.ok("", "sql", "CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1)")
			for n, fault := range append(lateFaults[:1:1], lateFaults...) {
				table, size, flags := fmt.Sprint("t", n), 10+r.IntN(20), []string{"--batch", "4"}
				if n == 0 {
					size, flags = 5010, []string{"--create", "--key", "id"}
				} else {
					s.ok("", "sql", fmt.Sprintf(`CREATE TABLE %s (id int PRIMARY KEY, code varchar(6) UNIQUE, amount int NOT NULL CHECK (amount > 0), parent int REFERENCES parent,
						earlier int REFERENCES %[1]s DEFERRABLE INITIALLY DEFERRED, n serial) WITH (append_only = %v); INSERT INTO %[1]s VALUES (0, '', 1, 1, 0, 0)`, table, r.IntN(2) == 0))
				}
				file := func(faulty int) string {
					text := []string{"id,code,amount,parent,earlier"}
					for id := 1; id <= size; id++ {
						cells := []string{fmt.Sprint(id), fmt.Sprint("c", id), "7", "1", fmt.Sprint(id / 2)}
						if id == faulty {
							cells[fault.column] = fault.value
						}
						text = append(text, strings.Join(cells, ","))
					}
					return strings.Join(text, "\n")
				}
				words, faulty, before := append([]string{"load", table, "-"}, flags...), size-r.IntN(5), s.ok("", "log", "-n", "1")
				s.wantRun(file(faulty), words, cli.ExitOther, fault.code, fmt.Sprint("line ", faulty+1))
				if s.ok("", "log", "-n", "1") != before {
					t.Errorf("the load with %+v has written a record", fault)
				}
				s.wantRun(file(0), words, cli.ExitOK, fmt.Sprintf("loaded %d rows", size))
			}
		})
	}
}
