package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/jackc/pglogrepl"

	"graven/internal/engine/base"
	"graven/internal/ingest"
)

// checkHistory reads the stream from the slot's position up to the ledger's. A slot is behind the ledger after a crash of
// either side, but also after a restore or a failover, when the same LSNs can belong to other transactions. The histories
// are the same only if the last transaction before the cursor is the ledger's last one.
func (in *ingester) checkHistory(ctx context.Context, confirmed pglogrepl.LSN) error {
	s := &in.state
	if confirmed == s.lsn && s.part == 0 {
		return nil
	}
	end, err := in.src.flushed(ctx)
	if err == nil && s.last.lsn == 0 {
		s.last, err = lastOfVersion1(ctx, in.db, in.Publication)
	}
	if err != nil {
		return err
	}
	same := s.last.lsn <= confirmed && s.part == 0
	for at := confirmed; in.next == nil && (at < s.lsn || at == s.lsn && at < end && !same); {
		e, err := in.take(ctx, true)
		if err != nil {
			return err
		} else if e == nil {
			continue
		}
		isLast := e.xid == s.last.xid && e.committed.Equal(s.last.time)
		if at = max(at, e.end); e.commit >= s.lsn { // the ledger may have a part of it
			in.next, same = e, same || isLast
		} else if len(e.changes) > 0 {
			same = isLast
		} else if e.end > s.lsn {
			in.next = &event{end: e.end}
		}
	}
	if same {
		return nil
	}
	return in.src.lost(*s, gapRestored, "has other transactions before that position than the ledger, so the source was restored to an earlier state")
}

// lost returns the error for a slot that lacks changes.
func (s *source) lost(ledger state, cause, why string) error {
	if ledger.timeline != 0 && ledger.timeline != s.timeline {
		cause, why = gapFailover, fmt.Sprintf("%s; the source has moved from timeline %d to %d", why, ledger.timeline, s.timeline)
	}
	return loss(cause, unreadable(ledger, why))
}

func unreadable(ledger state, why string) error {
	return ingest.Errorf(base.ErrConflict, resyncHint, "the changes after LSN %s cannot be read: replication slot %s %s", ledger.lsn, ledger.slot, why)
}

// lastOfVersion1 finds the last source transaction in the cursor's history, because version 1 did not carry it forward.
func lastOfVersion1(ctx context.Context, db *ingest.DB, publication string) (commitID, error) {
	var c cursorRow
	err := db.Query(ctx, func(row []*string) error { return json.Unmarshal([]byte(*row[0]), &c) },
		`SELECT to_json(c) FROM (SELECT coalesce(lsn, '0/1') AS lsn, xid, commit_time FROM graven.graven_ingest_history
		WHERE publication = $1 AND (xid IS NOT NULL OR lsn IS NULL) ORDER BY step DESC LIMIT 1) c`, &publication)
	return commitID{point{c.LSN.LSN, c.CommitTime}, c.XID}, err
}

// restart plans that the ledger forgets its position, so that the next step is a copy.
func (in *ingester) restart(ctx context.Context, p *plan) error {
	published, err := in.src.published(ctx, in.src.conn, 0)
	if err != nil {
		return err
	}
	if p.lsn != 0 && !p.doubtsAll() {
		p.openGap(nil, gapResync, "--resync has replaced the slot, so the transactions after LSN %s appear only as their combined result", p.lsn)
	}
	old, now := p.sorted(), byOID(published)
	moved, restored := p.identity != in.src.identity, p.hasGap(0, gapRestored)
	var unknown []*table
	for _, t := range old {
		p.forget(t)
	}
	for _, t := range old {
		t = t.clone()
		t.Stale = true
		// A restored source gives the OIDs of the tables that it has lost to others. A promoted one skips ahead.
		other := now[t.OID]
		if moved || restored && other != nil && !t.sameName(other) && (!t.sameColumns(other) || slices.ContainsFunc(old, other.sameName)) {
			unknown = append(unknown, t)
		} else {
			p.save(t)
		}
	}
	spare := uint32(math.MaxUint32)
	for _, t := range unknown {
		if !t.adopt(published) || p.tables[t.OID] != nil { // it counts as dropped
			for p.tables[spare] != nil || now[spare] != nil {
				spare--
			}
			t.OID = spare
		}
		p.save(t)
	}
	p.identity, p.timeline, p.lsn, p.part = in.src.identity, in.src.timeline, 0, 0
	p.saveSource()
	return nil
}
