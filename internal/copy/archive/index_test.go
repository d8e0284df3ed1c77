package archive

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record"
)

func vector(t testing.TB, name string) []byte {
	text, err := os.ReadFile("../../../testdata/format/archive/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// inVersion4 returns an index of an earlier version as it is written today. Only the number differs.
func inVersion4(text []byte) []byte {
	return append([]byte(indexMagic+"4"), text[len(indexMagic)+1:]...)
}

func TestIndexVectors(t *testing.T) {
	text := vector(t, "index-1.txt")
	x, err := readIndex(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := x.text(); err != nil || !bytes.Equal(again, inVersion4(text)) {
		t.Errorf("the index is written differently: %v\n%s", err, again)
	}
	log := x.file("log/log-0000000000000000.jsonl")
	if x.key() != "index/00000000000000000014-00000000000000000001.txt" || len(log.Parts) != 2 || log.resumed() == nil || !log.Parts[0].Lock.Hold {
		t.Errorf("%s has the log %+v", x.key(), log)
	}
	if _, err := readIndex(bytes.NewReader(vector(t, "index-3-unknown.txt"))); !errors.Is(err, base.ErrUnsupported) {
		t.Errorf("a later version: %v", err)
	}
}

func TestIndexWithAFloor(t *testing.T) {
	text := vector(t, "index-2.txt")
	x, err := readIndex(bytes.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := x.text(); err != nil || !bytes.Equal(again, inVersion4(text)) || x.Files[0].Parts[0].Floor.Year() != 2046 {
		t.Errorf("the index is written differently: %v\n%s", err, again)
	}
}

func withHead(body string) *strings.Reader {
	return strings.NewReader(fmt.Sprintf("%s1 %s\n%s", indexMagic, record.IDOf([]byte(body)).Hex(), body))
}

func TestInconsistentIndexes(t *testing.T) {
	_, body, _ := strings.Cut(string(vector(t, "index-1.txt")), "\n")
	for old, changed := range map[string]string{
		`"name":"main"`:            `"name":"../main"`,
		`"key":"README.txt"`:       `"key":"other-vaults/x/README.txt"`,
		`"name":"rescue.sh"`:       `"name":"meta/keys/priv/log.skey"`,
		`"parts":[{`:               `"parts":[],"x":[{`,
		`/00000000000000000000-00`: `/00000000000000000001-00`,
		`"files":[`:                `"release":[{"key":"../else"}],"files":[`,
	} {
		if _, err := readIndex(withHead(strings.Replace(body, old, changed, 1))); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("with %s: %v", changed, err)
		}
	}
}

func FuzzIndex(f *testing.F) {
	_, body, _ := strings.Cut(string(vector(f, "index-1.txt")), "\n")
	f.Add(body)
	f.Fuzz(func(t *testing.T, body string) {
		x, err := readIndex(withHead(body))
		if err != nil {
			return
		}
		for i := range x.Files {
			x.Files[i].resumed()
		}
		text, err := x.text()
		if err == nil {
			_, err = readIndex(bytes.NewReader(text))
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func TestParsePlace(t *testing.T) {
	for text, want := range map[string]Place{
		"s3://abc": {"abc", ""}, "s3://abc/": {"abc", ""}, "S3://a.b-c/x/y z/": {"a.b-c", "x/y z/"}, "s3://abc/%2F?": {"abc", "%2F?/"},
		"s3://": {}, "s3:///x": {}, "s3://host:9000/abc": {}, "s3://u:secret@abc": {}, "s3://abc//": {}, "s3://abc/a/../b": {}, "s3://abc/\n": {}, "abc": {},
	} {
		if got, err := ParsePlace(text); got != want || (err != nil) != (want == Place{}) || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q is %+v, %v", text, got, err)
		}
	}
}

func TestAMisspelledPlaceIsNoPath(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("s3:here", 0o700); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{"s3:/abc/x": true, "s3:abc": true, "s3:here": false, "./s3:abc": false, "s3": false} {
		if _, err := ParsePlace(text); IsURL(text) != want || err == nil {
			t.Errorf("%q: IsURL is %v, and parsing gives %v", text, !want, err)
		}
	}
}

func FuzzLocation(f *testing.F) {
	f.Add("s3://abc/a b/ü?#%", "1+/= x")
	f.Fuzz(func(t *testing.T, url, version string) {
		p, err := ParsePlace(url)
		if err != nil {
			return
		}
		want := Location{p.Bucket, Object{p.Prefix + "key", version}}
		text := want.String()
		if got, err := ParseLocation(text); got != want || strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' }) {
			t.Errorf("%q is %+v, expected %+v: %v", text, got, want, err)
		}
	})
}
