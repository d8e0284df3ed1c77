package answertest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/sqlgen"
)

// trial is one run of a script on new databases.
type trial struct {
	t         *testing.T
	databases []*database // the plain one is first, and PostgreSQL last if it takes part
	postgres  *database   // nil: it does not
	variants  []variant
	closers   []func() error

	positions     sqlgen.Positions
	inTransaction bool
	verified      int
}

// variantsOf returns the databases of Graven for a seed.
func variantsOf(seed uint64) []variant {
	random := rand.New(rand.NewPCG(seed, 1))
	plain := variant{name: "plain", dialect: sqlgen.Dialect{NoIndexes: true}, switches: &fastpath.Switches{}}
	usual := variant{name: "usual", switches: &fastpath.Switches{}, budget: 1 << 30}
	squeezed := variant{name: "squeezed", switches: &fastpath.Switches{Eager: true}, budget: 1 << (10 + 2*random.IntN(5))}
	squeezed.dialect = sqlgen.Dialect{Parameters: true, NoIndexes: random.IntN(4) == 0}
	squeezed.readCommitted = random.IntN(2) == 0
	someOff := random.IntN(3) == 0
	for path := range fastpath.Count {
		plain.switches.Off[path] = true
		squeezed.switches.Off[path] = someOff && random.IntN(4) == 0
	}
	if seed%10 == 1 {
		usual.name, usual.served, usual.dialect.Parameters = "served", true, true
	}
	if random.IntN(2) == 0 { // the last one's budget sizes the process's cache of rows
		return []variant{plain, squeezed, usual}
	}
	return []variant{plain, usual, squeezed}
}

func newTrial(t *testing.T, seed uint64, postgres *database) *trial {
	r := &trial{t: t, postgres: postgres, variants: variantsOf(seed)}
	for _, v := range r.variants {
		r.databases = append(r.databases, r.openGraven(v))
	}
	if postgres != nil {
		r.databases = append(r.databases, postgres)
		r.tell(postgres, "ROLLBACK; DROP SCHEMA IF EXISTS public, graven CASCADE; CREATE SCHEMA public; RESET TIME ZONE")
	}
	return r
}

func (r *trial) close() {
	for _, end := range slices.Backward(r.closers) {
		r.must(end())
	}
}

func (r *trial) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// tell runs a statement of the trial's own.
func (r *trial) tell(d *database, text string) {
	if a := d.ask(r.t.Context(), sqlgen.Statement{Text: text}); a.err != nil {
		r.t.Fatalf("%s: %s: %v", d.name, text, a.err)
	}
}

func (r *trial) tellAll(text string) {
	for _, d := range r.databases {
		r.tell(d, text)
	}
}

// outcome is what became of a statement.
type outcome string

const (
	withRows outcome = "with rows"
	noRows   outcome = "without rows"
	refused  outcome = "refused"
	invalid  outcome = "invalid"
	wrong    outcome = "wrong"
)

// verdict compares the answers to a statement.
type verdict struct {
	outcome
	reason    string // the error, or which database differs and how
	statement sqlgen.Statement
	answers   []answer // by database
}

func (v verdict) succeeded() bool { return v.outcome == withRows || v.outcome == noRows }

// run takes a step. A statement has its effect only if it succeeds everywhere.
func (r *trial) run(step sqlgen.Step) verdict {
	if step.Kind != sqlgen.Setup && step.Kind != sqlgen.Control {
		v := r.try(step)
		if step.Kind == sqlgen.Query || !v.succeeded() {
			return v
		}
	}
	r.put(step.Puts)
	v := r.ask(step)
	if !v.succeeded() {
		v.outcome, v.reason = wrong, brokenStep+v.reason
		return v
	}
	r.inTransaction = r.databases[0].conn.(*session).Status() != 'I'
	if r.inTransaction {
		r.tellAll("SAVEPOINT trial")
	} else {
		r.notePosition(step)
	}
	return v
}

// brokenStep begins the reason for a step after which the databases may have different contents.
const brokenStep = "a step that must succeed: "

// try runs a statement, and undoes it.
func (r *trial) try(step sqlgen.Step) verdict {
	changes := step.Kind != sqlgen.Query
	if changes && !r.inTransaction {
		r.tellAll("BEGIN")
		defer r.tellAll("ROLLBACK")
	}
	v := r.ask(step)
	needsUndo := changes || !v.succeeded()
	if r.inTransaction && needsUndo {
		r.tellAll("ROLLBACK TO trial")
	}
	return v
}

func (r *trial) put(puts []sqlgen.Put) {
	if puts == nil {
		return
	}
	for _, d := range r.databases[:len(r.variants)] {
		tx := &vault.Tx{}
		for _, p := range puts {
			tx.Put([]byte(p.Key), vault.Bytes([]byte(p.Value)), vault.PutOptions{Type: p.Type})
		}
		_, err := d.vault.Commit(r.t.Context(), tx)
		r.must(err)
	}
}

// notePosition follows the log, in which each transaction is followed by its commit line.
func (r *trial) notePosition(step sqlgen.Step) {
	last := int64(r.databases[0].vault.View().Seq())
	if r.postgres != nil && r.positions.Created > 0 && last != r.positions.Last {
		r.tell(r.postgres, sqlgen.NoteVersions(last-1))
	}
	r.positions.Last = last
	if step.Created {
		r.positions.Created = last
	}
	if step.Altered {
		r.positions.Altered = last
	}
}

// hang is the time after which a statement is taken to run forever.
const hang = 3 * time.Minute

func (r *trial) ask(step sqlgen.Step) verdict {
	v := verdict{statement: step.SQL.Render(sqlgen.Dialect{Positions: r.positions})}
	for _, d := range r.databases {
		dialect := d.dialect
		dialect.Positions, dialect.Parameters = r.positions, dialect.Parameters && step.Kind != sqlgen.View
		ctx, cancel := context.WithTimeout(r.t.Context(), hang)
		v.answers = append(v.answers, d.ask(ctx, step.SQL.Render(dialect)))
		cancel()
	}
	v.outcome, v.reason = r.judge(v.answers, v.statement)
	return v
}

func (r *trial) judge(answers []answer, st sqlgen.Statement) (outcome, string) {
	plain := answers[0]
	for i, a := range answers[:len(r.variants)] {
		if strings.HasPrefix(a.code(), "XX") || a.code() == sqlstate.Canceled {
			return wrong, r.databases[i].name + " fails with " + a.code()
		}
		if how := a.differs(plain, st); how != "" {
			return wrong, r.databases[i].name + " gives " + how
		}
	}
	oracle := answers[len(answers)-1]
	switch how := plain.differs(oracle, st); {
	case plain.code() == sqlstate.FeatureNotSupported:
		return refused, plain.err.Error()
	case oracle.err != nil:
		return invalid, oracle.err.Error()
	case how != "":
		return wrong, "Graven gives " + how
	case plain.rows == nil:
		return noRows, ""
	}
	return withRows, ""
}

func (r *trial) describe(v verdict) (text string) {
	for i, a := range v.answers {
		text += fmt.Sprintf("-- %-10s %s\n", r.databases[i].name, a.describe(v.statement))
	}
	return text
}
