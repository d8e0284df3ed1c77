package reads

import (
	"testing"
	"time"
)

// The vectors of docs/format.md, section 20.
func TestWindowVectors(t *testing.T) {
	from := time.Date(2026, 1, 1, 0, 0, 0, 1e6, time.UTC)
	const list = `{"v":2,"windows":[{"node":"a","from":"2026-01-01T00:00:00.001000000Z"},{"node":"b","from":"2026-01-01T00:00:05.001000000Z"}]}`
	const gap = `{"v":2,"node":"a","answers":1024,"from":"2026-01-01T00:00:00.001000000Z","to":"2026-01-01T00:00:01.001000000Z"}`
	ws := windows{"b": from.Add(5 * time.Second), "a": from}
	if got, err := parseWindows([]byte(list)); err != nil || len(got) != 2 || string(ws.text()) != list {
		t.Errorf("the list is %s, and reads as %v, %v", ws.text(), got, err)
	}
	g := ws.gap("a", 0)
	if got, err := parseGap([]byte(gap)); err != nil || got.Node != "a" || string(g.text()) != gap {
		t.Errorf("the gap is %s, and reads as %v, %v", g.text(), got, err)
	}
	const a, b = `{"node":"a","from":"2026-01-01T00:00:00.001000000Z"}`, `{"node":"b","from":"2026-01-01T00:00:00.001000000Z"}`
	for _, bad := range []string{
		`{"v":2,"windows":[]}`, `{"v":3,"windows":[` + a + `]}`, `{"v":2,"windows":[` + b + `,` + a + `]}`, `{"v":2,"windows":[` + a + `,` + a + `]}`,
		`{"v":2,"windows":[{"node":"","from":"2026-01-01T00:00:00.001000000Z"}]}`, list + "\n",
	} {
		if _, err := parseWindows([]byte(bad)); err == nil {
			t.Errorf("%s is accepted", bad)
		}
	}
}
