package tabular

import (
	"encoding/csv"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func readAll(text string, o Options) (rows [][]string, err error) {
	f, err := Open(io.NewSectionReader(strings.NewReader(text), 0, int64(len(text))), o)
	if err != nil {
		return nil, err
	}
	for reader := f.Rows(); ; {
		row, err := reader.Next()
		if isEOF(err) {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		var texts []string
		for _, c := range row.Cells {
			texts = append(texts, c.Text)
		}
		rows = append(rows, texts)
	}
}

// TestReadsWhatCSVWrites uses values that contain every delimiter, quotes and line breaks.
func TestReadsWhatCSVWrites(t *testing.T) {
	pieces := []string{"a", "é", ",", ";", "\t", "|", `"`, "\n", "\r", " ", "1"}
	known := func(name string) bool { return name == "id" || name == "name" }
	for seed := range uint64(100) {
		r := rand.New(rand.NewPCG(34, seed))
		var want [][]string
		for range 1 + r.IntN(5) {
			value := ""
			for range r.IntN(5) {
				value += pieces[r.IntN(len(pieces))]
			}
			want = append(want, []string{"x", value})
		}
		var text strings.Builder
		w := csv.NewWriter(&text)
		w.Comma = rune(",;\t|"[seed%4])
		if err := w.WriteAll(append([][]string{{"id", "name"}}, want...)); err != nil {
			t.Fatal(err)
		}
		if got, err := readAll(text.String(), Options{Known: known}); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q gives %q, %v; expected %q", text.String(), got, err, want)
		}
	}
}

func FuzzOpen(f *testing.F) {
	for _, seed := range []string{"sep=;\nTitle\n\na;b\n1;\"2\n\"\n", "a, b\n1, \xe9", `{"a":[1,{"b":"\""}],"c":null}`, "\xff\xfea\x00"} {
		f.Add(seed, false)
	}
	f.Fuzz(func(_ *testing.T, text string, noHeader bool) { _, _ = readAll(text, Options{NoHeader: noHeader}) })
}
