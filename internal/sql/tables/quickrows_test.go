package tables

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/sql/types"
)

// garble changes, drops or doubles a byte of every second text.
func garble(g *rand.Rand, text []byte) []byte {
	const likely = `{}",:\ 0-9ab`
	switch at := g.IntN(len(text)); g.IntN(6) {
	case 0:
		text[at] = likely[g.IntN(len(likely))]
	case 1:
		return slices.Delete(text, at, at+1)
	case 2:
		return slices.Insert(text, at, text[at])
	}
	return text
}

// The quick decoder accepts a document only if the general one reads the same members.
func TestQuickDecoder(t *testing.T) {
	g, missing, accepted := rand.New(rand.NewPCG(1, 1)), "m", 0
	table := &Table{}
	for _, name := range []string{"a", "ab", `q"`, "b"} {
		table.Columns = append(table.Columns, Column{Member: name, Typ: types.Of(types.Text)})
	}
	table.Columns[3].Missing = &missing
	quick, row := table.newQuickDecoder(), make([]Member, 4)
	for range 20_000 {
		values := make([]any, 4)
		for i := range values {
			values[i] = []any{nil, "", "x", "a:b,}", "é", `"`}[g.IntN(6)]
		}
		if g.IntN(4) > 0 {
			values[2] = nil
		}
		text := garble(g, table.EncodeRow(values))
		if !quick.decode(row, text) {
			continue
		}
		accepted++
		if want, err := table.decodeRow(text); err != nil || !slices.Equal(row, want) {
			t.Fatalf("%s: %v, expected %v, %v", text, row, want, err)
		}
	}
	if accepted < 2000 {
		t.Errorf("%d documents were accepted", accepted)
	}
}

// The shortcuts for integers accept only what Parse and AppendKey agree with.
func TestQuickNaturals(t *testing.T) {
	g, accepted := rand.New(rand.NewPCG(2, 2)), 0
	for range 20_000 {
		typ, number := types.Of([]types.Kind{types.Int2, types.Int4, types.Int8}[g.IntN(3)]), g.Int64()>>g.IntN(64)
		text := string(garble(g, fmt.Append(nil, number)))
		value, err := types.Parse(typ, text)
		if n, ok := quickNatural(text, safeDigits(typ)); ok && (err != nil || value != int64(n)) {
			t.Fatalf("%q as %s: %d, expected %v, %v", text, typ, n, value, err)
		}
		id, _ := types.AppendKey(nil, typ, number)
		if id = garble(g, id); isNaturalKey(id, text, safeDigits(typ)) {
			accepted++
			if want, _ := types.AppendKey(nil, typ, value); string(want) != string(id) {
				t.Fatalf("%q as %s was accepted at %q", text, typ, id)
			}
		}
	}
	if accepted < 1000 {
		t.Errorf("%d keys were accepted", accepted)
	}
}
