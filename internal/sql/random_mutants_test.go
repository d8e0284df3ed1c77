package sql

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/tally"
)

var sqlToken = regexp.MustCompile(`'[^']*'|[\w.]+|::|[-+*/<>=~!@#%^&|]+|\S`)

// engineFailed reports whether an error is a panic, or the engine's rejection of what the binder has written.
func engineFailed(err error) bool {
	var e *sqlstate.Error
	return codeOf(err) == sqlstate.Internal || errors.As(err, &e) && e.Code == sqlstate.FeatureNotSupported && e.Cause != nil
}

// operands returns the ranges of tokens that may be an expression: a word or literal, a call, or parentheses.
func operands(tokens []string) (ranges [][2]int) {
	var open []int
	name := func(i int) bool { return i >= 0 && tokens[i] != strings.ToUpper(tokens[i]) }
	for i, t := range tokens {
		switch {
		case t == "(" && name(i-1):
			open = append(open, i-1)
		case t == "(":
			open = append(open, i)
		case t == ")" && len(open) > 0:
			ranges, open = append(ranges, [2]int{open[len(open)-1], i + 1}), open[:len(open)-1]
		case (name(i) || t[0] == '\'' || t[0] >= '0' && t[0] <= '9') && (i+1 == len(tokens) || tokens[i+1] != "("):
			ranges = append(ranges, [2]int{i, i + 1})
		}
	}
	return ranges
}

// TestMutatedQueries replaces parts of valid queries with parts of others. Most results are invalid, and none may end
// with an internal error.
func TestMutatedQueries(t *testing.T) {
	seed, err := strconv.ParseUint(os.Getenv("GRAVEN_SEED"), 10, 64)
	if err != nil {
		seed = tally.Seed(0)
	}
	g := generator{rand.New(rand.NewPCG(seed, 6))}
	text, err := os.ReadFile("testdata/oracle-query.sql")
	if err != nil {
		t.Fatal(err)
	}
	k := newKit(t)
	var queries [][]string
	parts := strings.Split("NULL|true|'{}'|t|t.*|(id, g)|row()|count(*)|max(id)|rank() OVER ()|unnest(tags)|random()|(SELECT)|(SELECT t)|(SELECT max(t.id))|grouping(g)|'1'::jsonb|"+
		"'1'::json|now()|interval '1 day'|'a'::bytea|ARRAY[t]|ARRAY[f]|jsonb_each('{\"a\":1}')|gen_random_uuid()|NULL::int[]|-1|1e400|EXISTS (SELECT)|(VALUES (id))", "|")
	odd := len(parts)
	for one := range strings.SplitSeq(string(text), ";\n") {
		if strings.Contains(one, "CREATE ") || strings.HasPrefix(one, "INSERT") {
			k.must(one)
			continue
		}
		tokens := sqlToken.FindAllString(strings.TrimPrefix(one, "/* once */"), -1)
		for _, r := range operands(tokens) {
			parts = append(parts, strings.Join(tokens[r[0]:r[1]], " "))
		}
		if operands(tokens) != nil {
			queries = append(queries, tokens)
		}
	}
	failed := 0
	for range tally.Cases(500, 5000, 200_000) {
		tokens := queries[g.IntN(len(queries))]
		for range 1 + g.IntN(2) {
			if all := operands(tokens); all != nil {
				r := all[g.IntN(len(all))]
				tokens = slices.Concat(tokens[:r[0]], []string{g.one(g.one(parts[:odd]...), g.one(parts...))}, tokens[r[1]:])
			}
		}
		query := strings.Join(tokens, " ")
		ctx, end := context.WithTimeout(t.Context(), 30*time.Millisecond) // a recursion may have lost its end
		k.ctx = ctx
		_, _, err := run(k.Session, query)
		if end(); engineFailed(err) {
			t.Errorf("%s\n  %.300v", query, err)
			if failed++; failed == 20 {
				return
			}
		}
	}
}
