package ledger

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
)

// ClassName is the class that a tx record without a class means.
func (l *Ledger) ClassName(class string) string {
	if class == "" {
		return l.Genesis.Class
	}
	return class
}

// Damaged makes an error of a lower room one of the hall's. Derived files that are
// damaged are noted, to be made again.
func (l *Ledger) Damaged(err error) error { return l.DamagedIn(readOf(record.ID{}), err) }

func readOf(value record.ID) damage.Source { return damage.Source{By: "read", Value: value} }

// DamagedIn is [Ledger.Damaged] for a caller that knows more about how the error arose.
func (l *Ledger) DamagedIn(from damage.Source, err error) error {
	if err == nil || errors.Is(err, base.ErrDamaged) {
		return err
	}
	if d, is := errors.AsType[*block.Disposed](err); is {
		return l.erased(d)
	}
	l.Condemn(err)
	if err = l.wayOut(base.WrapDamage(err)); errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrDerived) {
		l.owner.Damaged(from, err)
	}
	return err
}

// Report tells the owner of damage to the log or the blocks that is already marked as [base.ErrDamaged], and returns
// it. [Ledger.Damaged] passes such errors on, because they may be about another replica's data.
func (l *Ledger) Report(from damage.Source, err error) error {
	l.owner.Damaged(from, err)
	return err
}

// leafDamage says where the bytes lie that are not the leaf they should be.
func (l *Ledger) leafDamage(seq uint64, want merkle.Hash, line []byte) error {
	at, err := l.Journal.Position(seq)
	if err != nil {
		return err
	}
	return l.Report(readOf(record.ID{}), flaw.Errorf("%w: %s, offset %d: record %d has leaf hash %v, the tree says %v",
		base.ErrDamaged, flaw.File(vaultdir.LogName(at.File)), flaw.Offset(at.Offset), flaw.Record(seq), merkle.LeafHash(line), want))
}
