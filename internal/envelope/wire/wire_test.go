package wire

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

var update = flag.Bool("update", false, "write the golden vectors again")

var (
	root = merkle.LeafHash([]byte("root"))

	vectors = []struct {
		name    string
		message Message
	}{
		{"start", &Start{Vault: "main", VKeys: []string{"key one", "key two"}, Signed: 2, Memory: 1 << 30, Manual: true}},
		{"commit", &Commit{Actor: "ann", ID: "order-7", Ops: []Op{
			{Key: []byte("a"), Type: "text/plain", Value: []byte("hello")},
			{Key: []byte("b"), If: record.Cond{Kind: record.Absent}},
			{Key: []byte("c"), If: record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte("hello"))}, Value: []byte{0}},
			{Kind: Delete, Key: []byte("d"), If: record.Cond{Kind: record.AtSeq, Seq: 4}},
		}}},
		{"get", &Get{Key: []byte("a"), At: Newest, Offset: 1, Length: 4096}},
		{"prove", &Prove{Key: []byte("a"), At: 2}},
		{"checkpoint", &Checkpoint{}},
		{"tile", &Tile{Path: "tile/0/000.p/4"}},
		{"stop", &Stop{}},
		{"sign", &Sign{Key: 1, Head: proof.Checkpoint{Origin: "example.com/log", Size: 4, Root: root}, Seconds: 1 << 30, Old: 2, Path: []merkle.Hash{root}}},
		{"data", &Data{Bytes: []byte("bytes")}},
		{"receipt", &Receipt{Seq: 2, Size: 4, Root: root, Time: 1 << 60, Replayed: true, Checkpoint: []byte("note")}},
		{"value", &Value{Seq: 2, Time: 1 << 60, ID: record.IDOf([]byte("hello")), Size: 5, Type: "text/plain", Bytes: []byte("ello")}},
		{"failure", &Failure{Code: 7, Message: "not found"}},
	}
)

func TestGoldenFrames(t *testing.T) {
	var text []byte
	for _, v := range vectors {
		frame := Append(nil, 7, v.message)
		text = fmt.Appendf(text, "%s %x\n", v.name, frame)
		id, m, err := Read(bytes.NewReader(frame))
		if err != nil || id != 7 || !reflect.DeepEqual(m, v.message) {
			t.Errorf("%s was read as %d, %+v, %v", v.name, id, m, err)
		}
		for n := range frame {
			if _, _, _, err := Cut(frame[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("the first %d bytes of %s: %v", n, v.name, err)
			}
		}
	}
	for _, v := range []struct {
		name, frame string
		want        error
	}{
		{"version", "\x00\x00\x00\x06\x02\x05\x00\x00\x00\x07", ErrVersion},
		{"kind", "\x00\x00\x00\x06\x01\x09\x00\x00\x00\x07", ErrMalformed},
		{"trailing-byte", "\x00\x00\x00\x07\x01\x05\x00\x00\x00\x07\x00", ErrMalformed},
		{"code", "\x00\x00\x00\x0b\x01\x83\x00\x00\x00\x07\x10\x00\x00\x00\x00", ErrMalformed},
		{"count", "\x00\x00\x00\x12\x01\x02\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xff\xff", ErrMalformed},
	} {
		text = fmt.Appendf(text, "refused-%s %x\n", v.name, v.frame)
		if _, _, _, err := Cut([]byte(v.frame)); !errors.Is(err, v.want) {
			t.Errorf("%s: got %v, expected %v", v.name, err, v.want)
		}
	}
	const golden = "../../../testdata/format/guest/frames.txt"
	if *update {
		if err := os.WriteFile(golden, text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || !bytes.Equal(text, want) {
		t.Errorf("the frames differ from %s (%v):\n%s", golden, err, text)
	}
}

func TestReadRefusesAHugeFrame(t *testing.T) {
	if _, _, err := Read(bytes.NewReader([]byte{0xff, 0xff, 0xff, 0xff})); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}

func TestFailureKeepsItsKind(t *testing.T) {
	for _, kind := range codes[1:] {
		if got := Fail(fmt.Errorf("doing it: %w", kind)); !errors.Is(got, kind) {
			t.Errorf("%v became code %d", kind, got.Code)
		}
	}
	if got := Fail(errors.New("other")); got.Code != 0 || errors.Is(got, base.ErrUnknown) {
		t.Errorf("another error became code %d", got.Code)
	}
}

// FuzzCut checks that every accepted frame is the only encoding of its message.
func FuzzCut(f *testing.F) {
	for _, v := range vectors {
		f.Add(Append(nil, 7, v.message))
	}
	f.Fuzz(func(t *testing.T, batch []byte) {
		id, m, rest, err := Cut(batch)
		if err == nil && !bytes.Equal(append(Append(nil, id, m), rest...), batch) {
			t.Errorf("%x was read as %+v", batch, m)
		}
	})
}
