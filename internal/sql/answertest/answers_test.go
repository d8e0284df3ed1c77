package answertest

import (
	"cmp"
	"context"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/fastpath"
	"graven/internal/testkit/pgtest"
	"graven/internal/testkit/sqlgen"
	"graven/internal/testkit/tally"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// TestSameAnswers is a sample that needs no PostgreSQL.
func TestSameAnswers(t *testing.T) { compare(t, 1, 1500, nil) }

func TestSameAnswersAsPostgreSQL(t *testing.T) {
	tally.FromCI(t)
	c, err := pgconn.Connect(t.Context(), "host="+pgtest.Start(t)+" user=postgres dbname=postgres options='-c jit=off'")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close(context.Background()) })
	statements := tally.RareCases(12_000, 12_000, 100_000, 500_000)
	compare(t, 1+tally.FirstSeed(statements/perScript), statements, &database{name: "PostgreSQL", dialect: sqlgen.Dialect{Postgres: true}, conn: remote{c}})
}

// setting returns the number in an environment variable, or a default.
func setting(t *testing.T, name string, otherwise int) int {
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(otherwise)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// totals are what a run has covered.
type totals struct {
	statements int
	verified   int
	outcomes   map[outcome]int
	leftOut    map[string]int // statements that were refused or invalid, by their errors
	taken      [fastpath.Count]int64
}

const perScript = 150 // statements

// compare runs scripts, from the seed first on, until it has compared so many statements, or one has a fault.
func compare(t *testing.T, first, statements int, postgres *database) {
	statements = setting(t, "GRAVEN_STATEMENTS", statements)
	sum := totals{outcomes: map[outcome]int{}, leftOut: map[string]int{}}
	for seed := uint64(setting(t, "GRAVEN_SEED", first)); sum.statements < statements; seed++ {
		r, steps := newTrial(t, seed, postgres), sqlgen.Script(seed, perScript)
		for i, step := range steps {
			v := r.run(step)
			if v.outcome == wrong {
				f := fault{t: t, seed: seed, postgres: postgres, steps: steps[:i+1], reason: v.reason, script: v.statement.Text + ";\n" + r.describe(v)}
				r.close()
				t.Fatalf("seed %d, step %d: %s\n%s", seed, i, v.reason, f.minimise())
			}
			sum.addStatement(step, v)
		}
		r.close()
		sum.addTrial(r)
	}
	sum.check(t)
}

var names = regexp.MustCompile(`"[^"]*"`)

func (s *totals) addStatement(step sqlgen.Step, v verdict) {
	if step.Kind != sqlgen.Query && step.Kind != sqlgen.Write {
		return
	}
	s.statements++
	s.outcomes[v.outcome]++
	if !v.succeeded() {
		s.leftOut[string(v.outcome)+": "+names.ReplaceAllString(v.reason, "…")]++
	}
}

func (s *totals) addTrial(r *trial) {
	s.verified += r.verified
	for _, v := range r.variants {
		for path := range fastpath.Count {
			s.taken[path] += v.switches.Taken(path)
		}
	}
}

// check fails a run that has shown too little.
func (s *totals) check(t *testing.T) {
	t.Logf("%d statements, of which %d were verified through a server: %v", s.statements, s.verified, s.outcomes)
	for _, why := range slices.Sorted(maps.Keys(s.leftOut)) {
		t.Logf("%6d %s", s.leftOut[why], why)
	}
	t.Logf("uses of each optimisation: %v", s.taken)
	for path, n := range s.taken {
		if n == 0 {
			t.Errorf("no statement has used optimisation %d of package fastpath", path)
		}
	}
	if s.verified == 0 {
		t.Error("no query was verified through a server")
	}
	if s.outcomes[withRows] < s.statements/2 || s.outcomes[refused]+s.outcomes[invalid] > s.statements/20 {
		t.Error("at least half of the statements must return rows, and at most 5 % may be refused or invalid")
	}
}
