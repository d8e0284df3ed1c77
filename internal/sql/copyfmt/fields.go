package copyfmt

import "strings"

// split cuts a line into its values.
func (r *Reader) split(line string) ([]*string, error) {
	field := r.textField
	if r.opts.CSV {
		field = r.csvField
	}
	// One value more than there are columns shows that the row is too wide.
	texts := make([]string, len(r.opts.Columns)+1)
	values := make([]*string, 0, len(texts))
	for {
		text, null, size, err := field(line)
		if err != nil {
			return nil, err
		}
		var value *string
		if i := len(values); !null && i < len(texts) {
			texts[i], value = text, &texts[i]
		}
		if len(values) < maxFields {
			values = append(values, value)
		}
		if size == len(line) {
			return values, nil
		}
		line = line[size+1:]
	}
}

// maxFields bounds the memory that a line of delimiters takes. No table has that many columns.
const maxFields = 1 << 16

// textField reads the first value of s in the text format. size is its length in s.
func (r *Reader) textField(s string) (text string, null bool, size int, err error) {
	plain := true
	for ; size < len(s) && s[size] != r.opts.Delimiter; size++ {
		if s[size] == '\\' {
			plain = false
			if size++; size == len(s) {
				return "", false, 0, badData("a row of COPY ends with a backslash")
			}
		}
	}
	if text = s[:size]; plain || text == r.opts.Null {
		return text, text == r.opts.Null, size, nil
	}
	value := unescape(text)
	return string(value), false, size, checkUTF8(value)
}

// unescape replaces the backslash sequences in s, which does not end in the middle of one.
func unescape(s string) []byte {
	out := make([]byte, 0, len(s))
	for {
		plain, rest, found := strings.Cut(s, `\`)
		if out = append(out, plain...); !found {
			return out
		}
		c, size := rest[0], 1
		if n, digits := number(rest, 8, 3); digits > 0 {
			c, size = n, digits
		} else if n, digits := number(rest[1:], 16, 2); c == 'x' && digits > 0 {
			c, size = n, 1+digits
		} else if i := strings.IndexByte(letters, c); i >= 0 {
			c = escaped[i]
		}
		out, s = append(out, c), rest[size:]
	}
}

// number reads at most limit digits from the start of s. Bits that do not fit a byte are dropped.
func number(s string, base, limit int) (n byte, digits int) {
	for ; digits < min(limit, len(s)); digits++ {
		c := s[digits]
		if c >= 'A' && c <= 'F' {
			c += 'a' - 'A'
		}
		d := strings.IndexByte("0123456789abcdef"[:base], c)
		if d < 0 {
			break
		}
		n = n*byte(base) + byte(d)
	}
	return n, digits
}

// csvField is textField for CSV. Quotes may open anywhere in a value, and a quoted value is never NULL.
func (r *Reader) csvField(s string) (text string, null bool, size int, err error) {
	o := &r.opts
	for size < len(s) && s[size] != o.Delimiter && s[size] != o.Quote {
		size++
	}
	if size == len(s) || s[size] == o.Delimiter {
		return s[:size], s[:size] == o.Null, size, nil
	}
	var value strings.Builder
	value.WriteString(s[:size])
	inside := false
	for ; size < len(s) && (inside || s[size] != o.Delimiter); size++ {
		switch c := s[size]; {
		case inside && c == o.Escape && size+1 < len(s) && (s[size+1] == o.Escape || s[size+1] == o.Quote):
			size++
			value.WriteByte(s[size])
		case c == o.Quote:
			inside = !inside
		default:
			value.WriteByte(c)
		}
	}
	if inside {
		return "", false, 0, badData("unterminated CSV quoted field")
	}
	return value.String(), false, size, nil
}
