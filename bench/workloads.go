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

	// drive, if set, decides which parts run and when.
	drive func(context.Context, *driver) error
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

	commandsWork = "commands" // is for the long form
	bindingsWork = "bindings" // is for the long form
	disposeWork  = "dispose"  // is for the long form
	archiveWork  = "archive"  // is for the long form
	reportsWork  = "reports"  // is for the long form
	budgetWork   = "budget"   // is for the long form
	eventsWork   = "events"   // is for the long form
	searchesWork = "searches" // is for the long form
	sizeWork     = "size"     // is for the long form
	checkWork    = "check"    // is for the long form

	handoverWork   = "handover"    // is for the long form
	nothingDueWork = "nothing-due" // is for the long form
	proofsWork     = "proofs"      // is for the long form
	subjectsWork   = "subjects"    // is for the long form
)

// workloads are all there are, in their order within a round.
func workloads() []workload {
	return []workload{
		{name: "machine", fits: can[*rawPeer], parts: []part{{measure: machine}}},
		{name: "commit", fits: func(p Peer) bool { return durable(p) || can[*gravenEnvelope](p) }, parts: []part{{measure: commits}}},
		{name: "call", fits: can[Caller], parts: []part{{measure: calls}}},
		{name: "serve", fits: can[LoneServer], parts: []part{{measure: serving}}},
		{name: "clients", fits: can[*gravenNode], parts: []part{
			{label: "Python", measure: clientCalls("python3", "calls.py")}, {label: "TypeScript", measure: clientCalls("node", "calls.mjs")},
		}},
		{name: "cluster", fits: can[Served], parts: []part{{measure: clusters}}},
		{name: "join", fits: can[*gravenJoin], parts: []part{{measure: joins}}},
		{name: "guarded", fits: can[Guarder], parts: []part{{measure: guarded}}},
		{name: "append", fits: can[Appender], parts: []part{{measure: appends}}},
		{name: "vaults", fits: can[Splitter], parts: []part{{measure: vaults}}},
		{name: growthWork, fits: can[Store], parts: []part{{share: 100, equal: true, measure: load}, {share: 10, equal: true, measure: load}}},
		{name: loadWork, fits: can[Store], parts: []part{{loaded: true, equal: true, measure: load}}},
		{name: budgetWork, fits: can[*gravenPeer], parts: []part{
			{label: "1 vault", equal: true, measure: spreadLoad(1)}, {label: "100 vaults", equal: true, measure: spreadLoad(100)},
		}},
		{name: "get", fits: can[Store], parts: []part{{loaded: true, equal: true, measure: gets}}},
		{name: "verify", fits: can[Prover], parts: []part{
			{label: "transactions of 1,000", loaded: true, equal: true, measure: verifyWide},
			{label: "transactions of 1", equal: true, measure: verifyNarrow},
		}},
		{name: "list", fits: can[Lister], parts: []part{{loaded: true, measure: lists}}},
		{name: "shred", fits: can[Shredder], parts: []part{{share: 100, measure: shreds}, {share: 1, measure: shreds}}},
		{name: "stamp", fits: can[*gravenPeer], parts: []part{{measure: stampCost}}},
		{name: bindingsWork, fits: can[*gravenPeer], parts: []part{{measure: bindingCost}}},
		{name: disposeWork, fits: can[*gravenPeer], parts: []part{{measure: disposalPauses}}},
		{name: archiveWork, fits: can[*gravenPeer], parts: []part{{measure: archiveUploads}}},
		{name: checkWork, fits: can[*gravenPeer], parts: []part{{measure: loadJobStore}}, drive: measureCheck},
		{name: handoverWork, fits: can[*gravenPeer], drive: measurePackageJobs},
		{name: nothingDueWork, fits: can[*gravenPeer], parts: nothingDueParts(), drive: measureNothingDue},
		{name: proofsWork, fits: can[*gravenPeer], parts: []part{{measure: proofsByWidth}}},
		{name: subjectsWork, fits: can[*gravenPeer], parts: []part{{measure: subjectCost}}},
		{name: "package", fits: can[*gravenPeer], parts: packageParts()},
		{name: "sql", fits: can[Relational], parts: []part{{measure: relational}}},
		{name: "bulk", fits: can[BulkLoader], parts: []part{{measure: bulkCopy}, {measure: bulkInsert}}},
		{name: reportsWork, fits: can[*sqlServer], parts: []part{{measure: reportCosts}}},
		{name: "ingest", fits: can[*ingestPeer], parts: []part{{measure: ingests}}},
		{name: "s3", fits: can[*s3Peer], parts: []part{{measure: s3SmallPuts}, {measure: s3LargeObjects}}},
		{name: eventsWork, fits: can[EventSink], parts: eventParts(), drive: measureEvents},
		{name: searchesWork, fits: can[*gravenEvents], drive: measureQuestions},
		{name: "open", fits: durable, parts: []part{
			{label: "after a close", loaded: true, equal: true, measure: reopen(lastLoaded)},
			{loaded: true, killed: true, measure: hold},
			{label: "after a kill", loaded: true, equal: true, measure: reopen(lastHeld)},
		}},
		killsWorkload(),
		{name: commandsWork, fits: can[*gravenPeer], parts: []part{{measure: loadTyped}}, drive: measureCommands},
		{name: sizeWork, fits: can[*gravenPeer], parts: sizeParts(), drive: measureSizes},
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
