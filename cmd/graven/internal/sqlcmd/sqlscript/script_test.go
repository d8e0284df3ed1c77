package sqlscript

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"graven/internal/sql/syntax"
)

// describe lists the commands of a script, up to its first error.
func describe(text string, o Options) string {
	script, err := Open(iotest.OneByteReader(strings.NewReader(text)), o)
	var out []string
	for err == nil {
		var c Command
		if c, err = script.Next(); err != nil {
			break
		}
		one := fmt.Sprintf("%d %s%s", c.Line, []string{"", "connect ", "skip "}[c.Kind], c.Text)
		if c.File != "" {
			one += " <" + c.File + ">"
		}
		if c.Data != nil {
			rows, _ := io.ReadAll(c.Data)
			one += fmt.Sprintf(" %d:%q", c.DataLine, rows)
		}
		out = append(out, one)
	}
	if !errors.Is(err, io.EOF) {
		out = append(out, err.Error())
	}
	return strings.Join(out, " | ")
}

func TestCommands(t *testing.T) {
	for text, want := range map[string]string{
		"": "",
		"-- a;\n/* /* ; */ */ ;SELECT 1;SELECT 2": "2 SELECT 1; | 2 SELECT 2",
		"SELECT 'a\r\nb';\r\n":                    "1 SELECT 'a\nb';",
		"SELECT 'a\r\nb';\n":                      "1 SELECT 'a\r\nb';",
		"SELECT 1;\nSELECT\n\nFROM FROM;":         "line 4: syntax error",
		"SELECT 1;\nSELECT 'open;\n":              "line 2: unterminated quoted string",
		"SELECT 1;\n/* open\n":                    "line 2: unterminated /* comment",

		"COPY t FROM stdin; -- rows\n1;'\n\\N\n\\.\nSELECT 1": `1 COPY t FROM stdin; 2:"1;'\n\\N\n" | 5 SELECT 1`,
		"copy t from stdin;\r\n1\r\n\\.\r\n":                  `1 copy t from stdin; 2:"1\r\n"`,
		"COPY t FROM stdin;\n\\.":                             `1 COPY t FROM stdin; 2:""`,
		"COPY t FROM stdin;\n1":                               "line 2: the script ends in the rows of a COPY",
		"COPY t FROM stdin;\n1\n":                             "line 3: the script ends in the rows of a COPY",
		"\nCOPY t FROM stdin;\n":                              "line 2: no rows follow",
		"COPY t FROM stdin; SELECT 1;\n1\n":                   "line 1: COPY FROM STDIN must be the last",
		"COPY t FROM stdin BINARY;\n":                         "line 1: binary rows",

		`\copy t (a, "to") from 'it''s.csv' with (format csv);`: `1 COPY t (a, "to") from STDIN with (format csv); <it's.csv>`,
		`\COPY (SELECT ')' FROM t) TO out.csv csv`:              `1 COPY (SELECT ')' FROM t) TO STDIN csv <out.csv>`,
		`\copy(SELECT 1) to stdout`:                             `1 COPY (SELECT 1) to STDIN`,
		"\\copy t from stdin\n1\n\\.\n\\copy t from pstdin":     `1 COPY t from STDIN 2:"1\n" | 4 COPY t from STDIN`,
		"\\copy t from pstdin\n\\copy t from pstdin":            "line 2: only one COPY",
		`\copy t from program 'id'`:                             `line 1: \copy does not run programs`,
		`\copy t from f; DROP TABLE t`:                          "line 1: expected one statement",
		`\copy t from`:                                          `line 1: \copy requires a file`,
		`\copy t`:                                               `line 1: expected \copy TABLE`,

		"\\restrict k\nSELECT 1;\n\\unrestrict k\n\\connect app\n\\c app": "2 SELECT 1; | 4 connect app | 5 connect app",
		"\\restrict k\n\\copy t to f\n":                                   `line 2: \copy is not allowed`,
		"\\restrict k\n\\unrestrict x\n":                                  `line 2: \unrestrict does not have the key`,
		"\\restrict k\nSELECT 1;\n":                                       `line 3: the script ends before \unrestrict`,
		"\\connect a\n\\connect b\n":                                      `line 2: \connect names a second database`,
		"\\set ON_ERROR_STOP on\n\\set x 1":                               `line 2: \set is not supported`,
		"SELECT 1\n\\gset":                                                "line 2: a backslash command",
	} {
		if got := describe(text, Options{}); got != want && (!strings.HasPrefix(want, "line") || !strings.HasPrefix(got, want)) {
			t.Errorf("%q gives\n%s\nexpected\n%s", text, got, want)
		}
	}
}

func TestDump(t *testing.T) {
	const dump = "--\n-- PostgreSQL database dump\n--\nCREATE DATABASE app;\nCOPY t FROM stdin;\n1\n"
	if got, want := describe(dump+"\\.\n", Options{}), `4 skip CREATE DATABASE app; | 5 COPY t FROM stdin; 6:"1\n"`; got != want {
		t.Errorf("got %s, expected %s", got, want)
	}
	if got := describe(dump, Options{}); !strings.Contains(got, "the dump is incomplete") {
		t.Errorf("a dump that is cut off gives %s", got)
	}
}

// TestSplitsLikeTheParser compares the scanner with the parser, on text full of quotes and comments.
func TestSplitsLikeTheParser(t *testing.T) {
	pieces := []string{
		`';'`, `'a'';'`, `'\'`, `E'\';'`, "e'a'\n'\\';'", `date'\'`, `";"`, `""";"`, "$$;$$", "$a$;$$;$b$a$", "$a1$$a;$a1$", "a$b$", "$1", "1.5", "a.e",
		"1 -- ';\n", "1 /* ' /* ; */ */", "- -1", "4/2",
	}
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(34, seed))
		text := ""
		for range 1 + r.IntN(4) {
			text += "SELECT " + pieces[r.IntN(len(pieces))] + "," + pieces[r.IntN(len(pieces))] + []string{";", ";\n", "; -- '\n;"}[r.IntN(3)]
		}
		want, err := syntax.Parse(text)
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		s := NewScanner(strings.NewReader(text), Options{})
		for _, st := range want {
			c, err := s.Next()
			if err != nil || strings.TrimSpace(strings.TrimSuffix(c.Text, ";")) != st.Text || s.tokens > syntax.Tokens(c.Text) {
				t.Fatalf("%q: got %q with %d tokens, %v; expected %q", text, c.Text, s.tokens, err, st.Text)
			}
		}
	}
}

// TestLongScript has more rows than Open reads ahead, and a mistake after them.
func TestLongScript(t *testing.T) {
	row := strings.Repeat("x", 100_000) + "\n"
	count := aheadData/len(row) + 2
	script, err := Open(strings.NewReader("COPY t FROM stdin;\n"+strings.Repeat(row, count)+"\\.\n\\wrong\n"), Options{})
	if err != nil || script.Whole() {
		t.Fatal(err)
	}
	c, _ := script.Next()
	if n, err := io.Copy(io.Discard, c.Data); err != nil || int(n) != count*len(row) {
		t.Errorf("%d bytes of rows, %v", n, err)
	}
	if _, err := script.Next(); err == nil || !strings.HasPrefix(err.Error(), fmt.Sprintf("line %d: ", count+3)) {
		t.Errorf("after the rows: %v", err)
	}
}

func FuzzScanner(f *testing.F) {
	f.Add("SELECT $a$;$a$, E'\\''; COPY t FROM stdin;\n1\n\\.\n\\copy (SELECT 1) to 'f'\n")
	f.Fuzz(func(_ *testing.T, text string) { describe(text, Options{}) })
}
