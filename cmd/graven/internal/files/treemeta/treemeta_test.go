package treemeta

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"
)

// vector is the example of docs/format.md.
const vector = `{"format":"graven/tree","v":1}
{"name":".","type":"dir","mode":"2775","mtime":"2026-01-02T03:04:05Z"}
{"name":"latest","type":"link","mtime":"2026-01-02T03:04:05Z","target":"run.sh"}
{"name":"old","type":"gone"}
{"name":"run.sh","type":"file","mode":"0755","mtime":"2026-01-02T03:04:05.5Z"}
{"name":"sub","type":"dir"}
{"name64":"/w==","type":"link","target64":"/g=="}
`

func TestVector(t *testing.T) {
	at := time.Date(2026, 1, 2, 4, 4, 5, 0, time.FixedZone("", 3600))
	entries := []Entry{
		{Name: Self, Kind: Dir, Mode: 0o775 | fs.ModeSetgid, Time: at},
		{Name: "latest", Kind: Link, Time: at, Target: "run.sh"},
		{Name: "old"},
		{Name: "run.sh", Kind: File, Mode: 0o755, Time: at.Add(time.Second / 2)},
		{Name: "sub", Kind: Dir},
		{Name: "\xff", Kind: Link, Target: "\xfe"},
	}
	if parts := Encode(entries); len(parts) != 1 || string(parts[0]) != vector {
		t.Errorf("got %s", parts)
	}
	if got, err := Parse([]byte(vector)); err != nil || !slices.EqualFunc(got, entries, Entry.Equal) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestParseRefuses(t *testing.T) {
	for _, text := range []string{
		``, `[]`, `{}`, `{"name":"a","type":"pipe"}`, `{"type":"dir"}`, `{"name":"..","type":"dir"}`, `{"name":"a/b","type":"dir"}`,
		`{"name":"a\u0000","type":"dir"}`, `{"name64":"Lw==","type":"dir"}`, `{"name":".","name64":"Lg==","type":"dir"}`,
		`{"name":".","type":"link","target":"x"}`, `{"name":"a","type":"link"}`, `{"name":"a","type":"dir","target":"x"}`,
		`{"name":"a","type":"file"}`, `{"name":"a","type":"file","mode":"0999"}`, `{"name":"a","type":"file","mode":"100644"}`,
		`{"name":"a","type":"dir","mtime":"yesterday"}`, "{\"name\":\"\xff\",\"type\":\"dir\"}",
	} {
		if _, err := Parse([]byte(header + text + "\n")); err == nil || !strings.HasPrefix(err.Error(), "line 2: ") {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := Parse([]byte(`{"format":"graven/tree","v":2}`)); !errors.Is(err, ErrVersion) {
		t.Errorf("version 2: %v", err)
	}
	for _, part := range [][]byte{nil, []byte(`{"format":"other","v":1}`), make([]byte, MaxSize+1)} {
		if _, err := Parse(part); err == nil {
			t.Errorf("accepted %.40q", part)
		}
	}
}

func TestKeys(t *testing.T) {
	if stem, n, ok := SplitKey(Key("a/b", 12)); stem != "a/b" || n != 12 || !ok {
		t.Errorf("got %q, %d, %v", stem, n, ok)
	}
	for _, key := range []string{"", "00000001", Marker + "1", Marker + "+0000001", Marker + "000000001", Key("", 1) + "/x"} {
		if IsPart(key, MediaType) {
			t.Errorf("%q is a part", key)
		}
	}
}

// TestRoundTrip has enough random entries to need more than one part.
func TestRoundTrip(t *testing.T) {
	random := rand.New(rand.NewSource(1))
	text := func(n int) string {
		b := make([]byte, 1+random.Intn(n))
		random.Read(b)
		return "x" + strings.NewReplacer("/", "", "\x00", "").Replace(string(b))
	}
	var entries, got []Entry
	for range 2000 {
		at := time.Unix(random.Int63n(1e10)-1e9, random.Int63n(1e9))
		entries = append(entries,
			Entry{Name: text(4), Kind: File, Mode: fs.FileMode(random.Uint32()) & ModeBits, Time: at},
			Entry{Name: text(200), Kind: Link, Target: text(4000)})
	}
	parts := Encode(entries)
	for _, part := range parts {
		some, err := Parse(part)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, some...)
	}
	if len(parts) < 2 || !slices.EqualFunc(got, entries, Entry.Equal) {
		t.Errorf("%d parts, %d of %d entries, or they differ", len(parts), len(got), len(entries))
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(vector))
	f.Fuzz(func(t *testing.T, part []byte) {
		entries, err := Parse(part)
		if err != nil || len(entries) == 0 {
			return
		}
		again, err := Parse(bytes.Join(Encode(entries), nil))
		if err != nil || !slices.EqualFunc(again, entries, Entry.Equal) {
			t.Errorf("%v became %v, %v", entries, again, err)
		}
	})
}
