package proven

import (
	"encoding/json"
	"testing"
)

// FuzzDocument: what is read is JSON, and nothing that somebody writes ends the program.
func FuzzDocument(f *testing.F) {
	for _, text := range []string{
		`{"table":7,"name":"t","columns":[{"column":1,"name":"id","member":"id","type":"integer","missing":"1"}],"primary":[1]}`,
		`{"id":"1","x":null}`, `{"a":"\u0022\u00`, `{"a":[[[[[[[[[1]]]]]]]]]}`, `{"a":01}`, `{,}`, `[1,]`, "{\"a\":\"\x80\"}",
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if CheckDefinition(text) == nil && !json.Valid(text) {
			t.Errorf("%q is taken", text)
		}
		if d, err := readTable(text); err == nil {
			_, _ = d.row([]byte(`{"id":"1"}`))
		}
	})
}

// FuzzRange: any two keys may be the ends of a range.
func FuzzRange(f *testing.F) {
	kinds := []string{"integer", "numeric(8,2)", "text", "double precision", "bytea", "timestamp(3) with time zone", "date", "boolean", "uuid", "time without time zone", "nothing", ")("}
	for i, key := range []string{"a1 ", "pa2.125!", "'a!`b ", "bff0000000000000 ", "00ff ", "2026-01-02T03:04:05.25 ", "p", "nZ99999.~ ", " ", "!"} {
		f.Add(key, "a5!", i)
	}
	f.Fuzz(func(_ *testing.T, from, to string, kind int) {
		d := document{number: 1, columns: []column{{name: "x", kind: kinds[uint(kind)%uint(len(kinds))]}}, primary: []int{0}}
		_ = d.between(from, to)
	})
}
