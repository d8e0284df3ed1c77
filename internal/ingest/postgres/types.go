package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"graven/internal/sql/types"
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

// OIDs of PostgreSQL's types.
const (
	oidType   = 26
	moneyType = 790
)

// mapping is how the ledger stores a type of the source.
type mapping struct {
	storedType
	enum  uint32 // the OID of the enum of which the values or their elements are
	money bool
	text  bool // the ledger has only the text of the values or their elements
}

// chooseTypes gives the columns of a source table their types in the ledger, except for [ingester.chooseEnums].
func (s *source) chooseTypes(ctx context.Context, t *table) error {
	for i := range t.Columns {
		c := &t.Columns[i]
		m, err := s.typeFor(ctx, c.SourceType, c.SourceModifier)
		if err != nil {
			return err
		}
		if m.text {
			c.Differs = differsInValue
		}
		if c.Type, c.Money = m.storedType, m.money; m.money {
			c.Scale = s.moneyScale
		}
	}
	return nil
}

// typeFor maps a domain to its base type, an array of another type to an array, and everything unknown to text.
func (s *source) typeFor(ctx context.Context, oid uint32, modifier int32) (mapping, error) {
	if t, ok := nativeType(oid, modifier); ok {
		return mapping{storedType: t}, nil
	}
	if m, ok := s.types[oid]; ok {
		return m, nil
	}
	row, err := s.row(ctx, "SELECT coalesce(nullif(typbasetype, 0), typelem), typtypmod, typinput = 'array_in'::regproc AND typdelim = ',', typtype FROM pg_type WHERE oid = $1", *number(oid))
	m := mapping{storedType: stored(textType), text: true}
	switch {
	case err != nil, row == nil: // the type may have been dropped since
		return m, err
	case oid == oidType:
		m = mapping{storedType: stored(types.Of(types.Int8))}
	case oid == moneyType:
		m = mapping{storedType: stored(types.Of(types.Numeric)), money: true}
	case row[3] == "e":
		m.enum, m.text = oid, false
	case row[3] == "d", row[2] == "t":
		base, _ := strconv.ParseUint(row[0], 10, 32)
		baseModifier, _ := strconv.ParseInt(row[1], 10, 32)
		if m, err = s.typeFor(ctx, uint32(base), int32(baseModifier)); err != nil {
			return m, err
		}
	}
	if element := m.sql(); row[2] == "t" && (element.Array || element.IsText() && m.enum == 0 || element.Kind == types.Padded || m.money) {
		m = mapping{storedType: stored(types.ArrayOf(textType)), text: m.text || m.money || element.Array || element.Kind == types.Padded}
	} else if row[2] == "t" {
		m.storedType = stored(types.ArrayOf(types.Of(element.Kind)))
	}
	s.types[oid] = m
	return m, nil
}

// convert replaces the source's texts in a row by the ledger's, and returns the row. A second call changes nothing.
func (t *table) convert(row []*string) []*string {
	for i, value := range row {
		row[i] = t.Columns[i].convert(value)
	}
	return row
}

// convert writes an amount of money as a number. In every locale, it has all digits of the fraction.
func (c *column) convert(value *string) *string {
	if !c.Money || value == nil {
		return value
	}
	text := strings.Join(strings.FieldsFunc(*value, func(r rune) bool { return r < '0' || r > '9' }), "")
	if whole := len(text) - c.Scale; c.Scale > 0 && whole > 0 {
		text = text[:whole] + "." + text[whole:]
	}
	if strings.ContainsAny(*value, "-(") {
		text = "-" + text
	}
	return &text
}

// interimType returns a type that holds the values of two others and keeps their order, or the zero value.
func interimType(a, b types.Type) storedType {
	exact := []types.Kind{types.Int2, types.Int4, types.Int8, types.Numeric}
	for _, family := range [][]types.Kind{exact, append(slices.Clip(exact), types.Float4, types.Float8)} {
		if !a.Array && !b.Array && slices.Contains(family, a.Kind) && slices.Contains(family, b.Kind) {
			return stored(types.Of(family[len(family)-1]))
		}
	}
	if a == types.Of(types.Date) && b == types.Of(types.Timestamp) {
		return stored(b)
	}
	return storedType{}
}

// checkTypes marks the columns that do not compare as in the source. With [Options.Retype], it plans to convert those that
// can have a better type.
func (in *ingester) checkTypes(ctx context.Context, published []*table) error {
	marks := in.state.plan(stepDefinition)
	for _, source := range published {
		if t := marks.tables[source.OID]; t != nil {
			if next := in.marked(t, source); !slices.Equal(next.Columns, t.Columns) {
				marks.save(next)
			}
		}
	}
	if err := in.commitChanges(ctx, marks); err != nil {
		return err
	}
	for _, source := range published {
		for _, now := range source.Columns {
			t := in.state.tables[source.OID]
			c := t.numbered(now.Number)
			if c.SourceType != now.SourceType || c.SourceModifier != now.SourceModifier || c.Unsure {
				continue
			}
			if in.Retype && (in.untyped(c, now) || c.AsText && !t.needsText(c)) {
				if err := in.chooseEnums(ctx, in.src.conn, source); err != nil {
					return err
				}
				p, next := in.state.plan(stepDefinition), source.numbered(c.Number)
				t = p.tables[t.OID].clone()
				next.Name, next.Version, next.AsText, next.Unsure = c.Name, c.Version, true, next.Money
				t.Columns[t.column(c.Name)] = next
				p.retype(t, next) // it fails now, and not after the repair, if a view uses the column
				p.save(t)
				p.doubt(t, gapDefinition, "--retype converts columns of table %s", t)
				if err := in.commit(ctx, p); err != nil {
					return err
				}
			}
		}
	}
	in.Retype = false
	return nil
}

// holds reports whether a type has a value with exactly the text that PostgreSQL sent. It lacks arrays that do not start at 1, for example.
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
