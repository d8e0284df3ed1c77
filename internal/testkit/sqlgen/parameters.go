package sqlgen

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ParameterSchema creates the tables that the statements of [Parameters] use. They change only the table w.
const ParameterSchema = `
CREATE TYPE mood AS ENUM ('low', 'high');
CREATE TABLE p (id int PRIMARY KEY, i2 smallint, i4 int, i8 bigint, n numeric(10,2), f4 real, f8 float8, tx text, vc varchar(30),
	ch char(6), d date, ts timestamp(0), tz timestamptz, b boolean, u uuid, e mood, ip inet, net cidr);
INSERT INTO p VALUES
	(1, 2, 8, 8, 1.5, 1.5, 0.1, '0008', 'ab', 'ab', '2026-03-02', '2026-03-02 10:00', '2026-03-02 12:45+00', true, NULL, 'low', '10.0.0.1', '10.0.0.0/8'),
	(2, 8, -1999, 50000, 8, 0.1, 2, 'ab ', '8', '8', '2026-02-01', '2026-03-02 14:45', '2026-03-02 00:00+00', false,
		'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'high', '10.0.0.0/8', '10.0.0.1/32');
INSERT INTO p (id) VALUES (3);
CREATE INDEX ON p (net, ip);
CREATE INDEX ON p (ip, net);
CREATE TABLE w AS SELECT * FROM p;
ALTER TABLE w ADD PRIMARY KEY (id)`

// parameterValues has texts by the name of a type. Many of them mean another value in a related type.
var parameterValues = map[string][]string{
	"smallint":                    {"2", "0008", "-19", "1"},
	"integer":                     {"2", "0008", "-19", "1", "3"},
	"bigint":                      {"2", "0008", "-19", "1"},
	"numeric":                     {"1.5", "0008", "-1999", "2.505", "0.1"},
	"real":                        {"1.5", "8", "-1999", "0.1"},
	"double precision":            {"1.5", "0008", "-1999", "2.5", "0.1"},
	"text":                        {"0008", "ab", "ab ", "2", "day", "2026-03-02 14:45+02"},
	"character varying":           {"0008", "ab", "ab "},
	"character":                   {"8", "ab", "ab "},
	"date":                        {"2026-03-02", "2026-03-02 14:45+02"},
	"timestamp without time zone": {"2026-03-02", "2026-03-02 14:45", "2026-03-02 14:45:00.4", "2026-03-02 14:45+02"},
	"timestamp with time zone":    {"2026-03-02", "2026-03-02 14:45", "2026-03-02 14:45+02"},
	"time without time zone":      {"14:45", "01:00:30"},
	"interval":                    {"1 day", "02:30", "8"},
	"boolean":                     {"t", "no", "1"},
	"bytea":                       {`\x6162`, "ab"},
	"uuid":                        {"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"},
	"json":                        {`{"ab": [1, 2]}`, `[1, "ab"]`},
	"jsonb":                       {`{"ab": [1, 2]}`, `[1, "ab"]`},
	"inet":                        {"10.0.0.1", "10.0.0.1/8"},
	"cidr":                        {"10.0.0.0/8"},
	"mood":                        {"low", "high"},
}

// unlimited names the types whose usual name means a length of 1.
var unlimited = map[string]string{"character": "bpchar", "character[]": "bpchar[]"}

// limited has types with a length or a precision, which must not apply to a parameter beside such a value.
var limited = map[string]string{
	"numeric": "numeric(6,1)", "numeric[]": "numeric(6,1)[]", "text": "varchar(3)", "character": "char(4)",
	"timestamp without time zone": "timestamp(0)", "interval": "interval hour",
}

// Signature is one overload of a function or an operator. An empty name of a type stands for any type.
type Signature struct {
	Name     string
	Operator bool
	Args     []string
}

// Parameters generates statements whose parameters have no declared type, and are often used several times. Many of
// them are invalid, because the uses disagree.
type Parameters struct {
	random *rand.Rand
	group  columnGroup // of the present statement
	count  int         // of its parameters
}

// columnGroup is some columns whose values can be compared, and casts and expressions that fit them.
type columnGroup struct{ columns, casts, expressions []string }

var columnGroups = []columnGroup{
	{
		[]string{"i2", "i4", "i8", "n", "f4", "f8"},
		[]string{"smallint", "int", "bigint", "numeric", "numeric(6,1)", "real", "float8"},
		[]string{"abs(?)", "abs(?) / 4", "(? + @)", "(@ * ?)", "(? / 2)", "(? - @)", "(@ / ?)", "round(?)", "round(?, 1)", "ceil(?)", "sign(?)", "(? ^ 2)", "mod(?, 3)", "(?::text)::numeric"},
	},
	{
		[]string{"d", "ts", "tz"},
		[]string{"date", "timestamp", "timestamp(0)", "timestamptz"},
		[]string{"(?::timestamp + interval '1 hour')", "date_trunc('hour', ?::timestamptz)", "(?::text)::timestamptz", "(? AT TIME ZONE 'UTC')"},
	},
	{[]string{"tx", "vc", "ch"}, []string{"text", "varchar", "varchar(3)", "char(4)"}, []string{"upper(?)", "(? || 'x')", "(@ || ?)", "trim(?)"}},
	{[]string{"b"}, []string{"boolean"}, []string{"(NOT ?)", "(? AND @)"}},
	{[]string{"u"}, []string{"uuid"}, []string{"(?::text)::uuid"}},
	{[]string{"e"}, []string{"mood"}, []string{"(?::text)::mood"}},
	{[]string{"ip", "net"}, []string{"inet", "cidr"}, []string{"network(?)"}},
}

// In a template, ? is a parameter, @ a column of the group, and <name> one of the templates of that name. <target> is
// a column without a table, which differs from the one before. <free> has no columns.
var parameterTemplates = map[string][]string{
	"free": {"?", "?", "?::<type>", "?::<type>"},
	"value": {
		"<free>", "<free>", "<free>", "<expression>", "<expression>", "@", "coalesce(?, @)", "coalesce(@, <value>)", "greatest(?, @, ?)", "nullif(@, ?)",
		"nullif(?, @)", "CASE WHEN <test> THEN <value> ELSE @ END", "CASE @ WHEN ? THEN @ ELSE ? END", "CASE ? WHEN @ THEN @ END", "(SELECT <free>)", "(ARRAY[?, @])[1]",
		"(ARRAY[?, ?]::<type>[])[2]",
	},
	"item": {
		"<value>", "<value>", "<value>", "<value>", "?::text", "<test>", "concat(?, 'x')", "lag(@, 1, ?) OVER (ORDER BY p.id)",
		"count(*) OVER (PARTITION BY <value>)", "count(*) FILTER (WHERE <test>) OVER ()",
	},
	"test": {
		"@ = ?", "@ < ?", "? <= @", "@ <> <value>", "@ >= <value>", "@ BETWEEN ? AND ?", "? BETWEEN @ AND @", "@ IN (?)", "@ IN (?, ?)", "@ NOT IN (?, @)", "? IN (@, @)",
		"@ IS DISTINCT FROM ?", "(<test> OR <test>)", "(<test> AND <test>)", "(? IS NULL OR @ = ?)", "(@, @) = (?, ?)", "(@, @) < (?, ?)", "(?, ?) <= (@, @)", "(@, @) IN ((?, ?), (?, ?))",
		"<free> IN (SELECT <value> FROM p)", "<free> < ANY (SELECT @ FROM p WHERE <test>)", "@ = ANY (?)", "@ = ANY (ARRAY[<free>])", "EXISTS (SELECT <value> FROM p WHERE <test>)",
	},
	"where": {"", " WHERE <test>", " WHERE <test>"},
	"statement": {
		"SELECT p.id, <item> FROM p<where>",
		"SELECT p.id, <item>, <item> FROM p<where>",
		"SELECT p.id, <item> FROM p<where> ORDER BY <value>, p.id LIMIT 2",
		"SELECT p.id, <item> FROM p<where> ORDER BY 2, 1 LIMIT ? OFFSET ?",
		"SELECT count(<value>) FROM p<where> GROUP BY p.id, <value> HAVING <test> ORDER BY <value>",
		"SELECT count(*), <value> FROM p<where> GROUP BY p.id, 2",
		"SELECT count(<value>) FILTER (WHERE <test>), count(DISTINCT <value>) FROM p",
		"SELECT DISTINCT p.id, <value> FROM p<where>",
		"SELECT DISTINCT ON (p.id, <value>) <value> FROM p<where>",
		"SELECT <value>, count(*) OVER x FROM p<where> WINDOW x AS (ORDER BY <value>, p.id ROWS $99 PRECEDING)",
		"SELECT <value>, count(*) OVER (ORDER BY p.id ROWS <free> PRECEDING) FROM p<where>",
		"SELECT <item>, x.v FROM p JOIN (SELECT <free> AS v) x ON <test><where>",
		"SELECT <item>, x.v FROM p, LATERAL (SELECT <value> AS v) x<where>",
		"SELECT <item>, x.v FROM p, (VALUES (<free>), (<free>)) x(v)<where>",
		"WITH x AS (SELECT <value> AS v FROM p<where>) SELECT <free>, v FROM x",
		"WITH RECURSIVE x(k, v) AS (SELECT 1, <value> FROM p UNION ALL SELECT k + 1, <free> FROM x WHERE k < 2) SELECT * FROM x",
		"SELECT <value> FROM p<where> UNION ALL SELECT <value> FROM p<where>",
		"SELECT 0, <free> UNION SELECT p.id, @ FROM p<where> UNION ALL SELECT 9, <free>",
		"SELECT p.id, @ FROM p EXCEPT (SELECT p.id, <free> FROM p<where> ORDER BY 1 LIMIT 2)",
		"SELECT p.id, <value> FROM p<where> FOR UPDATE",
		"INSERT INTO w (id, <target>, <target>) VALUES (4, <free>, <free>)",
		"INSERT INTO w (id, <target>) VALUES (4, <free>), (5, <free>) RETURNING <free>",
		"INSERT INTO w (id, <target>, <target>) VALUES (4, <free>, (SELECT <value> FROM p WHERE p.id = 1))",
		"INSERT INTO w AS p (id, <target>) VALUES (1, <free>) ON CONFLICT (id) DO UPDATE SET <target> = <value><where> RETURNING <value>",
		"INSERT INTO w (id, <target>) SELECT p.id + 3, <value> FROM p<where>",
		"INSERT INTO w (id, <target>, <target>) SELECT p.id + 3, <free>, <value> FROM p<where>",
		"INSERT INTO w (id, <target>) SELECT 4, ? WHERE NOT EXISTS (SELECT 1 FROM p WHERE <test>)",
		"INSERT INTO w (id, <target>) SELECT 4, <free> UNION ALL SELECT p.id + 4, <value> FROM p",
		"INSERT INTO w (id, <target>) (SELECT p.id + 3, ? FROM p<where> ORDER BY 1 LIMIT 2)",
		"UPDATE w AS p SET <target> = <value><where>",
		"UPDATE w AS p SET i8 = (SELECT count(*) OVER (ROWS BETWEEN CURRENT ROW AND ? FOLLOWING) FROM p LIMIT 1)<where> RETURNING (SELECT count(*) OVER (ROWS ? PRECEDING))",
		"UPDATE w AS p SET <target> = <value>, <target> = <value><where> RETURNING <value>",
		"UPDATE w AS p SET <target> = <value> FROM (SELECT <free> AS v) x<where> RETURNING x.v",
		"DELETE FROM w AS p<where> RETURNING <value>",
		"WITH x AS (UPDATE w AS p SET <target> = <value><where> RETURNING id) INSERT INTO w (id, <target>) SELECT id + 3, <free> FROM x",
	},
}

// NewParameters returns a generator whose statements are a function of the seed.
func NewParameters(seed uint64) *Parameters {
	return &Parameters{random: rand.New(rand.NewPCG(seed, 102))}
}

func (g *Parameters) oneOf(list ...string) string { return list[g.random.IntN(len(list))] }

var (
	hole      = regexp.MustCompile(`<[a-z]+>|[?@]`)
	parameter = regexp.MustCompile(`\$\d+`)
)

// Statement returns a query or a change with parameters in its clauses.
func (g *Parameters) Statement() string {
	g.group, g.count = columnGroups[g.random.IntN(len(columnGroups))], 1+g.random.IntN(4)
	if g.random.IntN(3) > 0 { // these have several types each
		g.group = columnGroups[g.random.IntN(3)]
	}
	if g.random.IntN(4) == 0 { // few are used twice
		g.count = 50
	}
	targets := slices.Clone(g.group.columns)
	g.random.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })
	if targets[0] != "tx" && targets[0] != "vc" && targets[0] != "ch" {
		targets = slices.Insert(targets, 1+g.random.IntN(len(targets)), "tx")
	}
	var fill func(template string, depth int) string
	fill = func(template string, depth int) string {
		return hole.ReplaceAllStringFunc(template, func(name string) string {
			switch name {
			case "?":
				return "$" + strconv.Itoa(1+g.random.IntN(g.count))
			case "@":
				return "p." + g.oneOf(g.group.columns...)
			case "<type>":
				return g.oneOf(g.group.casts...)
			case "<expression>":
				return fill(g.oneOf(g.group.expressions...), depth)
			case "<target>":
				target := targets[0]
				targets = targets[1:]
				return target
			}
			choices := parameterTemplates[strings.Trim(name, "<>")]
			if depth > 3 { // the first ones nest least
				choices = choices[:3]
			}
			return fill(g.oneOf(choices...), depth+1)
		})
	}
	return renumbered(fill("<statement>", 0))
}

// renumbered closes the gaps among the numbers of parameters.
func renumbered(text string) string {
	var seen []string
	return parameter.ReplaceAllStringFunc(text, func(name string) string {
		if !slices.Contains(seen, name) {
			seen = append(seen, name)
		}
		return "$" + strconv.Itoa(1+slices.Index(seen, name))
	})
}

// Call returns a query that calls a function or an operator with at least one parameter. f must have arguments.
func (g *Parameters) Call(f Signature) string {
	args := make([]string, len(f.Args))
	certain := g.random.IntN(len(args))
	for i, typ := range f.Args {
		if typ == "" || typ == "[]" {
			typ = g.oneOf("integer", "text", "date", "numeric") + typ
		}
		switch choice := g.random.IntN(8); {
		case i == certain || choice < 2:
			args[i] = "$" + strconv.Itoa(1+i)
		case choice == 2:
			args[i] = "$" + strconv.Itoa(1+certain)
		case choice == 3:
			args[i] = "'" + g.Value(typ) + "'"
		case choice == 5 && limited[typ] != "":
			args[i] = fmt.Sprintf("'%s'::%s", g.Value(typ), limited[typ])
		case choice == 4 && parameterValues[typ] != nil:
			typ = g.oneOf("smallint", "integer", "bigint", "numeric", "real", "character varying", "date")
			fallthrough
		default:
			args[i] = fmt.Sprintf("'%s'::%s", g.Value(typ), cmp.Or(unlimited[typ], typ))
		}
	}
	call := fmt.Sprintf("%q(%s)", f.Name, strings.Join(args, ", "))
	if f.Operator {
		call = strings.Join(slices.Insert(args, len(args)-1, f.Name), " ")
	}
	if g.random.IntN(4) == 0 {
		call += fmt.Sprintf(", $%d::text", 1+certain)
	}
	return renumbered("SELECT " + call)
}

// Value returns a text for a parameter of a type, which is named as format_type does.
func (g *Parameters) Value(typ string) string {
	if element, isArray := strings.CutSuffix(typ, "[]"); isArray {
		return fmt.Sprintf("{%q,%q}", g.Value(element), g.Value(element))
	}
	if list := parameterValues[typ]; list != nil {
		return g.oneOf(list...)
	}
	return "1"
}

// WithLiterals returns a statement with quoted literals in place of its parameters. Each use then reads the whole text.
func WithLiterals(text string, args []string) string {
	return parameter.ReplaceAllStringFunc(text, func(name string) string {
		n, _ := strconv.Atoi(name[1:])
		return "'" + args[n-1] + "'"
	})
}
