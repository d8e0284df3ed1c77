package graven

import (
	"io"

	"graven/internal/fsx"
)

// meter reports the progress of a long operation in bytes of the data that it covers. Data that is
// read in several passes counts once: each pass gets a share of it. So the total is known before the
// work begins, done never decreases, and done equals the total at the end.
type meter struct {
	tell        func(done, total int64) // may be nil
	done, total int64
}

// reach reports that done bytes are finished.
func (m *meter) reach(done int64) {
	m.done = max(m.done, min(done, m.total))
	if m.tell != nil {
		m.tell(m.done, m.total)
	}
}

// finish reports that everything is finished.
func (m *meter) finish() { m.reach(m.total) }

// pass begins a step that counts for share bytes of the total and reads work bytes.
func (m *meter) pass(share, work int64) *meterPass {
	return &meterPass{meter: m, from: m.done, share: share, work: work}
}

// meterPass is one step of a [meter]. The methods of a nil pass do nothing.
type meterPass struct {
	meter                   *meter
	from, share, work, read int64
}

// add reports that n more bytes were read.
func (p *meterPass) add(n int64) {
	if p == nil || p.work <= 0 {
		return
	}
	p.read = min(p.read+n, p.work)
	p.meter.reach(p.from + int64(float64(p.share)*float64(p.read)/float64(p.work)))
}

// end reports that the step is finished, even if it read less than expected.
func (p *meterPass) end() {
	if p != nil {
		p.meter.reach(p.from + p.share)
	}
}

// Write counts bytes as read.
func (p *meterPass) Write(b []byte) (int, error) {
	p.add(int64(len(b)))
	return len(b), nil
}

// meteredFile counts what is read from a file.
type meteredFile struct {
	io.ReaderAt
	pass *meterPass
}

func (f meteredFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.ReaderAt.ReadAt(b, offset)
	f.pass.add(int64(n))
	return n, err
}

// sizeBelow is the length of all files below a folder. What cannot be read counts as empty.
func sizeBelow(dir fsx.Dir, folder string) (n int64) {
	entries, _ := dir.ReadDir(folder)
	for _, e := range entries {
		if e.Dir {
			n += sizeBelow(dir, folder+"/"+e.Name)
		} else if info, err := dir.Stat(folder + "/" + e.Name); err == nil {
			n += info.Size
		}
	}
	return n
}
