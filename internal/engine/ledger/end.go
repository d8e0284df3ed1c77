package ledger

import (
	"errors"

	"graven/internal/engine/rules"
	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// End returns the markers of the vault's closing and removal, up to the view's position.
func (w *View) End() (ending.State, error) { return readEnd(w.Facts(), w.policy) }

// EndBefore is [View.End] for the tip, whose next record is seq.
func (l *Ledger) EndBefore(seq uint64) (ending.State, error) {
	return readEnd(l.FactsBefore(seq), l.Tip.Policy)
}

func readEnd(log retain.Log, p *rules.Policy) (ending.State, error) {
	if !p.Closed() {
		return ending.State{}, nil
	}
	closing, err := log.Fact(ending.ClosedPrefix + p.Successor)
	if err != nil || !closing.Live {
		return ending.State{}, err
	}
	removal, err := log.Fact(ending.RemovedKey(closing.Seq))
	return ending.State{Closed: closing.Seq, Removed: removal.Seq}, err
}

// EndAllows applies the rule of package [ending] to the transaction in record seq, and ties the closing marker to the
// policy at the tip. refusal says why the rule forbids the transaction, and err why the markers could not be read.
func (l *Ledger) EndAllows(seq uint64, ops []record.Op) (refusal, err error) {
	p := l.Tip.Policy
	if !p.Closed() {
		if ending.HasMarker(ops) {
			return ending.ErrMarker, nil
		}
		return nil, nil
	}
	end, err := l.EndBefore(seq)
	if err != nil {
		return nil, err
	}
	if end.Closed == 0 && !p.IsClosingMarker(ops) {
		return errors.New("the policy has closed the vault, so the next transaction must be the closing marker"), nil
	}
	_, refusal = end.Next(seq, ops)
	return refusal, nil
}
