package sqlgen

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// Kind is what a step does.
type Kind int

// The kinds of steps. Only a Query or a Write is a single statement and can have parameters.
const (
	Setup   Kind = iota // it defines or sets something, and must succeed
	Control             // it begins or ends a transaction, or a part of one
	View                // it creates a view, which may be invalid
	Write
	Query
)

// Step is one step of a script.
type Step struct {
	Kind Kind
	SQL  *Node
	Puts []Put // for Graven to commit before the statement
	// Created and Altered mark the steps that [Positions] names. A script cannot do without them.
	Created, Altered bool
}

type generator struct {
	*rand.Rand
	steps  []Step
	tables []*table
	named  []named
	rows   int // that a table begins with, at most

	pastShare, namedShare int // percent of the relations in FROM

	aliases int // that the statement has used
	room    int // how many more tables it may read, so that nested loops end soon

	eventReads int // how often a query has had graven.events
}

// large reports whether the tables reach the sizes at which plans change by themselves.
func (g *generator) large() bool { return g.rows > 100 }

// Script returns the steps of a seed: a schema, and then n queries and writes, or fewer over large tables.
func Script(seed uint64, n int) []Step {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), namedShare: 8}
	g.rows = pick(g, 6, 8, 8, 12)
	if g.percent(3) {
		g.rows, n = 280, n/5
	}
	g.setUp()
	inTransaction := false
	var queries []*Node
	for range n {
		switch {
		case inTransaction && g.percent(12):
			text := pick(g, "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT s", "ROLLBACK TO s")
			g.add(Control, seq(text))
			inTransaction = strings.HasSuffix(text, " s")
		case inTransaction:
		case g.percent(3):
			g.add(Control, seq("BEGIN; SAVEPOINT s"))
			g.add(Write, g.write())
			inTransaction = true
		case g.percent(1):
			g.add(Setup, g.createIndex(pick(g, g.tables...)))
		}
		switch {
		case g.percent(10):
			g.add(Write, g.write())
		case queries != nil && g.percent(3): // a prepared statement keeps its plan while rows change
			g.add(Query, pick(g, queries...))
		default:
			queries = append(queries, g.statement())
			g.add(Query, queries[len(queries)-1])
		}
	}
	for _, t := range g.tables { // the indexes must still match the rows
		g.add(Query, either(seq("SELECT graven_check('", t.name, "')"), seq("SELECT count(*) FROM ", t.name)))
	}
	return g.steps
}

// add appends a step, and begins the next.
func (g *generator) add(kind Kind, sql *Node) *Step {
	g.steps = append(g.steps, Step{Kind: kind, SQL: sql})
	g.aliases, g.room = 0, 4
	if g.large() {
		g.room = 2
	}
	return &g.steps[len(g.steps)-1]
}

func (g *generator) setUp() {
	g.add(Setup, seq("SET TIME ZONE '", pick(g, "UTC", "Europe/Berlin", "America/Sao_Paulo"), "'"))
	rare := func() string {
		return pick(g, "float", "time", "time", "bool", "interval", "uuid", "jsonb", "array", "array", "enum", "bytea", "inet", "clock")
	}
	first, second := rare(), rare()
	puts, postgres := g.fillLedger()
	schema := seq("BEGIN; CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad'); ")
	schema = seq(schema, "CREATE TABLE numbers (n int PRIMARY KEY); INSERT INTO numbers SELECT generate_series(-1, ", g.rows+4, "); ")
	for _, name := range []string{"a", "b", "c"} {
		further := []string{pick(g, "int", "numeric", "float", "text", "time"), first, second}
		if g.percent(1) { // SQLite tells a table only which of its first 63 columns are used
			further = slices.Repeat(further, 19+g.IntN(4))
		}
		schema = seq(schema, g.createTable(name, further...), "; ")
		postgres += strings.ReplaceAll(createVersions, "$table", name)
	}
	created := g.add(Setup, seq(schema, either(seq(), seq(postgres, g.versionKeeper(), "; ")), "COMMIT"))
	created.Puts, created.Created = puts, true
	for _, t := range g.tables {
		if !g.large() && g.percent(20) {
			g.add(Setup, g.addUnique(t))
		}
		for range g.IntN(5) {
			g.add(Setup, g.createIndex(t))
		}
		g.add(Write, g.insert(t, pick(g, g.rows, g.rows, g.rows/2, 4)))
	}
	for range 3 {
		g.add(Write, g.write())
	}
	g.add(Setup, g.addLateColumn(g.tables[0])).Altered = true
	g.add(Setup, seq("ALTER TYPE mood ADD VALUE 'meh' BEFORE 'ok'"))
	g.pastShare = pick(g, 0, 10, 10, 40)
	for i := range 3 {
		q, view := g.namedQuery("v" + strconv.Itoa(i+1))
		g.add(View, seq("CREATE VIEW ", view.name, " AS ", q))
		g.named = append(g.named, view)
	}
}
