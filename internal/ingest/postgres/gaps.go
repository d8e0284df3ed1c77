package postgres

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"graven/internal/ingest"
)

// The causes of gaps, as graven_ingest_gaps stores them. docs/build/ingest.md explains each.
const (
	gapRestored    = "restored"
	gapFailover    = "failover"
	gapSlot        = "slot"
	gapResync      = "resync"
	gapPublication = "publication"
	gapDiffers     = "differs"
	gapJoined      = "joined"
	gapDefinition  = "definition"
	gapUnpublished = "unpublished"
	gapDropped     = "dropped"
	gapLeft        = "left"
	gapKey         = "key"
	gapErased      = "erased"
)

// remedies say how to end the gaps that a repair alone cannot close.
var remedies = map[string]string{
	gapLeft:   "Publish the table again. To stop following it, run the command once with --retire TABLE.",
	gapKey:    "Change or delete those rows in the source, or give the table another replica identity.",
	gapErased: "Delete all erased rows in the source, or exclude them with a row filter. Then run the command once with --copy-missing TABLE.",
}

// gap identifies an open gap: a time in which the ledger may lack changes.
type gap struct {
	oid   uint32 // 0: all tables
	cause string
}

type gapRow struct {
	step   int64 // that opened it
	detail string
}

func (s state) hasGap(oid uint32, cause string) bool {
	_, open := s.gaps[gap{oid, cause}]
	return open
}

// rewound reports whether the source may have lost changes of a table that the ledger has.
func (s state) rewound(oid uint32) bool {
	return s.hasGap(oid, gapRestored) || s.hasGap(0, gapRestored) || s.hasGap(0, gapFailover)
}

// doubtsAll reports whether a gap of all tables is open.
func (s state) doubtsAll() bool {
	for g := range s.gaps {
		if g.oid == 0 {
			return true
		}
	}
	return false
}

// openGap plans to record a gap of a table, or of all if t is nil. It begins at the last check that would have found it.
func (p *plan) openGap(t *table, cause, format string, args ...any) {
	g, from, detail := gap{cause: cause}, p.complete, fmt.Sprintf(format, args...)
	var name *string
	if t != nil {
		g.oid, name = t.OID, new(t.String())
	}
	if p.hasGap(g.oid, cause) {
		return
	}
	if cause == gapDiffers {
		from = p.compared
	}
	p.own()
	p.reach(time.Time{})
	p.gaps[g], p.opened = gapRow{p.step, detail}, append(p.opened, g)
	p.record("INSERT INTO graven_ingest_gaps VALUES ($1, $2, $3, $4, $5, $6, $7, $8, NULL, NULL, NULL)",
		&p.publication, number(p.step), number(g.oid), &cause, name, &detail, unlessZero(from.lsn), timeText(from.time))
}

func (p *plan) closeGap(g gap, to point) {
	p.own()
	p.record("UPDATE graven_ingest_gaps SET to_lsn = $5, to_time = $6, closed_step = $7 WHERE publication = $1 AND opened_step = $2 AND source_oid = $3 AND cause = $4",
		&p.publication, number(p.gaps[g].step), number(g.oid), &g.cause, unlessZero(to.lsn), timeText(to.time), number(p.step))
	delete(p.gaps, g)
}

// doubt plans a gap and a repair of a table, and returns the table after that.
func (p *plan) doubt(t *table, cause, format string, args ...any) *table {
	if p.lsn != 0 { // otherwise all tables are being copied
		p.openGap(t, cause, format, args...)
	}
	return p.markStale(t)
}

func (p *plan) markStale(t *table) *table {
	if !t.Stale {
		t = t.clone()
		t.Stale = true
		p.save(t)
	}
	return t
}

const (
	unpublishedDetail = "rows of table %s may have changed in a way that PostgreSQL does not publish; they will be checked against a snapshot"
	joinedDetail      = "table %s is new in the publication; its earlier rows will be copied"
	leftDetail        = "table %s was dropped or has left the publication; the ledger keeps its last rows"
	keyDetail         = "table %s has rows whose key is too long for the ledger; the limit is about 1,000 bytes"
)

// suspect doubts a table if the source's catalog shows that the stream may have left out changes.
func (p *plan) suspect(t, now *table) *table {
	switch {
	case t.Left:
		return p.doubt(t, gapJoined, joinedDetail, t)
	case now == nil || t.Shape == "": // nothing to compare
		return t
	case !t.mayDiffer(now):
		return t
	case t.Attributes != now.Attributes && (t.Shape == now.Shape || now.catalog.Partitioned):
		return p.doubt(t, gapDefinition, unpublishedDetail, t)
	}
	return p.doubt(t, gapUnpublished, unpublishedDetail, t)
}

// lossError means that the stream cannot bring the ledger to the source's state.
type lossError struct {
	error
	cause, detail string
}

func (e *lossError) Unwrap() error { return e.error }

func loss(cause string, err error) error { return &lossError{err, cause, err.Error()} }

// recordLoss records the gap for an error that has ended an attempt. It reports whether the next attempt repairs it. A
// cause that someone should investigate first, such as a second reader of the slot, waits for --resync.
func (in *ingester) recordLoss(ctx context.Context, failure error) (repairs bool, err error) {
	lost, is := errors.AsType[*lossError](failure)
	if !is || in.state.lsn == 0 {
		return false, failure
	}
	p := in.state.plan(stepState)
	p.openGap(nil, lost.cause, "%s", lost.detail)
	if repairs = lost.cause == gapRestored || lost.cause == gapFailover; repairs {
		if failure = in.restart(ctx, p); failure != nil {
			return false, failure
		}
	}
	if err := in.commitChanges(ctx, p); err != nil {
		return false, err
	}
	return repairs, failure
}

// tellGap announces an open gap. Ordinary migrations raise no alert.
func (in *ingester) tellGap(g gap) {
	text := fmt.Sprintf("gap (%s): %s", g.cause, in.state.gaps[g].detail)
	if g.cause == gapJoined || g.cause == gapDefinition {
		in.Note(text)
		return
	}
	if remedy := remedies[g.cause]; remedy != "" {
		text += ". " + remedy
	}
	in.Note("warning: " + text)
	in.Metrics.lastGap.SetToCurrentTime()
}

// lastingGap returns an error if a table lacks changes until the operator acts.
func (s state) lastingGap() error {
	for _, oid := range slices.Sorted(maps.Keys(s.tables)) {
		for _, cause := range []string{gapKey, gapErased, gapLeft} {
			if row, open := s.gaps[gap{oid, cause}]; open {
				return ingest.Errorf(nil, remedies[cause], "the ledger has caught up, except that %s", row.detail)
			}
		}
	}
	return nil
}
