package ledger

import (
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
	"graven/internal/storage/fsx"
)

// MarkFacts implements [datakeys.Ledger].
func (k *DataKeys) MarkFacts(id encryption.KeyID, seq uint64) (datakeys.MarkFacts, error) {
	if pseudonyms, err := k.pseudonymKey(); err == nil && pseudonyms == id {
		return datakeys.MarkFacts{Used: true, Rule: "the key for pseudonyms is never shredded"}, nil
	}
	return k.Losses().markFacts(id, seq)
}

// Uses implements [datakeys.Ledger].
func (k *DataKeys) Uses(id datakeys.BatchID) (bool, error) {
	log := k.ledger.View().Facts()
	for f, err := range log.History(retain.PseudonymKey) {
		if err != nil {
			return false, err
		}
		if key, err := retain.PseudonymKeyOf(log, f); err != nil || datakeys.BatchOf(key) == id {
			return true, err
		}
	}
	prefix := retain.MarkerPrefix + id.String()
	f, err := log.FirstFact(prefix, prefix)
	return f.Seq != 0, err
}

// History implements [datakeys.Ledger].
func (k *DataKeys) History() (datakeys.History, error) {
	l, w := k.ledger, k.ledger.View()
	j, head := k.lossesAt(w), w.Head()
	epochs, err := j.epochs()
	if err != nil {
		return datakeys.History{}, err
	}
	shred, err := w.Facts().Fact(retain.ErasureKey)
	h := datakeys.History{
		Writer:   datakeys.Writer{Line: epochs[w.epoch].Line, Passive: j.isPassive()},
		Position: datakeys.Position{Origin: head.Origin, Epoch: w.epoch, Size: w.Size(), Root: head.Root.String()},
		Epochs:   epochs, LastShred: shred.Seq, Complete: !j.mayContinue(), Has: w.hasPosition, SizeAt: w.sizeAt,
	}
	if shred.Seq != 0 {
		h.ShreddedAt, _ = w.TimeOf(shred.Seq) // damage must not keep the keys from their backup
	}
	if disk, can := fsx.As[fsx.Identifier](l.Host.Disk); j.Replica {
		h.CopiedNode = l.isCopiedNode()
	} else if can {
		h.Identify(disk, vaultdir.VaultsName+"/"+l.Name)
	}
	return h, err
}

func (w *View) hasPosition(p datakeys.Position) bool {
	if p.Size == 0 || p.Size > w.Size() {
		return false
	}
	root, err := merkle.RootFrom(p.Size, w.Tree())
	return err == nil && root.String() == p.Root
}

func (w *View) sizeAt(t time.Time) uint64 {
	if then, err := w.AtTime(t); err == nil {
		return then.Seq() + 1
	}
	return w.Size()
}

// inCluster is also true if a command has opened the store of a node.
func (l *Ledger) inCluster() bool {
	if l.owner.Replica() || l.Host.Disk == nil {
		return l.owner.Replica()
	}
	_, err := l.Host.Disk.Stat(vaultdir.ClusterName)
	return err == nil
}

// epochs returns all epochs of the log.
func (j *KeyLosses) epochs() ([]datakeys.Epoch, error) {
	if known := j.knownEpochs.Load(); known != nil && uint64(len(*known)) == j.Epoch+1 {
		return *known, nil
	}
	genesis, err := j.Log.Line(0)
	if err != nil {
		return nil, err
	}
	all := []datakeys.Epoch{{Line: merkle.LeafHash(genesis).String()}}
	for number := uint64(1); number <= j.Epoch; number++ {
		next, err := findEpoch(j.Log, number)
		if err != nil {
			return nil, err
		}
		all = append(all, next)
	}
	for i := range all {
		if all[i].Began, err = retain.TimeOf(j.Log, all[i].Start); err != nil {
			return nil, err
		}
	}
	j.knownEpochs.Store(&all)
	return all, nil
}

// findEpoch searches for the first group of an epoch.
func findEpoch(log retain.Log, number uint64) (found datakeys.Epoch, _ error) {
	for low, high := uint64(0), log.Next(); low < high; {
		middle := low + (high-low)/2
		epoch, line, err := commitOf(log, middle)
		if err != nil {
			return found, err
		}
		if epoch < number {
			low = middle + 1
		} else {
			high, found = middle, datakeys.Epoch{Line: merkle.LeafHash(line).String(), Start: middle}
		}
	}
	return found, nil
}

// commitOf returns the commit line of a record's group, and its epoch.
func commitOf(log retain.Log, seq uint64) (epoch uint64, line []byte, err error) {
	for ; seq < log.Next(); seq++ {
		if line, err = log.Line(seq); err != nil {
			return 0, nil, err
		}
		if rec, err := record.Parse(line); err == nil && rec.Kind == record.KindCommit {
			return rec.Body.(*record.Commit).Epoch, line, nil
		}
	}
	return 0, nil, fmt.Errorf("%w: the log does not end with a commit line", base.ErrDamaged)
}
