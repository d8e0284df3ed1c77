package lanes

// This file carries the unmerged transactions of a lane that cannot be merged over to another lane.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Imported says what one call of [Lane.Import] has done, also if it failed.
type Imported struct {
	From     string   // the name of the other lane
	Copied   int      // transactions that this call wrote
	Earlier  int      // transactions that an earlier call wrote
	Unusable []uint64 // records of the other lane that were not written through a [Lane], and so have no bases
}

// Import copies the transactions of old, another lane of the same home, for which this lane's copy of home has no
// receipt. Each keeps its actor, its class and its bases, so it becomes a conflict if home has changed one of its keys
// since the other device saw it. A repeated call copies only what is missing.
func (l *Lane) Import(ctx context.Context, old *ledger.View) (*Imported, error) {
	l.commit.Lock()
	defer l.commit.Unlock()
	im := &importer{lane: l, home: Stored{l.Mirror.View()}, old: old, copies: map[uint64]uint64{}}
	if err := im.begin(); err != nil {
		return &im.Imported, err
	}
	for seq := im.merged; ; {
		var err error
		if seq, err = nextToMerge(old, seq); seq == 0 || err != nil {
			return &im.Imported, err
		}
		if err := im.copyRecord(ctx, seq); err != nil {
			return &im.Imported, fmt.Errorf("record %d of lane %s: %w", seq, im.From, err)
		}
	}
}

type importer struct {
	Imported
	lane   *Lane
	home   Stored
	old    *ledger.View
	oldID  string
	merged uint64            // home has merged the records of old up to this one
	copies map[uint64]uint64 // the lane's record for each later one
}

// begin checks that the two lanes fit, and finds out how much of the old one home has merged.
func (im *importer) begin() error {
	id, err := Identify(im.old)
	if err != nil {
		return err
	}
	if im.From, im.oldID = id.Name, id.ID(); im.oldID == im.lane.ID() {
		return fmt.Errorf("%w: both are copies of lane %s; import into a new lane", base.ErrInvalid, id.Name)
	}
	if err := id.CheckHome(im.home); err != nil {
		return err
	}
	own, err := im.lane.View()
	if err != nil {
		return err
	}
	if err := own.Forked(); err != nil {
		return err
	}
	w, err := newView(im.oldID, im.home.View, im.old)
	if err != nil {
		return err
	}
	// Records from before a store was copied may have been merged under a checkpoint of the other copy.
	for im.merged = max(w.merged, foundingSize); ; {
		seq, err := nextToMerge(im.old, im.merged)
		if seq == 0 || err != nil {
			return err
		}
		if same, err := im.hasReceipt(seq); !same || err != nil {
			return err
		}
		im.merged = seq
	}
}

// hasReceipt reports whether home's receipt for a record number proves the same record as the old lane has.
func (im *importer) hasReceipt(seq uint64) (bool, error) {
	r, err := readReceipt(im.home, im.oldID, seq)
	if errors.Is(err, base.ErrNotFound) || errors.Is(err, retention.ErrErased) || errors.Is(err, retention.ErrNoKey) {
		return false, nil // a second merge of its puts and deletes is a conflict
	} else if err != nil {
		return false, err
	}
	_, merged, err := r.verify()
	if err != nil {
		return false, err
	}
	line, err := im.old.Record(seq)
	return bytes.Equal(line, merged.Line), err
}

func (im *importer) copyRecord(ctx context.Context, seq uint64) error {
	line, err := im.old.Record(seq)
	if err != nil {
		return err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return err
	}
	original, ok := rec.Body.(*record.Tx)
	if !ok {
		im.Unusable = append(im.Unusable, seq)
		return nil
	}
	// The id makes the copy happen once, whatever interrupts the import.
	tx := &Tx{Actor: original.Actor, ID: "import:" + im.oldID + ":" + record.IDOf(line).Hex()}
	if at, used, err := im.lane.Vault.Used(tx.Actor, tx.ID); err != nil {
		return err
	} else if used {
		im.copies[seq] = at
		im.Earlier++
		return nil
	}
	ops, err := im.old.Ops(seq)
	if err != nil {
		return err
	}
	n, err := readNote(im.old, ops)
	if ops = ops[:len(ops)-1]; errors.Is(err, base.ErrInvalid) || slices.ContainsFunc(ops, isForeign) {
		im.Unusable = append(im.Unusable, seq)
		return nil
	} else if err != nil {
		return err
	}
	if err := im.rebase(n); err != nil {
		return err
	}
	for i := range ops {
		op := Op{Kind: ops[i].Kind, Key: ops[i].Key, Type: ops[i].Type}
		if ops[i].HasValue() {
			r, err := stream(im.old.ValueAt(seq, &ops[i]))
			if err == nil {
				op.Value, err = im.lane.Vault.Stage(ctx, r)
			}
			if err != nil {
				return err
			}
			defer op.Value.Discard() // does nothing if the transaction took it
		}
		tx.Ops = append(tx.Ops, op)
	}
	r, err := im.lane.commitWithNote(ctx, tx, encode(n))
	if err != nil {
		return err
	}
	im.copies[seq] = r.Seq
	im.Copied++
	return nil
}

// isForeign reports whether an op is one that [Lane.Commit] never writes.
func isForeign(op record.Op) bool {
	return op.Kind == record.OpIf || op.Enc != "" || op.Kind != record.OpAppend && op.Space != record.SpaceUser
}

// rebase replaces the bases that name records of the old lane.
func (im *importer) rebase(n *note) (err error) {
	for i := 0; i < len(n.Bases) && err == nil; i++ {
		n.Bases[i], err = im.base(n.Bases[i])
	}
	for i := 0; i < len(n.Reads) && err == nil; i++ {
		n.Reads[i].Base, err = im.base(n.Reads[i].Base)
	}
	return err
}

func (im *importer) base(base uint64) (uint64, error) {
	if base < Provisional {
		return base, nil
	}
	seq := base - Provisional
	if at, ok := im.copies[seq]; ok {
		return Provisional + at, nil
	}
	if seq <= im.merged { // home's version has the number of the receipt, unless the write became a conflict
		if e, err := lookUp(im.home, keyFor(receiptsFolder, im.oldID, seq)); e.Live || err != nil {
			return e.Seq, err
		}
	}
	return Provisional + foundingSize, nil // that record never gets a receipt, so this base is always stale
}
