package copyfmt

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"graven/internal/sql/sqlstate"
)

// untranslatable is the SQLSTATE for a character that the other encoding does not have.
const untranslatable = "22P05"

// Encoding is a character set with one byte for each character. Its first half is ASCII.
type Encoding struct {
	name    string
	table   *charmap.Charmap
	aliases string
}

var encodings = []Encoding{
	{"LATIN1", charmap.ISO8859_1, "iso88591"},
	{"LATIN2", charmap.ISO8859_2, "iso88592"},
	{"LATIN3", charmap.ISO8859_3, "iso88593"},
	{"LATIN4", charmap.ISO8859_4, "iso88594"},
	{"LATIN5", charmap.ISO8859_9, "iso88599"},
	{"LATIN6", charmap.ISO8859_10, "iso885910"},
	{"LATIN7", charmap.ISO8859_13, "iso885913"},
	{"LATIN8", charmap.ISO8859_14, "iso885914"},
	{"LATIN9", charmap.ISO8859_15, "iso885915"},
	{"LATIN10", charmap.ISO8859_16, "iso885916"},
	{"ISO_8859_5", charmap.ISO8859_5, ""},
	{"ISO_8859_6", charmap.ISO8859_6, ""},
	{"ISO_8859_7", charmap.ISO8859_7, ""},
	{"ISO_8859_8", charmap.ISO8859_8, ""},
	{"KOI8R", charmap.KOI8R, "koi8"},
	{"KOI8U", charmap.KOI8U, ""},
	{"WIN866", charmap.CodePage866, "windows866 alt"},
	{"WIN874", charmap.Windows874, "windows874"},
	{"WIN1250", charmap.Windows1250, "windows1250"},
	{"WIN1251", charmap.Windows1251, "windows1251 win"},
	{"WIN1252", charmap.Windows1252, "windows1252"},
	{"WIN1253", charmap.Windows1253, "windows1253"},
	{"WIN1254", charmap.Windows1254, "windows1254"},
	{"WIN1255", charmap.Windows1255, "windows1255"},
	{"WIN1256", charmap.Windows1256, "windows1256"},
	{"WIN1257", charmap.Windows1257, "windows1257"},
	{"WIN1258", charmap.Windows1258, "windows1258 abc tcvn tcvn5712 vscii"},
}

// multibyte lists the other encodings that PostgreSQL has.
const multibyte = "big5 euccn eucjis2004 eucjp euckr euctw gb18030 gbk johab mskanji muleinternal shiftjis shiftjis2004 sjis uhc " +
	"win932 win936 win949 win950 windows932 windows936 windows949 windows950"

// EncodingNamed finds an encoding by one of PostgreSQL's names. Case and punctuation do not matter.
// It returns nil for UTF8, and for SQL_ASCII, which means that nothing is converted.
func EncodingNamed(name string) (*Encoding, error) {
	key := bare(name)
	if key == "utf8" || key == "unicode" || key == "sqlascii" {
		return nil, nil
	}
	for _, e := range encodings {
		if key == bare(e.name) || slices.Contains(strings.Fields(e.aliases), key) {
			return &e, nil
		}
	}
	if slices.Contains(strings.Fields(multibyte), key) {
		err := sqlstate.New(sqlstate.FeatureNotSupported, "COPY with encoding %q is not supported", name)
		err.Hint = "Convert the data to UTF-8, for example with iconv."
		return nil, err
	}
	return nil, sqlstate.New(sqlstate.InvalidParameter, `argument to option "encoding" must be a valid encoding name`)
}

func bare(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(name))
}

// character returns the character of a byte; false: the byte has none.
func (e *Encoding) character(b byte) (rune, bool) {
	switch {
	case b < 0xa0 && (strings.HasPrefix(e.name, "LATIN") || strings.HasPrefix(e.name, "ISO")):
		return rune(b), true // package charmap leaves out the C1 controls
	case e.name == "KOI8U" && (b == 0xae || b == 0xbe):
		return charmap.KOI8R.DecodeByte(b), true // RFC 2319; charmap has Belarusian letters here
	case e.name == "WIN1255" && b == 0xca:
		return 0, false // assigned later than PostgreSQL's table was made
	}
	r := e.table.DecodeByte(b)
	return r, r != utf8.RuneError
}

// byteOf is the inverse of character.
func (e *Encoding) byteOf(r rune) (byte, bool) {
	guess, _ := e.table.EncodeRune(r)
	for _, b := range [...]byte{guess, byte(r), 0xae, 0xbe} {
		if back, ok := e.character(b); ok && back == r {
			return b, true
		}
	}
	return 0, false
}

// decode returns text as valid UTF-8 without NUL. A nil Encoding only checks it.
func (e *Encoding) decode(text []byte) (string, error) {
	if e == nil {
		return string(text), checkUTF8(text)
	}
	out := make([]byte, 0, len(text)+len(text)/8)
	for _, b := range text {
		r, ok := rune(b), true
		if b >= utf8.RuneSelf {
			r, ok = e.character(b)
		}
		switch {
		case b == 0:
			return "", sqlstate.New(sqlstate.BadBytes, "invalid byte sequence for encoding %q: 0x00", e.name)
		case !ok:
			return "", sqlstate.New(untranslatable, `character with byte sequence 0x%02x in encoding %q has no equivalent in encoding "UTF8"`, b, e.name)
		}
		out = utf8.AppendRune(out, r)
	}
	return string(out), nil
}

// encode converts UTF-8 text in place.
func (e *Encoding) encode(text []byte) ([]byte, error) {
	if e == nil {
		return text, nil
	}
	out := text[:0]
	for _, r := range string(text) {
		b, ok := byte(r), true
		if r >= utf8.RuneSelf {
			b, ok = e.byteOf(r)
		}
		if !ok {
			return nil, sqlstate.New(untranslatable, `character with byte sequence %# x in encoding "UTF8" has no equivalent in encoding %q`, string(r), e.name)
		}
		out = append(out, b)
	}
	return out, nil
}

// checkUTF8 refuses text that is not UTF-8 or has a NUL, and shows the bytes of the bad character.
func checkUTF8(text []byte) error {
	if utf8.Valid(text) && bytes.IndexByte(text, 0) < 0 {
		return nil
	}
	for {
		r, size := utf8.DecodeRune(text)
		if r == 0 || r == utf8.RuneError && size <= 1 {
			break
		}
		text = text[size:]
	}
	size := 1
	switch b := text[0]; {
	case b&0xe0 == 0xc0:
		size = 2
	case b&0xf0 == 0xe0:
		size = 3
	case b&0xf8 == 0xf0:
		size = 4
	}
	err := sqlstate.New(sqlstate.BadBytes, `invalid byte sequence for encoding "UTF8": %s`, fmt.Sprintf("%# x", text[:min(size, len(text))]))
	if text[0] != 0 {
		err.Hint = "If the data is not UTF-8, name its encoding, for example with the COPY option ENCODING 'WIN1252'."
	}
	return err
}
