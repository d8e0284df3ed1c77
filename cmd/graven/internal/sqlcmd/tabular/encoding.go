package tabular

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"

	"graven/internal/format/notice"
	"graven/internal/util/textfile"
)

// otherFormats are the first bytes of files that are not text, with advice.
var otherFormats = []struct {
	magic  string
	advice notice.Notice
}{
	{"PK\x03\x04", notice.Of("the file is a workbook (.xlsx or .ods) or a ZIP archive; save the sheet as CSV, or unpack the archive")},
	{"\xd0\xcf\x11\xe0", notice.Of("the file is an Excel workbook (.xls); save the sheet as CSV")},
	{"\x1f\x8b", notice.Of("the file is compressed; unpack it, for example with: gunzip -c FILE | ", notice.Run("graven load TABLE -"))},
	{"PAR1\x15", notice.Of("the file is in Parquet format; convert it to CSV or JSON Lines")},
	{"PGCOPY\n\xff", notice.Of("the file is in the binary format of COPY; load it with: ", notice.Run("graven sql 'COPY table FROM STDIN (FORMAT binary)'"))},
}

// text decodes the file's bytes as their byte order mark says, or else as the options do.
func (f *File) text(raw io.Reader) io.Reader {
	if f.encoding != nil {
		return f.encoding.NewDecoder().Reader(raw)
	}
	return textfile.NewReader(raw)
}

// checkEncoding checks that all of the file is text in its encoding.
func (f *File) checkEncoding() error {
	head := make([]byte, 8)
	n, _ := f.data.ReadAt(head, 0) // an error comes again below
	start := string(head[:n])
	for _, other := range otherFormats {
		if strings.HasPrefix(start, other.magic) {
			return Errorf(0, "", "%w", other.advice)
		}
	}
	if f.opts.Encoding != "" {
		e, err := htmlindex.Get(strings.Replace(strings.ToLower(f.opts.Encoding), "win1", "windows-1", 1))
		if err != nil {
			return Errorf(0, "", "--encoding %q: expected a name such as utf-8, utf-16le, windows-1252, windows-1251 or shift_jis", f.opts.Encoding)
		}
		order, _ := textfile.UTF16Order(head[:n]) // UTF-16 without a mark is what the flag is for
		if name, _ := htmlindex.Name(e); name != "utf-8" && order == nil && !strings.HasPrefix(start, "\uFEFF") {
			f.encoding = e
		}
	}
	if _, isCodePage := f.encoding.(*charmap.Charmap); isCodePage && isWideUTF8(f.raw()) {
		return Errorf(0, "", "the file is UTF-8, which --encoding %s would garble; remove that flag", f.opts.Encoding)
	}
	in := bufio.NewReaderSize(f.text(f.raw()), 64<<10)
	for line, last := 1, rune(0); ; {
		r, size, err := in.ReadRune()
		switch {
		case isEOF(err):
			return nil
		case err != nil && !errors.Is(err, textfile.ErrEncoding):
			return err
		case r == utf8.RuneError && f.encoding != nil, err != nil && last != 0: // x/text writes U+FFFD for what it cannot read
			return Errorf(line, "", "the text is not valid in the file's encoding; correct it, or set the right one with --encoding")
		case err != nil, r == utf8.RuneError && size == 1, r == 0 && line == 1:
			return Errorf(line, "", "the text is not UTF-8; name its encoding with --encoding, such as windows-1252 (Western Europe), "+
				"windows-1250 (Central Europe), windows-1254 (Turkey), windows-1251, shift_jis or utf-16le")
		case r == '\r', r == '\n' && last != '\r':
			line++
		}
		last = r
	}
}

// isWideUTF8 reports whether text is valid UTF-8, and not only ASCII. Text in a code page hardly ever is.
func isWideUTF8(text io.Reader) (wide bool) {
	for in := bufio.NewReader(text); ; {
		r, size, err := in.ReadRune()
		if err != nil || r == utf8.RuneError && size == 1 {
			return wide && isEOF(err)
		}
		wide = wide || size > 1
	}
}
