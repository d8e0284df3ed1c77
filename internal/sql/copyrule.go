package sql

// A statement that reads private columns of an encrypted table may write only to a table that is encrypted, temporary,
// or declared to be in clear text. A new table gets the class of the one that it is made from.

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// readTable is a table that a statement reads.
type readTable struct {
	*tables.Table
	inView bool
}

func (b *planner) noteSelected(t *tables.Table) {
	if b.selects != nil {
		*b.selects = append(*b.selects, readTable{t, b.Depth > 0})
	}
}

// readsPrivate reports whether a statement may read a column of an encrypted table that is not in clear text. It goes by
// names, and errs towards true.
func readsPrivate(st syntax.Statement, from readTable, all []readTable) bool {
	isPrivate := func(name string) bool {
		if c := from.Column(name); c != nil {
			return !from.InClearText(c.Number)
		}
		return !slices.ContainsFunc(all, func(t readTable) bool { return t.Column(name) != nil }) // it may name a whole row
	}
	reads := from.inView
	eachNode(reflect.ValueOf(st), func(node any) {
		switch x := node.(type) {
		case syntax.Item:
			reads = reads || x.Star
		case syntax.Column:
			reads = reads || isPrivate(x.Name.Name) || x.Schema == "" && x.Name.Name == from.Name
		case syntax.TableRef:
			reads = reads || len(x.Columns) > 0 || slices.ContainsFunc(all, func(t readTable) bool { return t.Column(x.Alias) != nil })
		case syntax.Join:
			reads = reads || x.Natural || len(x.Columns) > 0 || slices.ContainsFunc(x.Using, isPrivate)
		}
	})
	return reads
}

func deniedCopy(hint, format string, args ...any) error {
	e := sqlstate.New(sqlstate.NotInState, format, args...)
	e.Hint, e.Cause = hint, errreason.With(base.ErrDenied, errreason.NeedsClass)
	return e
}

// guardCopies refuses a change that would store encrypted values in clear text. If these are keys or events, the refusal
// may come later, when the change reads the first one.
func (c *change) guardCopies(w *writer, p *Prepared) error {
	if c.verb == "DELETE" {
		return nil
	}
	origins, err := p.session.encryptedOrigins(w.reader, w.catalog, p.parsed.Statement, p.selects, c.table)
	return cmp.Or(err, refuseClearCopy(origins, c.table), p.session.content.writeTo(c.table))
}

// refuseClearCopy must be called before a statement writes a row, because a large transaction writes before it commits.
func refuseClearCopy(origins []*tables.Table, into *tables.Table) error {
	if len(origins) == 0 || into.Encrypted() || into.Temporary() || into.DeclaresClearText() {
		return nil
	}
	hint := fmt.Sprintf("Encrypt it with ALTER TABLE … SET (class = '%s'). If clear text is intended, name a class without encryption in the same way.", origins[0].Class)
	if origins[0] == ledgerOrigin {
		hint = "Use a temporary table, or name the table's class with CREATE TABLE … WITH (class = …) or ALTER TABLE … SET (class = …). " +
			"A class without encryption, such as main, says that clear text is intended. No shred reaches a copy in a permanent table."
	}
	return deniedCopy(hint, "table %q is not encrypted, so values from %s would be stored in clear text and could never be erased", into.Name, originName(origins[0]))
}

// refuseSecretSetting refuses a statement that may put private values into a setting. From there any later statement could
// store them, and some settings are recorded by themselves.
func (p *Prepared) refuseSecretSetting() error {
	if !p.configures {
		return nil
	}
	origins, err := p.session.encryptedOrigins(p.session.statement, p.catalog, p.parsed.Statement, p.selects, &tables.Table{})
	if err != nil || len(origins) == 0 {
		return err
	}
	return secretSetting(origins[0])
}

func secretSetting(from *tables.Table) error {
	return deniedCopy("Read the value in the statement that needs it, for example with a subquery.",
		"set_config cannot take values from %s, because a setting can be stored in clear text and could never be erased", originName(from))
}

// passOnClass gives a table the class, the data subject and the public columns of one that LIKE has copied, unless the
// statement or a binding has chosen a class.
func (d *definer) passOnClass(columns []syntax.ColumnDef, t *tables.Table) {
	if t.Temporary() || t.DeclaresClearText() {
		return
	}
	for _, c := range columns {
		if c.Like == nil {
			continue
		}
		from := d.catalog.Tables.Get(c.Like.Table.Name)
		if from == nil || !from.Encrypted() {
			continue
		}
		if !t.Encrypted() {
			t.Class = from.Class
		}
		if subject := from.ByNumber(from.Subject); subject != nil && t.Subject == 0 {
			t.Subject = t.Column(subject.Name).Number
		}
		if t.Public == nil {
			t.Public, _ = t.NumbersOf(from.ColumnNames(from.Public)) // LIKE has copied all columns
		}
	}
}

// optionsOfCopy returns the options for the table of a CREATE TABLE AS, which selects columns from encrypted tables.
func optionsOfCopy(create *syntax.CreateTable, origins []*tables.Table, columns []*bind.Attribute, bound ledger.Bound) ([]syntax.Option, error) {
	options := slices.Clone(create.Options)
	has := func(name string) bool {
		return slices.ContainsFunc(options, func(o syntax.Option) bool { return o.Name == name })
	}
	// Keys and events have no one class to pass on. The INSERT refuses them if the table gets none.
	origins = slices.DeleteFunc(slices.Clone(origins), func(t *tables.Table) bool { return t == ledgerOrigin })
	if len(origins) == 0 || has(classOption) {
		return options, nil
	}
	from := origins[0]
	if bound.Scope.Kind == "" || !bound.Encrypted {
		options = append(options, syntax.Option{Name: classOption, Value: from.Class})
	}
	i := slices.IndexFunc(columns, func(a *bind.Attribute) bool {
		return from.Subject != 0 && a.Table == tableOID(from) && a.Place == from.Place(from.Subject)+1
	})
	switch {
	case slices.ContainsFunc(origins, func(t *tables.Table) bool { return t.Class != from.Class }):
		return nil, deniedCopy("Name one with WITH (class = …).", "the query reads encrypted tables of several classes")
	case has(subjectOption), bound.SubjectColumn != "", !slices.ContainsFunc(origins, func(t *tables.Table) bool { return t.Subject != 0 }):
	case i < 0:
		return nil, deniedCopy(fmt.Sprintf("Select the data subject column too, or name the options: WITH (class = '%s', data_subject = …).", from.Class),
			"the copy of table %q would have no data subject, so no erasure of a person would reach it", from.Name)
	default:
		options = append(options, syntax.Option{Name: subjectOption, Value: builtin.QuoteName(create.Columns[i].Name)})
	}
	return options, nil
}
