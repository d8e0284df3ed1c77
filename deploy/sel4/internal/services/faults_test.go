package services

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/format/merkle"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
)

// promises is what an appliance has told the outside.
type promises struct {
	vkey    string
	written []wire.Op
	roots   map[uint64]merkle.Hash // of the signed checkpoints, by size
}

// watch records each signature that leaves the signer, and expects one root for each size.
func (p *promises) watch(m *machine) {
	m.observe = func(_ Peer, call Message, result int64) {
		if call.Label != LabelSign {
			return
		}
		if _, err := decode(call.Out[:max(result, 0)]); err != nil {
			return
		}
		head := must(decode(call.In)).(*wire.Sign).Head
		if root, signed := p.roots[head.Size]; signed && root != head.Root {
			m.t.Errorf("size %d was signed with the roots %v and %v", head.Size, root, head.Root)
		}
		p.roots[head.Size] = head.Root
	}
}

// work boots a new machine, commits and stops the engine. It ends at the first error.
func (p *promises) work(m *machine) error {
	p.roots = map[uint64]merkle.Hash{}
	p.watch(m)
	e, err := m.boot().start()
	if e != nil {
		defer e.kill()
	}
	if err != nil {
		return err
	}
	for _, size := range []int{10, 70 << 10, 10} {
		op := newPut(size)
		if err := e.put(op); err != nil {
			return err
		}
		m.thread.Lock()
		p.written = append(p.written, op)
		m.thread.Unlock()
	}
	return e.stop()
}

// check expects that a new run keeps the promises and accepts a write.
func (p *promises) check(m *machine) {
	p.watch(m)
	e := m.run()
	defer e.kill()
	if p.vkey != "" && m.vkey() != p.vkey {
		m.t.Errorf("the key %s has become %s", p.vkey, m.vkey())
	}
	e.expect(p.written)
	p.vkey, p.written = m.vkey(), append(p.written, e.write(10)...)
}

// beforeEachOperation calls f before each write and flush of either disk.
func (m *machine) beforeEachOperation(f func(simdevice.Op) error) {
	m.store.Watch(f)
	m.keys.Watch(f)
}

// With -short, every third cut is tried.
func TestPowerCutAtEveryOperation(t *testing.T) {
	type cut struct {
		promises
		store, keys *simdevice.Device
	}
	var cuts []cut
	var p promises
	m, each := newMachine(t), tally.RareCases(1, 1, 10, 40)
	record := func(simdevice.Op) error {
		for range each {
			n := uint64(len(cuts))
			seeds := [][2]uint64{
				{simdevice.LoseAll, simdevice.LoseAll},
				{simdevice.LoseAll, simdevice.KeepAll},
				{n, n},
				{simdevice.KeepAll, simdevice.LoseAll},
				{n, n},
			}[n%5]
			cuts = append(cuts, cut{promises{m.vkey(), slices.Clone(p.written), maps.Clone(p.roots)}, m.store.Cut(seeds[0]), m.keys.Cut(seeds[1])})
		}
		return nil
	}
	m.beforeEachOperation(record)
	must(0, p.work(m))
	must(0, record(simdevice.Op{}))
	for i := len(cuts) - 1; i >= 0; i -= tally.Cases(3, 1, 1) {
		c := cuts[i]
		cuts[i] = cut{} // frees the disks
		passed := t.Run(fmt.Sprint(i), func(t *testing.T) {
			next := boot(t, c.store, c.keys)
			for size := range c.roots {
				if last := next.signer.signer.Last(); last.Size < size {
					t.Errorf("the signer has signed size %d, but remembers %d", size, last.Size)
				}
			}
			c.check(next)
		})
		if !passed {
			return
		}
	}
}

func TestNextRunRecoversFromADeviceFailure(t *testing.T) {
	step := tally.RareCases(17, 17, 1, 1)
	for first, reached := tally.Offset(step), true; reached && !t.Failed(); first += step {
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			m, done := newMachine(t), 0
			m.beforeEachOperation(func(simdevice.Op) error {
				done++
				if done > first {
					return errors.New("the device has failed")
				}
				return nil
			})
			var p promises
			err := p.work(m)
			reached = done > first
			if !reached && err != nil {
				t.Fatal(err)
			}
			m.beforeEachOperation(nil)
			p.check(m)
			p.check(m.afterCut())
		})
	}
}

func enlarged(d *simdevice.Device, size int64) *simdevice.Device {
	larger, piece, zeros := simdevice.New(size), make([]byte, Window), make([]byte, Window)
	for off := int64(0); off < d.Size(); off += Window {
		must(d.ReadAt(piece, off))
		if !bytes.Equal(piece, zeros) {
			must(larger.WriteAt(piece, off))
		}
	}
	return clone(larger)
}

func TestFullDiskLosesNothingAndCanBeEnlarged(t *testing.T) {
	const diskBytes, valueBytes = 4 << 20, 300 << 10
	m := boot(t, formatted(diskBytes), formatted(keyBytes))
	e := m.run()
	written := e.write(10)
	var err error
	for range diskBytes / valueBytes {
		op := newPut(valueBytes)
		if err = e.put(op); err != nil {
			break
		}
		written = append(written, op)
	}
	if !errors.Is(err, base.ErrFull) {
		t.Fatalf("after %d values: got %v, expected a full disk", len(written), err)
	}
	e.expect(written[len(written)-1:])
	full := m.afterCut()
	full.run().expect(written[len(written)-1:])

	m = boot(t, enlarged(clone(full.store), storeBytes), clone(full.keys))
	e = m.run()
	e.expect(append(written, e.write(valueBytes)...))
	must(0, e.stop())
	m.checkExport()
}

func TestFailureOfTheKeyDiskAlone(t *testing.T) {
	m := newMachine(t).boot()
	e := m.run()
	written := e.write(10)
	m.keys.Watch(func(simdevice.Op) error { return errors.New("the device has failed") })
	// The server starts a new run after this error.
	if err := e.put(newPut(10)); !errors.Is(err, base.ErrPoisoned) {
		t.Errorf("got %#v, expected a poisoned vault", err)
	}
	m.keys.Watch(nil)
	e.kill()
	e = m.run()
	e.expect(append(written, e.write(10)...))
}
