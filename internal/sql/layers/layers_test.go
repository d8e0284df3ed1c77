package layers

import (
	"strconv"
	"testing"
)

func TestRewrite(t *testing.T) {
	for text, want := range map[string]string{
		"":                          "",
		"r1.c1":                     "<1>",
		"f(r12.c3,r4.here)+1.5e+00": "f(<12>,<4>)+1.5e+00",
		"'r1.c1''r2.c2'||r3.k":      "'r1.c1''r2.c2'||<3>",
		"var1.c1,r.c1,r1x.c1,r1,r1": "var1.c1,r.c1,r1x.c1,r1,r1",
		"r1.*,r2.":                  "r1.*,r2.",
		"r1.c1,'open r2.c1":         "<1>,'open r2.c1",
	} {
		if got := Rewrite(text, func(r Ref) string { return "<" + strconv.Itoa(r.Relation) + ">" }); got != want {
			t.Errorf("%s becomes %s, expected %s", text, got, want)
		}
	}
	if !Uses("r3.c1", 2, 3) || Uses("r1.c1+r4.c1||'r2.c1'", 2, 3) {
		t.Error("Uses does not respect its range")
	}
}

func TestStack(t *testing.T) {
	for _, c := range []struct {
		build      func(s *Stack)
		list, want string
	}{
		{func(s *Stack) { s.Clause(" WHERE r2.c1") }, "r2.c2", "SELECT r2.c2 FROM t AS r2 WHERE r2.c1"},
		{func(s *Stack) { s.Define("r9.a1", "max(r2.c1)") }, "r9.a1", "SELECT max(r2.c1) FROM t AS r2"},
		{
			func(s *Stack) { s.Define("r9.v1", "random()"); s.Fence() }, "r9.v1-r9.v1,r1.c1",
			"SELECT r11.c1-r11.c1,r1.c1 FROM (SELECT random() AS c1 FROM t AS r2 LIMIT -1 OFFSET 0) AS r11",
		},
		{func(s *Stack) { s.Aggregate(); s.Push() }, "7", "SELECT 7 FROM (SELECT count(*) FROM t AS r2) AS r11"},
		{
			func(s *Stack) {
				s.Push()
				s.Push()
				s.Join("", " CROSS JOIN f(r2.c5) AS r8")
				s.Define("r9.s1", "r8.c1")
			}, "r9.s1",
			"SELECT r8.c1 FROM (SELECT r11.c1 AS c1 FROM (SELECT r2.c5 AS c1 FROM t AS r2) AS r11) AS r12 CROSS JOIN f(r12.c1) AS r8",
		},
	} {
		n := 10
		s := New(" FROM t AS r2", 2, 2, func() string { n++; return "r" + strconv.Itoa(n) })
		c.build(s)
		if got := s.Select(c.list); got != c.want {
			t.Errorf("got      %s\nexpected %s", got, c.want)
		}
	}
}
