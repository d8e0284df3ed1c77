package sql

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/testkit/tally"
)

// operandTexts are, for each kind, special values and the ordinary ones that they are combined with.
var operandTexts = map[types.Kind][2]string{
	types.Numeric:      {"NaN|Infinity|-Infinity", "0|1|-1|0.5|-2.50|2|3|-3"},
	types.Float8:       {"NaN|Infinity|-Infinity", "0|1|-1|0.5|-2"},
	types.Float4:       {"NaN|Infinity|-Infinity", "0|-2"},
	types.Date:         {"infinity|-infinity|0401-02-29 BC|4714-11-24 BC|10000-01-01|5874897-12-31", "2026-03-04"},
	types.Timestamp:    {"infinity|-infinity|0001-12-31 23:00:00.5 BC|1000-01-01 BC|290000-07-01 12:00", "2026-03-04 05:06"},
	types.TimestampTZ:  {"infinity|-infinity|0044-03-15 12:00Z BC|12345-07-01 12:00Z", "2026-03-04 05:06Z"},
	types.IntervalKind: {"infinity|-infinity", "0|-2 hours|3000 years 1 mon 2 days"},
	types.Time64:       {"24:00", "01:30"},
	types.Int4:         {"", "1|-2"},
	types.Int8:         {"", "1"},
	types.Bool:         {"", "t"},
	types.Text:         {"", "%s"},
}

// textOperands are the values of the text parameter of some functions.
var textOperands = map[string]string{
	"extract": timeFields, "date_part": timeFields, "date_trunc": timeUnits, "timezone": "Europe/Berlin|MSK", "make_timestamptz": "UTC",
	"to_char": "999.9|YYYY YY Y,YYY IYYY CC BC a.d. J DDD IW Dy MM DD HH24 TZ|HH24:MI",
}

const (
	timeUnits  = "millennium|century|decade|year|quarter|month|week|day|hour|second"
	timeFields = timeUnits + "|epoch|julian|isoyear|dow|doy|timezone"
)

// operand is a literal with its type.
type operand struct {
	text    string
	special bool
}

// specialOracle compares answers with those of PostgreSQL 15 or later.
type specialOracle struct {
	*kit
	oracle            *oracle
	infiniteIntervals bool // the server has them
	answered          int
}

func (s *specialOracle) operands(typ types.Type) (list []operand) {
	if typ.Kind == types.Unknown {
		for _, kind := range slices.Sorted(maps.Keys(operandTexts)) {
			list = append(list, s.operands(types.Type{Kind: kind, Array: typ.Array})...)
		}
		return list
	}
	for i, texts := range operandTexts[typ.Kind] {
		if texts == "" || i == 0 && typ.Kind == types.IntervalKind && !s.infiniteIntervals {
			continue
		}
		for text := range strings.SplitSeq(texts, "|") {
			if typ.Array {
				text = "{" + text + ",NULL}"
			}
			list = append(list, operand{"('" + text + "'::" + typ.String() + ")", i == 0})
		}
	}
	return list
}

// arguments returns the combinations of operands that include a special value, or a seeded sample if there are many.
func (s *specialOracle) arguments(name string, parameters []types.Type) (list [][]any) {
	all, most := [][]operand{nil}, 120
	for i, typ := range parameters {
		choices := s.operands(typ)
		if texts := textOperands[name]; texts != "" && typ.IsText() {
			if choices = nil; i == 2 {
				texts = textOperands["timezone"]
			}
			for text := range strings.SplitSeq(texts, "|") {
				choices = append(choices, operand{text: "'" + text + "'"})
			}
		}
		if typ.Array || i > 2 {
			most = 12
		}
		var longer [][]operand
		for _, before := range all {
			for _, next := range choices {
				longer = append(longer, append(slices.Clip(before), next))
			}
		}
		all = longer
	}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(all)) {
		if len(list) < most && slices.ContainsFunc(all[i], func(o operand) bool { return o.special }) {
			var args []any
			for _, o := range all[i] {
				args = append(args, o.text)
			}
			list = append(list, args)
		}
	}
	return list
}

// check requires PostgreSQL's answer, an error where it has one, or a refusal as unsupported.
func (s *specialOracle) check(text string) {
	ours, _, err := run(s.Session, text)
	if codeOf(err) == sqlstate.FeatureNotSupported {
		return
	}
	theirs, theirErr := s.oracle.run(text)
	switch {
	case err == nil && theirErr == nil && slices.Equal(ours, theirs):
		s.answered++
	case err != nil && theirErr != nil && codeOf(err) != sqlstate.Internal:
	case !s.infiniteIntervals && codeOf(theirErr) == sqlstate.DatetimeOverflow && strings.HasSuffix(show(ours, err), "infinity|interval"):
	case !s.infiniteIntervals && strings.Contains(text, `"age"`) && strings.Contains(text, "'infinity'"): // it takes that for a day in 294277
	case strings.Contains(text, "pg_size_pretty") && codeOf(err) == sqlstate.OutOfRange: // a refusal in place of "NaN PB"
	default:
		s.t.Errorf("%s\n  ours:   %s\n  theirs: %s", text, show(ours, err), show(theirs, theirErr))
	}
}

// apply checks an expression with a %s for each parameter.
func (s *specialOracle) apply(name, expr string, parameters ...types.Type) {
	for _, args := range s.arguments(name, parameters) {
		s.check("SELECT x, pg_typeof(x) FROM (SELECT " + fmt.Sprintf(expr, args...) + " AS x LIMIT 3) AS s")
	}
}

// Every registered function, operator and aggregate, and every cast, gets NaN, infinities and extreme years. Infinite
// intervals are compared only if GRAVEN_POSTGRES names a server of version 17 or later.
func TestSpecialValuesAgainstPostgres(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := &specialOracle{kit: newKit(t), oracle: newOracle(t)}
	_, err := s.oracle.run("SELECT interval 'infinity'")
	s.infiniteIntervals = err == nil
	s.check("SET TimeZone = 'America/New_York'")

	for _, registry := range []builtin.Registry{functions(), setFunctions()} {
		for name, overloads := range registry {
			for _, f := range overloads {
				expr := `"` + name + `"(` + strings.TrimPrefix(strings.Repeat(", %s", len(f.Args)), ", ") + ")"
				if name == "negate" {
					expr = "- %s"
				}
				if !f.Wild && !strings.HasPrefix(name, "graven_") {
					s.apply(name, expr, f.Args...)
				}
			}
		}
	}
	for name, overloads := range builtin.Operators() {
		for _, f := range overloads {
			s.apply(name, "%s "+strings.ReplaceAll(name, "%", "%%")+" %s", f.Args...)
		}
	}
	for kind := range operandTexts {
		from := types.Of(kind)
		for _, to := range strings.Fields("int bigint real float8 numeric numeric(4,1) date timestamp(0) timestamptz time interval(0) text") {
			if builtin.Converts(from, typeOf(t, to), builtin.Explicitly) {
				s.apply("", "%s::"+to, from)
			}
		}
		s.apply("", "jsonb_build_object(%[1]s, ARRAY[%[1]s])", from)
		s.apply("", "ROW(%[1]s < %[2]s, %[1]s = %[2]s, greatest(%[1]s, %[2]s), nullif(%[1]s, %[2]s), ARRAY[%[1]s] @> ARRAY[%[2]s])::text", from, from)
		s.aggregates(from)
		for _, o := range s.operands(from) {
			s.binary(from, "SELECT "+o.text)
		}
	}
	if s.answered < 3000 {
		t.Errorf("only %d statements had an answer", s.answered)
	}
	t.Logf("%d statements had PostgreSQL's answer", s.answered)
}

// aggregates checks all aggregates of a type over groups of two values.
func (s *specialOracle) aggregates(typ types.Type) {
	calls := []string{"min(x)", "max(x)", "count(DISTINCT x)", "array_agg(x ORDER BY x)", "json_agg(x ORDER BY y)", "mode() WITHIN GROUP (ORDER BY x)", "percentile_disc(0.5) WITHIN GROUP (ORDER BY x)"}
	if typ.IsNumber() || typ.Kind == types.IntervalKind {
		calls = append(calls, "sum(x)", "avg(x)")
	}
	if typ.IsNumber() {
		calls = append(calls, "percentile_cont(ARRAY[0, 0.5, 1]) WITHIN GROUP (ORDER BY x)")
		for name := range builtin.Spreads {
			calls = append(calls, name+"(x)")
		}
	}
	if typ.Kind == types.Float4 {
		for name := range builtin.Regressions {
			calls = append(calls, name+"(x, y)", name+"(y, x)", name+"(1, x)", name+"(x, x) FILTER (WHERE y = 1)")
		}
	}
	for _, args := range s.arguments("", []types.Type{typ, typ}) {
		s.check("SELECT " + strings.Join(calls, ", ") + fmt.Sprintf(" FROM (VALUES (%s, 1), (%s, 2)) AS v (x, y)", args...))
	}
}

// binary checks the binary format of a query's only value, in both directions.
func (s *specialOracle) binary(typ types.Type, query string) {
	result := s.oracle.conn.ExecParams(s.t.Context(), query, nil, nil, nil, []int16{1}).Read()
	if result.Err != nil {
		s.t.Fatal(result.Err)
	}
	theirs := result.Rows[0][0]
	v, err := types.ParseBinary(typ, theirs)
	if err != nil {
		s.t.Fatalf("%s: %v", query, err)
	}
	s.wants(s.FormatValue(typ, v), query)
	if ours := types.AppendBinary(nil, typ, v); !slices.Equal(ours, theirs) {
		s.t.Errorf("%s is sent as %x, expected %x", query, ours, theirs)
	}
}
