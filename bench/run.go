package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// run is a run under way. It belongs to one goroutine, and has one child at a time.
type run struct {
	settings
	work     string // directory: a folder for each peer
	progress io.Writer
	report   *report
	unloaded map[string]bool // peers whose load failed in this round: their store is no use
}

func newRun(s settings, dir string, progress io.Writer) *run {
	return &run{settings: s, work: dir, progress: progress, report: newReport(s)}
}

// rounds does everything, until ctx is done. Failures are kept in the report: one
// peer's do not stop the others.
func (r *run) rounds(ctx context.Context) {
	start := time.Now()
	for round := range r.Rounds {
		r.unloaded = map[string]bool{}
		for _, w := range workloads() {
			for _, peer := range r.Peers {
				if ctx.Err() != nil || !r.wants(w, peer) {
					continue
				}
				fmt.Fprintf(r.progress, "%6.0fs  round %d of %d: %s, %s\n", time.Since(start).Seconds(), round+1, r.Rounds, w.name, peer)
				if err := r.do(ctx, w, peer); err != nil {
					r.report.fail(w.name, peer, err)
				}
			}
		}
		for _, peer := range r.Peers {
			if err := os.RemoveAll(filepath.Join(r.work, peer)); err != nil {
				r.report.fail("removing", peer, err)
			}
		}
	}
}

// wants says whether a peer has a part in a workload: it can do it, and was asked for
// it or for one that needs the load.
func (s settings) wants(w workload, peer string) bool {
	if !w.fits(kindNamed(peer).able) {
		return false
	}
	return slices.Contains(s.Only, w.name) || w.name == loadWork && slices.ContainsFunc(workloads(), func(o workload) bool {
		return o.name != loadWork && o.usesLoad() && s.wants(o, peer)
	})
}

// do has one peer do one workload, without the parts whose store could not be loaded.
func (r *run) do(ctx context.Context, w workload, peer string) error {
	if w.drive != nil {
		return r.drive(ctx, w, peer)
	}
	for i, p := range w.parts {
		if p.loaded && r.unloaded[peer] {
			continue
		}
		t := task{Work: w.name, Part: i, Peer: peer, N: r.Entries, Phase: r.Phase, Limit: r.Limit, Profiles: r.profiles, Dir: filepath.Join(r.work, peer, "loaded")}
		if !p.loaded {
			t.Dir = filepath.Join(r.work, peer, w.name)
		}
		if err := os.MkdirAll(filepath.Dir(t.Dir), 0o755); err != nil {
			return err
		}
		metrics, err := runChild(ctx, t)
		for _, m := range metrics {
			r.report.add(w.name, peer, m)
		}
		if !p.loaded {
			err = errors.Join(err, os.RemoveAll(t.Dir))
		}
		if err != nil {
			r.unloaded[peer] = r.unloaded[peer] || w.name == loadWork
			return err
		}
	}
	return nil
}
