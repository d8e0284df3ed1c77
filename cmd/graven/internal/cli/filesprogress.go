package cli

import (
	"fmt"
	"time"
)

// FilesProgress shows a job that knows how much of its work is done, but not how many files and bytes are to come. It
// belongs to one goroutine.
type FilesProgress struct {
	*ProgressBar
	files int
	bytes int64
	share float64
	began time.Time // at the first call of Share
}

// NewFilesProgress is [App.NewProgress] for such a job.
func (a *App) NewFilesProgress(what string) *FilesProgress {
	return &FilesProgress{ProgressBar: a.NewProgress(what)}
}

// Files shows the totals so far.
func (p *FilesProgress) Files(files int, bytes int64) {
	p.files, p.bytes = files, bytes
	p.show(p.describe)
}

// Share shows the time left on a terminal. done is from 0 to 1.
func (p *FilesProgress) Share(done float64) {
	if !p.term {
		return
	}
	if p.began.IsZero() {
		p.began = time.Now()
	}
	p.share = done
	p.show(p.describe)
}

func (p *FilesProgress) describe(spent time.Duration) string {
	if p.files == 0 && p.share > 0 {
		return fmt.Sprintf("%.0f %% done", 100*p.share) + TimeLeft(p.share, 1, time.Since(p.began))
	}
	return p.text(p.files, p.bytes, -1, spent) + TimeLeft(p.share, 1, time.Since(p.began))
}

// Announce names a last phase that reports no progress, if the job has taken long enough to show any on a terminal.
func (p *FilesProgress) Announce(phase string) {
	if !p.term {
		return
	}
	p.mu.Lock()
	p.shown = p.start
	p.mu.Unlock()
	p.ShowText(phase)
}
