package lineage

import (
	"testing"

	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// samples are extreme values of types, as rows store them.
var samples = map[string][]string{
	"smallint": {"-32768"}, "integer": {"2147483647"}, "bigint": {"9223372036854775807"},
	"numeric": {"1.50", "123456789012345678901234.5"}, "numeric(6,2)": {"-9999.99", "1.00"}, "numeric(9,2)": {"9999999.99"}, "numeric(9,3)": {"0.001"},
	"numeric(5,0)": {"99999"}, "numeric(19,0)": {"9999999999999999999"},
	"real": {"0.1", "Infinity"}, "double precision": {"0.1234567890123456", "1e+300"},
	"text": {"a long text "}, "varchar": {"a long text "}, "varchar(2)": {"a "}, "varchar(5)": {"abcde"}, "char(2)": {"a"}, "char(5)": {"abcde"},
	"date": {"2026-01-02"}, "time": {"03:04:05.123456"}, "time(0)": {"03:04:05"}, "timestamp": {"2026-01-02 03:04:05.123456"},
	"timestamp(3)": {"2026-01-02 03:04:05.123"}, "timestamp(6)": {"2026-01-02 03:04:05.123456"}, "timestamptz": {"2026-01-02 03:04:05+00"},
	"interval": {"1 mon 00:00:01.123456"}, "interval year": {"1 year"}, "interval(2)": {"00:00:01.12"}, "inet": {"10.0.0.1/8"}, "cidr": {"10.0.0.1/32"},
	"json": {`{"b":1,"b":2}`}, "jsonb": {`{"b": 2}`}, "uuid": {"00000000-0000-4000-8000-000000000001"}, "boolean": {"t"}, "bytea": {`\x00`},
	"integer[]": {"{1,NULL}"}, "bigint[]": {"{9223372036854775807}"}, "numeric[]": {"{1.5}"}, "text[]": {`{"a b"}`}, "varchar(2)[]": {"{ab}"},
}

func named(t *testing.T, name string) types.Type {
	t.Helper()
	x, err := syntax.ParseExpr("null::" + name)
	if err != nil {
		t.Fatal(err)
	}
	return x.(*syntax.Cast).Type
}

// through returns the text that a stored value has after it is read as a type, or the error.
func through(typ types.Type, text string) string {
	v, err := types.Parse(typ, text)
	if err != nil {
		return err.Error()
	}
	return tables.StoredText(typ, v)
}

func TestTypesKeepValues(t *testing.T) {
	for name, texts := range samples {
		for otherName := range samples {
			own, other := named(t, name), named(t, otherName)
			for _, text := range texts {
				if got := through(other, text); Widens(own, other) && got != text {
					t.Errorf("%s is said to widen to %s, but %q becomes %q", own, other, text, got)
				}
				for _, held := range []types.Type{Holding(own, other), Holding(other, own)} {
					shown := through(held, text)
					respelled := own.Kind == types.Date && held.Kind == types.Timestamp || own.IsNumber() && held.Kind == types.Float8
					if shown != text && (!respelled || through(own, shown) != text) {
						t.Errorf("%s is said to hold %s and %s, but %q becomes %q", held, own, other, text, shown)
					}
				}
			}
		}
	}
}

func TestEnumWithRenamedLabel(t *testing.T) {
	first, grown, renamed := types.EnumOf(1, "", "e", []string{"a"}), types.EnumOf(1, "", "e", []string{"a", "b"}), types.EnumOf(1, "", "e", []string{"c"})
	if got := Holding(grown, first); got != grown {
		t.Errorf("an enum with one more label is held by %s", got)
	}
	if got := Holding(renamed, first); got != types.Of(types.Text) {
		t.Errorf("an enum with a renamed label is held by %s", got)
	}
}

func TestBag(t *testing.T) {
	empty, ab, a, b := "", "ab", "a", "b"
	rows := [][]*string{{nil, &ab}, {&empty, &ab}, {&a, &b}, {&ab, nil}, {&a, &b}}
	var bag Bag[int]
	for i, row := range rows {
		if err := bag.Add(FingerprintOf(row), i); err != nil {
			t.Fatal(err)
		}
	}
	taken := map[int]bool{}
	for i, row := range rows {
		note, found := bag.Take(FingerprintOf(row))
		if !found || taken[note] || note != i && row[0] != &a {
			t.Errorf("row %d gives note %d, %v", i, note, found)
		}
		taken[note] = true
	}
	if _, found := bag.Take(FingerprintOf(rows[2])); found || bag.Len() != 0 {
		t.Errorf("a row is taken more often than it was added, or %d are left", bag.Len())
	}
}
