package image

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/testkit/fsxtest"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
)

var update = flag.Bool("update", false, "write testdata/format/image again")

const vectors = "../../../testdata/format/image/"

// contents describes everything on a disk, by path.
func contents(t testing.TB, d fsx.Disk) map[string]string {
	all := map[string]string{}
	walk(t, d, ".", func(name string, info fsx.Info, data []byte) {
		if all[name] = "folder"; !info.Dir {
			all[name] = fmt.Sprintf("%d bytes, sha256 %x", len(data), sha256.Sum256(data))
		}
		if info.Private {
			all[name] += ", private"
		}
	})
	return all
}

// sample returns a closed image whose journal has every kind of record.
func sample(t testing.TB) (*simdevice.Device, map[string]string) {
	d, dev := fresh(t, MinSize)
	must(t, d.Mkdir("keys", true))
	key, err := d.Open("keys/k", fsx.CreatePrivate)
	must(t, err)
	write(t, key, "secret\n", 0)
	fsxtest.Put(t, d, "gone", "removed\n")
	must(t, d.Close())
	d = open(t, dev)
	f := create(t, d, "new")
	write(t, f, "first\n", 0)
	must(t, f.Sync())
	write(t, f, "after a hole\n", 2*blockSize)
	must(t, d.Rename("new", "log"))
	must(t, d.Link("log", "keys/link"))
	must(t, d.Remove("gone"))
	want := contents(t, d)
	must(t, d.Close())
	return dev, want
}

// vector is an image as the blocks that are not blank, without their trailing zeros.
type vector struct {
	Size     int64             `json:"size"`
	Blocks   map[int64]string  `json:"blocks"`
	Contents map[string]string `json:"contents,omitempty"`
}

func encodeVector(t *testing.T, dev Device, files map[string]string) []byte {
	v := vector{dev.Size(), map[int64]string{}, files}
	block := make([]byte, blockSize)
	for i := range v.Size / blockSize {
		_, err := dev.ReadAt(block, i*blockSize)
		must(t, err)
		if used := bytes.TrimRight(block, "\x00"); len(used) > 0 {
			v.Blocks[i] = hex.EncodeToString(used)
		}
	}
	text, err := json.MarshalIndent(v, "", "  ")
	must(t, err)
	return append(text, '\n')
}

func openVector(t *testing.T, text []byte) (*Disk, vector, error) {
	var v vector
	must(t, json.Unmarshal(text, &v))
	dev := simdevice.New(v.Size)
	for i, block := range v.Blocks {
		b, err := hex.DecodeString(block)
		must(t, err)
		overwrite(t, dev, b, i*blockSize)
	}
	d, err := Open(dev, Options{})
	return d, v, err
}

func overwrite(t testing.TB, dev Device, b []byte, off int64) {
	_, err := dev.WriteAt(b, off)
	must(t, err)
}

func flip(t testing.TB, dev Device, off int64) {
	b := make([]byte, 1)
	_, err := dev.ReadAt(b, off)
	must(t, err)
	overwrite(t, dev, []byte{b[0] ^ 1<<(off%8)}, off)
}

func TestGoldenVectors(t *testing.T) {
	dev, files := sample(t)
	written := encodeVector(t, dev, files)
	if *update {
		must(t, os.WriteFile(vectors+"image.json", written, 0o644))
		next, b := simdevice.New(MinSize), superblock{geometry{blocks: 256, areaBlocks: 20}, 1}.encode()
		b[len(magic)+3]++
		sum := sha256.Sum256(b[:superblockSize-sha256.Size])
		overwrite(t, next, append(b[:superblockSize-sha256.Size], sum[:]...), 0)
		must(t, os.WriteFile(vectors+"image-version-2.json", encodeVector(t, next, nil), 0o644))
	}
	golden, err := os.ReadFile(vectors + "image.json")
	must(t, err)
	if !bytes.Equal(written, golden) {
		t.Errorf("the image differs from the golden vector:\n%s", written)
	}
	d, v, err := openVector(t, golden)
	must(t, err)
	if got := contents(t, d); len(got) != 4 || !maps.Equal(got, v.Contents) {
		t.Errorf("the golden image holds %v, want %v", got, v.Contents)
	}
	next, err := os.ReadFile(vectors + "image-version-2.json")
	must(t, err)
	_, _, err = openVector(t, next)
	wantError(t, err, ErrVersion)
}

// After Close, a flipped bit in a superblock or the journal is either harmless or reported.
func TestDamageIsNeverARollback(t *testing.T) {
	dev, want := sample(t)
	flips, refused := 0, 0
	for block := range open(t, dev.Cut(simdevice.KeepAll)).journal.firstDataBlock() {
		for off := block * blockSize; off < block*blockSize+256; off += int64(tally.Cases(7, 1, 1)) {
			flips++
			bad := dev.Cut(simdevice.KeepAll)
			flip(t, bad, off)
			d, err := Open(bad, Options{})
			if err != nil {
				wantError(t, err, ErrDamaged)
				if refused++; block < 2 || bad.Syncs() > 0 {
					t.Fatalf("a flip at offset %d: %v, after %d syncs", off, err, bad.Syncs())
				}
			} else if got := contents(t, d); !maps.Equal(got, want) {
				t.Fatalf("after a flip at offset %d the image holds %v, want %v", off, got, want)
			}
		}
	}
	if refused == 0 {
		t.Error("no flip was reported")
	}
	tally.Add(t, tally.Flips, flips)
}

// shortened is a device that lost its end.
type shortened struct{ Device }

func (s shortened) Size() int64 { return s.Device.Size() - blockSize }

func TestOpenRefuses(t *testing.T) {
	good, _ := sample(t)
	both, mixed := good.Cut(simdevice.KeepAll), good.Cut(simdevice.KeepAll)
	flip(t, both, 20)
	flip(t, both, blockSize+20)
	overwrite(t, mixed, superblock{geometry{blocks: 256, areaBlocks: 20}, 1}.encode(), 0)
	for _, c := range []struct {
		dev  Device
		want error
		text string
	}{
		{simdevice.New(0), ErrNotImage, "0 bytes"},
		{simdevice.New(MinSize), ErrNotImage, "not a Graven image"},
		{both, ErrDamaged, "neither superblock"},
		{mixed, ErrDamaged, "different images"},
		{shortened{good}, ErrDamaged, "was formatted with 1048576"},
	} {
		if _, err := Open(c.dev, Options{}); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.text) {
			t.Errorf("error %v, want %q", err, c.text)
		}
	}
}

func TestFormat(t *testing.T) {
	wantError(t, Format(simdevice.New(MinSize), false), nil)
	if Format(simdevice.New(MinSize-1), true) == nil {
		t.Error("a device below the minimum size was formatted")
	}
	foreign := simdevice.New(MinSize + 1)
	flip(t, foreign, MinSize)
	wantError(t, Format(foreign, false), ErrNotBlank)

	dev, old := sample(t)
	wantError(t, Format(dev, false), ErrNotBlank)
	dev.Watch(func(simdevice.Op) error {
		for seed := range uint64(8) {
			d, err := Open(dev.Cut(seed), Options{})
			if err != nil {
				continue
			}
			if got := contents(t, d); len(got) > 0 && !maps.Equal(got, old) {
				t.Errorf("a power cut during Format left %v", got)
			}
		}
		return nil
	})
	must(t, Format(dev, true))
	if got := contents(t, open(t, dev.Cut(simdevice.LoseAll))); len(got) > 0 {
		t.Errorf("the formatted image holds %v", got)
	}
}

// withRecords returns an image whose journal has these records under valid checksums.
func withRecords(t testing.TB, records []byte) *simdevice.Device {
	d, dev := fresh(t, MinSize)
	must(t, d.journal.append(records))
	return dev
}

func impossibleRecords() map[string][]byte {
	file := func(size int64, x ...extent) *node { return &node{id: 2, size: size, extents: x} }
	in := func(n *node, names ...string) []byte {
		root := newFolder(rootID)
		for _, name := range names {
			root.children[name] = n
		}
		return encodeTree(root)
	}
	loop := newFolder(rootID)
	loop.children["self"] = loop
	return map[string][]byte{
		"unknown record kind":   {9},
		"cut short":             in(file(0), "f")[:30],
		"invalid name":          in(file(0), ".."),
		"unknown node":          appendName(nil, &node{id: rootID, children: map[string]*node{"f": file(0)}}, "f"),
		"not a folder":          appendName(nil, newFolder(7), "f"),
		"more than one name":    appendName(nil, loop, "self"),
		"beyond its length":     in(file(0, extent{0, run{50, 1}, true}), "f"),
		"misplaced":             in(file(9000, extent{1, run{50, 1}, true}, extent{0, run{60, 1}, true}), "f"),
		"block 3 is used":       in(file(1, extent{0, run{3, 1}, true}), "f"),
		"block 50 is used":      in(file(9000, extent{0, run{50, 1}, true}, extent{1, run{50, 1}, true}), "f"),
		"extends to block 257":  in(file(1, extent{0, run{256, 1}, true}), "f"),
		"cannot have flags 0x0": appendNode(nil, &node{id: rootID}, 0),
	}
}

func TestImpossibleRecords(t *testing.T) {
	for text, records := range impossibleRecords() {
		if _, err := Open(withRecords(t, records), Options{}); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), text) {
			t.Errorf("error %v, want %q", err, text)
		}
	}
}

// FuzzOpen puts arbitrary records under valid checksums, and arbitrary bytes anywhere.
// An image that opens must be usable, and must open again.
func FuzzOpen(f *testing.F) {
	dev, _ := sample(f)
	f.Add(encodeTree(open(f, dev).root), []byte{}, uint32(0))
	f.Add([]byte{}, bytes.Repeat([]byte{0xff}, batchHeaderSize), uint32(2*blockSize))
	for _, records := range slices.Collect(maps.Values(impossibleRecords())) {
		f.Add(records, []byte(magic), uint32(blockSize))
	}
	f.Fuzz(func(t *testing.T, records, patch []byte, off uint32) {
		if len(records) > 4*blockSize || len(patch) > blockSize {
			return
		}
		dev := withRecords(t, records)
		overwrite(t, dev, patch, int64(off%(MinSize-blockSize)))
		d, err := Open(dev, Options{})
		if err != nil {
			if !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrNotImage) && !errors.Is(err, ErrVersion) {
				t.Fatal(err)
			}
			return
		}
		list, err := d.ReadDir(".")
		must(t, err)
		for _, e := range list {
			if file, err := d.Open(e.Name, fsx.ReadWrite); err == nil {
				must(t, file.Truncate(10))
				readAll(t, file)
			}
		}
		must(t, d.Close())
		if before := encodeTree(d.root); !bytes.Equal(before, encodeTree(open(t, dev).root)) {
			t.Fatal("the image changed when it was opened again")
		}
	})
}
