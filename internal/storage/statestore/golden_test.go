package statestore

import (
	"encoding/binary"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"

	"graven/internal/format/state"
	"graven/internal/storage/fsx"
)

var update = flag.Bool("update", false, "write the golden files")

const goldenDir = "../../../testdata/format/pages"

// goldenSets writes two sets: of forty keys in two spaces, and of two changes behind it,
// one of them a delete, so that the second stands on pages of the first.
func goldenSets(t *testing.T) (*fsx.Mem, state.Map) {
	disk := fsx.NewMem()
	s := mustOpen(t, disk)
	leaves := []state.Leaf{leafOf([]byte("sx"), 1, 1, true)}
	for i := range 39 {
		leaves = append(leaves, leafOf(fmt.Appendf(nil, "k%02d", i), uint64(i+2), uint64(i+2), true))
	}
	var m state.Map
	put(t, leaves, &m)
	m = mustWrite(t, s, m, 50)
	put(t, []state.Leaf{leafOf([]byte("k01"), 51, 3, true), leafOf([]byte("k02"), 52, 4, false)}, &m)
	return disk, mustWrite(t, s, m, 54)
}

// TestGolden holds the files of two small sets against those in the repository, each byte
// with its meaning, and opens those.
func TestGolden(t *testing.T) {
	disk, m := goldenSets(t)
	read := fsx.NewMem()
	for number := uint32(1); number <= 2; number++ {
		replace(t, read, number, golden(t, fmt.Sprintf("%08d.txt", number), data(t, disk, number)))
	}
	s := mustOpen(t, read)
	got, position := newest(t, s)
	if position != 54 || got.Root() != m.Root() {
		t.Errorf("the newest set is of position %d with root %v", position, got.Root())
	}
	sameLists(t, m, got)
	mustCheck(t, s)

	// The same file of the next version, with the checksum that it would have.
	head, rest, _ := strings.Cut(string(data(t, disk, 2)), "\n")
	head = strings.Replace(head, "state 2", "state 3", 1) + "\n"
	text, end := rest[strings.Index(rest, "position "):len(rest)-trailerSize], rest[len(rest)-trailerSize:]
	rest = strings.TrimSuffix(rest, end) + end[:17] + fmt.Sprintf("%016x\n", textSum(head, []byte(text)))
	replace(t, read, 2, golden(t, "next-version.txt", []byte(head+rest)))
	s, notes, err := Open(stateDir(read), vault, Options{})
	if err != nil || len(notes) != 1 || !strings.Contains(notes[0], `unknown version "3"`) || len(s.Sets()) != 1 {
		t.Errorf("a file of the next version: %q, %v", notes, err)
	}
}

// golden compares a file with the one in the repository, and returns that one's bytes.
func golden(t *testing.T, name string, file []byte) (kept []byte) {
	t.Helper()
	name = filepath.Join(goldenDir, name)
	text := explain(t, file)
	if *update {
		if err := os.WriteFile(name, []byte(text), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if text != string(want) {
		t.Errorf("%s is\n%s\nthe program writes\n%s", name, want, text)
	}
	for line := range strings.Lines(string(want)) {
		digits, _, _ := strings.Cut(line, "  ")
		b, err := hex.DecodeString(strings.ReplaceAll(digits, " ", ""))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		kept = append(kept, b...)
	}
	return kept
}

// explainer goes through a file as docs/format.md, section 13, says, without the program's
// own reader.
type explainer struct {
	t           *testing.T
	file        []byte
	at          int
	bytes, mean []string // of the line under way
	out         strings.Builder
}

// explain says what each byte of a file means: in each line hex digits, two spaces, and
// for each group of digits what it is.
func explain(t *testing.T, file []byte) string {
	e := &explainer{t: t, file: file}
	trailer := file[len(file)-34:]
	var text uint64
	if _, err := fmt.Sscanf(string(trailer), "%x", &text); err != nil {
		t.Fatal(err)
	}
	header := e.line()
	var number uint32
	if _, err := fmt.Sscan(header[strings.LastIndexByte(header, ' '):], &number); err != nil {
		t.Fatal(err)
	}
	for uint64(e.at) < text {
		e.page(number)
	}
	for e.at < len(file) {
		e.line()
	}
	if want := fmt.Sprintf("%016x %016x\n", text, xxhash.Sum64String(header+string(file[text:len(file)-34]))); string(trailer) != want {
		t.Errorf("the trailer is %q, wanted %q", trailer, want)
	}
	return e.out.String()
}

// take explains the next n bytes.
func (e *explainer) take(n int, format string, args ...any) []byte {
	b := e.file[e.at : e.at+n]
	e.at += n
	if n > 0 {
		e.bytes, e.mean = append(e.bytes, hex.EncodeToString(b)), append(e.mean, fmt.Sprintf(format, args...))
	}
	return b
}

func (e *explainer) varint(what string) int {
	value, n := binary.Uvarint(e.file[e.at:])
	e.take(n, "%s %d", what, value)
	return int(value)
}

// end ends a line of the explanation.
func (e *explainer) end() {
	fmt.Fprintf(&e.out, "%s  %s\n", strings.Join(e.bytes, " "), strings.Join(e.mean, ", "))
	e.bytes, e.mean = nil, nil
}

// line explains a line of the file's text.
func (e *explainer) line() string {
	line, _, _ := strings.Cut(string(e.file[e.at:]), "\n")
	e.take(len(line)+1, "%q", line+"\n")
	e.end()
	return line + "\n"
}

// page explains a page and its checksum.
func (e *explainer) page(file uint32) {
	from := e.at
	e.take(1, "page at %d: version", from)
	height := int(e.take(1, "height of its root")[0])
	e.end()
	floor := height / 4 * 4
	inners, ends := 0, 0 // nodes with a lean; leaves, or children below the page
	var walk func(height int)
	walk = func(height int) {
		switch {
		case height < floor || height == 0:
			ends++
		case height == 1:
			ends += 2
		default:
			inners++
			lean := e.take(1, "lean at height %d", height)[0]
			walk(height - 1 - int(lean&1))
			walk(height - 1 - int(lean>>1))
		}
	}
	if walk(height); inners > 0 {
		e.end()
	}
	words := ends
	if floor > 0 {
		words = inners
	}
	prefix := e.take(e.varint("length"), "what all keys begin with")
	e.end()
	for range words {
		n := e.varint("length")
		e.take(n, "rest of key %q", string(prefix)+string(e.file[e.at:e.at+n]))
		e.end()
	}
	for range ends {
		if floor > 0 {
			e.take(32, "child: hash")
			for _, what := range []string{"live", "file", "offset", "length", "file - oldest", "bytes"} {
				e.varint(what)
			}
		} else {
			e.take(32, "leaf: digest")
			e.varint("seq")
			if e.varint("2n + live") > 3 {
				e.varint("seq - created")
			}
		}
		e.end()
	}
	sum := xxhash.New()
	sum.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, file), uint64(from)))
	sum.Write(e.file[from:e.at])
	if got := binary.BigEndian.Uint64(e.take(8, "checksum")); got != sum.Sum64() {
		e.t.Errorf("file %d, page at %d: checksum %016x, wanted %016x", file, from, got, sum.Sum64())
	}
	e.end()
}
