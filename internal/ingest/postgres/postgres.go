// Package postgres keeps the tables of a PostgreSQL publication in a vault, by logical replication.
//
// [Run] copies the tables under the snapshot of a new replication slot (copy.go), and then follows the slot (stream.go,
// follow.go). Every ledger transaction also advances a cursor, on condition that nobody else has (state.go).
//
// Invariants:
//
//  1. The slot is never confirmed beyond the cursor. So a slot that is ahead of the cursor proves that changes are lost.
//  2. Wherever the stream may have left out changes, the transaction that finds this out records a gap (gaps.go). The
//     ledger is not consistent while one is open. A stale table still takes the changes that fit it, and is repaired from
//     a snapshot as soon as the stream has reached one (check.go).
//  3. A change that does not fit a table without a gap stops the ingest, unless its row was erased (erased.go).
//  4. The record of a source transaction has only its changes. Definitions (define.go) and repairs have other records.
//
// docs/build/ingest.md is the manual.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/util/timex"
)

// Options say what to ingest.
type Options struct {
	Source      *Address
	Publication string
	Slot        string // for the first run; empty: a new name
	Once        bool   // return when the ledger has caught up
	Resync      bool   // replace the slot, and repair all tables from a new snapshot

	CompareEvery time.Duration // compare all rows at this interval, and repair differences; 0: never
	Retire       []string      // tables that have left the publication on purpose
	CopyMissing  []string      // tables of which the source no longer has any erased row
	Retype       bool          // give text columns the types that a first copy would give them

	Note    func(text string) // tells the operator what happens
	Metrics *Metrics
}

// Report says what a run has done.
type Report struct {
	Publication  string `json:"publication"`
	Slot         string `json:"slot"`
	LSN          string `json:"lsn"`
	Consistent   bool   `json:"consistent"`
	Copied       int64  `json:"copied"` // rows that were written from snapshots
	Transactions int64  `json:"transactions"`
	Changes      int64  `json:"changes"`
	OpenGaps     int    `json:"open_gaps,omitempty"`
}

const (
	firstBackoff = 100 * time.Millisecond
	lastBackoff  = 5 * time.Second
	// oncePatience is how long a run that must end waits for a side that is unavailable.
	oncePatience = 15 * time.Second
	// The source is asked for its position, and for its definitions, at these intervals.
	positionEvery = time.Second
	catalogEvery  = 5 * time.Second
	// completeEvery is the interval at which the ledger records that an idle source is still idle.
	completeEvery = 10 * time.Minute
)

const resyncHint = "Run the command with --compare to see the differences. --resync then records them in the ledger and follows the source again."

// ingester is one run. The fields from src on belong to one connection to the source.
type ingester struct {
	Options
	db      *ingest.DB
	state   state
	report  Report
	written time.Time // of the last commit
	stored  time.Time // state.complete as the ledger has it
	locked  bool      // this run has had the source's lock
	known   bool      // the source has answered once, in this run or an earlier one
	healthy bool      // this attempt has come as far as following

	unencrypted map[uint32]bool     // by OID: the tables that the present batch has found so
	enums       map[string][]string // the labels of the ledger's enums, by their quoted names
	indexes     rowIndexes

	src      *source
	stream   *stream
	position pglogrepl.LSN // every transaction that ends up to here is in the ledger
	next     *event        // taken from the stream, and not applied yet
	asked    time.Time     // when the source last confirmed that its commits do not wait for the stream
}

// Run ingests until ctx ends, or with [Options.Once] until the ledger has all that the source had committed. It reconnects
// after failures that can pass. The report is valid also with an error.
func Run(ctx context.Context, db *ingest.DB, o Options) (Report, error) {
	in := &ingester{Options: o, db: db, report: Report{Publication: o.Publication}}
	wait, since, said := firstBackoff, time.Now(), ""
	for {
		in.healthy = false
		err := in.attempt(ctx)
		if in.healthy {
			wait, since, said = firstBackoff, time.Now(), ""
		}
		in.report.Slot, in.report.LSN, in.report.Consistent = in.state.slot, in.state.lsn.String(), in.state.consistent()
		in.report.OpenGaps = len(in.state.gaps)
		switch {
		case err != nil && ctx.Err() != nil:
			return in.report, ctx.Err()
		case err == nil, !ingest.Temporary(err), !in.known, o.Once && time.Since(since) > oncePatience:
			return in.report, err
		}
		if text := err.Error(); text != said {
			said = text
			o.Note(text + "; trying again")
		}
		o.Metrics.retries.Inc()
		if err := timex.Sleep(ctx, wait); err != nil {
			return in.report, err
		}
		wait = min(2*wait, lastBackoff)
	}
}

// busy returns an error after which another attempt may succeed.
func busy(format string, args ...any) error {
	return ingest.Errorf(base.ErrBusy, "Run the command again; it resumes where it stopped.", format, args...)
}

// attempt connects, and ingests until something fails.
func (in *ingester) attempt(ctx context.Context) (err error) {
	if err := checkStateClasses(ctx, in.db); err != nil {
		return err
	}
	if err := in.load(ctx); err != nil {
		return err
	}
	in.known = in.known || in.state.slot != ""
	if in.src, err = connect(ctx, in.Source, in.Publication); errors.Is(err, errStandby) && in.locked {
		return busy("%v", err) // it may be about to be promoted
	} else if err != nil {
		return err
	}
	defer in.src.close()
	defer in.indexes.reset() // the outcome of the last commit may be unknown
	in.known = true
	if err := in.checkAsynchronous(ctx); err != nil {
		return err
	}
	if err := in.loadLocale(ctx); err != nil {
		return err
	}
	if err := in.claim(ctx); err != nil {
		return err
	}
	for repairs := true; repairs; {
		repairs, err = in.recordLoss(ctx, in.follow(ctx))
	}
	return err
}

// follow copies the tables if it must, and then reads the slot.
func (in *ingester) follow(ctx context.Context) error {
	if err := in.src.checkPublication(ctx); err != nil {
		return err
	}
	if in.state.lsn == 0 {
		if err := in.firstCopy(ctx); err != nil {
			return err
		}
	}
	found, err := in.src.checkSlot(ctx, in.state)
	if err != nil {
		return err
	}
	if err := in.checkAsynchronous(ctx); err != nil { // a copy may have taken long
		return err
	}
	if in.stream, err = startStream(ctx, in.src, in.state.slot, found); err != nil {
		return err
	}
	defer func() {
		in.stream.close()
		in.stream = nil
		in.Metrics.connected.Set(0)
		in.src.awaitRelease(in.state.slot)
	}()
	if found, err = in.src.checkSlot(ctx, in.state); err != nil { // only now can nobody else move it
		return err
	}
	in.position, in.next = in.state.lsn, nil
	if err := in.checkHistory(ctx, found.confirmed); err != nil {
		return err
	}
	in.stream.confirm(in.state.lsn)
	if p := in.state.plan(stepState); p.timeline != in.src.timeline {
		if p.timeline != 0 {
			p.notef("the source has moved from timeline %d to %d, and the slot has every change", p.timeline, in.src.timeline)
		}
		p.timeline = in.src.timeline
		p.saveSource()
		if err := in.commit(ctx, p); err != nil {
			return err
		}
	}
	in.Metrics.connected.Set(1)
	in.Note(fmt.Sprintf("following publication %q from LSN %s, with slot %s", in.Publication, in.state.lsn, in.state.slot))
	return in.keepUp(ctx)
}

func (in *ingester) load(ctx context.Context) error {
	s, err := loadState(ctx, in.db, in.Publication)
	if err == nil {
		in.state, in.stored = s, s.complete.time
		in.Metrics.setState(s)
	}
	return err
}

// claim makes this process the only one that ingests the publication into the vault, and removes what a crash has left.
func (in *ingester) claim(ctx context.Context) error {
	// Otherwise the publication is checked later, when a gap can be recorded.
	if in.state.identity != in.src.identity || in.Resync {
		if err := in.src.checkPublication(ctx); err != nil {
			return err
		}
	}
	if in.state.slot == "" {
		if err := in.register(ctx); err != nil {
			return err
		}
	}
	if in.Slot != "" && in.Slot != in.state.slot {
		return ingest.Errorf(base.ErrInvalid, "Leave out --slot.", "the ledger follows publication %q with slot %s, not %s", in.Publication, in.state.slot, in.Slot)
	}
	if err := in.src.lock(ctx, in.state.slot); err != nil {
		return err
	}
	if err := in.load(ctx); err != nil { // the previous holder of the lock may have written
		return err
	}
	if err := in.src.checkIdentity(in.state); err != nil && !in.Resync {
		return err
	}
	for _, name := range slices.Concat(in.Retire, in.CopyMissing) {
		if !slices.ContainsFunc(in.state.sorted(), func(t *table) bool { return t.named(name) }) {
			return ingest.Errorf(base.ErrNotFound, "Write it as SCHEMA.TABLE, without quotes.", "the ledger has no table %s from publication %q", name, in.Publication)
		}
	}
	if !in.locked {
		for g := range in.state.gaps {
			in.tellGap(g)
		}
	}
	in.locked = true
	if err := in.loadEnums(ctx); err != nil {
		return err
	}
	p := in.state.plan(stepState)
	if err := in.upgrade(ctx, p); err != nil {
		return err
	}
	for _, t := range p.sorted() {
		if t.Staged {
			p.add("DROP TABLE IF EXISTS " + t.sqlName())
			p.forget(t)
		}
	}
	if in.Resync {
		if err := in.restart(ctx, p); err != nil {
			return err
		}
	}
	err := in.commitChanges(ctx, p)
	in.Resync = in.Resync && err != nil
	return err
}

// register records the source and the name of its slot, before the slot exists.
func (in *ingester) register(ctx context.Context) error {
	name := in.Slot
	if name == "" {
		name = newSlotName(in.Publication)
	}
	if s, err := in.src.slot(ctx, name); err != nil {
		return err
	} else if s != nil {
		return ingest.Errorf(base.ErrConflict, "Choose another name with --slot. The first copy needs the snapshot of a new slot.", "replication slot %s exists already", name)
	}
	_, err := in.db.Commit(ctx, registration(in.Publication, name, in.src.identity))
	if loaded := in.load(ctx); loaded != nil || in.state.slot != "" { // also if another process was first
		return loaded
	}
	return err
}

// upgrade plans that a state of version 1 gets the present one.
func (in *ingester) upgrade(ctx context.Context, p *plan) error {
	if p.version == stateVersion {
		return nil
	}
	p.saveSource()
	for _, t := range p.sorted() {
		if t.Stale && !t.Left && !t.Staged {
			p.doubt(t, gapUnpublished, unpublishedDetail, t)
		}
	}
	_, err := in.db.Commit(ctx, createState()) // a crash after this leaves version 1 with columns that it ignores
	return err
}

// keepUp follows the stream, and looks for what the stream does not report whenever it has caught up.
func (in *ingester) keepUp(ctx context.Context) error {
	for checked := (time.Time{}); ; {
		asked, checks := time.Now(), time.Since(checked) > catalogEvery || !in.state.atRest()
		now, err := in.src.now(ctx)
		if err == nil && checks {
			err = in.src.awaitFlush(ctx)
		}
		if err != nil {
			return err
		}
		goal, err := in.src.flushed(ctx)
		if err != nil {
			return err
		}
		in.Metrics.sourceAt(goal, in.position)
		if err := in.followTo(ctx, goal); err != nil {
			return err
		}
		in.Metrics.completeAt(asked)
		if checks {
			if err := in.checkTables(ctx, point{goal, now}); err != nil {
				return err
			}
			checked = time.Now()
			// A busy source's next transaction carries the result of the check.
			if quiet := time.Since(in.written); in.Once || quiet > completeEvery || quiet > positionEvery && in.state.sourceTime.After(in.stored) {
				if err := in.recordPosition(ctx); err != nil {
					return err
				}
			}
		}
		if in.healthy = true; in.Once {
			return in.state.lastingGap()
		}
		for pause := time.Now(); time.Since(pause) < positionEvery; {
			if err := in.step(ctx, noLimit); err != nil {
				return err
			}
		}
	}
}

// commit commits one plan.
func (in *ingester) commit(ctx context.Context, p *plan) error {
	_, err := in.commitAll(ctx, []*plan{p})
	return err
}

// commitChanges commits a plan, unless it changes only what is in memory.
func (in *ingester) commitChanges(ctx context.Context, p *plan) error {
	if p.empty() {
		in.state.tables = p.tables
		return nil
	}
	return in.commit(ctx, p)
}

// commitAll commits plans of which each continues the one before it, and returns how many are durable.
func (in *ingester) commitAll(ctx context.Context, plans []*plan) (done int, err error) {
	list := make([]ingest.Transaction, len(plans))
	for i, p := range plans {
		list[i] = p.transaction()
		if p.reason != "" || i > 0 && plans[i-1].reason != "" { // a series keeps the setting
			list[i] = append(ingest.Transaction{ingest.Because(cmp.Or(p.reason, in.db.Reason()))}, list[i]...)
		}
		if p.actor != "" || i > 0 && plans[i-1].actor != "" {
			list[i] = append(ingest.Transaction{ingest.For(claimedName(p.actor))}, list[i]...)
		}
	}
	// A crash before a commit leaves the old cursor, and the source sends the transaction again. A crash after it leaves
	// the new one, from which the stream resumes whatever the slot was told.
	done, err = in.db.Commit(context.WithoutCancel(ctx), list...)
	in.indexes.settle(plans[:done])
	for _, p := range plans[:done] {
		in.state, in.written, in.stored = p.state, time.Now(), p.complete.time
		for _, g := range p.opened {
			in.tellGap(g)
		}
		for _, text := range p.notes {
			in.Note(text)
		}
	}
	in.Metrics.setState(in.state)
	if in.stream != nil && in.checkAsynchronous(ctx) == nil { // a confirmation could end the wait of a commit; the next step reports a failure
		in.stream.confirm(in.state.lsn)
	}
	if errors.Is(err, ingest.ErrNoRow) {
		if now, loaded := loadState(ctx, in.db, in.Publication); loaded != nil {
			err = loaded
		} else if now.step != in.state.step {
			err = busy("another process has moved the cursor of publication %q", in.Publication)
		}
	}
	return done, err
}
