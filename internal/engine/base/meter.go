package base

// Meter reports the progress of a long operation in bytes of the data that it covers. Data that is
// read in several passes counts once: each pass gets a share of it. So the total is known before the
// work begins, done never decreases, and done equals the total at the end.
type Meter struct {
	Tell        func(done, total int64) // may be nil
	Done, Total int64
}

// Reach reports that done bytes are finished.
func (m *Meter) Reach(done int64) {
	m.Done = max(m.Done, min(done, m.Total))
	if m.Tell != nil {
		m.Tell(m.Done, m.Total)
	}
}

// Finish reports that everything is finished.
func (m *Meter) Finish() { m.Reach(m.Total) }

// Pass begins a step that counts for share bytes of the total and reads work bytes.
func (m *Meter) Pass(share, work int64) *MeterPass {
	return &MeterPass{meter: m, from: m.Done, share: share, work: work}
}

// MeterPass is one step of a [Meter]. The methods of a nil pass do nothing.
type MeterPass struct {
	meter                   *Meter
	from, share, work, read int64
}

// Add reports that n more bytes were read.
func (p *MeterPass) Add(n int64) {
	if p == nil || p.work <= 0 {
		return
	}
	p.read = min(p.read+n, p.work)
	p.meter.Reach(p.from + int64(float64(p.share)*float64(p.read)/float64(p.work)))
}

// End reports that the step is finished, even if it read less than expected.
func (p *MeterPass) End() {
	if p != nil {
		p.meter.Reach(p.from + p.share)
	}
}

// Write counts bytes as read.
func (p *MeterPass) Write(b []byte) (int, error) {
	p.Add(int64(len(b)))
	return len(b), nil
}
