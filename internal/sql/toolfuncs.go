package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// encodingNames are PostgreSQL's encodings, by number.
var encodingNames = strings.Fields(`SQL_ASCII EUC_JP EUC_CN EUC_KR EUC_TW EUC_JIS_2004 UTF8 MULE_INTERNAL LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7
	LATIN8 LATIN9 LATIN10 WIN1256 WIN1258 WIN866 WIN874 KOI8R WIN1251 WIN1252 ISO_8859_5 ISO_8859_6 ISO_8859_7 ISO_8859_8 WIN1250 WIN1253 WIN1254 WIN1255
	WIN1257 KOI8U SJIS BIG5 GBK UHC GB18030 JOHAB SHIFT_JIS_2004`)

// toolFunctions are those that PostgreSQL's own programs call, and some that people know from there.
func toolFunctions(m builtin.Registry) {
	for _, what := range strings.Fields("function collation operator opclass opfamily conversion ts_config ts_dict ts_parser ts_template statistics_obj") {
		table := "pg_" + cmp.Or(map[string]string{"function": "proc", "statistics_obj": "statistic_ext"}[what], what)
		m.Add("pg_"+what+"_is_visible", "oid", "boolean", inspecting(func(_ *Session, c *pgcatalog.Catalog, a []any) (any, error) {
			return ifFound(c.IsVisible(table, a[0].(int64)))
		}))
	}
	m.Add("getdatabaseencoding", "", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_char_to_encoding", "name", "integer", func(_ *builtin.Env, a []any) (any, error) {
		bare := strings.NewReplacer("-", "", "_", "").Replace
		return int64(slices.IndexFunc(encodingNames, func(name string) bool { return strings.EqualFold(bare(name), bare(a[0].(string))) })), nil
	})
	m.Add("pg_encoding_to_char", "integer", "name", func(_ *builtin.Env, a []any) (any, error) {
		if n := a[0].(int64); n >= 0 && n < int64(len(encodingNames)) {
			return encodingNames[n], nil
		}
		return "", nil
	})
	m.Add("pg_get_function_sqlbody", "oid", "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	m.Add("acldefault", `"char" oid`, "text[]", aclDefault)
	m.Add("pg_export_snapshot", "", "text", func(e *builtin.Env, _ []any) (any, error) {
		r, err := sessionOf(e).reader(false)
		if err != nil {
			return nil, err
		}
		return strconv.FormatUint(r.View.Seq(), 10), nil
	}).Wild = true
	m.Add("name_letter", "name integer", `"char"`, func(_ *builtin.Env, a []any) (any, error) {
		if at := a[1].(int64); at >= 0 && at < int64(len(a[0].(string))) {
			return a[0].(string)[at : at+1], nil
		}
		return "", nil
	})
	m.Add("pg_size_pretty", "bigint", "text", func(_ *builtin.Env, a []any) (any, error) { return prettySize(a[0].(int64)), nil })
	m.Add("pg_size_pretty", "numeric", "text", func(_ *builtin.Env, a []any) (any, error) {
		d := a[0].(types.Decimal)
		n, ok := d.Trunc(0).Int()
		if !ok {
			return nil, sqlstate.New(sqlstate.OutOfRange, "bigint out of range")
		}
		if n > -10<<10 && n < 10<<10 {
			return d.String() + " bytes", nil
		}
		return prettySize(n), nil
	})
	m.Add("initcap", "text", "text", func(e *builtin.Env, a []any) (any, error) { return e.Ctype.Initcap(a[0].(string)), nil })
	for _, t := range []string{"character", "text"} {
		m.Add("similar_to", t+" text", "boolean", func(e *builtin.Env, a []any) (any, error) {
			return builtin.Similar(e, a[0].(string), a[1].(string), `\`)
		})
		m.Add("similar_to", t+" text text", "boolean", func(e *builtin.Env, a []any) (any, error) {
			return builtin.Similar(e, a[0].(string), a[1].(string), a[2].(string))
		})
	}
	m.Add("pg_sleep", "float8", "void", func(e *builtin.Env, a []any) (any, error) { return sleep(sessionOf(e).ctx, a[0].(float64)) }).Wild = true
}

// toolSets are functions that return rows for PostgreSQL's tools. There are no partitions.
func toolSets(m builtin.Registry) {
	none := func(*builtin.Env, []any) (any, error) { return builtin.Rows(func(func([]any) bool) {}), nil }
	text, oid := types.Of(types.Text), types.Of(types.OID)
	m.Add("sequence_state", "text", "record", func(e *builtin.Env, a []any) (any, error) {
		c, err := sessionOf(e).catalogNow()
		if err != nil {
			return nil, err
		}
		q := c.Sequences.Get(a[0].(string))
		if q == nil {
			return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", a[0])
		}
		if err := sessionOf(e).maySeeNumber(q); err != nil {
			return nil, err
		}
		last, called, err := sessionOf(e).state(q)
		return builtin.Rows(func(yield func([]any) bool) { yield([]any{last, int64(0), called}) }), err
	}).Columns = []builtin.Field{{Name: "last_value", Type: types.Of(types.Int8)}, {Name: "log_cnt", Type: types.Of(types.Int8)}, {Name: "is_called", Type: types.Of(types.Bool)}}
	m.Add("aclexplode", "text[]", "record", aclExplode).Columns = []builtin.Field{{Name: "grantor", Type: oid}, {Name: "grantee", Type: oid}, {Name: "privilege_type", Type: text}, {Name: "is_grantable", Type: types.Of(types.Bool)}}
	m.Add("_pg_expandarray", "oid[]", "record", m["_pg_expandarray"][0].Do).Columns = []builtin.Field{{Name: "x", Type: oid}, {Name: "n", Type: types.Of(types.Int4)}}
	m.Add("pg_options_to_table", "text[]", "record", optionRows).Columns = []builtin.Field{{Name: "option_name", Type: text}, {Name: "option_value", Type: text}}
	for _, arg := range []string{"regclass", "oid"} {
		m.Add("pg_partition_ancestors", arg, "regclass", none).Columns = []builtin.Field{{Name: "relid", Type: types.Of(types.Regclass)}}
	}
	m.Add("pg_partition_tree", "oid", "record", none).Columns = []builtin.Field{{Name: "relid", Type: oid}, {Name: "parentrelid", Type: oid}, {Name: "isleaf", Type: types.Of(types.Bool)}, {Name: "level", Type: types.Of(types.Int4)}}
}

// optionRows is pg_options_to_table, which splits each name=value.
func optionRows(_ *builtin.Env, a []any) (any, error) {
	return builtin.Rows(func(yield func([]any) bool) {
		for _, option := range a[0].([]any) {
			text, _ := option.(string)
			row := []any{text, nil}
			if name, value, found := strings.Cut(text, "="); found {
				row = []any{name, value}
			}
			if !yield(row) {
				return
			}
		}
	}), nil
}

// States makes calls of sequence_state of the names of sequences in a FROM: SELECT last_value, is_called FROM orders_id_seq.
func (b *planner) States(list []syntax.From, s *bind.Scope) []syntax.From {
	list = slices.Clone(list)
	for i, f := range list {
		t, is := f.(*syntax.TableRef)
		if !is || b.Catalog.Sequences.Get(b.session.relationName(b.Catalog, t.Name)) == nil || t.AsOf != nil || slices.ContainsFunc(s.With, func(w *bind.Common) bool { return w.Name == t.Name.Name }) {
			continue
		}
		call := &syntax.Call{Name: syntax.Name{Name: "sequence_state"}, Args: []syntax.Expr{&syntax.Const{Kind: syntax.StringConst, Text: b.session.relationName(b.Catalog, t.Name)}}, At: t.Name.At}
		ref := &syntax.FuncRef{Call: call, Alias: bind.AliasOf(t), Columns: t.Columns}
		if list[i] = ref; t.Alias == "" {
			ref.Of = &t.Name
		}
	}
	return list
}

// state tells the number that a sequence has given last, and whether it was given, or is to be the next one.
func (s *Session) state(q *tables.Sequence) (last int64, called bool, err error) {
	defer func() {
		if called = last != q.Start-q.Increment && last >= q.Min && last <= q.Max; !called {
			last += q.Increment
		}
	}()
	r := s.countsIn(q)
	if r == nil {
		n, err := s.db.counter(s.ctx, q)
		if err != nil {
			return 0, false, err
		}
		defer func() { <-n.turn }()
		r = tables.NewReader(s.db.ledger.View(), false)
		doc, _, err := r.Get(q.Key())
		if err != nil || n.left > 0 && doc.Entry.Seq == n.since { // others of the lot are still to come
			return n.next - n.step, false, err
		}
	}
	it, there, err := r.Get(q.CounterKey())
	if err != nil || !there {
		return q.Start - q.Increment, false, err
	}
	text, err := r.Text(it)
	if err == nil {
		err = json.Unmarshal(text, &last)
	}
	return last, false, err
}

// prettySize writes a number of bytes in the greatest unit in which it has two digits, or more.
func prettySize(n int64) string {
	units := strings.Fields("bytes kB MB GB TB PB")
	half := func(n int64) int64 { // rounds what still has one bit more than its unit
		if n < 0 {
			return (n - 1) / 2
		}
		return (n + 1) / 2
	}
	if n > -10<<10 && n < 10<<10 {
		return types.Format(types.Of(types.Int8), n) + " bytes"
	}
	n /= 1 << 9
	at := 1
	for ; at < len(units)-1 && (n >= 20<<10-1 || n <= -(20<<10-1)); at++ {
		n /= 1 << 10
	}
	return types.Format(types.Of(types.Int8), half(n)) + " " + units[at]
}

// sleep waits, unless the statement ends before.
func sleep(ctx context.Context, seconds float64) (any, error) {
	soon, cancel := context.WithTimeout(ctx, time.Duration(max(min(seconds, 1e9), 0)*float64(time.Second)))
	defer cancel()
	<-soon.Done()
	if ctx.Err() != nil {
		return nil, canceled(ctx)
	}
	return "", nil
}

// canceled is the error of a statement whose context has ended.
func canceled(ctx context.Context) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return sqlstate.New(sqlstate.Canceled, "canceling statement due to statement timeout")
	}
	return sqlstate.New(sqlstate.Canceled, "canceling statement due to user request")
}
