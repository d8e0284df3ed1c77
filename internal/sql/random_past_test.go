package sql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"graven/internal/sql/types"
)

// snapshot is what PostgreSQL showed of a table after the statement that became one of our records.
type snapshot struct {
	seq       uint64
	statement string
	name      string
	columns   []snapshotColumn
	rows      [][]string
}

type snapshotColumn struct{ number, name, typ string }

// remember takes a snapshot of each table, if a record has been written since the last ones.
func (s *series) remember(t *testing.T, k *kit, o *oracle) {
	if k.Status() != 'I' || k.written == s.remembered {
		return
	}
	s.remembered = k.written
	now := map[string]*snapshot{}
	for _, r := range o.must(t)("SELECT c.oid, relname, attnum, attname, format_type(atttypid, atttypmod) FROM pg_class c LEFT JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped WHERE c.oid >= 16384 AND relkind = 'r' ORDER BY 1, attnum") {
		if now[r[0]] == nil {
			now[r[0]] = &snapshot{seq: k.written, statement: s.text[len(s.text)-1], name: r[1], rows: o.must(t)("SELECT * FROM " + r[1])}
		}
		if r[2] != `\N` {
			now[r[0]].columns = append(now[r[0]].columns, snapshotColumn{r[2], r[3], r[4]})
		}
	}
	for oid, m := range now {
		s.past[oid] = append(s.past[oid], *m)
	}
}

// pastResult is the answer of t_history or t_diff. It has the columns of one snapshot, after some of the ledger's.
type pastResult struct {
	of    snapshot
	own   int
	kinds []types.Type
	rows  [][]string
}

func askPast(t *testing.T, k *kit, of snapshot, own []string, from string) pastResult {
	t.Helper()
	r := pastResult{of: of, own: len(own)}
	for _, c := range of.columns {
		own = append(own, c.name)
	}
	text := "SELECT " + strings.Join(own, ", ") + " FROM " + from
	for _, row := range k.must(text) {
		r.rows = append(r.rows, strings.Split(row, "|"))
	}
	parsed, _ := Parse(text)
	p, err := k.Prepare(parsed[0], nil)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	for _, c := range p.Columns()[r.own:] {
		r.kinds = append(r.kinds, c.Type)
	}
	return r
}

// shared returns the columns of the result that all of some snapshots have.
func (r pastResult) shared(all ...snapshot) (numbers []string) {
	for _, c := range r.of.columns {
		if !slices.ContainsFunc(all, func(m snapshot) bool { return m.place(c.number) < 0 }) {
			numbers = append(numbers, c.number)
		}
	}
	return numbers
}

func (m snapshot) place(number string) int {
	return slices.IndexFunc(m.columns, func(c snapshotColumn) bool { return c.number == number })
}

// counts is a multiset of rows.
type counts map[string]int

// count returns some columns of rows that are laid out as m. Only spellings are made alike, never values: a date is its
// midnight among timestamps, and a double may be written with or without an exponent.
func (r pastResult) count(m snapshot, rows [][]string, numbers []string, anyScale func(number string) bool) counts {
	set := counts{}
	for _, row := range rows {
		var parts []string
		for _, n := range numbers {
			text, kind := row[m.place(n)], r.kinds[r.of.place(n)]
			switch f, err := strconv.ParseFloat(text, 64); {
			case kind.Kind == types.Timestamp:
				text = strings.TrimSuffix(text, " 00:00:00")
			case kind.Kind == types.Float8 && err == nil:
				text = fmt.Sprint(f)
			case kind.Kind == types.Numeric && anyScale != nil && anyScale(n) && strings.Contains(text, "."):
				text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
			}
			parts = append(parts, text)
		}
		set[strings.Join(parts, "|")]++
	}
	return set
}

// where returns the table's columns of the rows whose first values are these.
func (r pastResult) where(own ...string) (rows [][]string) {
	for _, row := range r.rows {
		if slices.Equal(row[:len(own)], own) {
			rows = append(rows, row[r.own:])
		}
	}
	return rows
}

// minus returns the rows of a that b does not have as often.
func (a counts) minus(b counts) counts {
	left := counts{}
	for row, n := range a {
		if n > b[row] {
			left[row] = n - b[row]
		}
	}
	return left
}

// checkHistory compares the history of a table, as of its last snapshot, with each step of its life.
func checkHistory(t *testing.T, k *kit, life []snapshot) {
	last := life[len(life)-1]
	from := fmt.Sprintf("%s_history AS OF SYSTEM TIME %d", last.name, last.seq)
	r := askPast(t, k, last, []string{"graven_seq", "graven_operation"}, from)
	seen := 0
	for i, now := range life {
		was := snapshot{columns: now.columns}
		if i > 0 {
			was = life[i-1]
		}
		seq := fmt.Sprint(now.seq)
		inserted, updated, deleted := r.where(seq, "insert"), r.where(seq, "update"), r.where(seq, "delete")
		written := slices.Concat(inserted, updated)
		seen += len(written) + len(deleted)
		wrong := func(what string, rows counts) {
			if len(rows) > 0 {
				t.Errorf("%s, record %s (%s): %s: %v", from, seq, now.statement, what, rows)
			}
		}
		count := func(m snapshot, rows [][]string, in ...snapshot) counts {
			return r.count(m, rows, r.shared(in...), nil)
		}
		wrong("versions that PostgreSQL did not show", count(last, written, now).minus(count(now, now.rows, now)))
		wrong("deletes of rows that PostgreSQL did not show", count(last, deleted, was).minus(count(was, was.rows, was)))
		wrong("new rows without a version", count(now, now.rows, was, now).minus(count(was, was.rows, was, now)).minus(count(last, written, was, now)))
		if grown := len(inserted) - len(deleted); grown != len(now.rows)-len(was.rows) {
			t.Errorf("%s, record %s (%s): the history adds %d rows, but there were %d and then %d", from, seq, now.statement, grown, len(was.rows), len(now.rows))
		}
		carried := strings.HasPrefix(now.statement, "ALTER") && !strings.Contains(now.statement, "USING") && !strings.Contains(now.statement, "ADD COLUMN")
		if carried && slices.Equal(sortedRows(was.rows), sortedRows(now.rows)) {
			wrong("versions of rows that did not change", count(last, slices.Concat(written, deleted), now))
		}
	}
	if seen != len(r.rows) {
		t.Errorf("%s has %d versions, but only %d belong to a statement", from, len(r.rows), seen)
	}
}

func sortedRows(rows [][]string) (lines []string) {
	for _, row := range rows {
		lines = append(lines, strings.Join(row, "|"))
	}
	slices.Sort(lines)
	return lines
}

// checkDiff applies the difference between two snapshots to the first, and expects the second.
func checkDiff(t *testing.T, k *kit, was, now snapshot) {
	from := fmt.Sprintf("%s_diff(%d, %d)", now.name, was.seq, now.seq)
	r := askPast(t, k, now, []string{"graven_change"}, from)
	retyped := func(n string) bool { return was.columns[was.place(n)].typ != now.columns[now.place(n)].typ }
	count := func(m snapshot, rows [][]string) counts { return r.count(m, rows, r.shared(was), retyped) }
	before, after, removed, added := count(was, was.rows), count(now, now.rows), count(now, r.where("-")), count(now, r.where("+"))
	kept, stayed := before.minus(removed), after.minus(added)
	if len(removed.minus(before))+len(added.minus(after))+len(kept.minus(stayed))+len(stayed.minus(kept)) > 0 {
		t.Errorf("%s removes %v and adds %v, but PostgreSQL had %v and then %v", from, removed, added, before, after)
	}
	if slices.Equal(was.columns, now.columns) && fmt.Sprint(removed) != fmt.Sprint(before.minus(after)) {
		t.Errorf("%s removes %v, but only %v are gone", from, removed, before.minus(after))
	}
}

// checkPast asks for every snapshot again: AS OF, in the history, and as a difference.
func (s *series) checkPast(t *testing.T, k *kit) {
	k.must("ROLLBACK")
	for _, life := range sorted(s.past) {
		for i, m := range life {
			if i > 0 && slices.Equal(life[i-1].columns, m.columns) && slices.Equal(sortedRows(life[i-1].rows), sortedRows(m.rows)) && !strings.Contains(m.statement, m.name) {
				continue // the record is about another table
			}
			rows := k.must(fmt.Sprintf("SELECT * FROM %s AS OF SYSTEM TIME %d", m.name, m.seq))
			if slices.Sort(rows); !slices.Equal(rows, sortedRows(m.rows)) {
				t.Errorf("%s AS OF %d has %q, but PostgreSQL had %q", m.name, m.seq, rows, sortedRows(m.rows))
			}
			checkDiff(t, k, life[max(i-1, 0)], m)
			checkDiff(t, k, life[s.IntN(len(life))], m)
		}
		checkHistory(t, k, life)
		checkHistory(t, k, life[:1+s.IntN(len(life))])
	}
}
