package proven

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"strconv"
	"strings"

	"graven/internal/sql/types"
)

// typeOf is a column's type without its length, which means nothing for keys: "timestamp(3) with time zone".
func (c column) typeOf() (types.Type, error) {
	name := c.kind
	if i, j := strings.Index(name, "("), strings.Index(name, ")"); i >= 0 && j > i {
		name = name[:i] + name[j+1:]
	}
	if strings.HasPrefix(name, "interval ") { // its fields mean nothing either
		name = "interval"
	}
	t, known := types.Named(name)
	if !known {
		return t, fmt.Errorf("unsupported primary key type %q", c.kind)
	}
	return t, nil
}

// key is what a row's values make of its key.
func (d *document) key(row []*string) ([]byte, error) {
	key := RowPrefix(d.number)
	for _, i := range d.primary {
		t, err := d.columns[i].typeOf()
		if err != nil {
			return nil, err
		}
		if row[i] == nil {
			return nil, fmt.Errorf("column %q is part of the primary key but is NULL", d.columns[i].name)
		}
		v, err := types.Parse(t, *row[i])
		if err != nil {
			return nil, err
		}
		if key, err = types.AppendKey(key, t, v); err != nil {
			return nil, err
		}
	}
	return key, nil
}

// fits reports whether a row may stand under a key. A table without a primary key has ids, which rows do not tell.
func (d *document) fits(key []byte, row []*string) error {
	if len(d.primary) == 0 {
		return nil
	}
	want, err := d.key(row)
	if err == nil && !bytes.Equal(key, want) {
		err = fmt.Errorf("it is stored under the key %q, but its values give the key %q", key, want)
	}
	return err
}

// between says which keys lie in a range, as conditions of SQL would. Empty: all.
func (d *document) between(from, to string) string {
	low, behindLow, err1 := d.values(from)
	high, behindHigh, err2 := d.values(to)
	if err := errors.Join(err1, err2); err != nil { // the end of a range need be no key
		low, high, behindLow, behindHigh = nil, nil, false, false
	}
	var parts []string
	add := func(op string, values []string, key string) {
		switch {
		case len(values) > 0:
			var names []string
			for _, i := range d.primary[:len(values)] {
				names = append(names, Quote(d.columns[i].name))
			}
			parts = append(parts, tuple(names)+op+tuple(values))
		case key != "":
			parts = append(parts, "the key"+op+strconv.Quote(key))
		}
	}
	if len(low) > 0 && !behindLow && behindHigh && from[:len(from)-1] == to[:len(to)-1] {
		add(" = ", low, from)
		return parts[0]
	}
	least, most := " >= ", " < "
	if behindLow {
		least = " > "
	}
	if behindHigh {
		most = " <= "
	}
	add(least, low, from)
	add(most, high, to)
	return strings.Join(parts, " AND ")
}

// Quote writes a name as SQL does, so that it says nothing else: between quotes unless it is a plain word.
func Quote(name string) string {
	if name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == "" && (name[0] < '0' || name[0] > '9') {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

func tuple(list []string) string {
	if len(list) == 1 {
		return list[0]
	}
	return "(" + strings.Join(list, ", ") + ")"
}

// values reads the end of a range; behind: the keys with these values lie before it.
func (d *document) values(key string) (list []string, behind bool, err error) {
	if key == "" {
		return nil, false, nil
	}
	switch key[len(key)-1] {
	case '!':
		behind = true
	case ' ':
	default:
		return nil, false, errKey
	}
	parts := strings.Split(key[:len(key)-1], " ")
	if len(parts) > len(d.primary) {
		return nil, false, errKey
	}
	for i, part := range parts {
		t, err := d.columns[d.primary[i]].typeOf()
		if err != nil {
			return nil, false, err
		}
		text, err := textOf(t, part)
		if err != nil {
			return nil, false, err
		}
		v, err := types.Parse(t, text)
		if err != nil {
			return nil, false, err
		}
		if again, err := types.AppendKey(nil, t, v); err != nil || string(again) != part+" " {
			return nil, false, errKey
		}
		if !t.IsNumber() {
			text = "'" + strings.ReplaceAll(text, "'", "''") + "'"
		}
		list = append(list, text)
	}
	return list, behind, nil
}

var errKey = errors.New("the key does not encode any column values")

// KeyValue reads one value of a stored key, as [types.AppendKey] spells it but without the final space.
func KeyValue(t types.Type, word string) (any, error) {
	if word == "~" {
		return nil, nil
	}
	text, err := textOf(t, word)
	if err != nil {
		return nil, err
	}
	return types.Parse(t, text)
}

// textOf turns the spelling of a value in a key into text that has the value. Who uses it looks whether the value is
// spelled so again.
func textOf(t types.Type, key string) (string, error) {
	if key == "" && t.Kind != types.Bytea {
		return "", errKey
	}
	switch {
	case t.IsInteger():
		return wholeOf(key)
	case t.IsText():
		var s strings.Builder
		for i := 1; i < len(key); i++ {
			if c := key[i]; c == '!' && i+1 < len(key) {
				i++
				s.WriteByte(key[i] - 64)
			} else {
				s.WriteByte(c)
			}
		}
		return s.String(), nil
	}
	switch t.Kind {
	case types.Float4, types.Float8:
		b, err := hex.DecodeString(key)
		if err != nil || len(b) != 8 {
			return "", errKey
		}
		bits, _ := strconv.ParseUint(key, 16, 64) // it was just read
		if bits>>63 == 1 {
			bits &^= 1 << 63
		} else {
			bits = ^bits
		}
		return types.Format(t, math.Float64frombits(bits)), nil
	case types.Numeric:
		return decimalOf(key)
	case types.IntervalKind:
		return intervalOf(key)
	case types.Inet, types.CIDR:
		return networkOf(key)
	case types.Bytea:
		return `\x` + key, nil
	case types.Date, types.Timestamp, types.TimestampTZ:
		return timeOf(t, key), nil
	}
	return key, nil
}

// timeOf reads a date or a timestamp.
func timeOf(t types.Type, key string) string {
	if strings.HasSuffix(key, "infinity") {
		return key
	}
	text := strings.Replace(key, "T", " ", 1)
	if t.Kind == types.TimestampTZ {
		text += "+00"
	}
	if year, rest, _ := strings.Cut(text[1:], "-"); text[0] == '.' {
		return nines(year) + "-" + rest + " BC"
	}
	return strings.TrimLeft(text, "efg")
}

// intervalOf reads a number of seconds as days and the rest.
func intervalOf(key string) (string, error) {
	text, err := decimalOf(key)
	if err != nil {
		return "", err
	}
	seconds, err := types.ParseNumeric(text)
	if err != nil || !seconds.IsFinite() {
		return strings.ToLower(text), err
	}
	day := types.DecimalOf(86400)
	rest, _ := seconds.Mod(day) // none of these can fail for a number of at most 1,000 digits
	whole, _ := seconds.Sub(rest)
	days, _ := whole.Div(day)
	return days.Round(0).String() + " days " + rest.String() + " seconds", nil
}

// networkOf reads family/network/length/address.
func networkOf(key string) (string, error) {
	parts := strings.Split(key, "/")
	if len(parts) != 4 {
		return "", errKey
	}
	raw, err1 := hex.DecodeString(parts[3])
	bits, err2 := strconv.Atoi(parts[2])
	address, ok := netip.AddrFromSlice(raw)
	if err1 != nil || err2 != nil || !ok {
		return "", errKey
	}
	return address.String() + "/" + strconv.Itoa(bits), nil
}

func wholeOf(key string) (string, error) {
	switch c := key[0]; {
	case c >= 'a' && c <= 'z':
		return key[1:], nil
	case c >= 'A' && c <= 'Z':
		return "-" + nines(key[1:]), nil
	}
	return "", errKey
}

func nines(digits string) string {
	return strings.Map(func(r rune) rune { return '0' + '9' - r }, digits)
}

// decimalOf reads ±0.D × 10^E.
func decimalOf(key string) (string, error) {
	if text, ok := map[string]string{"m": "-Infinity", "o": "0", "q": "Infinity", "r": "NaN"}[key]; ok {
		return text, nil
	}
	exponent, digits, ok := strings.Cut(key[1:], ".")
	if !ok || exponent == "" {
		return "", errKey
	}
	text, err := wholeOf(exponent)
	e, err2 := strconv.Atoi(text)
	sign := ""
	if key[0] == 'n' {
		sign, digits, e = "-", nines(strings.TrimSuffix(digits, "~")), -e
	}
	const most = 1000 // digits before the point, and behind it
	if err != nil || err2 != nil || e > most || e < -most {
		return "", errKey
	}
	switch {
	case e <= 0:
		return sign + "0." + strings.Repeat("0", -e) + digits, nil
	case e >= len(digits):
		return sign + digits + strings.Repeat("0", e-len(digits)), nil
	}
	return sign + digits[:e] + "." + digits[e:], nil
}
