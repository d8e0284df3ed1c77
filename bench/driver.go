package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// driver runs a workload whose steps depend on each other. It runs in the parent process, starts
// the workload's parts in any order, and prints each figure as soon as it has it.
type driver struct {
	run        *run
	work, peer string
	dir        string // holds the workload's stores; removed afterwards
}

// drive runs a workload that has a driver.
func (r *run) drive(ctx context.Context, w workload, peer string) error {
	d := &driver{run: r, work: w.name, peer: peer, dir: filepath.Join(r.work, peer, w.name)}
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	return errors.Join(w.drive(ctx, d), os.RemoveAll(d.dir))
}

// task returns the task for one part of the workload, in a store of n entries.
func (d *driver) task(part int, store string, n uint64) task {
	r := d.run
	return task{Work: d.work, Part: part, Peer: d.peer, Dir: filepath.Join(d.dir, store), N: n, Phase: r.Phase, Limit: r.Limit, Profiles: r.profiles}
}

// add reports figures. Those with the same name become samples of one row.
func (d *driver) add(metrics ...metric) {
	for _, m := range metrics {
		d.run.report.add(d.work, d.peer, m)
		fmt.Fprintf(d.run.progress, "%9s%s: %s %s\n", "", m.Case, figure(m.Value), m.Unit)
	}
}

// note reports something that is not a failure, now and below the tables.
func (d *driver) note(format string, args ...any) {
	text := fmt.Sprintf("%s, %s: %s", d.work, d.peer, fmt.Sprintf(format, args...))
	d.run.report.Notes = append(d.run.report.Notes, text)
	fmt.Fprintln(d.run.progress, text)
}
