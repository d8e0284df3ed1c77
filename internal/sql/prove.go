package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// proofFunctions make files that anybody can verify with the log's key: see package proven.
func proofFunctions(m builtin.Registry) {
	for name, do := range map[string]func(s *Session, query string) (any, error){
		"graven_proof": func(s *Session, query string) (any, error) { return s.db.prove(s, s.ctx, query) },
		"graven_verify_url": func(s *Session, query string) (any, error) {
			if s.db.opts.ProofURL == nil {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "proofs are not available here; use graven serve")
			}
			return s.db.opts.ProofURL(query), nil
		},
	} {
		for _, args := range []string{"text anytext", "text anytext[]"} {
			m.Add(name, args, "text", func(e *builtin.Env, a []any) (any, error) { return ofRow(e, a, "", do) }).Wild = true
			m.Add(name, args+" anytext", "text", func(e *builtin.Env, a []any) (any, error) { return ofRow(e, a, a[2].(string), do) }).Wild = true
		}
	}
	m.Add("graven_prove", "text", "text", func(e *builtin.Env, a []any) (any, error) {
		return sessionOf(e).db.prove(sessionOf(e), sessionOf(e).ctx, a[0].(string))
	}).Wild = true
}

// ofRow does something with the query of one row, given its table and primary key, at a position that is named: the
// proof of it is always the same.
func ofRow(e *builtin.Env, a []any, at string, do func(s *Session, query string) (any, error)) (any, error) {
	s := sessionOf(e)
	r, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	w := r.View
	if at != "" {
		if w, err = s.then(at); err != nil {
			return nil, err
		}
	}
	c, err := s.catalogOf(tables.NewReader(w, false))
	if err != nil {
		return nil, err
	}
	t := c.Tables.Get(s.relationNamed(c, a[0].(string)))
	if t == nil { // the history has the table's present name
		now, err := s.catalogOf(r)
		if err != nil {
			return nil, err
		}
		if t = now.Tables.Get(s.relationNamed(now, a[0].(string))); t != nil {
			t = c.TableNumbered(t.Identity())
		}
	}
	if t == nil {
		return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", a[0])
	}
	parts, isList := a[1].([]any)
	if !isList {
		parts = []any{a[1]}
	}
	names := t.ColumnNames(t.Primary)
	if len(names) == 0 {
		id, _ := a[1].(string)
		key := keyOfRowID(t, id)
		if key == nil {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "table %q has no primary key at record %d; give the row's hidden column %s instead", t.Name, w.Seq(), bind.RowID)
		}
		names, parts = []string{bind.RowID}, []any{string(key)}
	}
	if len(parts) != len(names) {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "the primary key of table %q has %d columns, and %d values were given", t.Name, len(t.Primary), len(parts))
	}
	table := builtin.QuoteName(c.Local(t.Name))
	if len(c.Schemas.Values()) > 0 || c.SchemaOf(t.Name) != tables.Public || !s.relationVisible(c, t.Name) { // a link is opened under another search path
		table = builtin.QuoteName(c.SchemaOf(t.Name)) + "." + table
	}
	query := fmt.Sprintf("SELECT * FROM %s AS OF SYSTEM TIME %d WHERE ", table, w.Seq())
	for i, name := range names {
		if parts[i] == nil {
			return nil, nil
		}
		if i > 0 {
			query += " AND "
		}
		query += builtin.QuoteName(name) + " = '" + strings.ReplaceAll(parts[i].(string), "'", "''") + "'"
	}
	return do(s, query)
}

// proveRows runs a query, and proves that it gives all rows of a range of a table's primary key. What it has read says
// which range that is.
func (s *Session) proveRows(ctx context.Context, text string) (any, error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}
	table, at, err := provable(list)
	if err != nil {
		return nil, err
	}
	in, err := s.db.Session(s.actor) // this one's engine is in the middle of a statement
	if err != nil {
		return nil, err
	}
	defer in.Close()
	in.may, in.configured, in.databaseAlias, in.lockless = s.may, s.configured, s.databaseAlias, true
	here, err := s.reader(false)
	if err != nil {
		return nil, err
	}
	w := here.View // what the session sees, but for what it has changed and not committed
	if at != "" {
		if w, err = s.then(at); err != nil {
			return nil, err
		}
	}
	r := tables.NewReader(w, true)
	in.txn = &transaction{reader: r, readOnly: true, began: s.began(), level: serializable, pinned: true} // so it keeps r, and notes what it reads
	c, err := s.catalogOf(r)
	if err != nil {
		return nil, err
	}
	t := c.Tables.Get(s.relationName(c, table))
	if _, past := s.readName(c, table, "_history"); past {
		e := sqlstate.New(sqlstate.UndefinedTable, "%q is a history, and only the rows of a table can be proven", table)
		e.Hint = "Prove each version with graven_proof(table, key, graven_seq)."
		return nil, e
	}
	if t == nil {
		return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", table)
	}
	if c.SchemaOf(t.Name) == tables.Temp {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "temporary table %q is not in the ledger, so its rows cannot be proven", table)
	}
	if err := s.mayProve(c, t); err != nil {
		return nil, err
	}
	p, err := in.Prepare(list[0], nil)
	if err != nil {
		return nil, err
	}
	defer p.Close()
	n := 0
	_, err = p.Run(ctx, nil, func([]any) error { n++; return nil })
	if s.rows += in.rows; err != nil {
		return nil, err
	}
	e := list[0].Statement.(*syntax.Query).Body.(*syntax.Select).From[0].(*syntax.TableRef).At
	pinned := fmt.Sprintf("SELECT * FROM %s.%s AS OF SYSTEM TIME %d %s %s",
		builtin.QuoteName(c.SchemaOf(t.Name)), builtin.QuoteName(c.Local(t.Name)), w.Seq(), text[e.Alias:e.AliasEnd], text[e.End:])
	if key := storedKeyOf(t, list[0]); key != nil {
		return s.proveRange(t, r, key, tables.After(key), n, pinned)
	}
	from, to, err := readRange(t, r)
	if err != nil {
		return nil, err
	}
	return s.proveRange(t, r, from, to, n, pinned)
}

// committed is the position of the commit that a record is part of. What the log has signed is what the vault was after
// a commit, and several transactions may share one.
func committed(newest, at tables.View) (tables.View, error) {
	for seq := at.Seq(); seq <= newest.Seq(); seq++ {
		rec, _, err := recordAt(newest, seq)
		if err != nil {
			return nil, err
		}
		if _, is := rec.Body.(*record.Commit); is && seq == at.Seq() {
			return at, nil
		} else if is {
			w, err := newest.At(seq)
			return w, tables.LedgerError(err)
		}
	}
	return at, nil
}

// storedKeyOf returns the key of the one row that a provable query selects by graven_key, or nil.
func storedKeyOf(t *tables.Table, query syntax.Parsed) []byte {
	x, ok := query.Statement.(*syntax.Query).Body.(*syntax.Select).Where.(*syntax.Binary)
	if !ok || x.Op != "=" {
		return nil
	}
	column, isColumn := x.L.(*syntax.Column)
	key, isConst := x.R.(*syntax.Const)
	if !isColumn || !isConst || column.Name.Name != bind.RowID || key.Text != string(keyOfRowID(t, key.Text)) {
		return nil
	}
	return keyOfRowID(t, key.Text)
}

// keyOfRowID returns the key of a row in a table without a primary key, or nil. text is its id, or its graven_key.
func keyOfRowID(t *tables.Table, text string) []byte {
	text = strings.TrimSpace(text)
	id, err := types.Parse(types.Of(types.UUIDs), text[strings.LastIndexByte(text, ' ')+1:])
	if err != nil || len(t.Primary) > 0 {
		return nil
	}
	key, _ := types.AppendKey(t.RowPrefix(0), types.Of(types.UUIDs), id) // every id has a key
	return key
}

// provable finds the table of a query that reads one, and the position that it names.
func provable(list []syntax.Parsed) (table syntax.Name, at string, err error) {
	wrong := sqlstate.New(sqlstate.FeatureNotSupported, "only SELECT * FROM one table can be proven, with conditions on its primary key")
	if len(list) != 1 {
		return table, "", wrong
	}
	q, ok := list[0].Statement.(*syntax.Query)
	if !ok || q.With != nil || q.Limit != nil || q.Offset != nil || q.Order != nil {
		return table, "", wrong
	}
	sel, ok := q.Body.(*syntax.Select)
	if !ok || len(sel.From) != 1 || len(sel.Items) != 1 || !sel.Items[0].Star || sel.Group != nil || sel.Distinct || sel.DistinctOn != nil || sel.Having != nil {
		return table, "", wrong
	}
	f, ok := sel.From[0].(*syntax.TableRef)
	if !ok {
		return table, "", wrong
	}
	if f.AsOf != nil {
		c, ok := f.AsOf.(*syntax.Const)
		if !ok {
			return table, "", wrong
		}
		at, f.AsOf = c.Text, nil // all of it is read there
	}
	return f.Name, at, nil
}

// readRange is the range of rows that a query has read.
func readRange(t *tables.Table, r *tables.Reader) (from, to []byte, err error) {
	prefix := t.RowPrefix(0)
	for _, s := range r.Ranges {
		if !slices.Equal(s.From[:min(len(s.From), len(prefix))], prefix) || from != nil {
			return nil, nil, errManyRanges
		}
		from, to = s.From, s.To
	}
	for key := range r.Points {
		if len(key) <= len(prefix) || key[:len(prefix)] != string(prefix) {
			continue
		}
		if from != nil {
			return nil, nil, errManyRanges
		}
		from, to = []byte(key), tables.After([]byte(key))
	}
	if from == nil { // no key can fit, or the table's own end was asked for
		return nil, nil, errManyRanges
	}
	return from, to, nil
}

var errManyRanges = sqlstate.New(sqlstate.FeatureNotSupported, "only a query that reads one range of the table's primary key can be proven; select all rows, one key, or the keys between two bounds")

// proveRange proves all rows of a range. wanted is how many the query has given.
// pinned is that query with its schema and position.
func (s *Session) proveRange(t *tables.Table, r *tables.Reader, from, to []byte, wanted int, pinned string) (any, error) {
	r.Watched = false
	var rows [][]byte
	var keys []*encryption.ValueKey
	for it, err := range r.Scan(from, to, false) {
		if err != nil {
			return nil, err
		}
		text, err := r.Text(it)
		if err == nil && t.Encrypted() {
			var key *encryption.ValueKey
			key, err = s.db.valueKey(it.Entry)
			keys = append(keys, key)
		}
		if by := tables.Erasure(err); by != nil {
			return nil, sqlstate.New(sqlstate.NotInState, "the range has a row of table %q that %s, so its rows cannot be proven; prove the ranges around it", t.Name, goneBy(by))
		}
		if err != nil {
			return nil, err
		}
		rows = append(rows, text)
	}
	if len(rows) != wanted {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "the query filters out %d of the %d rows in the range that it reads, and that filter cannot be proven; use only conditions on the primary key", len(rows)-wanted, len(rows))
	}
	key := tables.DocKey(tables.TablePrefix, t.Name)
	it, _, err := r.Get(key)
	if err != nil {
		return nil, err
	}
	table, err := r.Text(it)
	if err != nil {
		return nil, err
	}
	p, err := s.proveInLedger(r.View, key, ledger.Query{From: from, To: to})
	switch {
	case errors.Is(err, errLogGrew):
		return s.proveOnServer(pinned, t, from, to, p.at)
	case err != nil:
		return nil, err
	case p.within:
		return string(proven.MakeWithin(table, rows, keys, p.schema, p.list, p.earlier)), nil
	case t.Encrypted():
		return string(proven.MakeEncrypted(table, rows, keys, p.schema, p.list)), nil
	}
	return string(proven.Make(table, rows, p.schema, p.list)), nil
}
