package mesh

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"testing"
)

var someOrigin = origin{cluster: [16]byte{1, 2, 3}, node: 7, protocol: 1}

// stream is frames as they travel.
func stream(frames ...[]byte) (b []byte) {
	for _, f := range frames {
		h := someOrigin.header(len(f))
		b = append(append(b, h[:]...), f...)
	}
	return b
}

// FuzzFrames reads any bytes. What is read must be what stands there, and a stream that is
// refused must not have cost more than a little above its own size.
func FuzzFrames(f *testing.F) {
	f.Add([]byte(nil))
	f.Add(stream([]byte("one"), nil, []byte("three")))
	f.Add(stream(make([]byte, 1000))[:500])
	claim := someOrigin.header(MaxFrame)
	f.Add(claim[:])
	f.Add(bytes.Repeat([]byte{0xff}, 40))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := frameReader{r: bytes.NewReader(b), origin: someOrigin}
		var again []byte
		for {
			frame, err := r.next()
			if cap(r.room) > 2*len(b)+2*firstRoom {
				t.Fatalf("%d bytes are reserved for a stream of %d", cap(r.room), len(b))
			}
			if err == nil {
				again = append(again, stream(frame)...)
				continue
			}
			if errors.Is(err, io.EOF) != bytes.Equal(again, b) || !bytes.HasPrefix(b, again) {
				t.Fatalf("%x was read as %x, then %v", b, again, err)
			}
			return
		}
	})
}

// TestClaims has a peer claim the largest frame and send little of it.
func TestClaims(t *testing.T) {
	claim := someOrigin.header(MaxFrame)
	for _, size := range []int{0, 1000, 3 << 20} {
		b := append(claim[:], make([]byte, size)...)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		r := frameReader{r: bytes.NewReader(b), origin: someOrigin}
		if _, err := r.next(); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("%d bytes of a frame: %v", size, err)
		}
		runtime.ReadMemStats(&after)
		if cost := after.TotalAlloc - before.TotalAlloc; cost > uint64(5*size+4*firstRoom) {
			t.Errorf("%d bytes of a frame cost %d bytes of memory", size, cost)
		}
	}
}

func TestChoose(t *testing.T) {
	for _, c := range []struct {
		ours, theirs span
		chosen       uint16 // 0: none
	}{
		{span{1, 1}, span{1, 1}, 1},
		{span{1, 2}, span{1, 1}, 1},
		{span{1, 4}, span{2, 3}, 3},
		{span{1, 2}, span{2, 9}, 2},
		{span{1, 2}, span{3, 4}, 0},
	} {
		for _, pair := range [][2]span{{c.ours, c.theirs}, {c.theirs, c.ours}} {
			if got, err := pair[0].choose(pair[1]); got != c.chosen || (err == nil) != (got > 0) {
				t.Errorf("%s and %s choose %d, %v; wanted %d", pair[0], pair[1], got, err, c.chosen)
			}
		}
		if got, err := parseSpan(c.ours.String()); err != nil || got != c.ours {
			t.Errorf("%s was read as %s, %v", c.ours, got, err)
		}
	}
	for _, text := range []string{"", "1", "2-1", "1-2-3", "01-2", "1-70000", "-1-2", " 1-2"} {
		if s, err := parseSpan(text); err == nil {
			t.Errorf("%q was read as %s", text, s)
		}
	}
}

// TestOutbox holds the bounds of a queue, and that a pump that was closed takes nothing from
// the next one.
func TestOutbox(t *testing.T) {
	b := newOutbox(3, 10)
	for _, size := range []int{100, 1} { // alone it may be too large; then it is full
		b.put(make([]byte, size))
	}
	if len(b.frames) != 1 || b.dropped != 1 {
		t.Fatalf("%d wait, %d were dropped", len(b.frames), b.dropped)
	}
	b.empty()
	for range 5 {
		b.put([]byte("x"))
	}
	if len(b.frames) != 3 || b.bytes != 3 || b.dropped != 4 {
		t.Fatalf("%d wait with %d bytes, %d were dropped", len(b.frames), b.bytes, b.dropped)
	}
	first := b.open(someOrigin)
	part := make([]byte, headerSize+1+5)
	if n, err := first.Read(part); n != len(part) || err != nil || !bytes.Equal(part, stream([]byte("x"), []byte("x"))[:len(part)]) {
		t.Fatalf("read %x, %v", part[:n], err)
	}
	first.Close()
	if b.bytes != 0 || len(b.frames) != 0 || b.dropped != 5 {
		t.Fatalf("behind a closed pump %d wait with %d bytes, %d were dropped", len(b.frames), b.bytes, b.dropped)
	}
	second := b.open(someOrigin)
	b.put([]byte("new"))
	first.Close()
	if rest, err := io.ReadAll(first); err != nil || len(rest) != headerSize+1-5 {
		t.Fatalf("the closed pump had %d bytes left, %v", len(rest), err)
	}
	all := make([]byte, 100)
	if n, err := second.Read(all); err != nil || !bytes.Equal(all[:n], stream([]byte("new"))) {
		t.Fatalf("the second pump reads %x, %v", all[:n], err)
	}
}
