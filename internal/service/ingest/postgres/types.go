package postgres

import (
	"context"
	"slices"
	"strconv"

	"graven/sql/types"
)

// storedType is a type of Graven's SQL, by PostgreSQL's OID and type modifier.
type storedType struct {
	OID      uint32 `json:"oid"`
	Modifier int32  `json:"modifier"` // -1: none
}

var textType = types.Of(types.Text)

func stored(t types.Type) storedType { return storedType{t.OID(), t.Modifier()} }

func (s storedType) sql() types.Type {
	t, _ := types.ByOID(s.OID)
	if s.Modifier >= 0 {
		t.Mod = s.Modifier - 3
	}
	return t
}

// nativeKinds are the types that a column keeps. All others become text.
var nativeKinds = []types.Kind{
	types.Bool, types.Int2, types.Int4, types.Int8, types.Float4, types.Float8, types.Numeric, types.Text, types.Varchar, types.Padded,
	types.Bytea, types.UUIDs, types.Date, types.Timestamp, types.TimestampTZ, types.Time64, types.IntervalKind, types.JSON, types.JSONB,
	types.Inet, types.CIDR,
}

// nativeType returns the ledger's type for a built-in one. It keeps a modifier where Graven has the same.
func nativeType(oid uint32, modifier int32) (_ storedType, ok bool) {
	t, ok := types.ByOID(oid)
	if !ok || !slices.Contains(nativeKinds, t.Kind) {
		return storedType{}, false
	}
	precision, scale := (modifier-4)>>16, (modifier-4)&0xffff
	sized := t.Kind == types.Varchar || t.Kind == types.Padded || t.Kind == types.Numeric && scale <= precision
	switch {
	case sized && !t.Array && modifier >= 0:
		return storedType{oid, modifier}, true
	case t.Kind == types.Padded: // without a length, only text keeps the spaces at the end
		t.Kind = types.Text
	}
	return stored(t), true
}

// chooseTypes gives the columns of a source table their types in the ledger.
func (s *source) chooseTypes(ctx context.Context, t *table) (err error) {
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Type, err = s.typeFor(ctx, c.SourceType, c.SourceModifier); err != nil {
			return err
		}
	}
	return nil
}

// typeFor maps a domain to its base type, an array of another type to an array, and everything unknown to text.
func (s *source) typeFor(ctx context.Context, oid uint32, modifier int32) (storedType, error) {
	if t, ok := nativeType(oid, modifier); ok {
		return t, nil
	}
	if t, ok := s.types[oid]; ok {
		return t, nil
	}
	row, err := s.row(ctx, "SELECT typbasetype, typtypmod, typinput = 'array_in'::regproc AND typdelim = ',' FROM pg_type WHERE oid = $1", strconv.FormatUint(uint64(oid), 10))
	t := stored(textType)
	switch {
	case err != nil, row == nil: // the type may have been dropped since
		return t, err
	case row[0] != "0":
		base, _ := strconv.ParseUint(row[0], 10, 32)
		baseModifier, _ := strconv.ParseInt(row[1], 10, 32)
		if t, err = s.typeFor(ctx, uint32(base), int32(baseModifier)); err != nil {
			return t, err
		}
	case row[2] == "t":
		t = stored(types.ArrayOf(textType))
	}
	s.types[oid] = t
	return t, nil
}

// holds reports whether a type has a value with exactly the text that PostgreSQL sent. It lacks NaN and infinite dates, for example.
func holds(t types.Type, text *string) bool {
	switch t.Kind {
	case types.Bool, types.Int2, types.Int4, types.Int8, types.Text, types.Varchar, types.Padded, types.Bytea, types.UUIDs:
		if !t.Array {
			return true
		}
	}
	if text == nil {
		return true
	}
	v, err := types.Parse(t, *text)
	return err == nil && types.Format(t, v) == *text
}

// widens reports whether every value of one type is one of another, with the same text.
func widens(from, to types.Type) bool {
	integers := []types.Kind{types.Int2, types.Int4, types.Int8}
	switch rank := slices.Index(integers, from.Kind); {
	case from.Array || to.Array:
		return false
	case rank >= 0:
		return slices.Index(integers, to.Kind) > rank || to == types.Of(types.Numeric)
	case from.Kind == types.Varchar && to.Kind == types.Text:
		return true
	case from.Kind == types.Varchar:
		return to.Kind == from.Kind && (to.Mod == 0 || from.Mod != 0 && to.Mod > from.Mod)
	case from.Kind == types.Numeric:
		sameScale := (from.Mod-1)&0xffff == (to.Mod-1)&0xffff
		return to.Kind == from.Kind && (to.Mod == 0 || from.Mod != 0 && to.Mod > from.Mod && sameScale)
	}
	return false
}
