package sql

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"graven/internal/sql/sqlstate"
	"graven/internal/testkit/pgtest"
	"graven/internal/testkit/tally"
)

// oracle is a real PostgreSQL, which says what the answers are.
type oracle struct {
	conn *pgconn.PgConn
	told []string // what was said beside the answers
}

// newOracle starts one in a directory of its own. GRAVEN_POSTGRES names a socket's directory where one runs already.
func newOracle(t testing.TB) *oracle {
	t.Helper()
	dir := os.Getenv("GRAVEN_POSTGRES")
	if dir == "" {
		dir = startPostgres(t)
	}
	c, err := pgconn.ParseConfig("host=" + dir + " user=postgres dbname=postgres")
	if err != nil {
		t.Fatal(err)
	}
	o := &oracle{}
	c.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		o.told = append(o.told, noticeLine(n.Severity, n.Code, n.Message, n.Detail))
	}
	conn, err := pgconn.ConnectConfig(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	o.conn = conn
	schemas, err := o.run("SELECT quote_ident(nspname) FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$|public$)'")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.run("DROP SCHEMA IF EXISTS " + strings.Join(append(schemas, "public"), ", ") + " CASCADE; CREATE SCHEMA public"); err != nil {
		t.Fatal(err)
	}
	return o
}

func noticeLine(parts ...string) string { return strings.Join(parts, " ") }

func TestMain(m *testing.M) { pgtest.Main(m) }

var startPostgres = pgtest.Start

// run gives the rows of the last statement, as run does.
func (o *oracle) run(text string) (rows []string, err error) {
	rows, _, err = o.ask(text)
	return rows, err
}

// ask gives the rows and the tag of the last statement.
func (o *oracle) ask(text string) (rows []string, tag string, err error) {
	results, err := o.conn.Exec(context.Background(), text).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, "", err
	}
	for _, row := range results[len(results)-1].Rows {
		var parts []string
		for _, v := range row {
			if v == nil {
				parts = append(parts, `\N`)
			} else {
				parts = append(parts, string(v))
			}
		}
		rows = append(rows, strings.Join(parts, "|"))
	}
	return rows, results[len(results)-1].CommandTag.String(), nil
}

func codeOf(err error) string {
	if err == nil {
		return ""
	}
	if e := (*pgconn.PgError)(nil); errors.As(err, &e) {
		return e.Code
	}
	return sqlstate.Of(err)
}

// wholeOrder finds an ORDER BY that is about the result, and not about a window.
var wholeOrder = regexp.MustCompile(`ORDER BY [^()]*$`)

// differs runs a statement in both, and says how they differ. What this program has not is no difference.
func differs(k *kit, o *oracle, text string) string {
	ours, _, err := run(k.Session, text)
	if strings.HasPrefix(text, "SELECT") && wholeOrder.MatchString(text) { // some go without the engine
		k.indirect = true
		same, _, sameErr := run(k.Session, text)
		k.indirect = false
		if codeOf(err) != codeOf(sameErr) || !slices.Equal(ours, same) {
			return text + "\n  direct: " + show(ours, err) + "\n  engine: " + show(same, sameErr)
		}
	}
	theirs, theirErr := o.run(text)
	if codeOf(err) == sqlstate.FeatureNotSupported {
		if testing.Verbose() && theirErr == nil {
			k.t.Logf("refused: %s: %v", text, err)
		}
		return ""
	}
	if !wholeOrder.MatchString(text) {
		slices.Sort(ours)
		slices.Sort(theirs)
	}
	switch {
	case codeOf(err) != codeOf(theirErr):
		return text + "\n  ours:   " + show(ours, err) + "\n  theirs: " + show(theirs, theirErr)
	case err == nil && !slices.Equal(ours, theirs) && !(equals.MatchString(text) && slices.Equal(sameScale(ours), sameScale(theirs))):
		return text + "\n  ours:   " + show(ours, nil) + "\n  theirs: " + show(theirs, nil)
	}
	return ""
}

// equals finds what leaves one of several equal numbers, such as 1.5 and 1.50: which one is anybody's guess.
var equals = regexp.MustCompile(`GROUP BY|DISTINCT|UNION|EXCEPT|INTERSECT`)

var zeros = regexp.MustCompile(`(\.[0-9]*?)0+(\||$)`)

func sameScale(rows []string) (out []string) {
	for _, r := range rows {
		out = append(out, strings.ReplaceAll(strings.ReplaceAll(zeros.ReplaceAllString(r, "$1$2")+"|", ".|", "|"), "||", "|"))
	}
	slices.Sort(out)
	return out
}

func show(rows []string, err error) string {
	if err != nil {
		return err.Error()
	}
	return strings.Join(rows, " ; ")
}

// TestOracle runs statements of many kinds in both.
func TestOracle(t *testing.T) {
	tally.FromCI(t)
	files, err := filepath.Glob("testdata/oracle*.sql")
	if err != nil {
		t.Fatal(err)
	}
	if os.Getenv("GRAVEN_POSTGRES") == "" {
		t.Setenv("GRAVEN_POSTGRES", startPostgres(t))
	}
	n := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(strings.TrimSuffix(filepath.Base(file), ".sql"), func(t *testing.T) {
			k, o := newKit(t), newOracle(t)
			var told []string
			k.Notify = func(severity string, n *sqlstate.Error) {
				told = append(told, noticeLine(severity, n.Code, n.Message, n.Detail))
			}
			for _, one := range strings.Split(string(text), ";\n") {
				if one = strings.TrimSpace(one); one == "" {
					continue
				}
				n++
				told, o.told = nil, nil
				if d := differs(k, o, one); d != "" {
					t.Error(d)
				}
				if !slices.Equal(told, o.told) {
					t.Errorf("%s\n  tells  %q\n  wanted %q", one, told, o.told)
				}
			}
		})
	}
	if n < 100 {
		t.Errorf("only %d statements were there", n)
	}
}
