package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// workload is something that -only can name.
type workload struct {
	name  string
	fits  func(Peer) bool // whether a peer can do it, by its type alone
	parts []part          // one after the other
}

// part is done by a process of its own.
type part struct {
	label   string // tells its figures from those of other parts; may be empty
	share   uint64 // it is done with N/share entries, which become its label; 0: with all
	loaded  bool   // uses the store that the load made; others have one for themselves
	equal   bool   // all peers do the same amount, so their memory can be compared
	killed  bool   // leaves its store open until it is killed, which is when it has answered
	measure func(context.Context, task) ([]metric, error)
}

const (
	loadWork   = "load"   // makes the store that others use
	growthWork = "growth" // is for the long form
)

// workloads are all there are, in their order within a round.
func workloads() []workload {
	return []workload{
		{"machine", can[*rawPeer], []part{{measure: machine}}},
		{"commit", can[Store], []part{{measure: commits}}},
		{"call", can[Caller], []part{{measure: calls}}},
		{"cluster", can[Served], []part{{measure: clusters}}},
		{"guarded", can[Guarder], []part{{measure: guarded}}},
		{"append", can[Appender], []part{{measure: appends}}},
		{"vaults", can[Splitter], []part{{measure: vaults}}},
		{growthWork, can[Store], []part{{share: 100, equal: true, measure: load}, {share: 10, equal: true, measure: load}}},
		{loadWork, can[Store], []part{{loaded: true, equal: true, measure: load}}},
		{"get", can[Store], []part{{loaded: true, equal: true, measure: gets}}},
		{"verify", can[Prover], []part{
			{label: "transactions of 1,000", loaded: true, equal: true, measure: verifyWide},
			{label: "transactions of 1", equal: true, measure: verifyNarrow},
		}},
		{"list", can[Lister], []part{{loaded: true, measure: lists}}},
		{"shred", can[Shredder], []part{{share: 100, measure: shreds}, {share: 1, measure: shreds}}},
		{"stamp", can[*gravenPeer], []part{{measure: stampCost}}},
		{"package", can[*gravenPeer], packageParts()},
		{"sql", can[Relational], []part{{measure: relational}}},
		{"bulk", can[BulkLoader], []part{{measure: bulkCopy}, {measure: bulkInsert}}},
		{"open", can[Store], []part{
			{label: "after a close", loaded: true, equal: true, measure: reopen(lastLoaded)},
			{loaded: true, killed: true, measure: hold},
			{label: "after a kill", loaded: true, equal: true, measure: reopen(lastHeld)},
		}},
	}
}

// allWork are the names of all workloads.
func allWork() (names []string) {
	for _, w := range workloads() {
		names = append(names, w.name)
	}
	return names
}

// usesLoad says whether a workload needs the load before it.
func (w workload) usesLoad() bool {
	return slices.ContainsFunc(w.parts, func(p part) bool { return p.loaded })
}

// withPeer opens the task's store for use, and closes it.
func withPeer[P Peer](ctx context.Context, t task, use func(P) ([]metric, error)) (_ []metric, err error) {
	p, err := kindNamed(t.Peer).open(ctx, t.Dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	able, ok := p.(P)
	if !ok {
		return nil, fmt.Errorf("%s cannot do %s", t.Peer, t.Work)
	}
	return use(able)
}

func counted(n int, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprint(n, " ", what)
}
