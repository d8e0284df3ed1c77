package refs

import "testing"

func TestReplace(t *testing.T) {
	for _, c := range []struct {
		form       Form
		text, want string
	}{
		{Expression, `nextval('s')`, `nextval('x.s'::regclass)`},
		{Expression, `nextval('public."it''s"'::regclass)`, `nextval('x.it''s'::regclass)`},
		{Expression, `a = 'b'::side AND c = CAST('{}' AS books . "side"[]) AND d = 'e'::text`, `a = 'b'::x.side AND c = CAST('{}' AS x.side[]) AND d = 'e'::text`},
		{Expression, `'16384'::regclass`, `'16384'::regclass`},
		{Query, `WITH t AS (SELECT * FROM t) SELECT * FROM t, public.t`, `WITH t AS (SELECT * FROM x.t) SELECT * FROM t, x.t`},
		{Query, `WITH RECURSIVE a AS (TABLE b), b AS (TABLE c) TABLE a`, `WITH RECURSIVE a AS (TABLE b), b AS (TABLE x.c) TABLE a`},
		{Query, `SELECT (WITH u AS (SELECT 1) TABLE u) FROM u JOIN t_diff(1, 2) ON true`, `SELECT (WITH u AS (SELECT 1) TABLE u) FROM x.u JOIN x.t_diff(1, 2) ON true`},
	} {
		got, err := Replace(c.text, c.form, func(r Ref) (string, error) { return "x." + r.Name, nil })
		if err != nil || got != c.want {
			t.Errorf("%s\n became %s (%v)\n wanted %s", c.text, got, err, c.want)
		}
	}
}
