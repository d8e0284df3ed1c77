package sql

import (
	"fmt"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/ctype"
	"graven/internal/sql/leftout"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// The catalogue names the vault's rule for letter case. Queries, views and defaults follow it. An index, a check or a
// generated column keeps the rule under which it was defined, because stored entries and rows depend on that.

const duplicateDatabase = "42P04"

// alterDatabase chooses the vault's rule. A dump does that with CREATE DATABASE, before the first definition.
func (d *definer) alterDatabase(st *syntax.AlterDatabase) error {
	s := d.session
	own := s.databaseNamed(st.Name) == s.db.opts.Name
	if st.Create && !own {
		e := sqlstate.New(sqlstate.FeatureNotSupported, "CREATE DATABASE is not supported")
		e.Advise(leftout.DatabaseHint)
		return e
	}
	if st.Create && d.counters.Last > 0 {
		return sqlstate.New(duplicateDatabase, "database %q already exists", st.Name)
	}
	if !own {
		e := sqlstate.New(sqlstate.NoDatabase, "database %q does not exist", st.Name)
		e.Hint = "A session can alter only its own database, which is " + builtin.QuoteName(s.db.opts.Name) + "."
		return e
	}
	rule, known := ctype.OfLocale(st.Locale)
	if !known {
		e := sqlstate.New(sqlstate.FeatureNotSupported, "locale %q is not supported", st.Locale)
		e.Hint = "Use 'C.UTF-8' for Unicode's letter case, or 'C' for that of ASCII. Both sort by bytes."
		return e
	}
	if rule != ctype.C && d.counters.Ctype == ctype.C {
		if err := d.refuseLooseViews(); err != nil {
			return err
		}
	}
	d.warnOfOtherCtypes(rule)
	if rule == d.counters.Ctype {
		_, _, err := d.reader.Get([]byte(tables.CatalogKey)) // another transaction may be changing the rule
		return err
	}
	d.counters.Ctype, d.catalog.Ctype = rule, rule
	return d.changed()
}

// ctypeOf returns the rule that a new definition with these expressions stores.
func ctypeOf(c *tables.Catalog, texts ...string) ctype.Rule {
	if c.Ctype != ctype.C && slices.ContainsFunc(texts, bind.DependsOnCtype) {
		return c.Ctype
	}
	return ctype.C
}

// warnOfOtherCtype names a definition with these expressions if it does not follow a rule, but its own.
func (s *Session) warnOfOtherCtype(rule ctype.Rule, what string, own ctype.Rule, advice string, texts ...string) {
	if own != rule && slices.ContainsFunc(texts, bind.DependsOnCtype) {
		e := sqlstate.New(sqlstate.Warning, "%s keeps the letter case of locale %s", what, own.Locale())
		e.Hint = advice
		s.tell("WARNING", e)
	}
}

// warnOfIndexCtypes names each index of a table that does not follow a rule.
func (s *Session) warnOfIndexCtypes(rule ctype.Rule, t *tables.Table) {
	const advice = "Queries do not use it where the letter case matters. Drop the index and create it again; REINDEX does not change it."
	for _, x := range t.Indexes {
		if !x.Unbuilt {
			s.warnOfOtherCtype(rule, fmt.Sprintf("index %q of table %q", x.Name, t.Name), x.Ctype, advice, indexExpressions(x)...)
		}
	}
}

// warnOfReindex is for REINDEX, which does nothing, but is how PostgreSQL's users follow a change of the locale.
func (s *Session) warnOfReindex() {
	c, err := s.newestCatalog()
	if err != nil { // the next query reports it
		return
	}
	for _, t := range c.Tables.All() {
		s.warnOfIndexCtypes(c.Ctype, t)
	}
}

// warnOfOtherCtypes names each definition that does not follow a rule.
func (d *definer) warnOfOtherCtypes(rule ctype.Rule) {
	warn := func(what string, own ctype.Rule, advice string, texts ...string) {
		d.session.warnOfOtherCtype(rule, what, own, advice, texts...)
	}
	const checkAdvice = "To change that, drop the constraint and add it again."
	for _, t := range d.catalog.Tables.Values() {
		d.session.warnOfIndexCtypes(rule, t)
		for _, k := range t.Checks {
			warn(fmt.Sprintf("check constraint %q of table %q", k.Name, t.Name), k.Ctype, checkAdvice, k.Expr)
		}
		for _, c := range t.Columns {
			warn(fmt.Sprintf("generated column %q of table %q", c.Name, t.Name), c.Ctype, "To change that, add a new generated column in its place.", c.Computed)
		}
	}
	for _, m := range d.catalog.Domains.Values() {
		for _, k := range m.Checks {
			warn(fmt.Sprintf("check constraint %q of domain %q", k.Name, m.Name), k.Ctype, checkAdvice, k.Expr)
		}
	}
}

// refuseLooseViews refuses a change from the locale C that would reach a view which has asked for that locale.
func (d *definer) refuseLooseViews() error {
	for _, v := range d.catalog.Views.Values() {
		if list, err := syntax.Parse("CREATE VIEW v AS " + v.Query); err == nil && len(list) == 1 && list[0].LooseCollation {
			return looseCollation(fmt.Sprintf("view %q", v.Name))
		}
	}
	return nil
}

// ctype returns the rule that the session's next statement gets.
func (s *Session) ctype() (ctype.Rule, error) {
	r, err := s.reader(false)
	if err != nil {
		return ctype.C, err
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return ctype.C, err
	}
	return c.Ctype, nil
}

// locale returns the setting lc_ctype. It is empty if the catalogue cannot be read, which every query reports.
func (s *Session) locale() string {
	rule, err := s.ctype()
	if err != nil {
		return ""
	}
	return rule.Locale()
}

// refuseLooseCollation refuses a statement with a COLLATE "C" that may not have PostgreSQL's effect.
func (s *Session) refuseLooseCollation(st *syntax.Parsed) error {
	if st.UnicodeCollation {
		if err := s.refuseUnicodeCollation(st.Statement); err != nil {
			return err
		}
	}
	if !st.LooseCollation {
		return nil
	}
	switch st.Statement.(type) {
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Chain, *syntax.Explain, *syntax.Copy, *syntax.Declare, *syntax.Prepare, *syntax.CreateIndex:
		if !bind.HasCtypeOperation(st.Statement) { // the collation ends with the statement, and only orders
			return nil
		}
	case *syntax.CreateView: // its text keeps the clause, see refuseLooseViews
	default: // in the locale C too, because the definition would follow a later change of the locale
		return looseCollation("the statement")
	}
	rule, err := s.ctype()
	if err != nil || rule == ctype.C {
		return err
	}
	return looseCollation("the statement")
}

// refuseUnicodeCollation refuses COLLATE "C.utf8" where that is not the vault's locale, or may not stay so.
func (s *Session) refuseUnicodeCollation(st syntax.Statement) error {
	switch st.(type) {
	case *syntax.Query, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Chain, *syntax.Explain, *syntax.Copy, *syntax.Declare, *syntax.Prepare:
	default:
		return hinted(sqlstate.FeatureNotSupported, `COLLATE "C.utf8" is not supported in a definition`, "Write it in the queries that use the definition.")
	}
	rule, err := s.ctype()
	if err != nil || rule != ctype.C {
		return err
	}
	return hinted(sqlstate.FeatureNotSupported, `COLLATE "C.utf8" requires a vault with the locale C.UTF-8`,
		"Change the letter case of the whole vault with: ALTER DATABASE "+builtin.QuoteName(s.db.opts.Name)+" SET lc_ctype = 'C.UTF-8'")
}

func looseCollation(where string) error {
	e := sqlstate.New(sqlstate.FeatureNotSupported, `COLLATE "C" in %s is not supported, because later uses of the value would lose it in the locale C.UTF-8`, where)
	e.Hint = `Remove it, since all text sorts as in C; in a query of an ingested table, write COLLATE "C.utf8" instead. For the letter case of ASCII, write it in each operation, as in lower(name COLLATE "C").`
	return e
}
