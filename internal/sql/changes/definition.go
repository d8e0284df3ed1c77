package changes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/sql/proven"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
	"graven/internal/util/slicex"
)

// MaxDocument is the size in bytes of the largest row or definition that a [Decoder] reads.
const MaxDocument = 16 << 20

// definition is the document of a table, a view, a sequence, a schema, a type or an extension.
type definition struct {
	document
	object Object
	number int64
	entry  ledger.Entry
	rows   proven.Definition // of a table
	table  *tables.Table     // nil unless SQL can read it as one

	qualified bool // its name begins with that of a schema
}

// identity returns the number that the object was created with.
func (d *definition) identity() int64 {
	if d.object == Table && len(d.Earlier) > 0 {
		return d.Earlier[0]
	}
	return d.number
}

// quoted returns a name of the object as SQL writes it. d may be nil.
func (d *definition) quoted(name string) string {
	if schema, local, dotted := strings.Cut(name, "."); dotted && d != nil && d.qualified {
		return proven.Quote(schema) + "." + proven.Quote(local)
	}
	return proven.Quote(name)
}

// document has the members of all kinds of definition (docs/format.md, section 19.3).
type document struct {
	Name    string
	Comment string

	Earlier    []int64
	Members    []string
	AppendOnly bool

	RequireReason bool
	Options       []string

	Class         string
	DataSubject   int
	PublicColumns []int

	Columns []column
	Primary []int
	Indexes []struct {
		Name             string
		Columns          []int
		Unique, Building bool

		Keys          []struct{ Key, Class, Order string }
		Include       []int
		Where, Method string
		Ctype         string
	}
	Checks []struct {
		Name, Check, Ctype string
		NotValid           bool
	}
	Foreign []struct {
		Name, References, OnDelete, OnUpdate, Match, Deferrable string
		Columns                                                 []int
		NotValid                                                bool
	}

	Query string

	Type, Start, Increment, Min, Max string

	Labels  []string
	Default string
	NotNull bool
}

type column struct {
	Column                                         int
	Name, Type, Default, Identity, Computed, Ctype string
	NotNull                                        bool
	Enum, Domain, Comment                          string
	Missing                                        *string
}

// UnmarshalJSON also accepts a bare name, which is how a view lists its columns.
func (c *column) UnmarshalJSON(text []byte) error {
	if bytes.HasPrefix(text, []byte(`"`)) {
		return json.Unmarshal(text, &c.Name)
	}
	type plain column
	return json.Unmarshal(text, (*plain)(c))
}

// typeName returns the column's type as it was declared.
func (c *column) typeName() string {
	if c.Domain == "" && c.Enum != "" {
		return c.Enum + strings.TrimPrefix(c.Type, "text")
	}
	return cmp.Or(c.Domain, c.Type)
}

func (c *column) field(value *string) Field {
	name, _, _ := strings.Cut(c.Type, "(")
	t, known := types.Named(name)
	return Field{Column: c.Name, Value: value, number: known && t.IsNumber() && !strings.HasSuffix(c.Type, "[]")}
}

// readDefinition returns nil if the entry holds no valid definition.
func (d *Decoder) readDefinition(e ledger.Entry) (*definition, error) {
	if e.Size > MaxDocument {
		return nil, nil
	}
	text, err := d.source.Bytes(e)
	if err != nil {
		return nil, err
	}
	def := &definition{entry: e}
	if errors.Join(proven.CheckDefinition(text), json.Unmarshal(text, &def.document)) != nil {
		return nil, nil
	}
	word, _, _ := strings.Cut(string(e.Key[1:]), " ")
	def.object = Object(word)
	var members map[Object]json.RawMessage // the one that is named after the kind of object holds its number
	if !slices.Contains([]Object{Table, View, Sequence, Schema, Enum, Domain, Extension}, def.object) ||
		json.Unmarshal(text, &members) != nil || json.Unmarshal(members[def.object], &def.number) != nil {
		return nil, nil
	}
	if def.object == Table {
		def.rows, err = proven.ReadDefinition(text)
		def.table, _ = tables.ReadTable(text) // its rows are shown even if it has an unknown type
	}
	key, _ := types.AppendKey([]byte("/"+word+" "), types.Of(types.Text), def.Name) // text always has a key
	if err != nil || def.number == 0 || !bytes.Equal(key, e.Key) {
		return nil, nil
	}
	return def, nil
}

// column returns the column with this number, or a placeholder if the document has none.
func (d *definition) column(number int) *column {
	if i := slices.IndexFunc(d.Columns, func(c column) bool { return c.Column == number }); i >= 0 {
		return &d.Columns[i]
	}
	return &column{Name: fmt.Sprint("column ", number)}
}

// identify sets the primary key or row id of c from its stored key, and reports whether it could.
func (d *definition) identify(c *Change) bool {
	if d == nil {
		return false
	}
	if len(d.Primary) == 0 {
		id := strings.TrimSuffix(string(c.Key[len(proven.RowPrefix(d.number)):]), " ")
		if _, err := types.Parse(types.Of(types.UUIDs), id); err != nil {
			return false
		}
		c.RowID = id
		return true
	}
	values, err := d.rows.PrimaryKey(c.Key)
	if err != nil {
		return false
	}
	for i, number := range d.Primary {
		c.PrimaryKey = append(c.PrimaryKey, d.column(number).field(&values[i]))
	}
	return true
}

// lines describes the definition with one line for each of its parts. A nil definition has none.
func (d *definition) lines() []string {
	if d == nil {
		return nil
	}
	lines := []string{string(d.object) + " " + d.quoted(d.Name)}
	add := func(parts ...string) { lines = append(lines, strings.Join(parts, "")) }
	for _, c := range d.Columns {
		add("column ", proven.Quote(c.Name), clause(" ", c.typeName()), flag(" NOT NULL", c.NotNull), clause(" DEFAULT ", c.Default),
			clause(" IDENTITY ", c.Identity), clause(" GENERATED AS ", c.Computed), clause(" CTYPE ", c.Ctype), clause(" COMMENT ", c.Comment))
	}
	if len(d.Primary) > 0 {
		add("primary key ", d.names(d.Primary))
	}
	for _, x := range d.Indexes {
		keys := d.names(x.Columns)
		if len(x.Keys) > 0 {
			var parts []string
			for _, k := range x.Keys {
				parts = append(parts, k.Key+clause(" ", k.Class)+clause(" ", strings.ToUpper(k.Order)))
			}
			keys = "(" + strings.Join(parts, ", ") + ")"
		}
		add(flag("unique ", x.Unique), "index ", proven.Quote(x.Name), clause(" USING ", x.Method), " ", keys,
			flag(" INCLUDE "+d.names(x.Include), len(x.Include) > 0), clause(" WHERE ", x.Where), clause(" CTYPE ", x.Ctype), flag(", being built", x.Building))
	}
	for _, c := range d.Checks {
		add("check ", proven.Quote(c.Name), " (", c.Check, ")", clause(" CTYPE ", c.Ctype), flag(" NOT VALID", c.NotValid))
	}
	for _, f := range d.Foreign {
		add("foreign key ", proven.Quote(f.Name), " ", d.names(f.Columns), " REFERENCES ", proven.Quote(f.References), clause(" MATCH ", f.Match),
			clause(" ON DELETE ", f.OnDelete), clause(" ON UPDATE ", f.OnUpdate), clause(" DEFERRABLE INITIALLY ", f.Deferrable), flag(" NOT VALID", f.NotValid))
	}
	switch d.object {
	case View:
		add("query ", d.Query)
	case Sequence:
		add("type ", d.Type, " START ", d.Start, " INCREMENT ", d.Increment, " MINVALUE ", d.Min, " MAXVALUE ", d.Max)
	case Domain:
		add("type ", d.Type, flag(" NOT NULL", d.NotNull), clause(" DEFAULT ", d.Default))
	}
	for _, label := range d.Labels {
		add("label ", Field{Value: &label}.Literal())
	}
	for _, option := range d.Options {
		add("option ", option)
	}
	if d.Class != "" {
		add("option class=", d.Class)
	}
	if d.DataSubject != 0 {
		add("option data_subject=", proven.Quote(d.column(d.DataSubject).Name))
	}
	if len(d.PublicColumns) > 0 {
		add("option public_columns=", d.names(d.PublicColumns))
	}
	if d.AppendOnly {
		add("option append_only=on")
	}
	if d.RequireReason {
		add("option require_reason=on")
	}
	if d.Comment != "" {
		add("comment ", d.Comment)
	}
	return lines
}

// names returns the names of columns in parentheses.
func (d *definition) names(numbers []int) string {
	names := slicex.Map(numbers, func(n int) string { return proven.Quote(d.column(n).Name) })
	return "(" + strings.Join(names, ", ") + ")"
}

func clause(lead, value string) string { return flag(lead+value, value != "") }

func flag(text string, set bool) string {
	if set {
		return text
	}
	return ""
}
