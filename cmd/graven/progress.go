package main

import (
	"fmt"
	"io"
	"time"
)

// progress tells how far a long command is, on standard error: on a terminal
// often and in place, elsewhere every few seconds on a line of its own.
type progress struct {
	w     io.Writer
	what  string
	term  bool
	start time.Time
	shown time.Time
	line  bool // a line stands on the terminal that must be cleared
}

func (a *app) newProgress(what string) *progress {
	now := time.Now()
	a.bar = &progress{w: a.err, what: what, term: isTerminal(a.err), start: now, shown: now}
	return a.bar
}

// show tells items and bytes done so far, of total bytes.
func (p *progress) show(items int, done, total int64) {
	every := 5 * time.Second
	if p.term {
		every = 200 * time.Millisecond
	}
	now := time.Now()
	if now.Sub(p.shown) < every {
		return
	}
	p.shown = now
	text := p.text(items, done, total, now.Sub(p.start))
	if !p.term {
		fmt.Fprintln(p.w, text)
		return
	}
	fmt.Fprintf(p.w, "\r\x1b[K%s", text)
	p.line = true
}

// text is one line: what, how much, the rate, and the time that is left at it.
func (p *progress) text(items int, done, total int64, spent time.Duration) string {
	text := p.what
	if items > 0 {
		text += " " + countOf(items, "file") + ","
	}
	rate := float64(done) / spent.Seconds()
	text += " " + formatBytes(done)
	if total >= done { // else it is not known
		text += " of " + formatBytes(total)
	}
	text += fmt.Sprintf(", %s/s", formatBytes(int64(rate)))
	if done > 0 && total > done {
		left := time.Duration(float64(total-done) / rate * float64(time.Second))
		text += fmt.Sprintf(", %v left", left.Round(time.Second))
	}
	return text
}

// end clears the line that show left on a terminal.
func (p *progress) end() {
	if p.line {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.line = false
	}
}

// vaultsProgress shows the work on several vaults as one progress, with one total.
type vaultsProgress struct {
	*progress
	waiting map[string]int64 // expected bytes of the vaults that have not begun
	before  int64            // bytes of the vaults before the present one
	present int64            // bytes of the present one
	later   int64            // the sum of waiting
}

// newVaultsProgress takes the expected bytes of each vault from size.
func (a *app) newVaultsProgress(what string, names []string, size func(name string) int64) *vaultsProgress {
	p := &vaultsProgress{progress: a.newProgress(what), waiting: map[string]int64{}}
	for _, name := range names {
		p.waiting[name] = size(name)
		p.later += p.waiting[name]
	}
	return p
}

// begin counts the previous vault as done, and starts on the next.
func (p *vaultsProgress) begin(name string) {
	p.before += p.present
	p.present = p.waiting[name]
	p.later -= p.present
	delete(p.waiting, name)
}

// Progress shows how far the present vault is. Its own total replaces the expected one.
func (p *vaultsProgress) Progress(done, total int64) {
	p.present = total
	p.show(0, p.before+done, p.before+total+p.later)
}
