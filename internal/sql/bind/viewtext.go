package bind

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"graven/internal/sql/builtin"
	"graven/internal/sql/syntax"
)

// A speller rewrites the text of a view so that it has the view's meaning over the present definitions. A dump depends
// on that. Where a relation has changed, it lists the columns of each star, and restores the old names with aliases.
type speller struct {
	text    string
	edits   map[[2]int]string     // replacements by their start and end
	extents map[int]syntax.Extent // by the offset of a relation's name
	counted map[int]bool          // likewise: it is in a join with an alias, where only a subquery can hide a column
	names   map[string]bool       // that a new column could capture
	natural bool
	changed map[*Relation]bool

	qualified map[string]bool      // names of tables that are used with a schema, or that several schemas have
	aliases   map[*Relation]string // that the new text gives
	repeats   [][2]syntax.Expr     // an expression, and an equal one that is not bound itself
}

// Spell must be called before q is bound. Afterwards, the returned function gives the text for the present definitions.
func (v *View) Spell(q *syntax.Query, text string) func() string {
	p := &speller{
		text: text, edits: map[[2]int]string{}, extents: map[int]syntax.Extent{},
		counted: map[int]bool{}, names: map[string]bool{}, changed: map[*Relation]bool{},
		qualified: map[string]bool{}, aliases: map[*Relation]string{},
	}
	v.speller = p
	schemas := map[string]string{}
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Column:
			p.names[x.Name.Name] = p.names[x.Name.Name] || x.Schema == ""
			p.qualified[x.Schema] = p.qualified[x.Schema] || x.Outer != ""
		case *syntax.TableRef:
			if other, seen := schemas[x.Name.Name]; seen && other != x.Name.Schema {
				p.qualified[x.Name.Name] = true
			}
			schemas[x.Name.Name] = x.Name.Schema
			if p.extents[x.Name.At] = x.At; x.Name.Schema == "" && v.ReadsHistory(x) {
				p.edits[[2]int{x.Name.At, syntax.NameEnd(text, x.Name.At)}] = "graven." + builtin.QuoteName(x.Name.Name)
			}
		case *syntax.FuncRef:
			p.extents[x.Call.At] = x.At
		case *syntax.Join:
			for _, name := range x.Using {
				p.names[name] = true
			}
			if p.natural = p.natural || x.Natural; x.Alias != "" {
				p.count(x)
			}
		}
		return true
	})
	return func() string {
		for _, pair := range p.repeats {
			again := p.places(pair[1])
			for i, at := range p.places(pair[0]) {
				if edit, has := p.edits[at]; has && i < len(again) {
					p.edits[again[i]] = edit
				}
			}
		}
		lastFirst := func(a, b [2]int) int { return cmp.Or(b[0]-a[0], b[1]-a[1]) }
		for _, at := range slices.SortedFunc(maps.Keys(p.edits), lastFirst) {
			text = text[:at[0]] + p.edits[at] + text[at[1]:]
		}
		return text
	}
}

// same is [syntax.Same] for a caller that then uses bound in place of x.
func (b *Binder) same(bound, x syntax.Expr) bool {
	same := syntax.Same(bound, x)
	if same && b.View != nil && b.View.speller != nil {
		b.View.speller.repeats = append(b.View.speller.repeats, [2]syntax.Expr{bound, x})
	}
	return same
}

// places lists the qualifiers, fields and aliases of an expression, as keys of edits.
func (p *speller) places(x syntax.Expr) (list [][2]int) {
	syntax.Walk(x, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Column:
			list = append(list, [2]int{x.At, syntax.LastNamePart(p.text, x.At)})
		case *syntax.Field:
			if x.Name != "*" {
				list = append(list, [2]int{x.At + 1, syntax.NameEnd(p.text, x.At+1)})
			}
		case *syntax.TableRef:
			list = append(list, [2]int{x.At.Start, x.At.Start}, [2]int{x.At.Alias, x.At.AliasEnd}, [2]int{x.At.End, x.At.End})
		}
		return true
	})
	return list
}

func (p *speller) count(f syntax.From) {
	switch f := f.(type) {
	case *syntax.TableRef:
		p.counted[f.Name.At] = true
	case *syntax.FuncRef:
		p.counted[f.Call.At] = true
	case *syntax.Join:
		p.count(f.Left)
		p.count(f.Right)
	}
}

// relation rewrites a stored relation whose columns have changed. p may be nil.
func (p *speller) relation(r *Relation, at int) {
	if p == nil || slices.EqualFunc(r.Columns, r.present, func(a, c *Attribute) bool { return c.Hidden || a.pin == c.pin && c.pin.Name == c.Name }) {
		return
	}
	e := p.extents[at]
	var names []string
	renamed := strings.Contains(p.text[e.Alias:e.AliasEnd], "(")
	for _, c := range r.present {
		if c.Hidden {
			continue
		}
		name := c.Name
		if known := r.pinnedAs(c.pin); known != nil {
			name = known.Name
		} else if p.natural || p.names[name] || slices.ContainsFunc(r.Columns, func(a *Attribute) bool { return a.Name == name }) {
			name = "graven_unused_" + itoa(at) + "_" + itoa(len(names))
		}
		names, renamed = append(names, builtin.QuoteName(name)), renamed || name != c.Name
	}
	if renamed || p.counted[at] || e.Sampled {
		// An alias cannot have a schema, so it needs a name of its own. A whole row must keep the table's name.
		if p.aliases[r] = r.Name; p.qualified[r.Name] && !p.names[r.Name] && !e.Sampled {
			p.aliases[r], renamed = "graven_from_"+itoa(at), true
		}
	}
	alias, edits := " AS "+builtin.QuoteName(p.aliases[r]), map[[2]int]string{}
	if renamed || e.Sampled {
		edits[[2]int{e.Alias, e.AliasEnd}] = alias + "(" + strings.Join(names, ", ") + ") "
	}
	if p.changed[r] = !p.counted[at] && !e.Sampled; !p.changed[r] {
		if e.Sampled && e.Alias < e.AliasEnd { // r is inside the subquery that has the written alias
			alias = " " + p.text[e.Alias:e.AliasEnd]
		}
		edits[[2]int{e.Start, e.Start}] = "(SELECT " + p.spelledColumns(r) + " FROM "
		edits[[2]int{e.End, e.End}] += ")" + alias + " "
	}
	maps.Copy(p.edits, edits)
}

// qualifier returns the name of a relation in the new text.
func (p *speller) qualifier(r *Relation) string {
	if p.aliases[r] == "" && p.qualified[r.Name] && r.Schema != "" {
		return builtin.QuoteName(r.Schema) + "." + builtin.QuoteName(r.Name)
	}
	return builtin.QuoteName(cmp.Or(p.aliases[r], r.Name))
}

// spellQualifier rewrites the name of a column whose relation has got another name.
func (b *Binder) spellQualifier(name syntax.Name, r *Relation) {
	if b.View == nil || b.View.speller == nil {
		return
	}
	if p := b.View.speller; cmp.Or(p.aliases[r], r.Name) != r.Name {
		p.edits[[2]int{name.At, syntax.LastNamePart(p.text, name.At)}] = " " + p.qualifier(r) + "."
	}
}

func (p *speller) spelledColumn(c *Attribute) string {
	if c.Text == "NULL" {
		return "NULL AS " + builtin.QuoteName(c.Name)
	}
	return p.qualifier(c.of) + "." + builtin.QuoteName(c.Name)
}

func (p *speller) spelledColumns(r *Relation) string {
	var list []string
	for _, c := range r.Columns {
		if !c.Hidden {
			list = append(list, p.spelledColumn(c))
		}
	}
	return strings.Join(list, ", ")
}

// spellStar rewrites a star over r, or over all of s if r is nil.
func (b *Binder) spellStar(it syntax.Item, r *Relation, s *Scope) {
	if b.View == nil || b.View.speller == nil {
		return
	}
	p := b.View.speller
	at := [2]int{it.At, syntax.NameEnd(p.text, it.At)}
	if p.changed[r] {
		p.edits[at] = p.spelledColumns(r) + " "
	}
	if r != nil || !slices.ContainsFunc(s.Relations, func(r *Relation) bool { return p.changed[r] }) {
		return
	}
	var list []string
	for _, c := range s.Columns {
		if c.node.isColumn() {
			list = append(list, p.spelledColumn(c.node.Cols[0]))
		} else { // USING has merged two columns
			list = append(list, builtin.QuoteName(c.name))
		}
	}
	if p.edits[at] = " " + strings.Join(list, ", ") + " "; p.text[it.At] != '*' { // TABLE t
		p.edits[at] = "SELECT" + p.edits[at] + "FROM "
	}
}

// spellFields rewrites (t).a, (t).* or t.*, which stands for some fields of row n. With named, they get their old names.
func (b *Binder) spellFields(x *syntax.Field, n *Node, fields []*Attribute, named bool) {
	row, is := x.X.(*syntax.Column)
	if b.View == nil || b.View.speller == nil || !is || !slices.ContainsFunc(n.fields, func(f *Attribute) bool { return b.fieldName(f) != f.Name }) {
		return
	}
	p := b.View.speller
	end := min(x.At, syntax.NameEnd(p.text, row.At))
	var list []string
	for _, f := range fields {
		name := f.Name
		if n.whole != nil { // (t).a finds the column by its alias
			name = cmp.Or(n.whole.pinnedAs(f.pin), f).Name
		}
		if list = append(list, builtin.QuoteName(name)); named {
			list[len(list)-1] += " AS " + builtin.QuoteName(b.fieldName(f))
		}
	}
	whole := "(" + p.text[row.At:end] + ")"
	p.edits[[2]int{row.At, end}] = whole
	p.edits[[2]int{x.At + 1, syntax.NameEnd(p.text, x.At+1)}] = strings.Join(list, ", "+whole+".") + " "
}
