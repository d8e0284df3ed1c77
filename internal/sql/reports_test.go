package sql

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"

	"graven/internal/testkit/reports"
	"graven/internal/testkit/tally"
)

func firstValue(rows []string, err error) (string, error) {
	if len(rows) == 0 {
		return "", err
	}
	value, _, _ := strings.Cut(rows[0], "|")
	return value, err
}

func loadReports(t testing.TB, rows int) (*kit, []reports.Report) {
	k, d := newKit(t), reports.Database{Rows: rows}
	if err := d.Load(func(text string) (string, error) {
		rows, _, err := run(k.Session, text)
		return firstValue(rows, err)
	}); err != nil {
		t.Fatal(err)
	}
	return k, d.Reports()
}

// work is what a query has cost: the rows that tables have returned, and the steps of SQLite's machine, which also
// cover the rows that SQLite has stored itself.
type work struct{ rows, steps float64 }

func (k *kit) measure(text string) (rows []string, cost work) {
	k.t.Helper()
	list, err := Parse(text)
	if err != nil {
		k.t.Fatal(err)
	}
	p, err := k.Prepare(list[0], nil)
	if err != nil {
		k.t.Errorf("%s\n%v", text, err)
		return nil, cost
	}
	defer p.Close()
	if _, err := p.Run(k.t.Context(), nil, func(row []any) error {
		rows = append(rows, rowText(k.Session, p, row))
		return nil
	}); err != nil {
		k.t.Errorf("%s\n%v", text, err)
	}
	if cost.rows = float64(k.rows); p.plan != nil && p.plan.stmt != nil {
		tls := libc.NewTLS()
		defer tls.Close()
		handle := reflect.ValueOf(p.plan.stmt).Elem().FieldByName("raw").Elem().Elem().FieldByName("pstmt").Uint()
		cost.steps = float64(sqlite3.Xsqlite3_stmt_status(tls, uintptr(handle), sqlite3.SQLITE_STMTSTATUS_VM_STEP, 0))
	}
	return rows, cost
}

// TestReports runs each report at two sizes. Its answers must be PostgreSQL's, and the work must grow no faster than
// n log n, or for a lookup hardly at all.
func TestReports(t *testing.T) {
	tally.FromCI(t)
	small, factor := tally.RareCases(1000, 1000, 20_000, 20_000), tally.RareCases(5, 5, 10, 10)
	var before []work
	for _, size := range []int{small, factor * small} {
		k, list := loadReports(t, size)
		var answers [][]string
		for i, r := range list {
			rows, now := k.measure(r.Text)
			answers = append(answers, rows)
			if size == small {
				before = append(before, now)
				continue
			}
			most := float64(factor) * math.Log(float64(size)) / math.Log(float64(small))
			constant := 3 * float64(size) // the larger size may have another plan, which begins with another table
			if r.Lookup {
				most, constant = 1, 20
			}
			if was := before[i]; now.rows > most*was.rows+constant || now.steps > most*was.steps+10*constant {
				t.Errorf("%s: %d rows take %+v, and %d take %+v\n%s", r.Name, small, was, size, now, strings.Join(k.must("EXPLAIN "+r.Text), "\n"))
			}
		}
		t.Run("PostgreSQL", func(t *testing.T) {
			o, d := newOracle(t), reports.Database{Rows: size, Postgres: true}
			if err := d.Load(func(text string) (string, error) { return firstValue(o.run(text)) }); err != nil {
				t.Fatal(err)
			}
			for i, r := range d.Reports() {
				if want, err := o.run(r.Text); err != nil || !slices.Equal(answers[i], want) {
					t.Errorf("%s at %d rows\n  ours:   %.300s\n  theirs: %.300s", r.Name, size, show(answers[i], nil), show(want, err))
				}
			}
		})
	}
}

// BenchmarkReports is for profiles. The comparison with PostgreSQL is in bench/.
func BenchmarkReports(b *testing.B) {
	k, list := loadReports(b, 100_000)
	for _, r := range list {
		b.Run(r.Name, func(b *testing.B) {
			for b.Loop() {
				k.must(r.Text)
			}
		})
	}
}
