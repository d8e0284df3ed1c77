package types

import (
	"math"
	"math/big"
	"strconv"
	"strings"

	"graven/internal/sql/sqlstate"
)

// Decimal is an exact number: coef / 10^scale. Two of the same value can differ in scale, as 1.5 and 1.50 do;
// they are equal, and print as they are. The zero value is 0.
type Decimal struct {
	coef  *big.Int // nil: 0; never changed
	scale int      // digits behind the point, 0 to maxScale; or nonFinite
}

// Bounds of PostgreSQL: digits before and behind the point.
const (
	maxWhole = 131072
	maxScale = 16383
)

var errRange = sqlstate.New(sqlstate.OutOfRange, "value overflows numeric format")

// DecimalOf makes a whole number.
func DecimalOf(n int64) Decimal { return Decimal{coef: big.NewInt(n)} }

// ParseDecimal reads a finite number such as -12.50 or 1e3.
func ParseDecimal(s string) (Decimal, error) {
	if n, scale, ok := ShortDecimal(s); ok {
		return Decimal{big.NewInt(n), scale}, nil
	}
	text := strings.Trim(s, blanks)
	mantissa, exp := text, 0
	if i := strings.IndexAny(text, "eE"); i >= 0 {
		n, err := strconv.Atoi(text[i+1:])
		if err != nil || n > maxWhole || n < -maxScale {
			return Decimal{}, bad(Of(Numeric), s)
		}
		mantissa, exp = text[:i], n
	}
	whole, frac, _ := strings.Cut(mantissa, ".")
	digits := strings.TrimLeft(whole, "+-") + frac
	if digits == "" || len(whole)-len(strings.TrimLeft(whole, "+-")) > 1 || strings.Trim(digits, "0123456789") != "" {
		return Decimal{}, bad(Of(Numeric), s)
	}
	if digits = strings.TrimLeft(digits, "0"); len(digits) > maxWhole+maxScale {
		return Decimal{}, errRange
	}
	coef, _ := new(big.Int).SetString("0"+digits, 10)
	if strings.HasPrefix(whole, "-") {
		coef.Neg(coef)
	}
	return scaled(coef, len(frac)-exp)
}

// ShortDecimal reads a number of at most 18 digits, with nothing but a minus sign and a point besides, as
// coefficient / 10^scale. It does not allocate. ok is false for any other text.
func ShortDecimal(s string) (coefficient int64, scale int, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	point := -1
	for i := range len(s) {
		switch digit := s[i] - '0'; {
		case digit <= 9:
			coefficient = coefficient*10 + int64(digit)
		case s[i] == '.' && point < 0:
			point, scale = i, len(s)-i-1
		default:
			return 0, 0, false
		}
	}
	digits := len(s)
	if point >= 0 {
		digits--
	}
	if negative {
		coefficient = -coefficient
	}
	return coefficient, scale, digits > 0 && digits <= 18
}

// scaled makes coef / 10^scale, also for a scale below 0.
func scaled(coef *big.Int, scale int) (Decimal, error) {
	if scale < 0 {
		coef, scale = new(big.Int).Mul(coef, pow10(-scale)), 0
	}
	d := Decimal{coef, scale}
	if scale > maxScale || coef.BitLen() > 3*maxWhole && d.weight() > maxWhole {
		return Decimal{}, errRange
	}
	return d, nil
}

var powers = func() (list [64]*big.Int) {
	list[0] = big.NewInt(1)
	for i := 1; i < len(list); i++ {
		list[i] = new(big.Int).Mul(list[i-1], big.NewInt(10))
	}
	return list
}()

func pow10(n int) *big.Int {
	if n < len(powers) {
		return powers[n]
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(n)), nil)
}

func (d Decimal) int() *big.Int {
	if d.coef == nil {
		return new(big.Int)
	}
	return d.coef
}

// Scale is how many digits there are behind the point.
func (d Decimal) Scale() int { return d.scale }

// Coefficient is d without its point, to be read only.
func (d Decimal) Coefficient() *big.Int { return d.int() }

// Sign is -1, 0 or 1.
func (d Decimal) Sign() int { return d.int().Sign() }

// weight is how many digits there are before the point; 0 or less for what is below 1.
func (d Decimal) weight() int {
	return len(d.digits()) - d.scale
}

// digits are those of the coefficient, without a sign.
func (d Decimal) digits() string {
	if n := d.int(); n.IsInt64() { // much faster
		return strings.TrimPrefix(strconv.FormatInt(n.Int64(), 10), "-")
	}
	return strings.TrimPrefix(d.int().Text(10), "-")
}

// String writes all digits.
func (d Decimal) String() string {
	if !d.IsFinite() {
		return FormatFloat(d.coarse())
	}
	digits := d.digits()
	if n := d.scale + 1 - len(digits); n > 0 {
		digits = strings.Repeat("0", n) + digits
	}
	if d.scale > 0 {
		digits = digits[:len(digits)-d.scale] + "." + digits[len(digits)-d.scale:]
	}
	if d.Sign() < 0 {
		return "-" + digits
	}
	return digits
}

// Cmp compares values, whatever their scales.
func (d Decimal) Cmp(o Decimal) int {
	if !d.IsFinite() || !o.IsFinite() {
		return order(d.coarse(), o.coarse())
	}
	a, b, _ := align(d, o)
	return a.Cmp(b)
}

// align gives both the greater scale.
func align(d, o Decimal) (a, b *big.Int, scale int) {
	a, b = d.int(), o.int()
	switch {
	case d.scale < o.scale:
		return new(big.Int).Mul(a, pow10(o.scale-d.scale)), b, o.scale
	case d.scale > o.scale:
		return a, new(big.Int).Mul(b, pow10(d.scale-o.scale)), d.scale
	}
	return a, b, d.scale
}

// Neg is -d.
func (d Decimal) Neg() Decimal { return Decimal{new(big.Int).Neg(d.int()), d.scale} }

// Add is d + o.
func (d Decimal) Add(o Decimal) (Decimal, error) {
	if !d.IsFinite() || !o.IsFinite() {
		return DecimalOfFloat(Of(Float8), d.coarse()+o.coarse())
	}
	a, b, scale := align(d, o)
	return scaled(new(big.Int).Add(a, b), scale)
}

// Sub is d - o.
func (d Decimal) Sub(o Decimal) (Decimal, error) { return d.Add(o.Neg()) }

// Mul is d * o, with all digits.
func (d Decimal) Mul(o Decimal) (Decimal, error) {
	if !d.IsFinite() || !o.IsFinite() {
		return DecimalOfFloat(Of(Float8), d.coarse()*o.coarse())
	}
	product, scale := new(big.Int).Mul(d.int(), o.int()), d.scale+o.scale
	if scale > maxScale {
		return Decimal{product, scale}.Round(maxScale), nil
	}
	return scaled(product, scale)
}

// Div is d / o with as many digits as PostgreSQL gives: at least 16 that mean something, and no fewer behind
// the point than either has. It counts digits in fours (select_div_scale of its numeric.c).
func (d Decimal) Div(o Decimal) (Decimal, error) {
	if o.Sign() == 0 && !o.IsNaN() && !d.IsNaN() {
		return Decimal{}, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
	}
	if !d.IsFinite() || !o.IsFinite() {
		return DecimalOfFloat(Of(Float8), d.coarse()/o.coarse())
	}
	wd, fd := d.Leading()
	wo, fo := o.Leading()
	weight := wd - wo
	if fd <= fo {
		weight--
	}
	scale := min(max(16-4*weight, d.scale, o.scale, 0), 1000)
	return d.quotient(o, scale), nil
}

// quotient is d / o, rounded to a scale.
func (d Decimal) quotient(o Decimal, scale int) Decimal {
	a, b := d.int(), o.int()
	if shift := scale + o.scale - d.scale; shift >= 0 {
		a = new(big.Int).Mul(a, pow10(shift))
	} else {
		b = new(big.Int).Mul(b, pow10(-shift))
	}
	return Decimal{roundedQuotient(a, b), scale}
}

// Sqrt is the square root of d, which is not below 0, rounded to a scale.
func (d Decimal) Sqrt(scale int) Decimal {
	finer := max(scale+1, (d.scale+1)/2) // what is cut off behind it decides nothing
	square := new(big.Int).Mul(d.int(), pow10(2*finer-d.scale))
	return Decimal{square.Sqrt(square), finer}.Round(scale)
}

// roundedQuotient rounds half away from zero.
func roundedQuotient(a, b *big.Int) *big.Int {
	q, r := new(big.Int).QuoRem(a, b, new(big.Int))
	if r.Abs(r).Lsh(r, 1).CmpAbs(b) >= 0 {
		if a.Sign()*b.Sign() < 0 {
			return q.Sub(q, powers[0])
		}
		return q.Add(q, powers[0])
	}
	return q
}

// Leading finds the first digit other than 0 in base 10,000, and its place: 0 is that of the ones. Of 0 both are 0.
func (d Decimal) Leading() (weight, digit int) {
	if d.Sign() == 0 {
		return 0, 0
	}
	digits := d.digits()
	places := len(digits) - d.scale // before the point
	weight = floorDiv(places-1, 4)
	n := places - 4*weight // digits of the first group, 1 to 4
	for len(digits) < n {
		digits += "0"
	}
	digit, _ = strconv.Atoi(digits[:n])
	return weight, digit
}

// Exponent is the power of ten of the first digit other than 0; of 0 it is 0.
func (d Decimal) Exponent() int {
	if d.Sign() == 0 {
		return 0
	}
	return d.weight() - 1
}

// Mod is the rest of d / o, with the sign of d.
func (d Decimal) Mod(o Decimal) (Decimal, error) {
	if o.Sign() == 0 && !o.IsNaN() && !d.IsNaN() {
		return Decimal{}, sqlstate.New(sqlstate.DivisionByZero, "division by zero")
	}
	if !d.IsFinite() || o.IsNaN() {
		return specialDecimal(0), nil
	}
	if !o.IsFinite() {
		return d, nil
	}
	a, b, scale := align(d, o)
	return Decimal{new(big.Int).Rem(a, b), scale}, nil
}

// Round gives d a scale, half away from zero. Below 0 it rounds whole digits, and the scale is 0.
func (d Decimal) Round(scale int) Decimal {
	if !d.IsFinite() {
		return d
	}
	if scale >= d.scale {
		return Decimal{new(big.Int).Mul(d.int(), pow10(scale-d.scale)), scale}
	}
	q := roundedQuotient(d.int(), pow10(d.scale-scale))
	if scale < 0 {
		return Decimal{q.Mul(q, pow10(-scale)), 0}
	}
	return Decimal{q, scale}
}

// Trunc gives d a scale and drops the digits behind it.
func (d Decimal) Trunc(scale int) Decimal {
	if scale >= d.scale || !d.IsFinite() {
		return d.Round(scale)
	}
	q := new(big.Int).Quo(d.int(), pow10(d.scale-scale))
	if scale < 0 {
		return Decimal{q.Mul(q, pow10(-scale)), 0}
	}
	return Decimal{q, scale}
}

// Floor is the greatest whole number that is not above d.
func (d Decimal) Floor() Decimal {
	t := d.Trunc(0)
	if t.Cmp(d) > 0 {
		t.coef = new(big.Int).Sub(t.coef, powers[0])
	}
	return t
}

// Ceil is the least whole number that is not below d.
func (d Decimal) Ceil() Decimal { return d.Neg().Floor().Neg() }

// Int rounds to a whole number; false: it is out of range.
func (d Decimal) Int() (int64, bool) {
	n := d.Round(0).int()
	return n.Int64(), n.IsInt64() && d.IsFinite()
}

// Float is the nearest float.
func (d Decimal) Float() float64 {
	f, _ := strconv.ParseFloat(d.String(), 64)
	return f
}

// DecimalOfFloat makes the number that PostgreSQL makes of a float: 15 digits of it, or 6 of a real.
func DecimalOfFloat(t Type, f float64) (Decimal, error) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return specialDecimal(boolInt(f > 0) - boolInt(f < 0)), nil
	}
	return ParseDecimal(strconv.FormatFloat(f, 'g', map[bool]int{true: 6, false: 15}[t.Kind == Float4], 64))
}

// Fit gives a number the scale of a column's type, and refuses one that has too many digits.
func (d Decimal) Fit(t Type) (Decimal, error) {
	if t.Mod == 0 {
		return d, nil
	}
	precision, scale := int(t.Mod-1)>>16, int(t.Mod-1)&0xffff
	d = d.Round(scale)
	if d.Sign() != 0 && (!d.IsFinite() || d.weight() > precision-scale) {
		return d, &sqlstate.Error{
			Code: sqlstate.OutOfRange, Message: "numeric field overflow",
			Detail: "A field with precision " + strconv.Itoa(precision) + ", scale " + strconv.Itoa(scale) + " must round to an absolute value less than 10^" + strconv.Itoa(precision-scale) + ".",
		}
	}
	return d, nil
}
