package pgfmt

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/types"
)

// NumberFormat is a pattern by which numbers are written and read, such as FM9,990.00.
type NumberFormat struct {
	parts       []formatPart
	Has         map[string]bool // keys that are in it
	whole, frac int             // digits before and behind the point
	more        int             // digits behind V, which move the point
	firstZero   int             // the digit that the first 0 stands for, from 0; -1: there is none before the point
	lastZero    int             // how many digits there are up to the last 0
	signAt      int             // digits before S; behind the point it is more than there are
}

// formatPart is a key, or a text that stands for itself.
type formatPart struct{ key, text string }

// numberKeys are all upper or all lower case. Those that others begin with come later.
var numberKeys = strings.Fields("EEEE FM MI PL PR RN SG SP TH , . 0 9 B C D G L S V")

// incompatible are keys that cannot stand behind others.
var incompatible = map[string]string{
	"9": "PR", "0": "PR", ".": ". V", "V": ".", "S": "S MI PL SG PR", "MI": "S", "PL": "S", "SG": "S", "PR": "S MI PL SG",
	"EEEE": "FM S PR MI PL SG RN V",
}

// shortPattern bounds a pattern: its parts take much more memory.
func shortPattern(pattern string) error {
	if len(pattern) > 16<<10 {
		return sqlstate.New(sqlstate.LimitExceeded, "a pattern cannot have more than 16 KiB")
	}
	return nil
}

// ParseNumberFormat reads a pattern, and refuses one that makes no sense.
func ParseNumberFormat(pattern string) (*NumberFormat, error) {
	if err := shortPattern(pattern); err != nil {
		return nil, err
	}
	f := &NumberFormat{Has: map[string]bool{}, firstZero: -1}
next:
	for pattern != "" {
		for _, key := range numberKeys {
			text := pattern[:min(len(key), len(pattern))]
			if !strings.EqualFold(text, key) || text != key && text != strings.ToLower(key) {
				continue
			}
			if err := f.add(key); err != nil {
				return nil, err
			}
			f.parts, pattern = append(f.parts, formatPart{key, text}), pattern[len(key):]
			continue next
		}
		var p formatPart
		p.text, pattern = plainPart(pattern)
		f.parts = append(f.parts, p)
	}
	return f, nil
}

// add counts a key.
func (f *NumberFormat) add(key string) error {
	if key == "D" {
		key = "."
	}
	if f.Has["EEEE"] || slices.ContainsFunc(strings.Fields(incompatible[key]), func(k string) bool { return f.Has[k] }) {
		return sqlstate.New(sqlstate.Syntax, "a number format cannot have %q at this position", key)
	}
	if f.Has["PR"] && (key == "MI" || key == "PL" || key == "SG") {
		return sqlstate.New(sqlstate.FeatureNotSupported, "PR together with %s is not supported", key)
	}
	f.Has[key] = true
	switch key {
	case "9", "0":
		switch {
		case key == "9" && f.Has["V"]:
			f.more++
		case f.Has["."]:
			f.frac++
		default:
			if f.whole++; key == "0" && f.firstZero < 0 {
				f.firstZero = f.whole - 1
			}
		}
		if key == "0" {
			f.lastZero = f.whole + f.frac
		}
	case "S":
		if f.signAt = f.whole; f.Has["."] {
			f.signAt = math.MaxInt
		}
	}
	return nil
}

// plainPart cuts off what stands for itself in a pattern: a letter, or all that is in quotes.
func plainPart(pattern string) (text, rest string) {
	if !strings.HasPrefix(pattern, `"`) {
		if strings.HasPrefix(pattern, `\"`) {
			pattern = pattern[1:]
		}
		_, n := utf8.DecodeRuneInString(pattern)
		return pattern[:n], pattern[n:]
	}
	var b strings.Builder
	for i := 1; i < len(pattern); i++ {
		if pattern[i] == '"' {
			return b.String(), pattern[i+1:]
		}
		if pattern[i] == '\\' && i+1 < len(pattern) {
			i++
		}
		b.WriteByte(pattern[i])
	}
	return b.String(), ""
}

// write puts the digits of a number into the pattern. What the pattern has no room for is shown as #.
func (f *NumberFormat) write(number string, negative bool) (string, error) {
	var b strings.Builder
	bare := f.Has["FM"]
	blank := map[bool]string{false: " "}[bare]
	sign := map[bool]string{true: "-", false: "+"}[negative]
	whole, _, _ := strings.Cut(number, ".")
	if len(whole) > f.whole {
		whole = strings.Repeat("#", f.whole)
		number = whole + "." + strings.Repeat("#", f.frac)
	}
	missing := f.whole - len(whole)
	last := len(number) - 1 // the last that is shown: FM leaves out zeros behind it
	cut := bare && f.Has["."] && strings.Contains(number, ".")
	if cut {
		last = max(len(strings.TrimRight(number, "0"))-1, min(last, f.lastZero-missing))
	}
	small := whole == "0" && f.frac > 0 && f.firstZero < 0 // .5 and not 0.5
	before, behind := f.signs(sign, blank)
	places := f.whole + f.frac
	if f.Has["."] {
		places++
	}
	place, digit := 0, false // how many places were written, and whether the last one has a digit
	for _, p := range f.parts {
		switch p.key {
		case "9", "0", ".", "D":
			at := place - missing
			text := blank
			switch digit = false; {
			case at < 0 && f.firstZero >= 0 && f.firstZero <= place:
				text, digit = "0", true
			case at < 0:
			case at >= len(number) && !(cut && p.key == "9"): // so PostgreSQL ends, too
				return b.String(), nil
			case at == 0 && small:
				if bare && number[last] == '.' {
					text = "0"
				}
			case at <= last:
				text, digit = number[at:at+1], number[at] != '.'
			default:
				text = ""
			}
			if digit || at >= 0 && (at > 0 || !small || text == "0") {
				text, before = before+text, ""
			}
			if place++; place == places {
				text += behind
			}
			b.WriteString(text)
		case ",", "G":
			b.WriteString(map[bool]string{true: ",", false: blank}[digit])
		case "L":
			b.WriteByte(' ')
		case "MI":
			b.WriteString(map[bool]string{true: "-", false: blank}[negative])
		case "PL":
			b.WriteString(map[bool]string{true: blank, false: "+"}[negative])
		case "SG":
			b.WriteString(sign)
		case "TH":
			switch {
			case number[0] == '#' || negative || f.Has["."]:
			case number == ".":
				return "", sqlstate.New(sqlstate.BadText, "the TH pattern requires a number")
			default:
				b.WriteString(ordinal(number, p.text == "TH"))
			}
		case "":
			b.WriteString(p.text)
		}
	}
	return b.String(), nil
}

// signs are what stands before the first digit, and behind the last one. Keys of their own may show the sign instead.
func (f *NumberFormat) signs(sign, blank string) (before, behind string) {
	switch {
	case f.Has["S"] && f.signAt < f.whole:
		return sign, ""
	case f.Has["S"]:
		return "", sign
	case f.Has["MI"] || f.Has["SG"]:
		return "", ""
	case f.Has["PR"] && sign == "-":
		return "<", ">"
	case f.Has["PR"]:
		return blank, blank
	case sign == "-":
		return sign, ""
	}
	return blank, ""
}

// ordinal is what stands behind the digits of 1st, 2nd, 3rd and 4th.
func ordinal(number string, upper bool) string {
	text := "th"
	if n := len(number); n < 2 || number[n-2] != '1' {
		if s := map[byte]string{'1': "st", '2': "nd", '3': "rd"}[number[n-1]]; s != "" {
			text = s
		}
	}
	if upper {
		return strings.ToUpper(text)
	}
	return text
}

// roman writes a number from 1 to 3999 with letters.
func roman(n int64) string {
	if n < 1 || n > 3999 {
		return strings.Repeat("#", 15)
	}
	var b strings.Builder
	for _, l := range []struct {
		value int64
		text  string
	}{{1000, "M"}, {900, "CM"}, {500, "D"}, {400, "CD"}, {100, "C"}, {90, "XC"}, {50, "L"}, {40, "XL"}, {10, "X"}, {9, "IX"}, {5, "V"}, {4, "IV"}, {1, "I"}} {
		for ; n >= l.value; n -= l.value {
			b.WriteString(l.text)
		}
	}
	return b.String()
}

// writeRoman is write for a pattern with RN. Other keys than FM are refused.
func (f *NumberFormat) writeRoman(n int64) (string, error) {
	var b strings.Builder
	for _, p := range f.parts {
		switch {
		case p.key == "":
			b.WriteString(p.text)
		case p.key == "RN" && n >= 0:
			text, width := roman(n), 15
			if p.text == "rn" {
				text = strings.ToLower(text)
			}
			if f.Has["FM"] {
				width = 0
			}
			fmt.Fprintf(&b, "%*s", width, text)
			n = -1
		case p.key != "FM":
			return "", sqlstate.New(sqlstate.FeatureNotSupported, "RN together with %s is not supported", p.key)
		}
	}
	return b.String(), nil
}

// Decimal writes a number: with EEEE as 1.23e+04, with V multiplied by 10 for each digit behind that.
func (f *NumberFormat) Decimal(d types.Decimal) (string, error) {
	if !d.IsFinite() {
		return f.Float(d.Float(), 0)
	}
	if f.Has["RN"] {
		n, err := roundToInt4(d)
		if err != nil {
			return "", err
		}
		return f.writeRoman(max(n.(int64), 0))
	}
	exponent := -f.more
	if digits := strings.Trim(strings.Replace(d.String(), ".", "", 1), "-"); f.Has["EEEE"] && d.Sign() != 0 {
		exponent = len(strings.TrimLeft(digits, "0")) - 1 - d.Scale()
	}
	by, err := types.ParseDecimal("1e" + strconv.Itoa(-exponent))
	if err == nil {
		d, err = d.Mul(by)
	}
	text := d.Round(f.frac).String()
	if f.Has["EEEE"] {
		text += fmt.Sprintf("e%+03d", exponent)
	}
	if err != nil {
		return "", err
	}
	return f.signed(text)
}

// Float is decimal for a number of which so many digits mean something.
func (f *NumberFormat) Float(x float64, digits int) (string, error) {
	switch {
	case math.IsInf(x, 0), math.IsNaN(x):
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "%s in to_char() is not supported; cast the value to text", types.FormatFloat(x))
	case f.Has["RN"]:
		return f.writeRoman(int64(math.RoundToEven(max(x, 0))))
	case f.Has["EEEE"]:
		return f.signed(strconv.FormatFloat(x, 'e', f.frac, 64))
	}
	x *= math.Pow10(f.more)
	f.frac = max(min(f.frac, digits-len(strconv.FormatFloat(math.Abs(x), 'f', 0, 64))), 0)
	return f.signed(strconv.FormatFloat(x, 'f', f.frac, 64))
}

// signed writes a number that may begin with a minus.
func (f *NumberFormat) signed(text string) (string, error) {
	number, negative := strings.CutPrefix(text, "-")
	if !f.Has["EEEE"] {
		f.whole += f.more
		return f.write(number, negative)
	}
	if negative {
		return text, nil
	}
	return " " + text, nil
}

// Read finds a number in a text. What stands for itself in the pattern passes over a letter of the text each.
func (f *NumberFormat) Read(text string) (any, error) {
	if f.Has["EEEE"] || f.Has["RN"] || f.Has["V"] {
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "EEEE, RN and V are not supported when parsing a number")
	}
	r := &numberReader{format: f, text: text, frac: -1}
	for _, p := range f.parts {
		if r.text == "" {
			break
		}
		r.part(p)
	}
	d, err := types.ParseDecimal(r.sign + strings.TrimSuffix(r.number, "."))
	if err != nil {
		return nil, err
	}
	scale := max(r.frac, 0)
	return d.Fit(types.Type{Kind: types.Numeric, Mod: int32((f.whole+scale)<<16|scale) + 1})
}

// numberReader is how far a number was read.
type numberReader struct {
	format *NumberFormat
	text   string // what is still to come
	sign   string // -, + or empty: none was there
	number string // digits, and maybe a point
	frac   int    // how many digits stand behind the point; -1: there was none yet
}

func (r *numberReader) part(p formatPart) {
	next := r.text[:1]
	switch p.key {
	case "9", "0", ".", "D":
		r.digit(p.key == "9" || p.key == "0")
	case ",", "G":
		if next == "," && !r.format.Has["FM"] {
			r.text = r.text[1:]
		}
	case "MI", "PL", "SG":
		if next == "-" && p.key != "PL" || next == "+" && p.key != "MI" {
			r.sign, r.text = next, r.text[1:]
			return
		}
		r.pass(1)
	case "L":
		r.pass(1)
	case "TH":
		if !r.format.Has["."] {
			r.pass(2)
		}
	case "":
		for range p.text {
			_, n := utf8.DecodeRuneInString(r.text)
			r.text = r.text[n:]
		}
	}
}

// pass passes over letters that are no part of a number.
func (r *numberReader) pass(letters int) {
	for ; letters > 0 && r.text != "" && !strings.Contains("0123456789.,+-", r.text[:1]); letters-- {
		_, n := utf8.DecodeRuneInString(r.text)
		r.text = r.text[n:]
	}
}

// digit reads a digit or a point, and a sign before the first one or behind. Whatever else is there is passed over.
func (r *numberReader) digit(digits bool) {
	f := r.format
	r.text = strings.TrimPrefix(r.text, " ")
	if digits && r.sign == "" && strings.Trim(r.number, ".") == "" && r.text != "" {
		if sign := r.text[:1]; sign == "-" || sign == "+" || sign == "<" && f.Has["PR"] {
			r.sign, r.text = strings.Replace(sign, "<", "-", 1), r.text[1:]
		}
	}
	if r.text == "" {
		return
	}
	next := r.text[:1]
	r.text = r.text[1:]
	found := true
	switch {
	case next >= "0" && next <= "9":
		if r.frac == f.frac {
			return
		}
		if r.number += next; r.frac >= 0 {
			r.frac++
		}
	case next == "." && f.Has["."] && r.frac < 0:
		r.number, r.frac = r.number+next, 0
	default:
		found = false
	}
	if r.sign != "" || strings.Trim(r.number, ".") == "" {
		return
	}
	switch {
	case f.Has["S"] && found:
		if len(r.text) > 0 && (r.text[0] == '-' || r.text[0] == '+') {
			r.sign, r.text = r.text[:1], r.text[1:]
		}
	case !found && (f.Has["PL"] || f.Has["MI"] || f.Has["SG"]) && (next == "-" || next == "+"):
		r.sign = next
	}
}

// roundToInt4 rounds a number as a cast to integer does.
func roundToInt4(d types.Decimal) (any, error) {
	n, ok := d.Int()
	if !ok {
		return nil, sqlstate.New(sqlstate.OutOfRange, "integer out of range")
	}
	return types.FitInt(types.Of(types.Int4), n)
}
