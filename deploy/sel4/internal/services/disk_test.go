package services

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"graven/internal/envelope/port"
	"graven/internal/testkit/simdevice"
)

func TestDeviceBehavesLikeASlice(t *testing.T) {
	const size = 3 * Window
	raw, model, all := simdevice.New(size), make([]byte, size), make([]byte, size)
	d := &device{size: size, call: func(m Message) int64 { return drive(t, raw, m) }}
	source := rand.NewChaCha8([32]byte{})
	r := rand.New(source)
	position := func() int {
		near := pick(r, r.IntN(size), r.IntN(4)*sector, r.IntN(4)*Window)
		return min(max(near+r.IntN(3)-1, 0), size)
	}
	for range 500 {
		off := position()
		part := model[off:min(off+position(), size)]
		p, move := make([]byte, len(part)), d.ReadAt
		if r.IntN(2) == 0 {
			must(source.Read(part))
			p, move = bytes.Clone(part), d.WriteAt
		}
		n := must(move(p, int64(off)))
		must(0, d.Sync())
		must(raw.Cut(simdevice.LoseAll).ReadAt(all, 0))
		if n != len(p) || !bytes.Equal(p, part) || !bytes.Equal(all, model) {
			t.Fatalf("the device differs after moving %d of %d bytes at offset %d", n, len(p), off)
		}
	}
}

func TestPartialSectorIsNotWrittenAfterAFailedRead(t *testing.T) {
	for _, result := range []int64{int64(port.ErrIO), 0, sector - 1, sector + 1} {
		d := &device{size: sector, call: func(m Message) int64 {
			if m.Label != LabelDiskRead {
				t.Errorf("after the result %d, the driver got the label %d", result, m.Label)
			}
			return result
		}}
		if n, err := d.WriteAt([]byte{1}, 1); n != 0 || !errors.Is(err, port.ErrIO) || !d.failed {
			t.Errorf("the result %d gave %d bytes and %v", result, n, err)
		}
	}
}
