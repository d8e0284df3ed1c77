package tabular

import (
	"bufio"
	"bytes"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"

	"graven/textfile"
)

// otherFormats are the first bytes of files that are not text, with advice.
var otherFormats = [][2]string{
	{"PK\x03\x04", "the file is a workbook (.xlsx or .ods) or a ZIP archive; save the sheet as CSV, or unpack the archive"},
	{"\xd0\xcf\x11\xe0", "the file is an Excel workbook (.xls); save the sheet as CSV"},
	{"\x1f\x8b", "the file is compressed; unpack it, for example with: gunzip -c FILE | graven load TABLE -"},
	{"PAR1\x15", "the file is in Parquet format; convert it to CSV or JSON Lines"},
	{"PGCOPY\n\xff", "the file is in the binary format of COPY; load it with: graven sql 'COPY table FROM STDIN (FORMAT binary)'"},
}

// text decodes the file's bytes.
func (f *File) text(raw io.Reader) io.Reader {
	if f.encoding != nil {
		raw = f.encoding.NewDecoder().Reader(raw)
	}
	return textfile.NewReader(raw)
}

// findEncoding settles the encoding, and checks that all of the file is valid in it.
func (f *File) findEncoding() error {
	head := make([]byte, 8)
	n, _ := f.data.ReadAt(head, 0) // an error comes again below
	start := string(head[:n])
	for _, other := range otherFormats {
		if strings.HasPrefix(start, other[0]) {
			return Errorf(0, "", "%s", other[1])
		}
	}
	declared := f.opts.Encoding != "" || strings.HasPrefix(start, "\uFEFF")
	if f.opts.Encoding != "" {
		e, err := htmlindex.Get(strings.Replace(strings.ToLower(f.opts.Encoding), "win1", "windows-1", 1))
		if err != nil {
			return Errorf(0, "", "--encoding %q: expected a name such as utf-8, utf-16le, windows-1252, windows-1251 or shift_jis", f.opts.Encoding)
		}
		if name, _ := htmlindex.Name(e); name != "utf-8" {
			f.encoding = e
		}
	} else if strings.HasPrefix(start, "\xff\xfe") || strings.HasPrefix(start, "\xfe\xff") {
		f.note("encoding UTF-16, from the byte order mark (--encoding)")
	}
	found, err := f.survey()
	switch {
	case err != nil || found.badLine == 0:
		return err
	case declared:
		return Errorf(found.badLine, "", "the text is not valid in the file's encoding; set the right one with --encoding")
	case found.multibyte:
		return Errorf(found.badLine, "", "the text is not UTF-8, although other text in the file is; correct this line, or set --encoding")
	case found.foreign:
		return Errorf(found.badLine, "", "the text is neither UTF-8 nor Western European; set --encoding, for example to windows-1251, shift_jis or gbk")
	}
	f.encoding = charmap.Windows1252
	f.note("encoding Windows-1252, because line %d is not UTF-8; its first such byte is read as %q (--encoding)", found.badLine, string(charmap.Windows1252.DecodeByte(found.bad)))
	return nil
}

// findings are what the bytes of a file say about its encoding.
type findings struct {
	badLine   int  // of the first invalid byte; 0: there is none
	bad       byte // that byte
	multibyte bool // there are valid UTF-8 characters beyond ASCII
	foreign   bool // there are bytes that Windows-1252 lacks, or words with no ASCII letter
}

func (f *File) survey() (found findings, err error) {
	in := bufio.NewReaderSize(f.text(f.raw()), 64<<10)
	line, run, last := 1, 0, byte(0)
	for {
		block, err := in.Peek(in.Size())
		if err != nil && !isEOF(err) {
			return found, err
		}
		end := len(block)
		if err == nil {
			end -= utf8.UTFMax // a character may continue in the next block
		}
		i := 0
		for size := 1; i < end; i, size = i+size, 1 {
			c := block[i]
			if c == '\r' || c == '\n' && last != '\r' {
				line++
			}
			if last = c; c < utf8.RuneSelf {
				run = 0
				continue
			}
			var r rune
			r, size = utf8.DecodeRune(block[i:])
			// A decoder writes U+FFFD for what it cannot read.
			if r != utf8.RuneError || size > 1 && f.encoding == nil {
				found.multibyte = true
				continue
			}
			if found.badLine == 0 {
				found.badLine, found.bad = line, c
			}
			run++
			found.foreign = found.foreign || run > 3 || bytes.IndexByte([]byte("\x81\x8d\x8f\x90\x9d"), c) >= 0
		}
		if err != nil {
			return found, nil
		}
		_, _ = in.Discard(i)
	}
}
