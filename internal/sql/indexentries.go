package sql

import (
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// An indexProgram computes the keys of a partial or expression index. Its last expression is the index's condition, if it has one.
type indexProgram struct {
	*rowProgram
	index   tables.Index
	columns []tables.Column // of the table, when the program was bound
}

// compileIndex binds the keys and the condition of an index.
func (s *Session) compileIndex(c *tables.Catalog, t *tables.Table, x *tables.Index) (*indexProgram, error) {
	var texts []string
	for _, k := range x.Keys {
		texts = append(texts, k.Expr)
	}
	if x.Where != "" {
		texts = append(texts, x.Where)
	}
	b := s.planner(c, "")
	b.ReadStored(true)
	b.EarlierTypes, b.Env.EarlierRegexps = !x.PostgresTypes, bind.HasEarlierRegexps(x)
	b.RoundsLiterals, b.Ctype = true, x.Ctype
	p, err := b.rowProgram(t, texts)
	if err != nil {
		return nil, err
	}
	for i, n := range p.nodes {
		what := "expression"
		p.nodes[i] = p.binder.Trimmed(n)
		if i == len(x.Keys) {
			what = "predicate"
			if p.nodes[i], err = p.binder.Boolean(n, "WHERE"); err != nil {
				return nil, err
			}
		}
		if !p.immutable(i) {
			return nil, sqlstate.New(sqlstate.InvalidDefinition, "functions in index %s must be marked IMMUTABLE", what)
		}
	}
	return &indexProgram{rowProgram: p, index: *x, columns: slices.Clone(t.Columns)}, nil
}

// fits reports whether the program was bound for these definitions. ALTER TABLE changes them in place.
func (p *indexProgram) fits(t *tables.Table, x *tables.Index) bool {
	sameRules := p.index.PostgresTypes == x.PostgresTypes && p.index.Ctype == x.Ctype
	return sameRules && p.index.Where == x.Where && slices.Equal(p.index.Keys, x.Keys) && !slices.ContainsFunc(p.inputs, func(at int) bool {
		return at >= len(t.Columns) || t.Columns[at].Name != p.columns[at].Name || t.Columns[at].Typ != p.columns[at].Typ
	})
}

// keyValues returns the values of the keys for a row, or nil if the row is not in the index.
func (p *indexProgram) keyValues(row []any) ([]any, error) {
	keys := len(p.index.Keys)
	if p.index.Where != "" { // it comes first, because it may guard a key against an error
		if holds, err := p.values(p.nodes[keys:], row); err != nil || holds[0] != true {
			return nil, err
		}
	}
	return p.values(p.nodes[:keys], row)
}

// indexProgram returns the program of a computed index.
func (s *Session) indexProgram(c *tables.Catalog, t *tables.Table, x *tables.Index) (*indexProgram, error) {
	if p := s.programs.indexes[x]; p != nil && p.fits(t, x) {
		return p, nil
	}
	p, err := s.compileIndex(c, t, x)
	if err != nil {
		return nil, err
	}
	if s.programs.keep(x, p); p.binder.Env.EarlierRegexps {
		s.tell("WARNING", sqlstate.New(sqlstate.Warning, "index %q matches regular expressions as release 0.2.0 did, and queries do not use it; drop it and create it again", x.Name))
	}
	return p, nil
}

// entry returns the key and the value of a row's entry in an index. The key is nil if the row has no entry.
func (s *Session) entry(c *tables.Catalog, t *tables.Table, x *tables.Index, row []any, rowKey []byte) (key, text []byte, err error) {
	if x.Sparse && t.AnyNull(x.Columns, row) {
		return nil, nil, nil
	}
	if !x.Computed() {
		return t.IndexKey(x, row, rowKey)
	}
	if x.Unbuilt {
		return nil, nil, nil
	}
	p, err := s.indexProgram(c, t, x)
	if err != nil {
		return nil, nil, err
	}
	values, err := p.keyValues(row)
	if err != nil || values == nil {
		return nil, nil, err
	}
	key = t.RowPrefix(x.Number)
	for i, v := range values {
		if key, err = types.AppendKey(key, p.typeOf(i), v); err != nil {
			return nil, nil, err
		}
	}
	if text = rowKey[len(t.RowPrefix(0)):]; !x.Unique || slices.Contains(values, nil) {
		key, text = append(key, text...), []byte{}
	}
	if len(key) > tables.MaxKey {
		return nil, nil, tables.KeyTooLong("index", x.Name, key)
	}
	return key, text, nil
}

// duplicate returns the error for a row whose key another row has in a unique index. building says that the index is new.
func (s *Session) duplicate(c *tables.Catalog, t *tables.Table, x *tables.Index, row []any, building bool) error {
	switch {
	case !x.Computed() && building:
		return t.Duplicated(x, row)
	case !x.Computed():
		return t.Taken(x.Name, x.Columns, row)
	}
	p, err := s.indexProgram(c, t, x)
	if err != nil {
		return err
	}
	values, err := p.keyValues(row)
	if err != nil {
		return err
	}
	var names, texts []string
	for i, v := range values {
		names, texts = append(names, x.Keys[i].Expr), append(texts, types.Format(p.typeOf(i), v))
	}
	message, state := "duplicate key value violates unique constraint %q", "already exists"
	if building {
		message, state = "could not create unique index %q", "is duplicated"
	}
	e := sqlstate.New(sqlstate.UniqueViolation, message, x.Name).Of(t.Name, x.Name)
	e.Detail = "Key (" + strings.Join(names, ", ") + ")=(" + strings.Join(texts, ", ") + ") " + state + "."
	return e
}

// uniqueKey returns the key that a row would take in a unique index, or nil if it would conflict with no other row there.
func (s *Session) uniqueKey(c *tables.Catalog, t *tables.Table, x *tables.Index, row []any) ([]byte, error) {
	key, id, err := s.entry(c, t, x, row, append(t.RowPrefix(0), ' '))
	if len(id) == 0 {
		return nil, err
	}
	return key, err
}

func subset(some, all []string) bool {
	return !slices.ContainsFunc(some, func(key string) bool { return !slices.Contains(all, key) })
}

// computedArbiter finds the partial or expression index that ON CONFLICT (…) WHERE … means.
func (b *planner) computedArbiter(t *tables.Table, st *syntax.Conflict) (*tables.Index, error) {
	s := &bind.Scope{NoAggs: "index expressions", NoWindows: "index expressions"}
	if _, err := b.Named(s, "t", attributesOf(t), "", nil, st.At); err != nil {
		return nil, err
	}
	r := &resolver{session: b.session, catalog: b.Catalog}
	keys, where := make([]tables.Key, len(st.Keys)), st.IndexWhere
	for i, k := range st.Keys {
		keys[i].Expr = k.Expr
		r.expression(&keys[i].Expr)
	}
	if r.expression(&where); r.err != nil {
		return nil, r.err
	}
	target := tables.Index{Keys: keys, Where: where, PostgresTypes: true}
	if _, err := b.TargetMeaning(&target, s); err != nil {
		return nil, err
	}
	for _, byOwnRules := range []bool{false, true} {
		if x, err := b.matchingIndex(t, target, s, byOwnRules); x != nil || err != nil {
			return x, err
		}
	}
	return nil, b.Wrong(st.At, sqlstate.BadColumnReference, "there is no unique or exclusion constraint matching the ON CONFLICT specification")
}

// matchingIndex returns the unique index that a conflict target describes, or nil. With byOwnRules, the target is read
// by the rules of each index, so that it still names one that keeps an earlier rule.
func (b *planner) matchingIndex(t *tables.Table, target tables.Index, s *bind.Scope, byOwnRules bool) (*tables.Index, error) {
	meaning := b.TargetMeaning
	if byOwnRules {
		meaning = b.IndexMeaning
	}
	for i := range t.Indexes {
		x := &t.Indexes[i]
		if !x.Unique || !x.Computed() || x.Building {
			continue
		}
		m, err := b.IndexMeaning(x, s)
		if err != nil {
			return nil, err
		}
		target.PostgresTypes, target.Ctype = x.PostgresTypes, x.Ctype
		given, err := meaning(&target, s)
		if err != nil { // it is valid only in the other types
			continue
		}
		if own, wanted := bind.NodeKeys(m.Keys), bind.NodeKeys(given.Keys); subset(own, wanted) && subset(wanted, own) && subset(m.Conditions, given.Conditions) {
			return x, nil
		}
	}
	return nil, nil
}
