package main

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// checkComplete adds a failure for each measurement that is missing although no workload returned an error.
// It does not judge speed.
func (r *report) checkComplete() {
	for _, o := range r.Rows {
		for _, peer := range r.Settings.Peers {
			if slices.ContainsFunc(o.Samples[peer], o.isVoid) {
				r.fail(o.Work, peer, fmt.Errorf("%q measured nothing: %v", o.Case, o.Samples[peer]))
			}
		}
	}
	for _, w := range workloads() {
		for _, peer := range r.Settings.Peers {
			if !r.Settings.wants(w, peer) {
				continue
			}
			stopped := slices.ContainsFunc(r.Notes, func(note string) bool { return strings.HasPrefix(note, w.name+", "+peer+":") })
			measured := slices.ContainsFunc(r.Rows, func(o *row) bool { return o.Work == w.name && len(o.Samples[peer]) > 0 })
			switch {
			case stopped && r.Settings.strict:
				r.fail(w.name, peer, errors.New("the workload stopped early; see the note"))
			case !stopped && !measured:
				r.fail(w.name, peer, errors.New("the workload measured nothing"))
			}
		}
	}
}

// isVoid reports whether a sample comes from no work at all. A CPU time or a count may be zero, but a rate may not.
func (r *row) isVoid(sample float64) bool {
	return math.IsNaN(sample) || math.IsInf(sample, 0) || r.More && sample <= 0
}

// checkAllUsed returns an error if a run would leave out one of its peers or workloads.
func (s settings) checkAllUsed() error {
	for _, peer := range s.Peers {
		if !slices.ContainsFunc(workloads(), func(w workload) bool { return s.wants(w, peer) }) {
			return fmt.Errorf("-strict: the peer %s can do none of the workloads %s", peer, strings.Join(s.Only, ","))
		}
	}
	for _, w := range workloads() {
		used := slices.ContainsFunc(s.Peers, func(peer string) bool { return s.wants(w, peer) })
		if slices.Contains(s.Only, w.name) && !used {
			return fmt.Errorf("-strict: none of the peers %s can do the workload %s", strings.Join(s.Peers, ","), w.name)
		}
	}
	return nil
}
