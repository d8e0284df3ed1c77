package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/data"
	"graven/cmd/graven/internal/sqlcmd/sqlscript"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// scratchStore runs commands on a store of its own.
type scratchStore struct {
	t   *testing.T
	dir string
}

func newScratchStore(t *testing.T) scratchStore {
	t.Helper()
	s := scratchStore{t, filepath.Join(t.TempDir(), "store")}
	s.ok("", "init")
	return s
}

func (s scratchStore) run(in io.Reader, words ...string) (code int, stdout, stderr string) {
	var out, errOut strings.Builder
	code = runFor(s.t.Context(), s.t, append([]string{"--store", s.dir}, words...), in, &out, &errOut)
	return code, out.String(), errOut.String()
}

func (s scratchStore) ok(in string, words ...string) string {
	s.t.Helper()
	code, stdout, stderr := s.run(strings.NewReader(in), words...)
	if code != cli.ExitOK {
		s.t.Fatalf("graven %v: exit code %d: %s", words, code, stderr)
	}
	return stdout
}

// inputForms returns text in the forms in which editors and shells save it.
func inputForms(text string) map[string]string {
	wide := func(order binary.AppendByteOrder, s string) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune("\uFEFF" + s)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	return map[string]string{
		"clean": text, "mark": "\uFEFF" + text, "crlf": crlf, "mark and crlf": "\uFEFF" + crlf,
		"utf-16le": wide(binary.LittleEndian, crlf), "utf-16be": wide(binary.BigEndian, text),
		"no final newline": strings.TrimSuffix(text, "\n"), "blank lines": crlf + "\r\n \r\n\r\n",
	}
}

func TestInputForms(t *testing.T) {
	tally.FromCI(t)
	// Not parallel: apply sets the process's memory limit.
	s := newScratchStore(t)
	s.ok("", "put", "a")
	settings := filepath.Join(t.TempDir(), "graven.toml")
	withSettings := func(text string) (int, string, string) {
		if err := os.WriteFile(settings, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return s.run(nil, "--config", settings, "list", "a")
	}
	onStdin := func(verb string) func(string) (int, string, string) {
		return func(text string) (int, string, string) { return s.run(strings.NewReader(text), verb) }
	}
	applyAndGet := func(text string) (int, string, string) {
		if code, stdout, stderr := onStdin("apply")(text); code != cli.ExitOK {
			return code, stdout, stderr
		}
		value := s.ok("", "get", "ü")
		s.ok("", "delete", "ü")
		return cli.ExitOK, value, ""
	}
	for _, c := range []struct {
		use  func(text string) (int, string, string)
		text string
		code int
		want string // in the output, or in the error
	}{
		{applyAndGet, "{\"op\":\"append\",\"text\":\"\"}\n\n{\"op\":\"put\",\"key\":\"ü\",\"text\":\"😀\"}\n", cli.ExitOK, "😀"},
		{applyAndGet, "{\"op\":\"append\",\"text\":\"\"}\n\uFEFF{\"op\":\"put\",\"key\":\"ü\",\"text\":\"joined\"}\n", cli.ExitOK, "joined"},
		{applyAndGet, "\n\n{\"op\":\"put\"}\n", cli.ExitUsage, "line 3: key is missing"},
		{onStdin("sql"), "-- one line feed\nSELECT 'ü' || length('a\nb');\n", cli.ExitOK, "ü3"},
		{onStdin("sql"), "SELECT 'ü';\n\nSELECT FROM FROM;\n", cli.ExitUsage, "line 3: "},
		{onStdin("sql"), "SELECT 1; -- SELECT * FROM gone\n/* ; */ ;\nSELECT * FROM gone;\n", cli.ExitOther, "line 3: "},
		{func(text string) (int, string, string) { return s.run(strings.NewReader(text), "sql", "-o", "json") }, "SELECT 1 AS a, 2 AS a;\n", cli.ExitOK, `{"a":"2","a_1":"1"}`},
		{func(text string) (int, string, string) { return s.run(strings.NewReader(text), "sql", "-o", "csv") }, "SELECT '=1' AS a;\n", cli.ExitOK, "'=1"},
		{withSettings, "# für Skripte\noutput = \"json\"\n", cli.ExitOK, `{"key":"a"`},
		{withSettings, "\nactor = \"clerk\"\noutput = json\n", cli.ExitUsage, "line 3: "},
	} {
		for form, text := range inputForms(c.text) {
			if code, stdout, stderr := c.use(text); code != c.code || !strings.Contains(stdout+stderr, c.want) {
				t.Errorf("%q, %s: exit code %d, expected %d and %q in:\n%s%s", c.text, form, code, c.code, c.want, stdout, stderr)
			}
		}
	}
	for text, want := range map[string]string{
		"SELECT 1;\nSELECT length('a\r\nb') * 11;\n": "44",
		"SELECT 1;\nSELECT 'caf\xe9';\n":             "line 2: invalid byte sequence",
		"S\x00E\x00L\x00":                            "UTF-16 without a byte order mark",
		"BEGIN; CREATE TABLE t (id int PRIMARY KEY)": "rolled back",
	} {
		if _, stdout, stderr := onStdin("sql")(text); !strings.Contains(stdout+stderr, want) {
			t.Errorf("%q: expected %q in:\n%s%s", text, want, stdout, stderr)
		}
	}
}

// endlessInput yields next(0), next(1) and so on, and fails once a reader has taken too much.
type endlessInput struct {
	next    func(i int) []byte
	most    int
	i, read int
	rest    []byte
}

func (e *endlessInput) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(e.rest) == 0 {
			e.rest = e.next(e.i)
			e.i++
		}
		k := copy(p[n:], e.rest)
		n, e.rest = n+k, e.rest[k:]
	}
	if e.read += n; e.read > e.most {
		return 0, errors.New("the input was read far past its limit")
	}
	return n, nil
}

func TestEndlessInput(t *testing.T) {
	tally.FromCI(t)
	// Not parallel: apply sets the process's memory limit.
	same := func(text string) func(int) []byte {
		b := []byte(text)
		return func(int) []byte { return b }
	}
	const absent = `{"op":"if","key":"%s%d","absent":true}` + "\n"
	kilobyte := strings.Repeat("k", 1000)
	s := newScratchStore(t)
	for _, c := range []struct {
		verb, want string
		limit      int // of the input, in bytes
		slow       bool
		next       func(int) []byte
	}{
		{"apply", "line 100001: ", record.MaxOps * 26, false, same(`{"op":"append","text":""}` + "\n")},
		{"apply", "line 1 has more than", data.MaxApplyLine, false, same(kilobyte)},
		{"apply", "blank lines", data.MaxApplyBlank, false, same(strings.Repeat(" ", 1000) + "\n")},
		{"apply", "op lines", vault.MaxInline, true, same(`{"op":"append","text":"","type":"` + strings.Repeat(kilobyte, 100) + `"}` + "\n")},
		{"apply", "line 1: ", 0, false, same(`{"op":"if","since":0,"from":"` + kilobyte + kilobyte + `"}` + "\n")},
		{"apply", "values inside", vault.MaxInline, true, same(`{"op":"append","text":"` + strings.Repeat(kilobyte, 100) + `"}` + "\n")},
		{"apply", "op lines", vault.MaxInline * 21 / 20, true, func(i int) []byte { return fmt.Appendf(nil, absent, kilobyte, i) }},
		{"sql", "tokens", 10 << 20, false, same(strings.Repeat("SELECT 1\n", 100))},
		{"sql", "has more than", sqlscript.MaxStatement, true, same(kilobyte)},
		{"sql", "has more than", sqlscript.MaxStatement, true, same("-- " + kilobyte + "\n")},
	} {
		if c.slow && testing.Short() {
			continue
		}
		code, _, stderr := s.run(&endlessInput{next: c.next, most: c.limit + 2<<20}, c.verb)
		if code != cli.ExitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%s: exit code %d, expected %d and %q in: %.300s", c.verb, code, cli.ExitUsage, c.want, stderr)
		}
	}
	var fields bytes.Buffer
	for i := range 1000 {
		fmt.Fprintf(&fields, `"f%d":1,`, i)
	}
	if _, _, stderr := s.run(strings.NewReader("{"+fields.String()+`"op":"put"}`), "apply"); !strings.Contains(stderr, "more than 64 fields") {
		t.Errorf("an object of many fields: %s", stderr)
	}
	if size := strings.Split(s.ok("", "checkpoint"), "\n")[1]; size != "2" {
		t.Errorf("refused input was written: the log has %s records", size)
	}
}
