package ledger

import (
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// OpenBlocks opens the vault's blocks, with the host's access to those that are evicted.
func (l *Ledger) OpenBlocks() (err error) {
	if l.Blocks, err = block.Open(l.Dir.Sub("blocks"), l.Genesis.Vault); err == nil {
		l.Blocks.ShareHandles(l.Host.Handles)
		l.Blocks.ShareUnits(l.Host.Units)
		l.Blocks.SetArchive(l.Host.Archive)
	}
	return err
}

// Stays reports whether an op's value must stay on the disk when its block is evicted.
func Stays(op *record.Op) bool { return !retain.IsUsers(op) || op.Space == record.SpaceObject }

// KeepLocal makes sure that an op's value can be read without the archive, if it must stay. A group does not carry a
// value that repeats earlier bytes, and this replica may have evicted those.
func (l *Ledger) KeepLocal(class string, op *record.Op) error {
	if !op.HasValue() || op.Chunks != nil || !Stays(op) {
		return nil
	}
	return l.Blocks.KeepLocal(class, op.Value)
}

// keepRepeated calls [Ledger.KeepLocal] for a transaction that arrives from another replica.
func (r *Replayer) keepRepeated(tx *record.Tx, ops []record.Op) {
	l := r.Ledger
	incoming, follows := r.Order.(arriving)
	if !follows || !l.Blocks.MayHaveEvicted() {
		return
	}
	for i := range ops {
		if !Stays(&ops[i]) || incoming.Artifact(ops[i].Value) != nil {
			continue
		}
		if err := l.KeepLocal(l.ClassName(tx.Class), &ops[i]); err != nil { // the group is decided, and most do not need it
			l.Options.Logger.Warn("a value that should be on this disk is only in the archive", "vault", l.Name, "value", ops[i].Value, "err", err)
		}
	}
}
