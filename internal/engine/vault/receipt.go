package vault

import (
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// Receipt is what a write returns.
type Receipt struct {
	Seq        uint64      // the transaction's record
	Size       uint64      // of the tree, right after the commit that made it durable
	Root       merkle.Hash // of the tree at Size
	Time       time.Time   // of the record
	Commit     []byte      // the commit line, record Size-1
	Checkpoint []byte      // signed note over Size and Root
	Replayed   bool        // the answer to a retry: the first receipt again
	Warnings   []string    // which values have less protection than their writer may expect

	view *ledger.View
}

// Proof is the C2SP tlog-proof of the transaction's record against the
// receipt's own checkpoint.
func (r *Receipt) Proof() ([]byte, error) { return prove.Record(r.view, r.Seq) }

// firstReceipt is the receipt that the transaction of record seq got when it
// became durable: against the commit that ended its group.
func firstReceipt(w *ledger.View, seq uint64) (*Receipt, error) {
	at, err := w.TimeOf(seq)
	if err != nil {
		return nil, err
	}
	for s := seq + 1; s < w.Head().Size; s++ {
		line, err := w.Record(s)
		if err != nil {
			return nil, err
		}
		f, err := record.ParseFrame(line)
		if err != nil {
			return nil, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, s, err)
		}
		if f.Kind != "commit" {
			continue
		}
		then, err := w.SignedAt(f, line)
		if err != nil {
			return nil, err
		}
		return &Receipt{
			Seq: seq, Size: s + 1, Root: then.Head().Root, Time: at, Commit: line, Checkpoint: then.Note(), Replayed: true, view: then,
		}, nil
	}
	return nil, fmt.Errorf("%w: no commit follows record %d", base.ErrDamaged, seq)
}

// Under is the receipt with the checkpoint of a view of its vault that is not older than its own,
// such as one that witnesses have cosigned.
func (r *Receipt) Under(w *ledger.View) *Receipt {
	later := *r
	later.Size, later.Root, later.Commit, later.Checkpoint, later.view = w.Head().Size, w.Head().Root, w.CommitText(), w.Note(), w
	return &later
}

// View returns the view whose checkpoint the receipt has.
func (r *Receipt) View() *ledger.View { return r.view }
