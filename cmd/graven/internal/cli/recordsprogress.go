package cli

import (
	"fmt"
	"time"
)

// ShowRecords is [ProgressBar.Show] for a job that reads the records of a log.
func (p *ProgressBar) ShowRecords(done, total uint64) {
	p.show(func(spent time.Duration) string {
		return fmt.Sprintf("%s %d of %d records%s", p.What, done, total, p.recent.timeLeft(float64(done), float64(total), spent))
	})
}

// AwaitServer shows how long a server has worked on a request whose progress it does not report. Call done once.
func (p *ProgressBar) AwaitServer(job string) (done func()) {
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				p.show(func(spent time.Duration) string {
					return fmt.Sprintf("the server is %s, for %v so far", job, spent.Round(time.Second))
				})
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
		p.End()
	}
}
