package conditional_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"graven/internal/wire/conditional"
)

const (
	earlier = "Sat, 21 Nov 2026 11:59:59 GMT"
	same    = "Sat, 21 Nov 2026 12:00:00 GMT"
)

func present() conditional.State {
	return conditional.State{Exists: true, ETag: `"a,b"`, Modified: time.Date(2026, 11, 21, 12, 0, 0, 5e8, time.UTC), OnlyChange: func() bool { return true }}
}

func headers(text string) http.Header {
	h := http.Header{}
	for line := range strings.SplitSeq(text, "|") {
		name, value, _ := strings.Cut(line, ": ")
		h.Add(name, value)
	}
	return h
}

func TestEvaluate(t *testing.T) {
	for text, want := range map[string][3]int{ // GET, PUT, and PUT of an absent resource
		`If-Match: *`:                                      {0, 0, 412},
		`If-Match: "x" ,, "a,b"`:                           {0, 0, 412},
		`If-Match: "x"|If-Match: "a,b"`:                    {0, 0, 412},
		`If-Match: W/"a,b"`:                                {412, 412, 412},
		`If-None-Match: *`:                                 {304, 412, 0},
		`If-None-Match: "x", W/"a,b"`:                      {304, 412, 0},
		`If-None-Match: ""`:                                {0, 0, 0},
		`If-Match: "x"|If-None-Match: *`:                   {412, 412, 412},
		`If-Match: *|If-None-Match: "x"`:                   {0, 0, 412},
		"If-Modified-Since: " + same:                       {304, 0, 0},
		"If-Modified-Since: " + earlier:                    {0, 0, 0},
		"If-Unmodified-Since: " + same:                     {0, 0, 0},
		"If-Unmodified-Since: " + earlier:                  {412, 412, 0},
		"If-Unmodified-Since: yesterday":                   {0, 0, 0},
		"If-Match: *|If-Unmodified-Since: " + earlier:      {0, 0, 412},
		"If-None-Match: *|If-Unmodified-Since: " + earlier: {412, 412, 0},
		`If-None-Match: "x"|If-Modified-Since: ` + same:    {0, 0, 0},
	} {
		c, err := conditional.Parse(headers(text))
		var got [3]int
		got[0], _ = c.Evaluate("GET", present())
		got[1], _ = c.Evaluate("PUT", present())
		got[2], _ = c.Evaluate("PUT", conditional.State{})
		if err != nil || got != want {
			t.Errorf("%s: got %v, %v, expected %v", text, got, err, want)
		}
	}
	for _, value := range []string{"", ",", "a", `"a`, `"a" "b"`, `"a"b`, `*, "a"`, `w/"a"`, `"a b"`} {
		if _, err := conditional.Parse(headers("If-Match: " + value)); err == nil {
			t.Errorf("If-Match: %s is accepted", value)
		}
	}
}

func TestRanges(t *testing.T) {
	const all, refused = "bytes=", "416"
	for text, want := range map[string]string{
		"bytes=0-0":                      "bytes=0-0",
		"Bytes=2-":                       "bytes=2-9",
		"bytes=-3, ,20-,1-2":             "bytes=7-9,1-2",
		"bytes=-99":                      "bytes=0-9",
		"bytes=1-99999999999999999999":   "bytes=1-9",
		"lines=1-2":                      all,
		`bytes=1-2|If-Range: "a,b"`:      "bytes=1-2",
		`bytes=1-2|If-Range: W/"a,b"`:    all,
		"bytes=1-2|If-Range: " + same:    "bytes=1-2",
		"bytes=99-|If-Range: " + earlier: all,
		"bytes=10-":                      refused,
		"bytes=-0":                       refused,
		"bytes=5-1":                      refused,
		"bytes=+1-2":                     refused,
		"bytes=-":                        refused,
		"bytes=1":                        refused,
		"bytes=" + strings.Repeat("0-0,", conditional.MaxRanges+1): refused,
	} {
		ranges, err := conditional.Ranges("GET", headers("Range: "+text), present(), 10)
		got := conditional.Header(ranges)
		if err != nil {
			got = refused
		}
		if got != want {
			t.Errorf("%.40s: got %s, expected %s", text, got, want)
		}
		if ranges, err := conditional.Ranges("HEAD", headers("Range: "+text), present(), 10); ranges != nil || err != nil {
			t.Errorf("%.40s: HEAD gives %v, %v", text, ranges, err)
		}
	}
	twice := present()
	twice.OnlyChange = func() bool { return false }
	if ranges, _ := conditional.Ranges("GET", headers("Range: bytes=1-2|If-Range: "+same), twice, 10); ranges != nil {
		t.Error("a date that two versions share is accepted in If-Range")
	}
}

func FuzzRangesStayInside(f *testing.F) {
	f.Add("bytes=-3,1-2,5-", uint16(10))
	f.Fuzz(func(t *testing.T, text string, size uint16) {
		h := http.Header{"Range": {text}, "If-Match": {text}}
		_, _ = conditional.Parse(h) // it must not panic
		ranges, _ := conditional.Ranges("GET", h, present(), int64(size))
		for _, r := range ranges {
			if r.First < 0 || r.First > r.Last || r.Last >= int64(size) {
				t.Errorf("%q of %d bytes: %v", text, size, r)
			}
		}
	})
}
