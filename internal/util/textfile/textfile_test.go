package textfile_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf16"
	"unicode/utf8"

	"graven/internal/testkit/savedtest"
	"graven/internal/util/textfile"
)

func ExampleRead() {
	notepad := "\ufefflog example.com/log\r\nquorum none\r\n\r\n"
	text, err := textfile.Read(strings.NewReader(notepad), 1024)
	fmt.Printf("%q %v\n", text, err)
	// Output: "log example.com/log\nquorum none\n" <nil>
}

func ExampleNewScanner() {
	lines := textfile.NewScanner(strings.NewReader("one\r\n\r\nthis line is too long\r\n"), 10)
	for lines.Scan() {
		fmt.Printf("%d %q\n", lines.Line(), lines.Bytes())
	}
	fmt.Println(lines.Err())
	// Output:
	// 1 "one"
	// 2 ""
	// line 3 has more than 10 bytes
}

func TestReversibleForms(t *testing.T) {
	for _, clean := range []string{"a\n", "\n  ä \U0001F600 \n\n\tb\ufeff\n", strings.Repeat("seven ä\n", 9000)} {
		for _, form := range savedtest.Reversible() {
			file := form.Change(clean)
			for _, r := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file)), iotest.DataErrReader(strings.NewReader(file))} {
				if got, err := textfile.Read(r, len(clean)); string(got) != clean || err != nil {
					t.Errorf("%s: %.40q, %v; expected %.40q", form.Name, got, err, clean)
				}
			}
			var long *textfile.LimitError
			if _, err := textfile.Read(strings.NewReader(file), len(clean)-1); !errors.As(err, &long) {
				t.Errorf("%s, one byte over the limit: %v", form.Name, err)
			}
		}
	}
}

func TestNothingElseChanges(t *testing.T) {
	for file, want := range map[string]string{
		"": "", " \r\n\t\n": "", "\ufeff": "", "\xff\xfe": "",
		"a\rb": "a\rb\n", "a\r\r\nb": "a\r\nb\n", "a \n": "a \n", "\n\na": "\n\na\n", "\xff\x00\x97": "\xff\x00\x97\n", "\ufeff\ufeffa": "\ufeffa\n",
	} {
		if got, err := textfile.Read(strings.NewReader(file), 100); string(got) != want || err != nil {
			t.Errorf("%q: %q, %v; expected %q", file, got, err, want)
		}
	}
}

func TestUnreadableEncodings(t *testing.T) {
	for file, want := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00":      "UTF-32",
		"\x00\x00\xfe\xff\x00\x00\x00a":      "UTF-32",
		"a\x00b\x00":                         "without a byte order mark",
		"\x00a\x00b":                         "without a byte order mark",
		"\xff\xfea\x00\n\x00b":               "not valid UTF-16",
		"\xff\xfe\n\x00\n\x00\x3d\xd8":       "not valid UTF-16",
		"\xfe\xff\x00\n\xdc\x00\x00a\x00b":   "not valid UTF-16",
		"\xfe\xff\x00a\xd8\x3d\x00\n\x00\n ": "not valid UTF-16",
	} {
		_, err := textfile.Read(strings.NewReader(file), 100)
		if !errors.Is(err, textfile.ErrEncoding) || !(savedtest.Form{Cause: want}).Names(err.Error()) {
			t.Errorf("%q: %v; expected %q", file, err, want)
		}
	}
}

func TestReadErrorIsNoEnd(t *testing.T) {
	broken := errors.New("broken")
	input := func() io.Reader { return io.MultiReader(strings.NewReader("one\ntw"), iotest.ErrReader(broken)) }
	if got, err := textfile.Read(input(), 100); got != nil || !errors.Is(err, broken) {
		t.Errorf("Read: %q, %v", got, err)
	}
	if got, err := textfile.Decode(input(), 100); got != nil || !errors.Is(err, broken) {
		t.Errorf("Decode: %q, %v", got, err)
	}
	lines := textfile.NewScanner(input(), 100)
	if !lines.Scan() || lines.Scan() || !errors.Is(lines.Err(), broken) {
		t.Errorf("Scanner: line %d, %v", lines.Line(), lines.Err())
	}
}

// endless repeats a pattern.
type endless struct {
	pattern string
	at      int
}

func (e *endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = e.pattern[(e.at+i)%len(e.pattern)]
	}
	e.at += len(p)
	return len(p), nil
}

func TestEndlessInputTakesLittleMemory(t *testing.T) {
	const limit = 8 << 20
	for _, read := range []func(io.Reader, int) ([]byte, error){textfile.Read, textfile.Decode} {
		for _, pattern := range []string{"x", "\n", "\r", "a line\r\n"} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := read(&endless{pattern: pattern}, limit)
			runtime.ReadMemStats(&after)
			var long *textfile.LimitError
			if used := after.TotalAlloc - before.TotalAlloc; !errors.As(err, &long) || used > 2*limit {
				t.Errorf("%q: %v, after allocating %d bytes", pattern, err, used)
			}
		}
	}
}

// FuzzRead checks that all ways to read a file agree, and that UTF-16 gives the same text as UTF-8.
func FuzzRead(f *testing.F) {
	for _, form := range slices.Concat(savedtest.Reversible(), savedtest.Damaging()) {
		f.Add([]byte(form.Change("one \U0001F600\n\n— two three\n")))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		limit := 2*len(file) + 1
		text, err := textfile.Read(iotest.HalfReader(bytes.NewReader(file)), limit)
		decoded, decodeErr := textfile.Decode(bytes.NewReader(file), limit)
		if (err == nil) != (decodeErr == nil) || err != nil && !errors.Is(err, textfile.ErrEncoding) {
			t.Fatalf("Read: %v; Decode: %v", err, decodeErr)
		} else if err != nil {
			return
		}
		if got := textfile.Normalize(bytes.Clone(decoded)); !bytes.Equal(got, text) {
			t.Fatalf("Normalize gives %q, Read %q", got, text)
		}
		var scanned []byte
		for lines := textfile.NewScanner(bytes.NewReader(file), limit); lines.Scan(); {
			scanned = append(append(scanned, lines.Bytes()...), '\n')
		}
		if rest, ok := bytes.CutPrefix(scanned, text); !ok || len(bytes.Trim(rest, " \t\r\n")) > 0 {
			t.Fatalf("the scanner gives %q, Read %q", scanned, text)
		}
		if utf8.Valid(decoded) {
			wide, _ := binary.Append(nil, binary.BigEndian, utf16.Encode([]rune("\ufeff"+string(decoded))))
			if got, err := textfile.Read(bytes.NewReader(wide), limit); !bytes.Equal(got, text) || err != nil {
				t.Fatalf("as UTF-16: %q, %v; expected %q", got, err, text)
			}
		}
	})
}
