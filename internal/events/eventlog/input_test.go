package eventlog

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/text/encoding/unicode"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
)

const byteOrderMark = "\xef\xbb\xbf"

func writeLineTo(lines *strings.Builder) func([]byte) error {
	return func(line []byte) error {
		lines.Write(line)
		return lines.WriteByte('\n')
	}
}

func eventsIn(from io.Reader) (string, error) {
	var lines strings.Builder
	plain, err := Decode(from)
	if err == nil {
		err = eventfiling.SplitterFor(&events.Stream{Name: "app", Rules: events.Rules{Version: 2}}).Split(plain, writeLineTo(&lines))
	}
	return lines.String(), err
}

func gzipped(text string) string {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = io.WriteString(w, text) // a buffer takes everything
	_ = w.Close()
	return packed.String()
}

func TestSavedFormsGiveTheCleanResult(t *testing.T) {
	const a, b = `{"user":"Zoë 😀","n":1}`, `{"user":"u-2","n":[2,3]}`
	const clean = a + "\n" + b + "\n"
	crlf := strings.ReplaceAll(clean, "\n", "\r\n")
	utf16 := func(order unicode.Endianness, mark unicode.BOMPolicy) string {
		text, _ := unicode.UTF16(order, mark).NewEncoder().String(crlf)
		return text
	}
	packer, _ := zstd.NewWriter(nil)
	indented := "{\n  \"user\": \"Zoë 😀\",\n  \"n\": 1\n}"
	for name, input := range map[string]string{
		"clean": clean, "CRLF": crlf, "CR": a + "\r" + b + "\r", "no last newline": a + "\n" + b, "blank lines": "\n" + a + "\n \t\n\n" + b + "\n\n",
		"mark": byteOrderMark + clean, "joined marks": byteOrderMark + a + "\n" + byteOrderMark + b,
		"UTF-16LE": utf16(unicode.LittleEndian, unicode.UseBOM), "UTF-16BE": utf16(unicode.BigEndian, unicode.UseBOM),
		"gzip": gzipped(clean), "joined gzip": gzipped(a+"\n") + gzipped(b), "gzip of UTF-16": gzipped(utf16(unicode.LittleEndian, unicode.UseBOM)),
		"zstd":  string(packer.EncodeAll([]byte(clean), nil)),
		"array": "[" + a + "," + b + "]", "arrays": "[" + a + "]\n[]\n[" + b + "]\n", "indented array": byteOrderMark + "[\r\n" + indented + ",\r\n" + b + "\r\n]\r\n",
		"indented": indented + "\n" + b + "\n", "EventList": `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","items":[` + a + "," + b + "]}\n",
	} {
		for _, from := range []io.Reader{strings.NewReader(input), Arrived{strings.NewReader(input)}, iotest.OneByteReader(strings.NewReader(input))} {
			if got, err := eventsIn(from); got != clean || err != nil {
				t.Errorf("%s gives %q, %v", name, got, err)
			}
		}
	}
}

func TestBadLinesAreKept(t *testing.T) {
	long := strings.Repeat("x", events.MaxEvent)
	for input, expected := range map[string]string{
		"{\"a\":1}\n{\"a\":\n\xff\x00 binary\n  {\"a\": 2} \n":  "",
		"[2027-03-01] text\n[1,2]\n":                            "",
		"PAR1 is a data centre\n":                               "",
		"[{broken\n{\"a\":1}\n":                                 "",
		"{\nnot json\n}\n":                                      "",
		`{"kind":"Pod","note":"EventList","items":[1]}` + "\n":  "",
		`[{"a":1},{bad},{"c":3}]`:                               "{\"a\":1}\n{bad},{\"c\":3}]\n",
		"one\rtwo\r\r\nthree\n{}\rfour\r{\"a\":NaN}\r{\"b\":1}": "one\ntwo\nthree\n{}\nfour\n{\"a\":NaN}\n{\"b\":1}\n",
		"{\"a\":1,\r\"b\":2}\n":                                 "",
		long[:9<<20] + "\r" + long[:9<<20]:                      long[:9<<20] + "\n" + long[:9<<20] + "\n",
		long + "yz\nnext\n":                                     long + "\nyz\nnext\n",
	} {
		if expected == "" {
			expected = input
		}
		if got, err := eventsIn(strings.NewReader(input)); got != expected || err != nil {
			t.Errorf("%.80q gives %.80q, %v", input, got, err)
		}
	}
}

func TestUnreadableInputsNameTheCause(t *testing.T) {
	packed := gzipped("first\n" + strings.Repeat("second", 100))
	for input, cause := range map[string]string{
		"\xff\xfe\x00\x00{\x00\x00\x00}\x00\x00\x00": "UTF-32", "{\x00}\x00\n\x00": "without a byte order mark", "\x00{\x00}\x00\n": "without a byte order mark",
		"PK\x03\x04\x14\x00\x00\x00\x08\x00": "zip", "\xfd7zXZ\x00\x00\x04\xe6\xd6": "xz",
		packed[:len(packed)-12]: "gzip data is damaged or cut off", packed[:5]: "gzip", gzipped(packed): "compressed twice",
		"\x81\xa4user\xa3ann": "is binary", gzipped("\x0a\x04u-17\x10\x0a"): "is binary",
		"ElfFile\x00\x00\x00": "evtx", gzipped("PAR1\x15\x04"): "Parquet", "SQLite format 3\x00": "SQLite", "\xd4\xc3\xb2\xa1\x02\x00": "pcap",
		"\n\r\r\n\x1c\x00\x00\x00\x4d\x3c\x2b\x1a": "pcapng", "\x07\x00\x00\x00\x39\x05\x00\x00pts/0" + strings.Repeat("\x00", 371): "utmpdump",
	} {
		if got, err := eventsIn(strings.NewReader(input)); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), cause) || !strings.HasPrefix("first\n", got) {
			t.Errorf("%s gives %q, %v", cause, got, err)
		}
	}
}

func TestALineOfAnOpenPipeComesAtOnce(t *testing.T) {
	for _, first := range []string{"x\n", "x\r", "{}\r", "{}\n", "{\n\"a\":1\n}\n", "[{\"user\":1},"} {
		_, err := func() (io.Reader, error) {
			plain, err := Decode(io.MultiReader(strings.NewReader(first), iotest.ErrReader(errors.New("it waited for more"))))
			if err != nil {
				return nil, err
			}
			return nil, eventfiling.SplitterFor(&events.Stream{}).Split(plain, func([]byte) error { return io.EOF })
		}()
		if !errors.Is(err, io.EOF) {
			t.Errorf("%q: %v", first, err)
		}
	}
}

func TestBrokenUTF16IsRefused(t *testing.T) {
	const start = "\xff\xfea\x00\n\x00b\x00"
	if got, err := eventsIn(strings.NewReader(start + "\x3d\xd8\x00\xde\xfd\xff")); got != "a\nb\U0001F600\ufffd\n" || err != nil {
		t.Errorf("a pair of surrogates and U+FFFD give %q, %v", got, err)
	}
	for _, end := range []string{"c", "\x3d\xd8", "\x3d\xd8c\x00\n\x00"} {
		if got, err := eventsIn(strings.NewReader(start + end)); !errors.Is(err, base.ErrInvalid) || !strings.Contains(err.Error(), "not valid UTF-16") || !strings.HasPrefix("a\n", got) {
			t.Errorf("%q gives %q, %v", end, got, err)
		}
	}
}
