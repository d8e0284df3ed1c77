package sql

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
	"graven/sql/syntax"
	"graven/sql/types"
)

// toolFunctions are those that PostgreSQL's own programs call, and some that people know from there.
func toolFunctions(m builtin.Registry) {
	for _, what := range strings.Fields("operator opclass opfamily conversion ts_config ts_dict ts_parser ts_template statistics_obj") {
		m.Add("pg_"+what+"_is_visible", "oid", "boolean", func(*builtin.Env, []any) (any, error) { return true, nil })
	}
	m.Add("getdatabaseencoding", "", "name", func(*builtin.Env, []any) (any, error) { return "UTF8", nil })
	m.Add("pg_char_to_encoding", "name", "integer", func(_ *builtin.Env, a []any) (any, error) {
		if name := strings.ToLower(a[0].(string)); name == "utf8" || name == "utf-8" {
			return int64(6), nil
		}
		return int64(-1), nil
	})
	m.Add("pg_get_function_sqlbody", "oid", "text", func(*builtin.Env, []any) (any, error) { return nil, nil })
	m.Add("acldefault", `"char" oid`, "text[]", func(*builtin.Env, []any) (any, error) { return nil, nil }) // there are no roles that could have rights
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
	m.Add("initcap", "text", "text", func(_ *builtin.Env, a []any) (any, error) {
		s := []byte(builtin.MapASCII(a[0].(string), 'A', 'Z', 32))
		within := false
		for i, c := range s {
			letter := c >= 'a' && c <= 'z'
			if letter && !within {
				s[i] = c - 32
			}
			within = letter || c >= '0' && c <= '9'
		}
		return string(s), nil
	})
	for _, t := range []string{"character", "text"} {
		m.Add("similar_to", t+" text", "boolean", func(_ *builtin.Env, a []any) (any, error) { return similar(a[0].(string), a[1].(string), `\`) })
		m.Add("similar_to", t+" text text", "boolean", func(_ *builtin.Env, a []any) (any, error) {
			return similar(a[0].(string), a[1].(string), a[2].(string))
		})
	}
	m.Add("pg_sleep", "float8", "void", func(e *builtin.Env, a []any) (any, error) { return sleep(sessionOf(e).ctx, a[0].(float64)) }).Wild = true
	for _, t := range types.All() {
		if list := types.ArrayOf(t); list.OID() != 0 {
			arrays(m, t, list)
		}
	}
	lengths(m)
}

// toolSets are functions that return rows of what is not here: options of foreign tables, and partitions.
func toolSets(m builtin.Registry) {
	none := func(*builtin.Env, []any) (any, error) { return builtin.Rows(func(func([]any) bool) {}), nil }
	text, oid := types.Of(types.Text), types.Of(types.OID)
	m.Add("sequence_state", "text", "record", func(e *builtin.Env, a []any) (any, error) {
		c, err := sessionOf(e).catalogNow()
		if err != nil {
			return nil, err
		}
		q := c.Sequences[a[0].(string)]
		if q == nil {
			return nil, sqlstate.New(sqlstate.UndefinedTable, "relation %q does not exist", a[0])
		}
		if err := sessionOf(e).maySeeNumber(q); err != nil {
			return nil, err
		}
		last, called, err := sessionOf(e).state(q)
		return builtin.Rows(func(yield func([]any) bool) { yield([]any{last, int64(0), called}) }), err
	}).Columns = []builtin.Field{{Name: "last_value", Type: types.Of(types.Int8)}, {Name: "log_cnt", Type: types.Of(types.Int8)}, {Name: "is_called", Type: types.Of(types.Bool)}}
	m.Add("pg_options_to_table", "text[]", "record", none).Columns = []builtin.Field{{Name: "option_name", Type: text}, {Name: "option_value", Type: text}}
	m.Add("pg_partition_tree", "oid", "record", none).Columns = []builtin.Field{{Name: "relid", Type: oid}, {Name: "parentrelid", Type: oid}, {Name: "isleaf", Type: types.Of(types.Bool)}, {Name: "level", Type: types.Of(types.Int4)}}
}

// states makes calls of sequence_state of the names of sequences in a FROM: SELECT last_value, is_called FROM orders_id_seq.
func (b *binder) states(list []syntax.From, s *scope) []syntax.From {
	list = slices.Clone(list)
	for i, f := range list {
		t, is := f.(*syntax.TableRef)
		if !is || b.catalog.Sequences[b.session.relationName(b.catalog, t.Name)] == nil || t.AsOf != nil || slices.ContainsFunc(s.with, func(w *common) bool { return w.name == t.Name.Name }) {
			continue
		}
		call := &syntax.Call{Name: syntax.Name{Name: "sequence_state"}, Args: []syntax.Expr{&syntax.Const{Kind: syntax.StringConst, Text: b.session.relationName(b.catalog, t.Name)}}, At: t.Name.At}
		alias := t.Alias
		if alias == "" {
			alias = t.Name.Name
		}
		list[i] = &syntax.FuncRef{Call: call, Alias: alias, Columns: t.Columns}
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

// similar reports whether all of a text fits a pattern of SIMILAR TO: one of regular expressions, but with % and _.
func similar(text, pattern, escape string) (any, error) {
	if len([]rune(escape)) > 1 {
		return nil, sqlstate.New(sqlstate.BadEscape, "invalid escape string")
	}
	var b strings.Builder
	b.WriteString("^(?:")
	escaped, class := false, false
	for _, r := range pattern {
		switch {
		case escaped:
			if r == '"' {
				return nil, sqlstate.New(sqlstate.FeatureNotSupported, "escape-double-quote separators in a SIMILAR TO pattern are not supported")
			}
			if strings.ContainsRune(`\.+*?()|[]{}^$%_-`, r) {
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			escaped = false
		case escape != "" && string(r) == escape:
			escaped = true
		case class:
			if r == '\\' {
				b.WriteByte('\\')
			}
			b.WriteRune(r)
			class = r != ']'
		case r == '%':
			b.WriteString(".*")
		case r == '_':
			b.WriteByte('.')
		case r == '(':
			b.WriteString("(?:")
		case strings.ContainsRune(`\.^$`, r):
			b.WriteByte('\\')
			b.WriteRune(r)
		default:
			b.WriteRune(r)
			class = r == '['
		}
	}
	if err := builtin.Short(b.Len()); err != nil {
		return nil, err
	}
	re, err := builtin.Compile("", b.String()+")$", text)
	if err != nil {
		return nil, err
	}
	return re.MatchString(text), nil
}

// lengths are functions of lists of whatever type. Lists of lists are not there.
func lengths(m builtin.Registry) {
	size := func(name, args, ret string, of func(n int64) any) {
		m.Add(name, args, ret, func(_ *builtin.Env, a []any) (any, error) {
			if n := int64(len(a[0].([]any))); n > 0 && (len(a) == 1 || a[1] == int64(1)) {
				return of(n), nil
			}
			return nil, nil
		})
	}
	size("array_length", "any[] integer", "integer", func(n int64) any { return n })
	size("array_upper", "any[] integer", "integer", func(n int64) any { return n })
	size("array_lower", "any[] integer", "integer", func(int64) any { return int64(1) })
	size("array_ndims", "any[]", "integer", func(int64) any { return int64(1) })
	size("array_dims", "any[]", "text", func(n int64) any { return "[1:" + itoa(int(n)) + "]" })
	m.Add("cardinality", "any[]", "integer", func(_ *builtin.Env, a []any) (any, error) { return int64(len(a[0].([]any))), nil })
	m.Add("trim_array", "any[] integer", "any[]", func(_ *builtin.Env, a []any) (any, error) {
		list, n := a[0].([]any), a[1].(int64)
		if n < 0 || n > int64(len(list)) {
			return nil, sqlstate.New("2202E", "number of elements to trim must be between 0 and %d", len(list))
		}
		return list[:len(list)-int(n)], nil
	})
}

// arrays are the functions that change lists, and find what is in them. NULL is found, too.
func arrays(m builtin.Registry, t, list types.Type) {
	add := func(name string, args []types.Type, ret types.Type, do builtin.Function) {
		m[name] = append(m[name], &builtin.Overload{Args: args, AsText: make([]bool, len(args)), Ret: ret, Do: do, Lenient: true})
	}
	same := func(a, b any) bool {
		if a == nil || b == nil {
			return a == nil && b == nil
		}
		return types.Cmp(t, a, b) == 0
	}
	of := func(v any) []any {
		l, _ := v.([]any)
		return l
	}
	join := func(a, b []any) (any, error) {
		if err := builtin.Short(16 * (len(a) + len(b))); err != nil {
			return nil, err
		}
		return append(append(make([]any, 0, len(a)+len(b)), a...), b...), nil
	}
	number, text := types.Of(types.Int4), types.Of(types.Text)
	joined := func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil || a[1] == nil {
			return nil, nil
		}
		var parts []string
		size := 0
		for _, v := range of(a[0]) {
			switch {
			case v != nil:
				parts = append(parts, types.Format(t, v))
			case len(a) > 2 && a[2] != nil:
				parts = append(parts, a[2].(string))
			default:
				continue
			}
			if size += len(parts[len(parts)-1]) + len(a[1].(string)); builtin.Short(size) != nil {
				return nil, builtin.Short(size)
			}
		}
		return strings.Join(parts, a[1].(string)), nil
	}
	add("array_to_string", []types.Type{list, text}, text, joined)
	add("array_to_string", []types.Type{list, text, text}, text, joined)
	add("array_fill", []types.Type{t, types.ArrayOf(number)}, list, func(_ *builtin.Env, a []any) (any, error) {
		switch sizes := of(a[1]); {
		case a[1] == nil || slices.Contains(sizes, nil):
			return nil, sqlstate.New(sqlstate.NullNotAllowed, "dimension array or low bound array cannot be null")
		case len(sizes) > 1:
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "arrays of arrays are not supported")
		case len(sizes) == 0 || sizes[0] == int64(0):
			return []any{}, nil
		case sizes[0].(int64) < 0 || sizes[0].(int64) > builtin.MaxValue/16:
			return nil, sqlstate.New(sqlstate.LimitExceeded, "an array cannot have %d elements", sizes[0])
		default:
			return slices.Repeat(a[:1], int(sizes[0].(int64))), nil
		}
	})
	add("array_append", []types.Type{list, t}, list, func(_ *builtin.Env, a []any) (any, error) { return join(of(a[0]), a[1:2]) })
	add("array_prepend", []types.Type{t, list}, list, func(_ *builtin.Env, a []any) (any, error) { return join(a[:1], of(a[1])) })
	add("array_cat", []types.Type{list, list}, list, func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil && a[1] == nil {
			return nil, nil
		}
		return join(of(a[0]), of(a[1]))
	})
	add("array_remove", []types.Type{list, t}, list, func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		left := []any{}
		for _, v := range of(a[0]) {
			if !same(v, a[1]) {
				left = append(left, v)
			}
		}
		return left, nil
	})
	add("array_replace", []types.Type{list, t, t}, list, func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		now, err := join(of(a[0]), nil)
		for i, v := range of(now) {
			if same(v, a[1]) {
				now.([]any)[i] = a[2]
			}
		}
		return now, err
	})
	position := func(_ *builtin.Env, a []any) (any, error) {
		from := int64(1)
		if len(a) > 2 {
			if a[2] == nil {
				return nil, sqlstate.New("22004", "initial position must not be null")
			}
			from = a[2].(int64)
		}
		for i, v := range of(a[0]) {
			if int64(i+1) >= from && same(v, a[1]) {
				return int64(i + 1), nil
			}
		}
		return nil, nil
	}
	add("array_position", []types.Type{list, t}, number, position)
	add("array_position", []types.Type{list, t, number}, number, position)
	add("array_positions", []types.Type{list, t}, types.ArrayOf(number), func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil {
			return nil, nil
		}
		found := []any{}
		for i, v := range of(a[0]) {
			if same(v, a[1]) {
				found = append(found, int64(i+1))
			}
		}
		return found, nil
	})
}
