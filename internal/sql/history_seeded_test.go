package sql

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/proven"
	"graven/internal/testkit/migrations"
	"graven/internal/testkit/tally"
)

// namedRow has the values of a row by column name, without NULLs.
type namedRow map[string]string

func namedRowOf(t migrations.Table, values []string) namedRow {
	row := namedRow{}
	for i, c := range t.Columns {
		if values[i] != `\N` {
			row[c.Name] = values[i]
		}
	}
	return row
}

// tableState is a table after one transaction.
type tableState struct {
	migrations.Table
	step migrations.Step
	seq  uint64
	rows map[string]namedRow // by id
}

func (k *kit) namedRows(t migrations.Table, query string) map[string]namedRow {
	rows := map[string]namedRow{}
	for _, line := range k.must(query) {
		row := namedRowOf(t, strings.Split(line, "|"))
		rows[row["id"]] = row
	}
	return rows
}

// sameRows compares two sets of rows under the names that both definitions have.
func sameRows(a, b map[string]namedRow, t, other migrations.Table) bool {
	return maps.EqualFunc(a, b, func(x, y namedRow) bool {
		return !slices.ContainsFunc(t.Columns, func(c migrations.Column) bool {
			return x[c.Name] != y[c.Name] && slices.ContainsFunc(other.Columns, func(o migrations.Column) bool { return o.Name == c.Name })
		})
	})
}

// TestSeededHistory lets several actors change rows and definitions at random, and puts their transactions into shared
// commits. What SELECT showed after each transaction is the reference for AS OF, the history and the proofs.
func TestSeededHistory(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			source, sessions := newKit(t), map[string]*Session{}
			var lives [2][]tableState
			for _, step := range migrations.Generate(seed, 50, migrations.All) {
				if sessions[step.Actor] == nil {
					sessions[step.Actor] = source.session(step.Actor)
				}
				source.Session = sessions[step.Actor]
				before := source.written
				if source.must(step.SQL()); source.written == before {
					continue
				}
				for i, table := range step.Tables {
					lives[i] = append(lives[i], tableState{table, step, source.written, source.namedRows(table, "SELECT * FROM "+table.Name)})
				}
			}
			k, at := source.regrouped(4 + int(seed%4))
			within := 0
			for _, life := range lives {
				for i := range life {
					life[i].seq = at[life[i].seq]
					s := life[i]
					query := fmt.Sprintf("SELECT * FROM %s AS OF SYSTEM TIME %d", s.Name, s.seq)
					if got := k.namedRows(s.Table, query); !sameRows(got, s.rows, s.Table, s.Table) {
						t.Fatalf("%s has %v, expected %v", query, got, s.rows)
					}
					if k.checkProof(s, s.rows, "graven_prove('"+query+"')").Within {
						within++
					}
					k.replayHistory(life[:i+1], i == len(life)-1)
				}
			}
			if within == 0 {
				t.Error("no version was overwritten within its commit")
			}
		})
	}
}

func (k *kit) checkProof(s tableState, want map[string]namedRow, call string) *proven.Rows {
	r, err := proven.Verify(k.verifier(), []byte(k.must("SELECT " + call)[0]))
	if err != nil {
		k.t.Fatalf("%s: %v", call, err)
	}
	if !slices.EqualFunc(r.Columns, s.Columns, func(p proven.Column, c migrations.Column) bool { return p.Name == c.Name }) || r.Table != s.Name || r.Within && r.At != s.seq {
		k.t.Fatalf("%s proves %s %v at %d, expected %v", call, r.Table, r.Columns, r.At, s.Table)
	}
	got := map[string]namedRow{}
	for _, row := range r.Rows {
		var values []string
		for _, v := range row {
			values = append(values, *cmp.Or(v, new(`\N`)))
		}
		got[values[0]] = namedRowOf(s.Table, values)
	}
	if !sameRows(got, want, s.Table, s.Table) {
		k.t.Fatalf("%s proves %v, expected %v", call, got, want)
	}
	return r
}

// replayHistory reads the history as of the last state, and rebuilds every state from it.
func (k *kit) replayHistory(life []tableState, prove bool) {
	last, rebuilt := life[len(life)-1], map[string]namedRow{}
	query := fmt.Sprintf("SELECT graven_seq, graven_actor, graven_operation, * FROM %s_history AS OF SYSTEM TIME %d ORDER BY 1, 3", last.Name, last.seq)
	versions := k.must(query)
	for i, s := range life {
		fail := func(format string, args ...any) {
			k.t.Fatalf("%s\nrecord %d by %s: %s\n%s", query, s.seq, s.step.Actor, s.step.SQL(), fmt.Sprintf(format, args...))
		}
		grown := 0
		for ; len(versions) > 0 && strings.HasPrefix(versions[0], fmt.Sprint(s.seq, "|")); versions = versions[1:] {
			values := strings.Split(versions[0], "|")
			actor, operation, id, row := values[1], values[2], values[3], namedRowOf(last.Table, values[3:])
			if actor != s.step.Actor || !strings.Contains(s.step.SQL(), " "+life[i-1].Name) {
				fail("it did not cause the version %s", versions[0])
			}
			want := map[string]namedRow{}
			if grown += map[string]int{"insert": 1, "delete": -1}[operation]; operation == "delete" {
				if !maps.Equal(row, rebuilt[id]) {
					fail("the delete shows %v, but the row had %v", row, rebuilt[id])
				}
				delete(rebuilt, id)
			} else {
				for name, value := range row {
					if !slices.Contains(slices.Collect(maps.Values(s.rows[id])), value) {
						fail("the version has %s = %s, but the row was %v", name, value, s.rows[id])
					}
				}
				rebuilt[id] = row
			}
			if s.rows[id] != nil {
				want[id] = s.rows[id]
			}
			switch {
			case prove && s.Keyed:
				k.checkProof(s, want, fmt.Sprintf("graven_proof('%s', %s, %d)", last.Name, id, s.seq))
			case prove && len(want) > 0:
				k.checkProof(s, want, fmt.Sprintf("graven_proof('%s', graven_key, %d) FROM %[1]s AS OF SYSTEM TIME %[2]d WHERE id = %s", s.Name, s.seq, id))
			}
		}
		if i > 0 && grown != len(s.rows)-len(life[i-1].rows) {
			fail("the history adds %d rows, but there were %d and then %d", grown, len(life[i-1].rows), len(s.rows))
		}
		// Without a primary key, an update can change the id. The count above covers the row's old id.
		if i > 0 && !life[i-1].Keyed && strings.Contains(s.step.SQL(), "SET id") {
			maps.DeleteFunc(rebuilt, func(id string, _ namedRow) bool { return s.rows[id] == nil })
		}
		if !sameRows(rebuilt, s.rows, s.Table, last.Table) {
			fail("the history gives %v, expected %v", rebuilt, s.rows)
		}
	}
	if len(versions) > 0 {
		k.t.Fatalf("%s: no transaction caused the version %s", query, versions[0])
	}
}
