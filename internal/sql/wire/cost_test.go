package wire

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/hostile"
)

const costTable = "CREATE TABLE t (a int PRIMARY KEY, b text, r int[])"

func allowAll(context.Context, sql.Need) error { return nil }

// TestCostOfJSON bounds what a request allocates, garbage included, if its caller has little memory.
func TestCostOfJSON(t *testing.T) {
	const size, share, bound = 64 << 10, 256 << 10, 64 * 64 << 10
	db, errShare := newDB(t), errors.New("over the share")
	ask := func(body []byte) error {
		charged := 0
		_, _, err := AnswerJSON(t.Context(), db, "alice", allowAll, func(n int) error {
			charged += n
			if charged > share {
				return errShare
			}
			return nil
		}, body)
		return err
	}
	const sample = `[{"sql":"SELECT $1::int[], $2::text IS NULL","args":[[1],"a"]}]`
	if err := ask([]byte(sample)); err != nil {
		t.Fatal(err)
	}
	for name, body := range hostile.JSON(rand.New(rand.NewPCG(1, 1)), sample, size) {
		var err error
		n := hostile.Allocated(func() { err = ask(body) })
		limit := int64(bound)
		if !strings.Contains(name, "SELECT") || strings.Contains(name, `«{\"sql`) { // the statements have grown
			limit = statementMultiple * size
		}
		if n > limit {
			t.Errorf("%s: allocated %d times its size: %.100v", name, n/size, err)
		}
	}
	for name, body := range hostile.Patterns(size,
		`[«{},»{}]`, `{"sql":"SELECT 1","args":[«0,»0]}`, `{"sql":"«END;»"}`,
		`{"sql":"SELECT $1::numeric[]","args":[[«1e100000,»0]]}`, `{"sql":"SELECT FROM generate_series(1, 100000)"}`,
	) {
		if err := ask(body); !errors.Is(err, errShare) {
			t.Errorf("%s: %.100v", name, err)
		}
	}
}

// TestCostKeepsAnswers: requests that are parsed a second time have the same answers as others.
func TestCostKeepsAnswers(t *testing.T) {
	var answers []string
	for _, padding := range []int{0, keptTrees} {
		body := `[{"sql":"BEGIN;` + costTable + strings.Repeat(" ", padding) + `"},
			{"sql":"INSERT INTO t (a, r) VALUES ($1, $2) RETURNING *","args":[1,[2,null]]},
			{"sql":"SET a.b = 'c'; UPDATE t SET b = current_setting('a.b'); TABLE t"}, {"sql":"DELETE FROM t; COMMIT"}]`
		answer, _, err := AnswerJSON(t.Context(), newDB(t), "alice", allowAll, anyRoom, []byte(body))
		text, bad := json.Marshal(answer)
		if err != nil || bad != nil {
			t.Fatal(err, bad)
		}
		answers = append(answers, string(text))
	}
	if answers[0] != answers[1] || !strings.Contains(answers[1], `[[1,"c",[2,null]]]`) {
		t.Errorf("the answers are\n%s\n%s", answers[0], answers[1])
	}
}

// statementMultiple bounds what parsing and planning allocate for each byte of a statement, garbage included.
const statementMultiple = 1024

func TestCostOfStatements(t *testing.T) {
	const size = 32 << 10
	c := enter(t, listen(t))
	defer c.Close()
	if code := c.answerTo(message('Q', costTable), false); code != "" {
		t.Fatal(code)
	}
	check := func(name string, sent []byte, multiple int64) {
		var code string
		n := hostile.Allocated(func() { code = c.answerTo(sent, false) })
		if n > multiple*size+1<<20 || code == sqlstate.Internal || strings.HasPrefix(code, "!") {
			t.Errorf("%s: allocated %d times its size, and got %q", name, n/size, code)
		}
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for name, text := range hostile.Malformed(rng, hostile.Patterns(size,
		"SELECT 1«+»1", "SELECT «a.»a", "SET «a.»a = 1", "SELECT '«a.»a'::regclass", "SELECT «(»1«)»", "«/*»«*/»", "SELECT «9»",
		"SELECT «*,»1 FROM pg_class", "DELETE FROM t RETURNING «*,»a", "SELECT («1,»1) = («1,»1)", "SELECT 1 FROM «t t#,»t",
		"SELECT 1 FROM t x JOIN t y USING («a,»a)", "SELECT 1 FROM t WHERE a IN («#,»1)", "VALUES «(1),»(1)", "«SELECT 12345678;»",
		"SELECT sum(a ORDER BY «a+#,»a) FROM t", "SELECT sum(a) OVER (PARTITION BY «a+#,»a) FROM t", "SELECT sum(a) OVER (ROWS «1 ») FROM t",
		"SELECT 1 FROM t WINDOW «w# AS (),»w AS ()", "BEGIN; SET LOCAL search_path = «a#,»a", "SELECT 1 FROM unnest(«array[1],»array[1])",
	)) {
		check(name, message('Q', string(text)), statementMultiple)
	}
	for name, value := range hostile.Malformed(rng, hostile.Patterns(size, "{«1,»1}", "{«{1},»{1}}", "«{»", `{"«\1»"}`, "«[1]»={1}")) {
		bind := message('B', "", "", []byte{0, 0, 0, 1}, len(value), value, []byte{0, 0})
		check(name, join(message('P', "", "SELECT $1::int[]", []byte{0, 0}), bind), 64)
	}
	// Rows are converted in batches of bounded size, and cost as much as those of a statement.
	check("empty rows", join(message('Q', "COPY t FROM STDIN"), message('d', hostile.Expand("«\n»", size)), message('c')), statementMultiple)
	for _, format := range []string{"text", "csv", "binary"} {
		for name, data := range hostile.Patterns(size, "«\t»", "«,»", "\"«\\\n»", "«\xff»", "PGCOPY\n\xff\r\n«\x00»") {
			check(format+" "+name, join(message('Q', "COPY t FROM STDIN (FORMAT "+format+")"), message('d', data), message('c')), 64)
		}
	}
}

// countdown is a context that has ended once it has been asked often enough.
type countdown struct {
	context.Context
	left atomic.Int64
}

func (c *countdown) Err() error {
	if c.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// TestCostEndsWithTheCaller interrupts planning at points throughout the binder and the engine's compiler.
func TestCostEndsWithTheCaller(t *testing.T) {
	s, err := newDB(t).Session("alice")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	prepare := func(text []byte, checks int64) (asked int64, err error) {
		list, err := sql.Parse(string(text))
		if err != nil {
			t.Fatal(err)
		}
		ctx := &countdown{Context: t.Context()}
		ctx.left.Store(checks)
		p, err := s.PrepareContext(ctx, list[0], nil)
		return checks - ctx.left.Load(), errors.Join(err, p.Close())
	}
	for name, text := range hostile.Patterns(24<<10,
		"SELECT CASE «WHEN n = # THEN 1 »END FROM generate_series(1, 2) n", "SELECT 1 IN («#,»0)",
		"SELECT CASE «WHEN n::text = '#"+strings.Repeat("x", 1000)+"' THEN 1 »END FROM generate_series(1, 2) n", // too few steps for the binder to look
	) {
		for eighth := range int64(7) {
			all, err := prepare(text, 1<<40)
			if err != nil {
				t.Fatalf("%.60s: %v", name, err)
			}
			if _, err := prepare(text, all*eighth/8); sqlstate.Of(err) != sqlstate.Canceled {
				t.Errorf("%.60s, interrupted after %d/8 of %d checks: %v", name, eighth, all, err)
			}
		}
	}
}
