package postgres

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pglogrepl"

	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/util/timex"
)

const slotsHint = "Raise max_replication_slots, or drop a slot that is not needed. Ingest needs one slot, and a second while it copies or compares."

var notInSlotName = regexp.MustCompile(`[^a-z0-9_]`)

// ValidSlot reports whether PostgreSQL accepts a name for a replication slot.
func ValidSlot(name string) bool {
	return name != "" && len(name) <= 63 && !notInSlotName.MatchString(name)
}

func randomSuffix() string { return strings.ToLower(rand.Text()[:10]) }

// newSlotName returns a name that no other ledger uses.
func newSlotName(publication string) string {
	return fmt.Sprintf("graven_%.40s_%s", notInSlotName.ReplaceAllString(strings.ToLower(publication), "_"), randomSuffix())
}

// slot is the state of a replication slot.
type slot struct {
	active, lost bool
	local        bool // the server has failover slots, and this is none
	confirmed    pglogrepl.LSN
}

// slot returns nil if there is none of that name.
func (s *source) slot(ctx context.Context, name string) (*slot, error) {
	row, err := s.row(ctx, "SELECT active, wal_status, coalesce(confirmed_flush_lsn, '0/0'), to_json(s) ->> 'failover' FROM pg_replication_slots s WHERE slot_name = $1", name)
	if row == nil {
		return nil, err
	}
	confirmed, err := pglogrepl.ParseLSN(row[2])
	return &slot{row[0] == "t", row[1] == "lost", row[3] == "false", confirmed}, err
}

// checkSlot makes sure that the slot has every change after the ledger's cursor.
func (s *source) checkSlot(ctx context.Context, ledger state) (*slot, error) {
	found, err := s.slot(ctx, ledger.slot)
	if err != nil {
		return nil, err
	}
	switch end, err := s.flushed(ctx); {
	case err != nil:
		return nil, err
	case end < ledger.lsn:
		return nil, s.lost(ledger, gapRestored, fmt.Sprintf("is in a database whose WAL ends at LSN %s, so that was restored to an earlier state", end))
	case found == nil:
		return nil, s.lost(ledger, gapSlot, "no longer exists")
	case found.lost:
		return nil, s.lost(ledger, gapSlot, "was invalidated, because it needed more WAL than max_slot_wal_keep_size allows")
	case found.confirmed > ledger.lsn:
		return nil, loss(gapSlot, unreadable(ledger, fmt.Sprintf("is already at LSN %s, because something else has read it or the ledger was restored from a backup", found.confirmed)))
	}
	return found, nil
}

// awaitRelease gives the server a moment to notice that the stream has ended, so that the next command finds the slot free.
func (s *source) awaitRelease(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	for {
		if found, err := s.slot(ctx, name); err != nil || found == nil || !found.active || timex.Sleep(ctx, pollEvery) != nil {
			return
		}
	}
}

// dropSlot reports whether there was a slot to drop.
func (s *source) dropSlot(ctx context.Context, name string) (bool, error) {
	row, err := s.row(ctx, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1 AND database = current_database()", name)
	return row != nil, err
}

// DropSlot drops the slot with which a ledger follows a publication, so that the source no longer keeps WAL for it. It
// returns the slot's name, and whether it still existed.
func DropSlot(ctx context.Context, db *ingest.DB, o Options) (name string, dropped bool, err error) {
	ledger, src, err := connectKnown(ctx, db, o)
	if err != nil {
		return "", false, err
	}
	defer src.close()
	if err := src.lock(ctx, ledger.slot); err != nil {
		return "", false, err
	}
	dropped, err = src.dropSlot(ctx, ledger.slot)
	return ledger.slot, dropped, err
}

// connectKnown connects to a source that the ledger has ingested before.
func connectKnown(ctx context.Context, db *ingest.DB, o Options) (state, *source, error) {
	ledger, err := loadState(ctx, db, o.Publication)
	if err != nil {
		return ledger, nil, err
	}
	if ledger.slot == "" {
		return ledger, nil, ingest.Errorf(base.ErrNotFound, "Check --publication and --vault, or first run the ingest without this flag.", "the vault has never ingested publication %q", o.Publication)
	}
	src, err := connect(ctx, o.Source, o.Publication)
	if err != nil {
		return ledger, nil, err
	}
	if err := src.checkIdentity(ledger); err != nil {
		src.close()
		return ledger, nil, err
	}
	return ledger, src, nil
}
