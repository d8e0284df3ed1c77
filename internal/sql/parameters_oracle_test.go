package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/testkit/pgtest"
	"graven/internal/testkit/sqlgen"
	"graven/internal/testkit/tally"
)

// TestParametersAsPostgreSQL sends generated statements with untyped parameters to Graven and PostgreSQL, and compares
// the described types, the results and the stored rows. With -v it lists the other outcomes by cause.
// GRAVEN_SEED and GRAVEN_STATEMENTS choose another run.
func TestParametersAsPostgreSQL(t *testing.T) {
	tally.FromCI(t)
	pg, err := pgconn.Connect(t.Context(), "host="+pgtest.Start(t)+" user=postgres dbname=postgres options='-c jit=off'")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pg.Close(context.Background()) })
	setting := func(name string, otherwise uint64) uint64 {
		n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), fmt.Sprint(otherwise)), 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		return n
	}
	r := &parameterTrial{kit: newKit(t), pg: pg, generator: sqlgen.NewParameters(setting("GRAVEN_SEED", tally.Seed(1)))}
	r.both("SET TIME ZONE 'Europe/Berlin';" + sqlgen.ParameterSchema)
	calls := signatures()
	statements := int(setting("GRAVEN_STATEMENTS", uint64(tally.RareCases(8000, 8000, 50_000, 200_000))))
	counts, examples := map[string]int{}, map[string]string{}
	for i := range statements {
		text, runs := r.generator.Statement(), true
		if i%2 == 0 {
			call := calls[i/2%len(calls)]
			text, runs = r.generator.Call(call.Signature), call.pure
		}
		cause, example := r.compare(text, runs)
		if counts[cause]++; counts[cause] == 1 || len(example) < len(examples[cause]) {
			examples[cause] = example
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(counts)) {
		report := t.Logf
		if strings.HasPrefix(cause, wrongOutcome) {
			report = t.Errorf
		}
		report("%6d %s\n%s", counts[cause], cause, examples[cause])
	}
	if counts[sameOutcome] < statements/3 {
		t.Errorf("only %d of %d statements succeeded in both databases", counts[sameOutcome], statements)
	}
}

const (
	sameOutcome  = "the same types and rows"
	wrongOutcome = "WRONG: "
)

// signature is an overload. Only a pure one is run: the others depend on the server, or change it.
type signature struct {
	sqlgen.Signature
	pure bool
}

// signatures lists all functions and operators that have arguments.
func signatures() (list []signature) {
	for i, m := range []builtin.Registry{builtin.Operators(), functions(), setFunctions()} {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			for _, f := range m[name] {
				s := signature{sqlgen.Signature{Name: name, Operator: i == 0 || name == "~"}, !f.Varies && !f.Wild && f.Beside == "" && !strings.Contains(name, "pg_")}
				for _, t := range f.Args {
					s.Args = append(s.Args, strings.TrimPrefix(t.String(), "unknown"))
				}
				if s.Args != nil && name != "[]" {
					list = append(list, s)
				}
			}
		}
	}
	for name, args := range map[string][]string{"-": {""}, "+": {""}, "@": {""}, "|/": {""}} {
		list = append(list, signature{sqlgen.Signature{Name: name, Operator: true, Args: args}, true})
	}
	for _, name := range strings.Fields("count sum avg min max bool_and array_agg jsonb_agg stddev var_pop bit_or to_jsonb json_build_array") {
		list = append(list, signature{sqlgen.Signature{Name: name, Args: []string{""}}, true})
	}
	for _, name := range strings.Fields("string_agg corr jsonb_object_agg json_build_object") {
		list = append(list, signature{sqlgen.Signature{Name: name, Args: []string{"", ""}}, true})
	}
	slices.SortStableFunc(list, func(a, b signature) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

type parameterTrial struct {
	*kit
	pg        *pgconn.PgConn
	generator *sqlgen.Parameters
}

func (r *parameterTrial) both(text string) {
	r.must(text)
	if err := r.pg.Exec(r.t.Context(), text).Close(); err != nil {
		r.t.Fatal(err)
	}
}

// compare returns what became of a statement, and an example for the report.
func (r *parameterTrial) compare(text string, runs bool) (cause, example string) {
	described, pgErr := r.pg.Prepare(r.t.Context(), "", text, nil)
	var p *Prepared
	list, err := Parse(text)
	if err == nil {
		p, err = r.Prepare(list[0], nil)
	}
	switch {
	case err != nil && sqlstate.Of(err) == sqlstate.Internal:
		return wrongOutcome + causeOf(err), text
	case err != nil && pgErr != nil:
		return "both refuse the statement", text
	case err != nil:
		return "only Graven refuses the statement: " + causeOf(err), text
	}
	defer p.Close()
	args := make([]string, len(p.Params()))
	for i, t := range p.Params() {
		args[i] = r.generator.Value(t.Plain().String())
	}
	example = fmt.Sprintf("%s with %q", text, args)
	if pgErr == nil {
		if how := otherTypes(p, described); knownTypes.MatchString(how) {
			return "another described type for the same text", how
		} else if how != "" {
			return wrongOutcome + how, example
		}
	}
	if pgErr == nil && len(text)%2 == 0 { // as after a change of the schema, when all parameters have types
		columns := p.Columns()
		p.catalog = nil
		if err := p.prepare(); err != nil || !sameColumns(columns, p.Columns()) {
			return wrongOutcome + "another meaning when it is bound again", fmt.Sprint(example, err)
		}
	}
	if !runs {
		return "described, but not run", example
	}
	got, err := r.inGraven(p, args)
	want, wantErr := r.inPostgres(text, args, pgErr != nil)
	example += fmt.Sprintf("\n  Graven: %.400q %v\n  PostgreSQL: %.400q %v", without(got, want), err, without(want, got), wantErr)
	switch {
	case err != nil && sqlstate.Of(err) == sqlstate.Internal:
		return wrongOutcome + causeOf(err), example
	case pgErr != nil && (err != nil || wantErr != nil):
		return "PostgreSQL refuses the statement, and it cannot be compared with literals", example
	case pgErr != nil && slices.Equal(got, want):
		return "PostgreSQL refuses the statement, and gives the same rows for literals", example
	case pgErr != nil:
		return "PostgreSQL refuses the statement, and gives other rows for literals: " + strings.Fields(text)[0] + " " + causeOf(pgErr), example
	case err != nil && wantErr != nil:
		return "both refuse the values", example
	case err != nil:
		return "only Graven refuses the values: " + causeOf(err), example
	case wantErr != nil:
		return "only PostgreSQL refuses the values: " + causeOf(wantErr), example
	case !slices.Equal(got, want) && slices.Equal(roundedFloats(got), roundedFloats(want)) && transcendental.MatchString(text):
		return "other last digits of a power or a trigonometric function", example
	case !slices.Equal(got, want):
		return wrongOutcome + "other rows " + calledName.FindString(text), example
	}
	return sameOutcome, ""
}

var (
	// knownTypes finds the described types that differ without changing a value.
	knownTypes = regexp.MustCompile(strings.Join([]string{
		`type text(\[\])? instead of (name|"char"|unknown)`, // unknown is a type that Graven does not have, such as aclitem
		`type text(\[\])? instead of character varying.*"array_`,
		`column of type text\[\] instead of character varying`, // of ||
		`column of type cidr instead of inet`,                  // of nullif
		`parameter of type cidr\[\] instead of inet`,           // of ANY
		`"pg_partition_tree"`,                                  // it takes an oid
	}, "|"))
	transcendental = regexp.MustCompile(`\^|"(pow|power|exp|ln|log|log10|sin|cos|tan|atan)"`)
	longFloat      = regexp.MustCompile(`\d+\.\d+(e[-+]\d+)?`)
	calledName     = regexp.MustCompile(`^SELECT "\w+"|^\w+`)
	specifics      = regexp.MustCompile(`"[^"]*"|\$\d+|\(.*\)`)
)

func causeOf(err error) string {
	if remote, is := errors.AsType[*pgconn.PgError](err); is {
		return remote.Code
	}
	return sqlstate.Of(err) + " " + specifics.ReplaceAllString(err.Error(), "…")
}

func roundedFloats(rows []string) (rounded []string) {
	for _, row := range rows {
		rounded = append(rounded, longFloat.ReplaceAllStringFunc(row, func(text string) string {
			f, _ := strconv.ParseFloat(text, 64)
			return strconv.FormatFloat(f, 'g', 11, 64)
		}))
	}
	return rounded
}

func without(rows, others []string) []string {
	return slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(others, row) })
}

// otherTypes says which described type differs from PostgreSQL's, or returns "".
func otherTypes(p *Prepared, described *pgconn.StatementDescription) string {
	const firstUserType = 16384
	differ := func(what string, t types.Type, oid uint32) string {
		if min(t.OID(), firstUserType) == min(oid, firstUserType) {
			return ""
		}
		theirs, _ := types.ByOID(oid)
		return fmt.Sprintf("a %s of type %s instead of %s %s", what, t.Plain(), theirs, calledName.FindString(p.parsed.Text))
	}
	how := ""
	for i, t := range p.Params() {
		how = cmp.Or(how, differ("parameter", t, described.ParamOIDs[i]))
	}
	for i, c := range p.Columns() {
		how = cmp.Or(how, differ("column", c.Type, described.Fields[i].DataTypeOID))
	}
	return how
}

// inGraven returns the sorted rows of a statement, and then those of the table that it may change. It undoes the change.
func (r *parameterTrial) inGraven(p *Prepared, texts []string) (rows []string, err error) {
	args := make([]any, len(texts))
	for i, text := range texts {
		if args[i], err = r.ParseValue(p.Params()[i], text); err != nil {
			return nil, err
		}
	}
	changes := strings.Contains(p.parsed.Text, " w ")
	if changes {
		r.must("BEGIN")
		defer r.must("ROLLBACK")
	}
	_, err = p.Run(r.t.Context(), args, func(row []any) error {
		rows = append(rows, rowText(r.Session, p, row))
		return nil
	})
	if slices.Sort(rows); err == nil && changes {
		rows = append(rows, r.must("SELECT * FROM w ORDER BY id")...)
	}
	return rows, err
}

// inPostgres is inGraven for PostgreSQL, optionally with literals in place of the parameters.
func (r *parameterTrial) inPostgres(text string, texts []string, literals bool) ([]string, error) {
	ask := func(text string, args ...[]byte) (rows []string, err error) {
		result := r.pg.ExecParams(r.t.Context(), text, args, nil, nil, nil).Read()
		for _, row := range result.Rows {
			var parts []string
			for _, v := range row {
				if v == nil {
					v = []byte(`\N`)
				}
				parts = append(parts, string(v))
			}
			rows = append(rows, strings.Join(parts, "|"))
		}
		return rows, result.Err
	}
	var args [][]byte
	if literals {
		text, texts = sqlgen.WithLiterals(text, texts), nil
	}
	for _, arg := range texts {
		args = append(args, []byte(arg))
	}
	changes := strings.Contains(text, " w ")
	if changes {
		if _, err := ask("BEGIN"); err != nil {
			r.t.Fatal(err)
		}
		defer func() { _, _ = ask("ROLLBACK") }()
	}
	rows, err := ask(text, args...)
	if slices.Sort(rows); err != nil || !changes {
		return rows, err
	}
	stored, err := ask("SELECT * FROM w ORDER BY id")
	return append(rows, stored...), err
}
