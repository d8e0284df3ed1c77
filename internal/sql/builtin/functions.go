package builtin

import (
	"bytes"
	"crypto/md5" //nolint:gosec // it is a function of SQL, and nothing rests on it
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// Scalars returns a new registry with the scalar functions that need only a [Host].
func Scalars() Registry {
	m := Registry{}
	numbers(m)
	texts(m)
	times(m)
	documents(m)
	moreNumbers(m)
	networkFunctions(m)
	uuidFunctions(m)
	arraySizes(m)
	vectorFunctions(m)
	for _, t := range types.All() {
		if types.ArrayOf(t).OID() != 0 {
			ArrayFunctions(m, t)
		}
	}
	return m
}

func numbers(m Registry) {
	for _, t := range []string{"smallint", "integer", "bigint"} {
		typ := TypeNamed(t)
		m.Add("negate", t, t, func(_ *Env, a []any) (any, error) {
			if a[0].(int64) == math.MinInt64 {
				return nil, sqlstate.New(sqlstate.OutOfRange, "bigint out of range")
			}
			return types.FitInt(typ, -a[0].(int64))
		})
		m.Add("~", t, t, func(_ *Env, a []any) (any, error) { return ^a[0].(int64), nil })
		m.Add("abs", t, t, func(_ *Env, a []any) (any, error) {
			if a[0].(int64) == math.MinInt64 {
				return nil, sqlstate.New(sqlstate.OutOfRange, "bigint out of range")
			}
			return types.FitInt(typ, max(a[0].(int64), -a[0].(int64)))
		})
	}
	exact := func(name string, do func(d types.Decimal) types.Decimal) {
		m.Add(name, "numeric", "numeric", func(_ *Env, a []any) (any, error) { return do(a[0].(types.Decimal)), nil })
	}
	float := func(name string, do func(f float64) float64) {
		m.Add(name, "float8", "float8", func(_ *Env, a []any) (any, error) {
			x := a[0].(float64)
			z := do(x)
			if math.IsNaN(z) && !math.IsNaN(x) { // such as the sine of infinity
				return nil, sqlstate.New(sqlstate.OutOfRange, "input is out of range")
			}
			return Finite(z, x)
		})
	}
	exact("negate", types.Decimal.Neg)
	m.Add("negate", "real", "real", func(_ *Env, a []any) (any, error) { return -a[0].(float64), nil })
	m.Add("abs", "real", "real", func(_ *Env, a []any) (any, error) { return math.Abs(a[0].(float64)), nil })
	float("negate", func(f float64) float64 { return -f })
	exact("abs", func(d types.Decimal) types.Decimal {
		if d.Sign() < 0 {
			return d.Neg()
		}
		return d
	})
	float("abs", math.Abs)
	float("floor", math.Floor)
	float("ceil", math.Ceil)
	float("ceiling", math.Ceil)
	float("round", math.RoundToEven)
	float("trunc", math.Trunc)
	exact("floor", types.Decimal.Floor)
	exact("ceil", types.Decimal.Ceil)
	exact("ceiling", types.Decimal.Ceil)
	exact("round", func(d types.Decimal) types.Decimal { return d.Round(0) })
	exact("trunc", func(d types.Decimal) types.Decimal { return d.Trunc(0) })
	places := func(v any) int { return int(max(min(v.(int64), 16383), -131073)) } // no numeric has digits beyond these
	m.Add("round", "numeric integer", "numeric", func(_ *Env, a []any) (any, error) {
		return a[0].(types.Decimal).Round(places(a[1])), nil
	})
	m.Add("trunc", "numeric integer", "numeric", func(_ *Env, a []any) (any, error) {
		return a[0].(types.Decimal).Trunc(places(a[1])), nil
	})
	float("sin", math.Sin)
	float("cos", math.Cos)
	float("tan", math.Tan)
	float("atan", math.Atan)
	m.Add("pi", "", "float8", func(*Env, []any) (any, error) { return math.Pi, nil })
	powerFunctions(m)
	m.Add("sign", "float8", "float8", func(_ *Env, a []any) (any, error) {
		if math.IsNaN(a[0].(float64)) {
			return 0.0, nil
		}
		return float64(types.Cmp(types.Of(types.Float8), a[0], 0.0)), nil
	})
	exact("sign", func(d types.Decimal) types.Decimal {
		if d.IsNaN() {
			return d
		}
		return types.DecimalOf(int64(d.Sign()))
	})
	m["mod"] = Operators()["%"]
	m.Add("div", "numeric numeric", "numeric", func(_ *Env, a []any) (any, error) {
		if x := a[0].(types.Decimal); !x.IsFinite() {
			return x.Div(a[1].(types.Decimal))
		}
		rest, err := a[0].(types.Decimal).Mod(a[1].(types.Decimal))
		if err != nil {
			return nil, err
		}
		multiple, _ := a[0].(types.Decimal).Sub(rest) // it is nearer to zero than the dividend
		quotient, err := multiple.Div(a[1].(types.Decimal))
		return quotient.Round(0), err
	})
	m.Add("random", "", "float8", func(e *Env, _ []any) (any, error) { return e.Random() }).Wild = true
}

// Short refuses a value that would be too long before there is any memory for it.
func Short(n int) error {
	if n < 0 || n > MaxValue {
		return sqlstate.New(sqlstate.LimitExceeded, "the value would exceed %d bytes", MaxValue)
	}
	return nil
}

func texts(m Registry) {
	text := func(name string, do func(s string) string) {
		m.Add(name, "text", "text", func(_ *Env, a []any) (any, error) { return do(a[0].(string)), nil })
	}
	m.Add("upper", "text", "text", func(e *Env, a []any) (any, error) { return e.Ctype.Upper(a[0].(string)), nil })
	m.Add("lower", "text", "text", func(e *Env, a []any) (any, error) { return e.Ctype.Lower(a[0].(string)), nil })
	text("reverse", func(s string) string {
		r := []rune(s)
		for i, j := 0, len(r)-1; i < j; i, j = i+1, j-1 {
			r[i], r[j] = r[j], r[i]
		}
		return string(r)
	})
	text("md5", func(s string) string { h := md5.Sum([]byte(s)); return hex.EncodeToString(h[:]) }) //nolint:gosec // see above
	text("quote_ident", QuoteName)
	m.Add("quote_literal", "anytext", "text", func(_ *Env, a []any) (any, error) { return quoteLiteral(a[0].(string)), nil })
	m.Add("md5", "bytea", "text", func(_ *Env, a []any) (any, error) { h := md5.Sum(a[0].([]byte)); return hex.EncodeToString(h[:]), nil }) //nolint:gosec // see above
	for name, sum := range map[string]func() hash.Hash{"sha224": sha256.New224, "sha256": sha256.New, "sha384": sha512.New384, "sha512": sha512.New} {
		m.Add(name, "bytea", "bytea", func(_ *Env, a []any) (any, error) {
			h := sum()
			h.Write(a[0].([]byte))
			return h.Sum(nil), nil
		})
	}
	length := func(_ *Env, a []any) (any, error) { return int64(utf8.RuneCountInString(a[0].(string))), nil }
	m.Add("length", "text", "integer", length)
	m.Add("char_length", "text", "integer", length)
	m.Add("character_length", "text", "integer", length)
	m.Add("length", "bytea", "integer", func(_ *Env, a []any) (any, error) { return int64(len(a[0].([]byte))), nil })
	m.Add("octet_length", "character", "integer", func(_ *Env, a []any) (any, error) { return int64(len(a[0].(string))), nil })
	m.Add("octet_length", "text", "integer", func(_ *Env, a []any) (any, error) { return int64(len(a[0].(string))), nil })
	m.Add("octet_length", "bytea", "integer", func(_ *Env, a []any) (any, error) { return int64(len(a[0].([]byte))), nil })
	trim := func(name string, do func(s, set string) string) {
		m.Add(name, "text", "text", func(_ *Env, a []any) (any, error) { return do(a[0].(string), " "), nil })
		m.Add(name, "text text", "text", func(_ *Env, a []any) (any, error) { return do(a[0].(string), a[1].(string)), nil })
	}
	trim("btrim", strings.Trim)
	trim("ltrim", strings.TrimLeft)
	trim("rtrim", strings.TrimRight)
	m.Add("replace", "text text text", "text", func(_ *Env, a []any) (any, error) {
		if a[1].(string) == "" {
			return a[0], nil
		}
		s, old, now := a[0].(string), a[1].(string), a[2].(string)
		if err := Short(len(s) + strings.Count(s, old)*(len(now)-len(old))); err != nil {
			return nil, err
		}
		return strings.ReplaceAll(s, old, now), nil
	})
	m.Add("strpos", "text text", "integer", func(_ *Env, a []any) (any, error) {
		before, _, found := strings.Cut(a[0].(string), a[1].(string))
		if !found {
			return int64(0), nil
		}
		return int64(utf8.RuneCountInString(before)) + 1, nil
	})
	m.Add("starts_with", "text text", "boolean", func(_ *Env, a []any) (any, error) { return strings.HasPrefix(a[0].(string), a[1].(string)), nil })
	for _, name := range []string{"substr", "substring"} {
		m.Add(name, "text integer", "text", func(_ *Env, a []any) (any, error) {
			return substring(a[0].(string), max(a[1].(int64), 1), math.MaxInt32)
		})
		m.Add(name, "text integer integer", "text", func(_ *Env, a []any) (any, error) { return substring(a[0].(string), a[1].(int64), a[2].(int64)) })
	}
	m.Add("left", "text integer", "text", func(_ *Env, a []any) (any, error) {
		r := []rune(a[0].(string))
		return string(r[:part(len(r), a[1].(int64))]), nil
	})
	m.Add("right", "text integer", "text", func(_ *Env, a []any) (any, error) {
		r := []rune(a[0].(string))
		return string(r[len(r)-part(len(r), a[1].(int64)):]), nil
	})
	m.Add("repeat", "text integer", "text", func(_ *Env, a []any) (any, error) {
		n := max(a[1].(int64), 0)
		if int64(len(a[0].(string)))*n > MaxValue {
			return nil, sqlstate.New(sqlstate.LimitExceeded, "requested length too large")
		}
		return strings.Repeat(a[0].(string), int(n)), nil
	})
	pad := func(left bool) Function {
		return func(_ *Env, a []any) (any, error) {
			r, n, fill := []rune(a[0].(string)), a[1].(int64), []rune(" ")
			if len(a) > 2 {
				fill = []rune(a[2].(string))
			}
			if n > MaxValue {
				return nil, sqlstate.New(sqlstate.LimitExceeded, "requested length too large")
			}
			if n <= int64(len(r)) || len(fill) == 0 {
				return string(r[:max(min(int64(len(r)), n), 0)]), nil
			}
			more := make([]rune, n-int64(len(r)))
			for i := range more {
				more[i] = fill[i%len(fill)]
			}
			if left {
				return string(more) + string(r), nil
			}
			return string(r) + string(more), nil
		}
	}
	for name, left := range map[string]bool{"lpad": true, "rpad": false} {
		m.Add(name, "text integer", "text", pad(left))
		m.Add(name, "text integer text", "text", pad(left))
	}
	m.Add("split_part", "text text integer", "text", func(_ *Env, a []any) (any, error) {
		n := a[2].(int64)
		if n == 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "field position must not be zero")
		}
		parts := []string{a[0].(string)}
		if a[1].(string) != "" {
			parts = strings.Split(a[0].(string), a[1].(string))
		}
		if n < 0 {
			n += int64(len(parts)) + 1
		}
		if n < 1 || n > int64(len(parts)) {
			return "", nil
		}
		return parts[n-1], nil
	})
	m.Add("chr", "integer", "text", func(_ *Env, a []any) (any, error) {
		if n := a[0].(int64); n > 0 && utf8.ValidRune(rune(n)) {
			return string(rune(n)), nil
		}
		if a[0].(int64) < 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "character number must be positive")
		}
		return nil, sqlstate.New(sqlstate.LimitExceeded, "requested character %d is not possible", a[0])
	})
	m.Add("ascii", "text", "integer", func(_ *Env, a []any) (any, error) {
		if a[0].(string) == "" {
			return int64(0), nil
		}
		r, _ := utf8.DecodeRuneInString(a[0].(string))
		return int64(r), nil
	})
	joined := func(separator bool) Function {
		return func(_ *Env, a []any) (any, error) {
			between := ""
			if separator {
				if a[0] == nil {
					return nil, nil
				}
				between, a = a[0].(string), a[1:]
			}
			var parts []string
			size := 0
			for _, v := range a {
				if v != nil {
					parts = append(parts, v.(string))
					size += len(v.(string)) + len(between)
				}
			}
			if err := Short(size); err != nil {
				return nil, err
			}
			return strings.Join(parts, between), nil
		}
	}
	for _, f := range []*Overload{m.Add("concat", "anytext ...", "text", joined(false)), m.Add("concat_ws", "text anytext ...", "text", joined(true))} {
		f.Lenient, f.Shown = true, true
	}
	for name, fold := range map[string]bool{"like_escape": false, "ilike_escape": true} {
		m.Add(name, "text text text", "boolean", func(e *Env, a []any) (any, error) {
			escape := []rune(a[2].(string))
			if len(escape) > 1 {
				return nil, sqlstate.New(sqlstate.BadEscape, "invalid escape string")
			}
			return matches(e, a[0].(string), a[1].(string), append(escape, 0)[0], fold)
		})
	}
	m.Add("encode", "bytea text", "text", func(_ *Env, a []any) (any, error) {
		switch a[1] {
		case "hex":
			return hex.EncodeToString(a[0].([]byte)), nil
		case "base64": // in lines of 76
			lines := slices.Collect(slices.Chunk([]byte(base64.StdEncoding.EncodeToString(a[0].([]byte))), 76))
			if n := len(lines); n > 0 && len(lines[n-1]) == 76 && lines[n-1][75] != '=' { // a full line always ends
				lines = append(lines, nil)
			}
			return string(bytes.Join(lines, []byte("\n"))), nil
		}
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "encoding %q is not supported", a[1])
	})
	m.Add("decode", "text text", "bytea", func(_ *Env, a []any) (any, error) {
		switch a[1] {
		case "hex":
			return types.Parse(types.Of(types.Bytea), `\x`+a[0].(string))
		case "base64":
			b, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(a[0].(string)), ""))
			if err != nil {
				return nil, sqlstate.New(sqlstate.InvalidParameter, "invalid base64 sequence: %v", err)
			}
			return b, nil
		}
		return nil, sqlstate.New(sqlstate.FeatureNotSupported, "encoding %q is not supported", a[1])
	})
}

// MaxValue bounds what a function makes, in bytes or characters.
const MaxValue = 64 << 20

// part is how many characters of n a length means; one below 0 leaves so many out.
func part(n int, length int64) int {
	if length < 0 {
		length += int64(n)
	}
	return int(max(min(int64(n), length), 0))
}

func substring(s string, from, length int64) (any, error) {
	if length < 0 {
		return nil, sqlstate.New("22011", "negative substring length not allowed")
	}
	r := []rune(s)
	last := min(from+length, int64(len(r))+1)
	first := max(from, 1)
	if last <= first {
		return "", nil
	}
	return string(r[first-1 : last-1]), nil
}

// QuoteName writes a name so that it is read as it is.
func QuoteName(s string) string {
	if syntax.Reserved(s) || slices.Contains(quotedKeywords, s) {
		return `"` + s + `"`
	}
	return proven.Quote(s)
}

// quoteLiteral writes a text so that it is read as it is.
func quoteLiteral(s string) string {
	if strings.Contains(s, `\`) {
		return "E'" + strings.NewReplacer(`\`, `\\`, "'", "''").Replace(s) + "'"
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

// quotedKeywords are not reserved everywhere, but PostgreSQL quotes them as names.
var quotedKeywords = strings.Fields(`authorization between bigint binary bit boolean char character coalesce collation concurrently cross current_schema dec decimal
	exists extract float freeze full greatest grouping ilike inner inout int integer interval is isnull join least left like national natural nchar none normalize
	notnull nullif numeric out outer overlaps overlay position precision real right row setof similar smallint substring tablesample time timestamp treat trim values
	varchar verbose xmlattributes xmlconcat xmlelement xmlexists xmlforest xmlnamespaces xmlparse xmlpi xmlroot xmlserialize xmltable`)
