//go:build linux

package tenants

import (
	"context"
	"errors"
	"fmt"
)

// gatewayReport is a message from a gateway to its supervisor.
type gatewayReport struct {
	Reload bool   `json:",omitempty"` // false: the gateway has begun to serve
	Error  string `json:",omitempty"` // why the reload failed
}

// maxReportedError, in characters, keeps a report below maxControl even if JSON escapes each of them.
const maxReportedError = 1000

// ReportServing tells the supervisor that a gateway has opened all its listeners; see [Supervisor.Started].
func (p *Part) ReportServing() error { return p.up.send(gatewayReport{}) }

// ReportReload tells the supervisor how a gateway's reload went; see [Supervisor.Reloaded]. It is safe for concurrent use.
func (p *Part) ReportReload(failure error) error {
	report := gatewayReport{Reload: true}
	if failure != nil {
		report.Error = fmt.Sprintf("%.*s", maxReportedError, failure.Error())
	}
	return p.up.send(report)
}

// hearGateway reads the reports of one process until its line closes or carries something malformed.
func (s *Supervisor) hearGateway(gateway *child, l line) {
	for {
		var report gatewayReport
		files, err := l.receiveUpTo(maxControl, &report)
		closeAll(files)
		switch {
		case err != nil:
			return
		case !report.Reload:
			gateway.settle(nil)
		case s.Reloaded == nil:
		case report.Error == "":
			s.Reloaded(nil)
		default:
			s.Reloaded(errors.New(report.Error))
		}
	}
}

// settle records how the first start of a process went. Later calls do nothing.
func (c *child) settle(failure error) {
	c.settling.Do(func() {
		c.firstFailure = failure
		close(c.settled)
	})
}

// standaloneWorkers leaves out the nodes of clusters, whose start may wait for other machines.
func (s *Supervisor) standaloneWorkers() (workers []*child) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, w := range s.workers {
		if !s.hasTicket(name) {
			workers = append(workers, w)
		}
	}
	return workers
}

// reportStart calls [Supervisor.Started], unless ctx ends first.
func (s *Supervisor) reportStart(ctx context.Context, gateway *child, workers []*child) {
	for _, c := range append([]*child{gateway}, workers...) {
		select {
		case <-c.settled:
		case <-ctx.Done():
			return
		}
		if gateway.firstFailure != nil {
			break
		}
	}
	s.Started(gateway.firstFailure)
}
