package serve

import (
	"fmt"
	"log/slog"
	"path"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client/audit"
)

// auditProgress shows how far a single round of an audit is. Logs that are audited concurrently take turns on its line.
type auditProgress struct {
	a      *cli.App
	bar    *cli.ProgressBar
	starts map[string]auditStart // by URL
}

// auditStart is the first progress of a part of a round. The rate is measured from there.
type auditStart struct {
	audit.Progress
	at time.Time
}

func newAuditProgress(a *cli.App) *auditProgress {
	return &auditProgress{a: a, bar: a.NewProgress(""), starts: map[string]auditStart{}}
}

func (p *auditProgress) show(now audit.Progress) {
	start, begun := p.starts[now.URL]
	if !begun || start.Values != now.Values {
		start = auditStart{now, time.Now()}
		p.starts[now.URL] = start
	}
	verb := "audited"
	if now.Values {
		verb = "read the values of"
	}
	left := cli.TimeLeft(now.Done-start.Done, now.Total-start.Done, time.Since(start.at))
	p.bar.ShowText(fmt.Sprintf("%s: %s %d of %d records%s", cli.OneLine(path.Base(now.URL)), verb, now.Done, now.Total, left))
}

// logger returns one whose lines do not run into the progress line.
func (p *auditProgress) logger() *slog.Logger { return slog.New(slog.NewTextHandler(p, nil)) }

// Write prints a line of the logger.
func (p *auditProgress) Write(line []byte) (int, error) {
	defer p.a.PauseProgress()()
	return p.a.Err.Write(line)
}
