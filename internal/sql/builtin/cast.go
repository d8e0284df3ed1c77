package builtin

import (
	"math"
	"net/netip"
	"strconv"
	"strings"

	"graven/internal/sql/datetime"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
	"graven/internal/util/jsontext"
)

// How far a conversion may go: by itself, into a column, or because it was asked for.
const (
	Implicitly = iota
	Assigned
	Explicitly
)

// Rank orders the types of numbers: the lower becomes the higher one.
func Rank(k types.Kind) int {
	switch k {
	case types.Int2:
		return 1
	case types.Int4, types.OID, types.Regclass, types.Regtype, types.Regproc, types.Regnamespace, types.Regrole:
		return 2
	case types.Int8:
		return 3
	case types.Numeric:
		return 4
	case types.Float4:
		return 5
	case types.Float8:
		return 6
	}
	return 0
}

// Converts reports whether a type becomes another one, and how willingly.
func Converts(from, to types.Type, how int) bool {
	if from.Plain() == to.Plain() || from.Kind == types.Unknown {
		return true
	}
	if from.Array || to.Array {
		return from.Array && to.Array && Converts(from.Elem(), to.Elem(), how) || how >= Assigned && (to.IsText() || how == Explicitly && from.IsText())
	}
	f, t := from.Kind, to.Kind
	switch {
	case f == types.Enum && t == types.Enum: // two definitions of one type; labels are only ever added
		return from.Same(to) && (how >= Assigned || len(from.Def.Labels) <= len(to.Def.Labels))
	case from.IsText() && to.IsText():
		return true
	case Rank(f) > 0 && Rank(t) > 0:
		return how >= Assigned || Rank(f) <= Rank(t)
	case to.IsText():
		return how >= Assigned
	case from.IsText():
		return how == Explicitly || t == types.Regclass
	case f == types.Date && (t == types.Timestamp || t == types.TimestampTZ), f == types.Timestamp && t == types.TimestampTZ:
		return true
	case t == types.Date && (f == types.Timestamp || f == types.TimestampTZ), f == types.TimestampTZ && t == types.Timestamp:
		return how >= Assigned
	case t == types.Time64 && (f == types.Timestamp || f == types.TimestampTZ):
		return how >= Assigned
	case f == types.Time64 && t == types.IntervalKind, f == types.IntervalKind && t == types.Time64, f == types.Inet && t == types.CIDR:
		return how >= Assigned
	case f == types.CIDR && t == types.Inet:
		return true
	case f == types.Bool && t == types.Int4, f == types.Int4 && t == types.Bool:
		return how == Explicitly
	case (f == types.JSON || f == types.JSONB) && (t == types.JSON || t == types.JSONB):
		return how >= Assigned
	case f == types.JSONB && (Rank(t) > 0 || t == types.Bool):
		return how == Explicitly
	}
	return false
}

// ChangesSign reports whether a cast reads the same 32 bits with or without a sign, as PostgreSQL does between an
// integer and an object identifier.
func ChangesSign(from, to types.Type) bool {
	isOID := func(t types.Type) bool { return t == types.Of(types.OID) || t.IsRegistered() }
	integer := types.Of(types.Int4)
	return isOID(to) && (from == integer || from == types.Of(types.Int2)) || isOID(from) && to == integer
}

// IsStableCast reports whether the result of a cast can depend on the session or the catalogue.
func IsStableCast(from, to types.Type) bool {
	if from.Array && to.Array {
		from, to = from.Elem(), to.Elem()
	}
	switch {
	case from.IsText() && !to.IsText():
		return to.Array || datetime.AffectsInput(to) || to.IsRegistered() || to.Kind == types.Enum
	case to.IsText() && !from.IsText():
		return from.Array || datetime.AffectsInput(from) && from.Kind != types.Time64 || from.IsRegistered() || from.Kind == types.Enum || from.Kind == types.Record
	}
	return (from.Kind == types.TimestampTZ) != (to.Kind == types.TimestampTZ)
}

// Convert gives a value another type, in UTC and ISO.
func Convert(v any, from, to types.Type, how int) (any, error) {
	return (&Env{Fixed: true}).Convert(v, from, to, how)
}

// Convert gives a value another type, with the session's settings.
func (e *Env) Convert(v any, from, to types.Type, how int) (any, error) {
	if from.Array && to.Array {
		return types.MapArray(v.([]any), func(v any) (any, error) { return e.Convert(v, from.Elem(), to.Elem(), how) })
	}
	switch {
	case to.IsText():
		text := e.Format(from, v)
		if p, ok := v.(netip.Prefix); ok { // the cast always writes the length of the mask
			text = types.Format(types.Of(types.CIDR), p)
		}
		if from.IsText() && !pgfmt.IsSelfPadded(to) {
			text = v.(string)
			if pgfmt.IsSelfPadded(from) {
				text = strings.TrimRight(text, " ")
			}
		}
		if from.Kind == types.Bool && !from.Array {
			text = map[bool]string{true: "true", false: "false"}[v.(bool)]
		}
		if how == Explicitly && to.Mod > 0 { // it is cut then
			if runes := []rune(text); len(runes) > int(to.Mod-1) {
				text = string(runes[:to.Mod-1])
			}
		}
		if to.Kind == types.Char {
			return oneByte(text)
		}
		if to == types.Of(types.Padded) && how != Implicitly && strings.HasSuffix(text, " ") { // the spaces would be lost
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "a value with trailing spaces is not supported for type bpchar without a length; use character(n) or text")
		}
		return types.Fit(to, text)
	case from.IsText(), from.Kind == types.Enum, from.Kind == types.JSON && to.Kind == types.JSONB:
		return e.Parse(to, v.(string))
	case from.Kind == types.JSONB:
		return ofDocument(jsontext.Of(v.(string)), to)
	}
	switch x := v.(type) {
	case bool:
		if x {
			return int64(1), nil
		}
		return int64(0), nil
	case int64:
		if datetime.AffectsInput(from) {
			return convertTime(e, x, from, to)
		}
		if ChangesSign(from, to) && to.Kind == types.Int4 {
			return int64(int32(x)), nil
		} else if ChangesSign(from, to) {
			return int64(uint32(x)), nil
		}
		return convertInt(x, to)
	case types.Interval:
		if to.Kind == types.Time64 && x.InfinitySign() != 0 {
			return nil, sqlstate.New(sqlstate.DatetimeOverflow, "cannot convert infinite interval to time")
		}
		if to.Kind == types.Time64 {
			return types.FitTime(to, (x.Micros%dayMicros+dayMicros)%dayMicros), nil
		}
		return types.FitInterval(to, x)
	case netip.Prefix:
		if to.Kind == types.CIDR {
			return x.Masked(), nil
		}
	case float64:
		return convertFloat(x, from, to)
	case types.Decimal:
		switch {
		case to.Kind == types.Numeric:
			return x.Fit(to)
		case to.Kind == types.Float4, to.Kind == types.Float8:
			return types.Parse(to, x.String())
		case !x.IsFinite():
			return nil, sqlstate.New(sqlstate.FeatureNotSupported, "cannot convert %s to %s", x, to.Plain())
		}
		n, ok := x.Int()
		if !ok {
			return nil, sqlstate.New(sqlstate.OutOfRange, "%s out of range", to.Plain())
		}
		return types.FitInt(to, n)
	}
	return v, nil
}

// oneByte is the "char" of a text: its first byte, or the byte that it spells as \ooo.
func oneByte(text string) (any, error) {
	if n, err := strconv.ParseUint(strings.TrimPrefix(text, `\`), 8, 8); err == nil && len(text) == 4 && text[0] == '\\' {
		text = string([]byte{byte(n)})
	}
	switch {
	case text == "" || text[0] == 0:
		return "", nil
	case text[0] >= 0x80:
		return `\` + strconv.FormatUint(uint64(text[0]), 8), nil
	}
	return text[:1], nil
}

// ofDocument makes a number or a truth of a document that is one.
func ofDocument(v jsontext.Value, to types.Type) (any, error) {
	kind := v.Kind().String()
	switch {
	case v.Kind() == jsontext.Bool && to.Kind == types.Bool:
		return v.Text() == "true", nil
	case v.Kind() == jsontext.Number && to.Kind == types.Bool:
		kind = "numeric"
	case v.Kind() == jsontext.Number:
		d, err := types.ParseDecimal(v.Text())
		if err != nil {
			return nil, err
		}
		return Convert(d, types.Of(types.Numeric), to, Explicitly)
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, "cannot cast jsonb %s to type %s", kind, to.Plain())
}

func convertTime(e *Env, x int64, from, to types.Type) (_ any, err error) {
	switch infinite := types.InfinitySign(x) != 0; {
	case infinite && to.Kind == types.Time64:
		return nil, nil
	case infinite, from.Kind == types.Date && to.Kind == types.Date:
		return x, nil
	case from.Kind == types.Date:
		if x, err = types.TimestampOf(x, 0); err != nil {
			return nil, err
		}
	}
	switch {
	case from.Kind == to.Kind:
	case from.Kind == types.TimestampTZ:
		x = e.Zone().Local(x)
	case to.Kind == types.TimestampTZ:
		x = e.Zone().Instant(x)
	}
	switch {
	case to.Kind == types.Date:
		return types.FitDate(types.DateOf(x))
	case to.Kind == types.IntervalKind:
		return types.FitInterval(to, types.Interval{Micros: x})
	case from.Kind == types.Time64:
		return types.FitTime(to, x), nil
	case to.Kind == types.Time64:
		return types.FitTime(to, x-types.MidnightOf(types.DateOf(x))), nil
	}
	return types.FitTimestamp(types.FitTime(to, x))
}

func convertInt(x int64, to types.Type) (any, error) {
	switch {
	case to.Kind == types.Bool:
		return x != 0, nil
	case to.Kind == types.Numeric:
		return types.DecimalOf(x).Fit(to)
	case to.Kind == types.Float4:
		return float64(float32(x)), nil
	case to.Kind == types.Float8:
		return float64(x), nil
	}
	return types.FitInt(to, x)
}

func convertFloat(x float64, from, to types.Type) (any, error) {
	if to.Kind == types.Numeric {
		d, err := types.DecimalOfFloat(from, x)
		if err != nil {
			return nil, err
		}
		return d.Fit(to)
	}
	if to.Kind == types.Float4 || to.Kind == types.Float8 {
		return types.FitFloat(to, x)
	}
	r := math.RoundToEven(x)
	if math.IsNaN(r) || r < -9223372036854775808 || r >= 9223372036854775808 {
		return nil, sqlstate.New(sqlstate.OutOfRange, "%s out of range", to.Plain())
	}
	return types.FitInt(to, int64(r))
}
