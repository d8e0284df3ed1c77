package types

import (
	"encoding/binary"
	"math"
	"math/big"
	"net/netip"
	"slices"
	"strings"

	"graven/internal/sql/jsonb"
	"graven/internal/sql/sqlstate"
)

// Binary formats are those of PostgreSQL's send and receive functions. Clients ask for them because they are
// shorter to read.

// AppendBinary appends a value that is not nil.
func AppendBinary(dst []byte, t Type, v any) []byte {
	if t.Array {
		return appendBinaryArray(dst, t, v.([]any))
	}
	switch x := v.(type) {
	case bool:
		return append(dst, byte(boolInt(x)))
	case int64:
		if t.Kind == Date { // the infinities are the ends of 32 bits
			x = min(max(x, math.MinInt32), math.MaxInt32)
		}
		switch t.Size() {
		case 2:
			return binary.BigEndian.AppendUint16(dst, uint16(x))
		case 4:
			return binary.BigEndian.AppendUint32(dst, uint32(x))
		}
		return binary.BigEndian.AppendUint64(dst, uint64(x))
	case float64:
		x = canonicalNaN(x)
		if t.Kind == Float4 {
			return binary.BigEndian.AppendUint32(dst, math.Float32bits(float32(x)))
		}
		return binary.BigEndian.AppendUint64(dst, math.Float64bits(x))
	case Registered:
		return binary.BigEndian.AppendUint32(dst, uint32(x.Number))
	case Decimal:
		return appendBinaryDecimal(dst, x)
	case UUID:
		return append(dst, x[:]...)
	case []byte:
		return append(dst, x...)
	case netip.Prefix:
		return appendBinaryNetwork(dst, t, x)
	case Interval:
		if sign := x.InfinitySign(); sign != 0 {
			x = binaryInfinity(sign)
		}
		dst = binary.BigEndian.AppendUint64(dst, uint64(x.Micros))
		dst = binary.BigEndian.AppendUint32(dst, uint32(x.Days))
		return binary.BigEndian.AppendUint32(dst, uint32(x.Months))
	case string:
		switch t.Kind {
		case JSONB:
			dst = append(dst, 1)
		case Record:
			return appendBinaryRow(dst, x)
		case Padded:
			x = Format(t, x)
		}
		return append(dst, x...)
	}
	panic("types: a value has no known type")
}

// appendBinaryDecimal writes groups of four digits, with the place of the first one.
func appendBinaryDecimal(dst []byte, d Decimal) []byte {
	if !d.IsFinite() {
		scale := 32 * boolInt(!d.IsNaN()) // as PostgreSQL sends it; readers ignore it
		return binary.BigEndian.AppendUint64(dst, uint64(binarySigns[d.Sign()+1])<<16|uint64(scale))
	}
	digits := new(big.Int).Abs(d.int()).Text(10)
	if d.Sign() == 0 {
		digits = ""
	}
	for (len(digits)-d.scale)%4 != 0 && digits != "" { // whole groups before the point
		digits = "0" + digits
	}
	if digits != "" && len(digits) < d.scale {
		digits = strings.Repeat("0", (d.scale-len(digits)+3)/4*4) + digits
	}
	weight := (len(digits)-d.scale)/4 - 1
	for len(digits)%4 != 0 {
		digits += "0"
	}
	for strings.HasPrefix(digits, "0000") {
		digits, weight = digits[4:], weight-1
	}
	for strings.HasSuffix(digits, "0000") {
		digits = digits[:len(digits)-4]
	}
	if digits == "" {
		weight = 0
	}
	sign := uint16(0)
	if d.Sign() < 0 {
		sign = 0x4000
	}
	for _, n := range []uint16{uint16(len(digits) / 4), uint16(int16(weight)), sign, uint16(d.scale)} {
		dst = binary.BigEndian.AppendUint16(dst, n)
	}
	for ; digits != ""; digits = digits[4:] {
		n := 0
		for _, c := range []byte(digits[:4]) {
			n = n*10 + int(c-'0')
		}
		dst = binary.BigEndian.AppendUint16(dst, uint16(n))
	}
	return dst
}

func appendBinaryArray(dst []byte, t Type, list []any) []byte {
	put := func(n uint32) { dst = binary.BigEndian.AppendUint32(dst, n) }
	if len(list) == 0 {
		put(0)
		put(0)
		put(t.Elem().OID())
		return dst
	}
	lengths := Dimensions(list)
	list = Elements(list)
	put(uint32(len(lengths)))
	nulls := uint32(0)
	for _, v := range list {
		if v == nil {
			nulls = 1
		}
	}
	put(nulls)
	put(t.Elem().OID())
	for _, n := range lengths {
		put(uint32(n))
		put(1)
	}
	for _, v := range list {
		if v == nil {
			put(math.MaxUint32)
			continue
		}
		at := len(dst)
		put(0)
		dst = AppendBinary(dst, t.Elem(), v)
		binary.BigEndian.PutUint32(dst[at:], uint32(len(dst)-at-4))
	}
	return dst
}

// appendBinaryRow writes a row whose columns are all text: what types they had is not known any more.
func appendBinaryRow(dst []byte, row string) []byte {
	put := func(n uint32) { dst = binary.BigEndian.AppendUint32(dst, n) }
	fields := fieldsOf(row)
	put(uint32(len(fields)))
	for _, f := range fields {
		put(Of(Text).OID())
		if f == nil {
			put(math.MaxUint32)
			continue
		}
		put(uint32(len(*f)))
		dst = append(dst, *f...)
	}
	return dst
}

// FitDate refuses a day that there is not.
func FitDate(n int64) (any, error) {
	if n < firstDay || n > lastDay {
		return nil, sqlstate.New(sqlstate.DatetimeOverflow, "date out of range")
	}
	return n, nil
}

// ParseBinary reads a value in the binary format.
func ParseBinary(t Type, b []byte) (any, error) {
	wrong := sqlstate.New(sqlstate.BadBinary, "incorrect binary data format for type %s: %d bytes", t, len(b))
	if t.Array {
		return parseBinaryArray(t, b, wrong)
	}
	if size := int(t.Size()); size > 0 && t.Kind != Name && t.Kind != Char && len(b) != size {
		return nil, wrong
	}
	switch t.Kind {
	case Bool:
		return b[0] != 0, nil
	case Int2:
		return int64(int16(binary.BigEndian.Uint16(b))), nil
	case Int4:
		return int64(int32(binary.BigEndian.Uint32(b))), nil
	case Date:
		n := int64(int32(binary.BigEndian.Uint32(b)))
		if n == math.MinInt32 || n == math.MaxInt32 {
			return InfiniteTime(order(n, 0)), nil
		}
		return FitDate(n)
	case OID, Regclass, Regtype, Regproc, Regnamespace, Regrole:
		return int64(binary.BigEndian.Uint32(b)), nil
	case Int8:
		return int64(binary.BigEndian.Uint64(b)), nil
	case Time64:
		m := int64(binary.BigEndian.Uint64(b))
		if m < 0 || m > 86_400*second {
			return nil, sqlstate.New(sqlstate.DatetimeOverflow, "time out of range")
		}
		return m, nil
	case Timestamp, TimestampTZ:
		m := int64(binary.BigEndian.Uint64(b))
		if InfinitySign(m) != 0 {
			return m, nil
		}
		return FitTimestamp(m)
	case Float4, Float8:
		var f float64
		if t.Kind == Float4 {
			f = float64(math.Float32frombits(binary.BigEndian.Uint32(b)))
		} else {
			f = math.Float64frombits(binary.BigEndian.Uint64(b))
		}
		return f, nil
	case Numeric:
		return parseBinaryDecimal(b, wrong)
	case Bytea:
		return append([]byte{}, b...), nil
	case UUIDs:
		return UUID(b), nil
	case Inet, CIDR:
		return parseBinaryNetwork(t, b, wrong)
	case IntervalKind:
		i := Interval{int64(int32(binary.BigEndian.Uint32(b[12:]))), int64(int32(binary.BigEndian.Uint32(b[8:]))), int64(binary.BigEndian.Uint64(b))}
		if sign := order(i.Months, 0); i == binaryInfinity(sign) {
			return InfiniteInterval(sign), nil
		}
		return i, nil
	case JSONB:
		if len(b) == 0 || b[0] != 1 {
			return nil, wrong
		}
		b = b[1:]
	}
	return Parse(t, string(b))
}

func parseBinaryDecimal(b []byte, wrong error) (any, error) {
	if len(b) < 8 {
		return nil, wrong
	}
	n := int(binary.BigEndian.Uint16(b))
	weight, sign, scale := int(int16(binary.BigEndian.Uint16(b[2:]))), binary.BigEndian.Uint16(b[4:]), int(binary.BigEndian.Uint16(b[6:]))
	if i := slices.Index(binarySigns, sign); i >= 0 && n == 0 && len(b) == 8 {
		return specialDecimal(i - 1), nil
	}
	if len(b) != 8+2*n || sign != 0 && sign != 0x4000 || scale > maxScale || weight > maxWhole/4 {
		return nil, wrong
	}
	coef := new(big.Int)
	for i := range n {
		digits := int64(binary.BigEndian.Uint16(b[8+2*i:]))
		if digits > 9999 {
			return nil, wrong
		}
		coef.Mul(coef, big.NewInt(10000))
		coef.Add(coef, big.NewInt(digits))
	}
	if sign != 0 {
		coef.Neg(coef)
	}
	d, err := scaled(coef, 4*(n-1-weight))
	return d.Trunc(scale), err
}

func parseBinaryArray(t Type, b []byte, wrong error) (any, error) {
	next := func() (n uint32, ok bool) {
		if len(b) < 4 {
			return 0, false
		}
		n = binary.BigEndian.Uint32(b)
		b = b[4:]
		return n, true
	}
	dims, ok1 := next()
	_, ok2 := next()
	elem, ok3 := next()
	if !ok1 || !ok2 || !ok3 || dims > MaxDimensions || dims == 0 && len(b) > 0 {
		return nil, wrong
	}
	if elem != t.Elem().OID() {
		return nil, sqlstate.New(sqlstate.DatatypeMismatch, "binary data has array element type %d instead of expected %d", elem, t.Elem().OID())
	}
	list := []any{}
	if dims == 0 {
		return list, nil
	}
	var lengths []int
	n := int64(1)
	for range dims {
		length, ok1 := next()
		first, ok2 := next()
		if n *= int64(length); !ok1 || !ok2 || n > int64(len(b))/4 {
			return nil, wrong
		}
		if first > 1 { // some drivers send 0 for an ordinary list
			return nil, otherLowerBound()
		}
		lengths = append(lengths, int(length))
	}
	list = make([]any, 0, n)
	input := len(b)
	memory := 0 // a numeric of ten bytes can have 131,072 digits
	for range n {
		size, ok := next()
		if size == math.MaxUint32 && ok {
			list = append(list, nil)
			continue
		}
		if !ok || int64(size) > int64(len(b)) {
			return nil, wrong
		}
		v, err := ParseBinary(t.Elem(), b[:size])
		if err != nil {
			return nil, err
		}
		if list, err = Append(list, v, &memory); err != nil {
			return nil, err
		}
		b = b[size:]
		if err := jsonb.CheckGrowth(memory, input-len(b)); err != nil {
			return nil, err
		}
	}
	if len(b) > 0 {
		return nil, wrong
	}
	for i := len(lengths) - 1; i > 0 && n > 0; i-- {
		var outer []any
		for inner := range slices.Chunk(list, lengths[i]) {
			outer = append(outer, inner)
		}
		list = outer
	}
	return list, nil
}
