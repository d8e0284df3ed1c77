package state

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestPageCodec takes every page, every cut of it and every flipped bit.
func TestPageCodec(t *testing.T) {
	tally.FromCI(t)
	all := pagesOf(t)
	accepted := 0
	for i, data := range all {
		p, err := parsePage(data)
		if err != nil || !bytes.Equal(again(p), data) {
			t.Fatalf("page %d: %v", i, err)
		}
		if i%17 != 0 {
			continue
		}
		for n := range data {
			if _, err := parsePage(data[:n]); err == nil {
				t.Fatalf("page %d: %d of %d bytes are accepted", i, n, len(data))
			}
		}
		if _, err := parsePage(append(bytes.Clone(data), 0)); err == nil {
			t.Fatalf("page %d: a byte more is accepted", i)
		}
		for bit := range 8 * len(data) {
			bad := bytes.Clone(data)
			bad[bit/8] ^= 1 << (bit % 8)
			if p, err := parsePage(bad); err == nil {
				accepted++
				if !bytes.Equal(again(p), bad) {
					t.Fatalf("page %d, bit %d: encodes to something else", i, bit)
				}
			}
		}
	}
	if accepted == 0 {
		t.Error("no flipped bit was accepted: hashes are not checked here")
	}
	if _, err := parsePage(make([]byte, MaxPage+1)); !errors.Is(err, ErrSyntax) {
		t.Errorf("a page of %d bytes: %v", MaxPage+1, err)
	}
}

// TestPageBytes holds the encoding of small pages against text written by hand.
func TestPageBytes(t *testing.T) {
	leaf := func(key string, seq, n, created uint64, live bool) Leaf {
		l := Leaf{Key: []byte(key), Seq: seq, N: n, Created: created, Live: live}
		for i := range l.Digest {
			l.Digest[i] = 0xDD
		}
		return l
	}
	digest := strings.Repeat("dd", 32)
	ka, kab, kb := leaf("ka", 300, 2, 7, false), leaf("kab", 2, 1, 2, true), leaf("kb", 3, 1, 3, true)
	for name, c := range map[string]struct {
		leaves []Leaf
		want   string
	}{
		"a leaf": {[]Leaf{leaf("ka", 5, 1, 5, true)}, "02 00  02 6b61 00 " + digest + " 05 03"},
		"a pair": {
			[]Leaf{ka, kab},
			"02 01  02 6b61 00 01 62 " + digest + " ac02 04 a502 " + digest + " 02 03",
		},
		"three leaves": {
			[]Leaf{ka, kab, kb},
			"02 02 01  01 6b 01 61 02 6162 01 62" + digest + " ac02 04 a502" + digest + " 02 03" + digest + " 03 03",
		},
	} {
		var got string
		_, _, err := put(t, Map{}, c.leaves...).Write(writerFunc(func(p []byte) (Ref, error) {
			got = hex.EncodeToString(p)
			return Ref{}, nil
		}), Again{From: NoFile})
		if want := strings.ReplaceAll(c.want, " ", ""); err != nil || got != want {
			t.Errorf("%s: %v\ngot    %s\nwanted %s", name, err, got, want)
		}
	}
}

func FuzzPage(f *testing.F) {
	for i, p := range pagesOf(f) {
		if i%9 == 0 {
			f.Add(p)
		}
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := parsePage(data)
		if err != nil {
			if !errors.Is(err, ErrSyntax) && !errors.Is(err, ErrLeaf) {
				t.Fatalf("an error of no kind: %v", err)
			}
			return
		}
		if got := again(p); !bytes.Equal(got, data) {
			t.Fatalf("%x parses, and encodes to %x", data, got)
		}
	})
}

// TestFlippedBitsInPages: who reads past a page that is not the one that was written
// hears of it, whatever its checksum says.
func TestFlippedBitsInPages(t *testing.T) {
	tally.FromCI(t)
	keys := keysOf("random", 60)
	files := &shelf{}
	good := slices.Collect(leavesIn(t, files.write(t, fill(t, keys, 20), 0, nil)))
	text := files.files[0]
	root, _, err := fill(t, keys, 20).Write((&shelf{}).fresh(), Again{From: NoFile})
	if err != nil {
		t.Fatal(err)
	}
	refused := 0
	for bit := range len(text) * 8 {
		bad := bytes.Clone(text)
		bad[bit/8] ^= 1 << (bit % 8)
		m, err := Open(root, &shelf{files: [][]byte{bad}}, nil)
		if err != nil {
			t.Fatal(err)
		}
		var got []Leaf
		for l, e := range m.Ascend(nil) {
			if err = e; err == nil {
				got = append(got, l)
			}
		}
		if err != nil {
			refused++
		} else if !slices.EqualFunc(got, good, equal) {
			t.Fatalf("bit %d of %d: other leaves, and no error", bit, len(text)*8)
		}
	}
	t.Logf("%d of %d flipped bits were refused", refused, len(text)*8)
	if refused < len(text)*8*9/10 { // the rest says how old and how large what lies below is
		t.Errorf("only %d of %d flipped bits were refused", refused, len(text)*8)
	}
}

// TestForeignPage: a page that its parent does not know is refused.
func TestForeignPage(t *testing.T) {
	keys := keysOf("random", 300)
	files := &shelf{}
	m := files.write(t, fill(t, keys, 100), 0, NewCache(0))
	other := files.write(t, fill(t, keys[:299], 100), 0, NewCache(0))
	exchanged := *m.v
	exchanged.roots = slices.Clone(exchanged.roots)
	own, at := m.v.roots[0].tree.side(), m.v.roots[0].tree.place()
	exchanged.roots[0].tree = filed(own, other.v.roots[0].tree.place())
	if _, _, err := (Map{&exchanged}).Get(keys[0]); !errors.Is(err, ErrPage) {
		t.Errorf("a page of another tree: %v", err)
	}
	files.files[0][0]++
	m.v.pages.cache = NewCache(0)
	at.Off = 0
	m.v.roots[0].tree = filed(own, at)
	if _, _, err := m.Get(keys[0]); !errors.Is(err, ErrPage) || !errors.Is(err, ErrSyntax) || !strings.Contains(err.Error(), "unknown") {
		t.Errorf("a page of another version: %v", err)
	}
}

// TestVerifyPagesSeesDamage flips bits of every kind in pages, past the checksum.
func TestVerifyPagesSeesDamage(t *testing.T) {
	tally.FromCI(t)
	keys := keysOf("random", 600)
	files := &shelf{}
	m := files.write(t, fill(t, keys, 100), 0, NewCache(0))
	verify(t, m)
	for at := range files.files[0] {
		if at%23 != 0 {
			continue
		}
		files.files[0][at] ^= 1 << (at % 8)
		seen := false
		if err := m.VerifyPages(context.Background(), func(Ref, error) { seen = true }); err != nil || !seen {
			t.Fatalf("bit flipped at %d: not seen, %v", at, err)
		}
		files.files[0][at] ^= 1 << (at % 8)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := m.VerifyPages(ctx, func(Ref, error) {}); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
}

func TestOpenRefuses(t *testing.T) {
	files := (&shelf{}).fresh()
	m := put(t, fill(t, keysOf("sorted", 100), 10), version1([]byte("zz"), 1))
	good, _, err := m.Write(files, Again{From: NoFile})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(good, files, nil); err != nil {
		t.Fatal(err)
	}
	for name, hurt := range map[string]func(*Root){
		"root":    func(r *Root) { r.Root[0] ^= 1 },
		"hash":    func(r *Root) { r.Spaces[0].Hash[3] ^= 1 },
		"live":    func(r *Root) { r.Spaces[0].Live++ },
		"height":  func(r *Root) { r.Spaces[0].Height++ },
		"high":    func(r *Root) { r.Spaces[0].Height = MaxHeight + 1 },
		"many":    func(r *Root) { r.Spaces[0].Live = 1 << 56; r.Spaces[0].Height = 60 },
		"missing": func(r *Root) { r.Spaces = r.Spaces[1:] },
		"order":   func(r *Root) { slices.Reverse(r.Spaces) },
		"twice":   func(r *Root) { r.Spaces[1] = r.Spaces[0] },
		"length":  func(r *Root) { r.Spaces[0].Len = 0 },
		"longer":  func(r *Root) { r.Spaces[0].Len, r.Spaces[0].Bytes = MaxPage+1, MaxPage+1 },
		"oldest":  func(r *Root) { r.Spaces[0].Oldest = 2 },
		"bytes":   func(r *Root) { r.Spaces[0].Bytes = 3 },
	} {
		bad := good
		bad.Spaces = slices.Clone(good.Spaces)
		hurt(&bad)
		if _, err := Open(bad, files, nil); !errors.Is(err, ErrPage) {
			t.Errorf("%s: %v", name, err)
		}
	}
	empty, err := Open(Root{Root: Map{}.Root()}, files, nil)
	if err != nil || empty.Source() != Source(files) || (Map{}).Source() != nil {
		t.Errorf("the empty map on pages: %v", err)
	}
	if next := put(t, empty, version1([]byte("ka"), 1)); next.Source() != Source(files) || next.Len() != 1 {
		t.Error("a map made from the empty one lost its source")
	}
}

// pagesOf returns the pages of some maps.
func pagesOf(t testing.TB) (pages [][]byte) {
	w := writerFunc(func(p []byte) (Ref, error) {
		pages = append(pages, bytes.Clone(p))
		return Ref{File: uint32(len(pages)), Off: uint64(len(pages) * 1000), Len: uint32(len(p))}, nil
	})
	for _, kind := range []string{"sorted", "random"} {
		m := fill(t, keysOf(kind, 700), 50)
		l := version1(keysOf(kind, 700)[3], 9000)
		l.N, l.Created, l.Live = 3, 4, false
		if _, _, err := put(t, m, l, version1([]byte("za"), 1), version1([]byte("zab"), 2), version1([]byte("y\xff"), 3)).Write(w, Again{From: NoFile}); err != nil {
			t.Fatalf("%v", err)
		}
	}
	return pages
}

func parsePage(data []byte) (*page, error) { return new(builder).parse(data, nil) }

// again encodes a parsed page, with its links as they are.
func again(p *page) []byte {
	var t pageText
	t.begin(p.root().height)
	var add func(c child)
	add = func(c child) {
		if c.isLink() {
			t.below(&c, c.place())
		} else if c.height < bandHeights {
			sure(0, new(mapWriter).part(&t, c))
		} else {
			left, right, route := c.split()
			t.lean(left.height, right.height)
			add(left)
			t.words = append(t.words, route)
			add(right)
		}
	}
	add(p.root())
	return t.finish()
}
