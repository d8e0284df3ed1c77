package cli

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// ProgressBar tells how far a long command is, on standard error: on a terminal
// often and in place, elsewhere every few seconds on a line of its own. Its methods are safe for concurrent use.
type ProgressBar struct {
	w     io.Writer
	What  string
	term  bool
	start time.Time

	mu     sync.Mutex // guards what follows, and the writes to w
	pauses int
	shown  time.Time
	line   bool // a line stands on the terminal that must be cleared
	recent recentRate
}

func (a *App) NewProgress(what string) *ProgressBar {
	now := time.Now()
	a.root().bar = &ProgressBar{w: a.Err, What: what, term: takesEscapes(a.Err), start: now, shown: now}
	return a.root().bar
}

// Show tells items and bytes done so far, of total bytes.
func (p *ProgressBar) Show(items int, done, total int64) {
	p.show(func(spent time.Duration) string { return p.text(items, done, total, spent) })
}

// ShowText is Show for work that is not measured in bytes.
func (p *ProgressBar) ShowText(text string) { p.show(func(time.Duration) string { return text }) }

// ShowCarried shows bytes whose total is not known. The time left comes from the records that are done.
func (p *ProgressBar) ShowCarried(bytes int64, done, total uint64) {
	p.show(func(spent time.Duration) string {
		return p.text(0, bytes, 0, spent) + p.recent.timeLeft(float64(done), float64(total), spent)
	})
}

func (p *ProgressBar) show(line func(spent time.Duration) string) {
	every := 5 * time.Second
	if p.term {
		every = 200 * time.Millisecond
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if p.pauses > 0 || now.Sub(p.shown) < every {
		return
	}
	p.shown = now
	text := line(now.Sub(p.start))
	if !p.term {
		fmt.Fprintln(p.w, text)
		return
	}
	fmt.Fprintf(p.w, "\r\x1b[K%s", text)
	p.line = true
}

// text is one line: what, how much, the rate, and the time that is left.
func (p *ProgressBar) text(items int, done, total int64, spent time.Duration) string {
	text := p.What
	if items > 0 {
		text += " " + CountOf(items, "file") + ","
	}
	rate := float64(done) / spent.Seconds()
	text += " " + FormatBytes(done)
	if total >= done { // else it is not known
		text += " of " + FormatBytes(total)
	}
	text += fmt.Sprintf(", %s/s", FormatBytes(int64(rate)))
	return text + p.recent.timeLeft(float64(done), float64(total), spent)
}

// End clears the line that Show left on a terminal.
func (p *ProgressBar) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.line {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.line = false
	}
}

// PauseProgress clears the progress line, and keeps other goroutines from drawing it until resume is called.
func (a *App) PauseProgress() (resume func()) {
	p := a.root().bar
	if p == nil {
		return func() {}
	}
	add := func(n int) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.pauses += n
	}
	add(1)
	p.End()
	return func() { add(-1) }
}

// VaultsProgress shows the work on several vaults as one progress, with one total. It follows one vault at a time, and
// belongs to one goroutine; see [VaultsProgress.Fork].
type VaultsProgress struct {
	*ProgressBar
	all         *vaultSums
	done, total int64 // bytes of the present vault
}

// vaultSums are the bytes of all vaults.
type vaultSums struct {
	mu          sync.Mutex
	waiting     map[string]int64 // expected bytes of the vaults that have not begun
	done, total int64
}

// NewVaultsProgress takes the expected bytes of each vault from size.
func (a *App) NewVaultsProgress(what string, names []string, size func(name string) int64) *VaultsProgress {
	all := &vaultSums{waiting: map[string]int64{}}
	for _, name := range names {
		all.waiting[name] = size(name)
		all.total += all.waiting[name]
	}
	return &VaultsProgress{ProgressBar: a.NewProgress(what), all: all}
}

// Fork returns a progress for another goroutine, which adds to the same line.
func (p *VaultsProgress) Fork() *VaultsProgress {
	return &VaultsProgress{ProgressBar: p.ProgressBar, all: p.all}
}

// Begin counts the previous vault as done, and starts on the next.
func (p *VaultsProgress) Begin(name string) {
	p.all.mu.Lock()
	defer p.all.mu.Unlock()
	p.all.done += p.total - p.done
	p.done, p.total = 0, p.all.waiting[name]
	delete(p.all.waiting, name)
}

// Finish counts the present vault as done.
func (p *VaultsProgress) Finish() { p.Begin("") }

// Progress shows how far the present vault is. Its own total replaces the expected one.
func (p *VaultsProgress) Progress(done, total int64) {
	p.all.mu.Lock()
	defer p.all.mu.Unlock()
	p.all.done += done - p.done
	p.all.total += total - p.total
	p.done, p.total = done, total
	p.Show(0, p.all.done, p.all.total)
}
