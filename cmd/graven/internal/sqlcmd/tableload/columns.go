package tableload

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"graven/cmd/graven/internal/sqlcmd/tabular"
	"graven/internal/format/shellword"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// column is a column of the table, and where its values are in the file.
type column struct {
	name      string
	typ       types.Type // Unknown: it is still to be chosen from the values
	typeText  string     // as --type gave it
	inferred  bool       // the type was chosen from the values
	generated bool

	position   int // in the table
	place      int // in the file
	profile    *profile
	convention int // of its numbers or dates, as package spelling numbers them
}

type table []*column

// find returns the column that a name in a file means: the one with that name, or else the only one
// that differs from it in nothing but case, spaces and punctuation.
func (t table) find(name string) *column { return t.finder()(name) }

// finder returns [table.find] for many names.
func (t table) finder() func(name string) *column {
	forms := func(name string) [3]string {
		plain := sqlName(name)
		return [3]string{name, plain, strings.ReplaceAll(plain, "_", "")}
	}
	index := [3]map[string][]*column{{}, {}, {}}
	for _, c := range t {
		for i, form := range forms(c.name) {
			index[i][form] = append(index[i][form], c)
		}
	}
	return func(name string) *column {
		for i, form := range forms(name) {
			if found := index[i][form]; form != "" && len(found) == 1 {
				return found[0]
			}
		}
		return nil
	}
}

func (t table) names() string {
	var names []string
	for _, c := range t {
		names = append(names, c.name)
	}
	return strings.Join(names, ", ")
}

// sqlName turns a heading into a name that needs no quotes: "Unit Price (€)" becomes unit_price.
func sqlName(heading string) string {
	words := strings.FieldsFunc(strings.ToLower(norm.NFC.String(heading)), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !unicode.IsMark(r) && r != '_'
	})
	name := strings.Join(words, "_")
	const longest = 63 // bytes of a name in PostgreSQL
	return strings.ToValidUTF8(name[:min(len(name), longest)], "")
}

func mistake(format string, args ...any) error { return tabular.Errorf(0, "", format, args...) }

// describeTable returns the columns of the table, or nil if it is to be created.
func (l *Load) describeTable(ctx context.Context) (table, error) {
	result, err := l.resultOf("SELECT * FROM " + l.Table())
	switch missing := err != nil && sqlstate.Of(err) == sqlstate.UndefinedTable; {
	case missing && l.opts.Create:
		return nil, nil
	case missing:
		return nil, l.noTable(ctx)
	case err != nil:
		return nil, err
	case l.opts.Create:
		l.note("table %s exists, so its columns and types are used", l.Table())
	}
	in, err := l.session.CopyIn(&syntax.Copy{Table: l.table, From: true})
	if err != nil {
		return nil, err
	}
	t := table{}
	for _, c := range result {
		t = append(t, &column{name: c.Name, typ: c.Type, position: len(t), generated: !slices.Contains(in.Columns(), c.Name)})
	}
	l.limit = in.BatchRows()
	return t, in.Close()
}

// noTable explains that the table does not exist.
func (l *Load) noTable(ctx context.Context) error {
	advice := "set --create to create it from the file"
	err := l.query(ctx, func(row []any) {
		advice = fmt.Sprintf("did you mean %s.%s?", quote(row[0].(string)), quote(l.table.Name))
	},
		"SELECT schemaname::text FROM pg_tables WHERE tablename = $1", l.table.Name)
	return cmp.Or(err, mistake("table %s does not exist; %s", l.Table(), advice))
}

// fileColumns returns the file's columns under their headings, without the ignored ones and without
// those that have neither a heading nor a value. profiles is nil before the file was read.
func (l *Load) fileColumns(profiles []*profile, existing table) (list table, err error) {
	headings := slices.Clone(l.file.Header)
	switch given := l.opts.Columns; {
	case given != nil && l.file.JSON:
		return nil, mistake("--columns does not apply to JSON Lines, whose keys name the columns")
	case len(given) > len(headings):
		return nil, mistake("--columns has %d names, and the file has %d columns", len(given), len(headings))
	case given != nil:
		clear(headings)
		copy(headings, given)
	case l.opts.NoHeader:
		stored := slices.DeleteFunc(slices.Clone(existing), func(c *column) bool { return c.generated })
		for i := range min(len(stored), len(headings)) {
			headings[i] = stored[i].name
		}
	}
	find := existing.finder()
	for i, heading := range headings {
		c := &column{name: heading, place: i, profile: &profile{}}
		if profiles != nil {
			c.profile = profiles[i]
		}
		if sqlName(heading) == "" && find(heading) == nil {
			if c.name = fmt.Sprint("column_", i+1); c.profile.values == 0 {
				continue
			}
		}
		list = append(list, c)
	}
	for _, name := range l.opts.Ignore {
		ignored := list.find(name)
		if ignored == nil && profiles != nil {
			return nil, mistake("--ignore %q: the file has no such column; it has %s", name, list.names())
		}
		list = slices.DeleteFunc(list, func(c *column) bool { return c == ignored })
	}
	return list, nil
}

// matchColumns gives each column of the file its column in the table.
func (l *Load) matchColumns(existing table, profiles []*profile) (table, error) {
	list, err := l.fileColumns(profiles, existing)
	if err != nil {
		return nil, err
	}
	var matched table
	headings, find := map[*column]string{}, existing.finder()
	for _, c := range list {
		target := find(c.name)
		switch other, taken := headings[target]; {
		case target == nil:
			return nil, mistake("the file's column %q is not in table %s, which has %s; leave it out with --ignore, "+
				"name the file's columns with --columns, or set --no-header if the first row is data", c.name, l.Table(), existing.names())
		case taken:
			return nil, mistake("the file's columns %q and %q both mean column %q; name the file's columns with --columns", other, c.name, target.name)
		case !target.generated:
			matched = append(matched, &column{name: target.name, typ: target.typ, position: target.position, place: c.place, profile: c.profile})
		default:
			return nil, mistake("column %q is generated, so it cannot take the file's values; leave them out with --ignore %s", target.name, shellword.Quote(c.name))
		}
		headings[target] = c.name
	}
	if profiles == nil {
		return nil, nil
	}
	if absent := table(slices.DeleteFunc(slices.Clone(existing), func(c *column) bool { return headings[c] != "" || c.generated })); len(absent) > 0 {
		l.note("not in the file, and left to their defaults: %s", absent.names())
	}
	return sortedByName(matched)
}

// newColumns names the columns of a new table.
func (l *Load) newColumns(profiles []*profile) (table, error) {
	list, err := l.fileColumns(profiles, nil)
	if err != nil {
		return nil, err
	}
	headings := map[string]string{}
	for i, c := range list {
		name := sqlName(c.name)
		if other, taken := headings[name]; taken {
			return nil, mistake("the file's columns %q and %q would both be named %s; name the file's columns with --columns", other, c.name, name)
		}
		headings[name], c.name, c.position = c.name, name, i
	}
	return sortedByName(list)
}

// applyTypes sets the types of --type. A table that exists must have them.
func (l *Load) applyTypes(existing table) error {
	list := table(l.columns)
	find := list.finder()
	for _, given := range l.opts.Types {
		name, typeText, _ := strings.Cut(given, "=")
		c := find(name)
		if c == nil || typeText == "" {
			return mistake("--type %q: expected COLUMN=TYPE, with one of the columns %s", given, list.names())
		}
		result, err := l.resultOf("SELECT CAST(NULL AS " + typeText + ")")
		if err != nil {
			return mistake("--type %q: %v", given, err)
		}
		if existing == nil {
			c.typ = result[0].Type
		} else if c.typ.Kind != result[0].Type.Kind || c.typ.Array != result[0].Type.Array {
			return mistake("--type %q: table %s exists, and this column has the type %s; change it with ALTER TABLE, or remove the flag", given, l.Table(), c.typ)
		}
		c.typeText = typeText
	}
	return nil
}

// sortedByName puts columns in an order that does not depend on the file's.
func sortedByName(list table) (table, error) {
	if len(list) == 0 {
		return nil, mistake("the file has no column to load")
	}
	slices.SortFunc(list, func(a, b *column) int { return cmp.Compare(a.name, b.name) })
	return list, nil
}

// createStatement writes the CREATE TABLE for the columns, in the order of the file.
func (l *Load) createStatement() (string, error) {
	list := table(slices.SortedFunc(slices.Values(l.columns), func(a, b *column) int { return a.place - b.place }))
	var parts, key []string
	for _, c := range list {
		parts = append(parts, quote(c.name)+" "+cmp.Or(c.typeText, c.typ.String()))
	}
	for _, name := range l.opts.Key {
		c := list.find(name)
		if c == nil {
			return "", mistake("--key %q: the file has no such column; it has %s", name, list.names())
		}
		key = append(key, quote(c.name))
	}
	if key != nil {
		parts = append(parts, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	options, err := l.encryptionClause(list)
	return "CREATE TABLE " + l.Table() + " (" + strings.Join(parts, ", ") + ")" + options, err
}
