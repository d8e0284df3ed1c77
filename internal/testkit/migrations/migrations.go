// Package migrations generates random transactions that change the rows and the definitions of two tables.
//
// The statements are plain SQL. Run in order on an empty database, each succeeds in Graven and in PostgreSQL, and
// gives the same rows. The same seed gives the same steps. Every table begins with the integer column id, which is
// unique and is never renamed, retyped or dropped. The other columns draw from a few names, so names are reused.
//
//	for _, step := range migrations.Generate(seed, 50, migrations.All&^migrations.ChangeKey) {
//		run(step.Actor, step.SQL())
//	}
package migrations

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

// Kind is a set of kinds of change. INSERT, UPDATE and DELETE are always generated.
type Kind uint

// The kinds of change.
const (
	AddColumn Kind = 1 << iota // without a default, with one, or with that of a domain
	DropColumn
	ReplaceColumn // DROP and then ADD of one name
	RenameColumn
	SwapColumns // three renames
	Retype      // with or without a rewrite
	SetDefault
	AddLabel  // to the enum mood
	ChangeKey // drops or adds the primary key on id
	Truncate
	RenameTable

	All Kind = 1<<iota - 1
)

// Column is a column of a generated table. Its ID stays the same through renames, and is never reused.
type Column struct {
	ID         int
	Name, Type string
}

// Table is the definition of a generated table.
type Table struct {
	Name    string
	Columns []Column
	Keyed   bool // id is the primary key
}

// Step is one transaction.
type Step struct {
	Actor      string
	Statements []string
	Kinds      Kind    // 0 if the step only writes rows
	Tables     []Table // the definitions after the step; a table keeps its index
}

// SQL returns the statements between BEGIN and COMMIT.
func (s Step) SQL() string { return "BEGIN; " + strings.Join(s.Statements, "; ") + "; COMMIT" }

var (
	actors = []string{"alice", "bob", "carol"}
	names  = []string{"a", "b", "c", "d", "e"}
	// Columns of these types hold only small numbers, so each type converts to every other.
	convertible = []string{"integer", "bigint", "numeric(8,2)", "numeric", "varchar(20)", "text"}
	allTypes    = append([]string{"boolean", "mood", "score"}, convertible...)
)

type generator struct {
	*rand.Rand
	tables []Table
	step   Step
	serial int // the last number given to a column, a label or a table's name
	rows   int // the greatest id
}

// Generate returns a step that creates the types mood and score and the empty tables t0 and t1, and then n random
// steps. Each table starts as (id integer PRIMARY KEY, a integer, b integer).
func Generate(seed uint64, n int, kinds Kind) []Step {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), serial: 3}
	g.emit("CREATE TYPE mood AS ENUM ('sad', 'calm', 'glad')")
	g.emit("CREATE DOMAIN score AS integer DEFAULT 7")
	for i := range 2 {
		g.emit("CREATE TABLE t%d (id integer CONSTRAINT key%[1]d PRIMARY KEY, a integer, b integer)", i)
		g.tables = append(g.tables, Table{fmt.Sprint("t", i), []Column{{1, "id", "integer"}, {2, "a", "integer"}, {3, "b", "integer"}}, true})
	}
	var allowed []Kind
	for k := AddColumn; k < All; k <<= 1 {
		if kinds&k != 0 {
			allowed = append(allowed, k)
		}
	}
	steps := []Step{g.finish()}
	for range n {
		for size := pick(g, 1, 1, 2, 3); len(g.step.Statements) < size; {
			if i := pick(g, 0, 0, 1); allowed != nil && g.rows > 0 && g.IntN(5) < 2 {
				g.migrate(i, pick(g, allowed...))
			} else {
				g.write(&g.tables[i])
			}
		}
		steps = append(steps, g.finish())
	}
	return steps
}

func pick[T any](g *generator, list ...T) T { return list[g.IntN(len(list))] }

func (g *generator) emit(format string, args ...any) {
	g.step.Statements = append(g.step.Statements, fmt.Sprintf(format, args...))
}

func (g *generator) finish() Step {
	s := g.step
	g.step, s.Actor = Step{}, pick(g, actors...)
	for _, t := range g.tables {
		t.Columns = slices.Clone(t.Columns)
		s.Tables = append(s.Tables, t)
	}
	return s
}

func (g *generator) literal(typ string) string {
	switch typ {
	case "boolean":
		return pick(g, "true", "false")
	case "mood":
		return pick(g, "'sad'", "'calm'", "'glad'")
	case "numeric", "numeric(8,2)":
		return fmt.Sprintf("%d.25", g.IntN(20))
	}
	return fmt.Sprintf("'%d'", g.IntN(20))
}

func (g *generator) value(c Column) string {
	return pick(g, "NULL", "DEFAULT", g.literal(c.Type), g.literal(c.Type), g.literal(c.Type), g.literal(c.Type))
}

func (g *generator) write(t *Table) {
	recent := g.rows - g.IntN(min(g.rows, 5)+1)
	switch n := g.IntN(10); {
	case n < 4 || g.rows == 0:
		g.rows++
		g.insert(t, g.rows)
	case n < 7:
		c := pick(g, t.Columns[1:]...)
		g.emit("UPDATE %s SET %s = %s WHERE id %s %d", t.Name, c.Name, g.value(c), pick(g, "=", ">=", "<="), recent)
	case n == 7:
		g.rows++
		g.emit("UPDATE %s SET id = %d WHERE id = %d", t.Name, g.rows, recent)
	default:
		if g.emit("DELETE FROM %s WHERE id = %d", t.Name, recent); g.IntN(3) == 0 {
			g.insert(t, recent)
		}
	}
}

func (g *generator) insert(t *Table, id int) {
	columns, values := "id", fmt.Sprint(id)
	for _, c := range t.Columns[1:] {
		columns, values = columns+", "+c.Name, values+", "+g.value(c)
	}
	g.emit("INSERT INTO %s (%s) VALUES (%s)", t.Name, columns, values)
}

// migrate makes one change to a table, unless its definition does not allow that kind.
func (g *generator) migrate(table int, k Kind) {
	t := &g.tables[table]
	alter := func(format string, args ...any) { g.emit("ALTER TABLE "+t.Name+" "+format, args...) }
	free := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Name == name })
	})
	i := 1 + g.IntN(len(t.Columns)-1)
	c, other := &t.Columns[i], &t.Columns[1+i%(len(t.Columns)-1)]
	add := func(name string) {
		typ := pick(g, allTypes...)
		alter("ADD COLUMN %s %s%s", name, typ, pick(g, "", " DEFAULT "+g.literal(typ), " DEFAULT "+g.literal(typ)))
		t.Columns = append(t.Columns, Column{g.serial, name, typ})
	}
	g.serial++
	switch {
	case k == AddColumn && len(free) > 0:
		add(pick(g, free...))
	case k == DropColumn && c != other, k == ReplaceColumn:
		name := c.Name
		alter("DROP COLUMN %s", name)
		if t.Columns = slices.Delete(t.Columns, i, i+1); k == ReplaceColumn {
			add(name)
		}
	case k == RenameColumn && len(free) > 0:
		name := pick(g, free...)
		alter("RENAME COLUMN %s TO %s", c.Name, name)
		c.Name = name
	case k == SwapColumns && c != other:
		alter("RENAME COLUMN %s TO spare", c.Name)
		alter("RENAME COLUMN %s TO %s", other.Name, c.Name)
		alter("RENAME COLUMN spare TO %s", other.Name)
		c.Name, other.Name = other.Name, c.Name
	case k == Retype && slices.Contains(convertible, c.Type):
		to, using := pick(g, convertible...), ""
		if slices.Index(convertible, to) <= slices.Index(convertible, c.Type) {
			using = fmt.Sprintf(" USING (%s::numeric + %d)::%s", c.Name, g.IntN(2), to)
		}
		alter("ALTER COLUMN %s DROP DEFAULT, ALTER COLUMN %[1]s TYPE %s%s", c.Name, to, using)
		c.Type = to
	case k == SetDefault:
		alter("ALTER COLUMN %s SET DEFAULT %s", c.Name, g.literal(c.Type))
	case k == AddLabel:
		g.emit("ALTER TYPE mood ADD VALUE 'mood%d' BEFORE 'calm'", g.serial)
	case k == ChangeKey && t.Keyed:
		alter("DROP CONSTRAINT key%d", table)
		t.Keyed = false
	case k == ChangeKey:
		alter("ADD CONSTRAINT key%d PRIMARY KEY (id)", table)
		t.Keyed = true
	case k == Truncate:
		g.emit("TRUNCATE %s", t.Name)
	case k == RenameTable:
		alter("RENAME TO t%d", g.serial)
		t.Name = fmt.Sprint("t", g.serial)
	default:
		return
	}
	g.step.Kinds |= k
}
