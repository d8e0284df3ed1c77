package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/reports"
)

// reportRuns is how often each report is measured. The median counts.
const reportRuns = 3

// reportCosts measures the CPU time that the server takes for each report, with n rows in the largest table.
func reportCosts(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *sqlServer) (metrics []metric, err error) {
		d, pid := reports.Database{Rows: int(t.N), Postgres: p.pid == 0}, p.pid
		exec := func(text string) (string, error) {
			row, err := p.Answer(ctx, text)
			value, _, _ := strings.Cut(row, " ")
			return value, err
		}
		if d.Postgres { // all of its work is then in the process of this connection
			own, err := exec("SELECT pg_backend_pid(), set_config('max_parallel_workers_per_gather', '0', false), set_config('jit', 'off', false), " +
				"set_config('statement_timeout', '1min', false)")
			if pid, _ = strconv.Atoi(own); err != nil {
				return nil, err
			}
		}
		if err := d.Load(exec); err != nil {
			return nil, err
		}
		for _, r := range d.Reports() {
			var took []time.Duration
			for range reportRuns {
				before, err := cpuTimeOf(pid)
				if err != nil {
					return nil, err
				}
				if _, err := exec(r.Text); err != nil {
					return nil, fmt.Errorf("%s: %w", r.Name, err)
				}
				after, err := cpuTimeOf(pid)
				if err != nil {
					return nil, err
				}
				if took = append(took, after-before); after-before > 5*time.Second {
					break
				}
			}
			slices.Sort(took)
			metrics = append(metrics, less(r.Name, "ms", milliseconds(took[len(took)/2])))
		}
		return metrics, nil
	})
}

// cpuTimeOf reads the CPU clock of another process, whose number clock_getcpuclockid(3) derives from the process's.
func cpuTimeOf(pid int) (time.Duration, error) {
	var now unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &now)
	return time.Duration(now.Nano()), err
}
