package bind

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/syntax"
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
}

// Spell must be called before q is bound. Afterwards, the returned function gives the text for the present definitions.
func (v *View) Spell(q *syntax.Query, text string) func() string {
	p := &speller{
		text: text, edits: map[[2]int]string{}, extents: map[int]syntax.Extent{},
		counted: map[int]bool{}, names: map[string]bool{}, changed: map[*Relation]bool{},
	}
	v.speller = p
	syntax.Walk(q, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Column:
			p.names[x.Name.Name] = p.names[x.Name.Name] || x.Schema == ""
		case *syntax.TableRef:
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
		lastFirst := func(a, b [2]int) int { return cmp.Or(b[0]-a[0], b[1]-a[1]) }
		for _, at := range slices.SortedFunc(maps.Keys(p.edits), lastFirst) {
			text = text[:at[0]] + p.edits[at] + text[at[1]:]
		}
		return text
	}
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
	e, alias := p.extents[at], " AS "+builtin.QuoteName(r.Name)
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
	edits := map[[2]int]string{}
	if renamed || e.Sampled {
		edits[[2]int{e.Alias, e.AliasEnd}] = alias + "(" + strings.Join(names, ", ") + ") "
	}
	if p.changed[r] = !p.counted[at] && !e.Sampled; !p.changed[r] {
		if e.Sampled && e.Alias < e.AliasEnd { // r is inside the subquery that has the written alias
			alias = " " + p.text[e.Alias:e.AliasEnd]
		}
		edits[[2]int{e.Start, e.Start}] = "(SELECT " + spelledColumns(r) + " FROM "
		edits[[2]int{e.End, e.End}] += ")" + alias + " "
	}
	maps.Copy(p.edits, edits)
}

func spelledColumn(c *Attribute) string {
	if c.Text == "NULL" {
		return "NULL AS " + builtin.QuoteName(c.Name)
	}
	return builtin.QuoteName(c.of.Name) + "." + builtin.QuoteName(c.Name)
}

func spelledColumns(r *Relation) string {
	var list []string
	for _, c := range r.Columns {
		if !c.Hidden {
			list = append(list, spelledColumn(c))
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
		p.edits[at] = spelledColumns(r) + " "
	}
	if r != nil || !slices.ContainsFunc(s.Relations, func(r *Relation) bool { return p.changed[r] }) {
		return
	}
	var list []string
	for _, c := range s.Columns {
		if c.node.isColumn() {
			list = append(list, spelledColumn(c.node.Cols[0]))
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
		if list = append(list, builtin.QuoteName(f.Name)); named {
			list[len(list)-1] += " AS " + builtin.QuoteName(b.fieldName(f))
		}
	}
	whole := "(" + p.text[row.At:end] + ")"
	p.edits[[2]int{row.At, end}] = whole
	p.edits[[2]int{x.At + 1, syntax.NameEnd(p.text, x.At+1)}] = strings.Join(list, ", "+whole+".") + " "
}
