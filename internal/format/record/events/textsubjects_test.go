package events

import "testing"

func TestSubjectsOfLinesThatAreNotPlainJSON(t *testing.T) {
	for _, c := range []struct{ line, certain, possible string }{
		{`{"user":"ann"}`, "ann", "ann"},
		{`{"user":18.0,"x":NaN}`, "18", "18"},
		{`INFO user=ann`, "ann", "ann"},
		{`user=ann@example.com  action=login`, "ann@example.com", "ann@example.com"},
		{`user="Ann Lee" logged in`, "Ann Lee", "Ann Lee"},
		{`user=Ann Lee action=login`, "", "Ann Lee"},
		{`user=ann, action=login`, "", "ann"},
		{`user=bob user=ann`, "", "ann"},
		{`user=bob [user=ann]`, "", "ann"},
		{`{"user":["bob","ann"],"x":NaN}`, "", "ann"},
		{`{"user":{"id":"ann"}}`, "", "ann"},
		{`INFO {"user": "ann"}`, "", "ann"},
		{`{"user":"ann","cut`, "", "ann"},
		{`{"user":"ann",}`, "", "ann"},
		{`{'user': 'ann'}`, "", "ann"},
		{`refused for user: ann.`, "", "ann"},
		{"\ufeff" + `{"user":"ann"}`, "", "ann"},
		{"{\"user\":\"M\xfcller\"}", "", "Müller"},
	} {
		e, names := &Event{Line: []byte(c.line)}, map[string]bool{}
		if got := e.CertainSubject("user"); got != c.certain {
			t.Errorf("%q is filed under %q, expected %q", c.line, got, c.certain)
		}
		if NewNamer("user").Add(names, e); !names[c.possible] {
			t.Errorf("%q may name %v, expected %q among them", c.line, names, c.possible)
		}
	}
	for _, line := range []string{`user=anne`, `user=ann.lee`, `superuser=ann`, `{"target":"ann"}`, `login of ann`} {
		names := map[string]bool{}
		if NewNamer("user").Add(names, &Event{Line: []byte(line)}); names["ann"] {
			t.Errorf("%q names ann", line)
		}
	}
}
