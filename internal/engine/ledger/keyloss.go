package ledger

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/fsx"
)

// KeyLosses judges data keys that are gone although a log has no record of that. Reads, inventories and checks share it.
// It is safe for concurrent use.
type KeyLosses struct {
	Log   retain.Log
	Epoch uint64 // at the end of Log
	Dir   fsx.Dir
	Ring  *datakeys.Ring
	Now   time.Time
	// Writes says that this process alone adds to Log, Replica that a cluster does, and Signer that the signing key may
	// be outside Dir.
	Writes, Replica, Signer bool

	knownEpochs atomic.Pointer[[]datakeys.Epoch]

	mu    sync.Mutex
	wrote *bool                       // the result of usedKeys
	kept  map[encryption.KeyID]string // the results of keptBy
	used  map[encryption.KeyID]uint64 // and of lastUse
}

// Losses returns the judge for the newest view.
func (k *DataKeys) Losses() *KeyLosses { return k.lossesAt(k.ledger.View()) }

func (k *DataKeys) lossesAt(w *View) *KeyLosses {
	l, last := k.ledger, k.losses.Load()
	now := l.Host.Now()
	if last != nil && last.Log.Next() == w.Size() && now.Sub(last.Now).Abs() < time.Second {
		return last
	}
	j := &KeyLosses{
		Log: w.Facts(), Epoch: w.epoch, Dir: l.Dir, Ring: k.Ring, Now: now,
		Writes: l.ReadOnly.Text == "" && l.owner.Standalone(), Replica: l.inCluster(), Signer: l.Options.Signer != nil,
	}
	if last != nil {
		j.knownEpochs.Store(last.knownEpochs.Load())
	}
	k.losses.Store(j)
	return j
}

// ErrForeignShred marks a data key that a shred mark has destroyed without the authority of this ledger.
var ErrForeignShred = errors.New("no record of this ledger shreds it")

// JudgeMark returns nil if the log accounts for the shred mark of a key, or if its record may be one that this copy has
// lost or not received. Otherwise the key is missing, and the error matches [ErrForeignShred].
func (j *KeyLosses) JudgeMark(id encryption.KeyID) error {
	if unrecorded, err := j.Unrecorded(id); err != nil || !unrecorded {
		return err
	}
	_, mark := j.Ring.Peek(id)
	if mark == 0 {
		return nil
	}
	facts, err := j.markFacts(id, mark)
	if err != nil || facts.Explained() {
		return err
	}
	rule := facts.Rule
	if rule != "" {
		rule = ", and " + rule
	}
	advice := "run"
	if facts.Later || facts.Lost {
		advice = "if later records ended that rule and erased the value, use a newer backup of the ledger, or write the key off; otherwise run"
	}
	return errreason.KeyringIncomplete.Errorf(`%w: %w: the keyring marks data key %v as shredded, but %w%s; %s "graven keyring restore" with a backup `+
		`that has the key, or "%w" if none has`, base.ErrDamaged, retention.ErrNoKey, id, ErrForeignShred, rule, advice, notice.Run("graven keyring write-off"))
}

func (j *KeyLosses) markFacts(id encryption.KeyID, seq uint64) (facts datakeys.MarkFacts, err error) {
	if facts.Used, err = j.Unrecorded(id); err != nil || !facts.Used {
		return facts, err
	}
	if PublishedSince(j.Dir, j.Log.Next(), seq) { // this log's rules are out of date
		facts.Later = true
		return facts, nil
	}
	facts.Passive, facts.Later = j.isPassive(), seq >= j.Log.Next() && j.mayContinue()
	if facts.Rule, err = j.keptBy(id); err != nil {
		return facts, err
	}
	facts.Lost, err = j.mayHaveLost(id, seq)
	return facts, err
}

// Unrecorded reports whether the log uses a key that is marked as shredded, and has neither its shred nor its write-off.
func (j *KeyLosses) Unrecorded(id encryption.KeyID) (bool, error) {
	// Most marks have their record. That fact is cheaper to find than the marker, which has a version for every few uses.
	if shred, err := j.Log.Fact(retain.ShredPrefix + id.String()); err != nil || shred.Seq != 0 {
		return false, err
	}
	_, marker, err := retain.MarkerOf(j.Log, id)
	if err != nil || !marker.Live {
		return false, err
	}
	_, loss, err := retain.WrittenOff(j.Log, id)
	return loss != retention.LostShred, err
}

// adoptionRecords is how many records an adoption may write before its epoch begins: an authority, and its commit line.
const adoptionRecords = 2

// mayHaveLost reports whether an adoption or a rollback may have given up a record that shredded a key. Such a record has
// no authority over values that were written afterwards.
func (j *KeyLosses) mayHaveLost(id encryption.KeyID, seq uint64) (bool, error) {
	if lost := j.Ring.Rollback(); lost.From <= seq && seq < lost.To {
		if used, err := j.lastUse(id); err != nil || used < lost.From {
			return true, err
		}
	}
	if j.Epoch == 0 {
		return false, nil
	}
	epochs, err := j.epochs()
	if err != nil {
		return false, err
	}
	used, err := j.lastUse(id)
	return slices.ContainsFunc(epochs, func(e datakeys.Epoch) bool { return used < e.Start && e.Start <= seq+adoptionRecords }), err
}

// lastUse returns the newest record with a value under a key.
func (j *KeyLosses) lastUse(id encryption.KeyID) (uint64, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if seq, known := j.used[id]; known {
		return seq, nil
	}
	key, marker, err := retain.MarkerOf(j.Log, id)
	if err != nil {
		return 0, err
	}
	if j.used == nil {
		j.used = map[encryption.KeyID]uint64{}
	}
	for u, err := range retain.Uses(j.Log, key) {
		if err == nil {
			j.used[id] = u.Seq
		}
		return u.Seq, err
	}
	return marker.Seq, nil
}

// mayContinue reports whether the vault may have records after the end of the log.
func (j *KeyLosses) mayContinue() bool {
	if j.Writes {
		return false
	}
	closedAt, clean := vaultdir.ReadClean(j.Dir)
	return !clean || closedAt != j.Log.Next() || j.Replica || j.isMirror() || !j.isWritersFolder()
}

func (j *KeyLosses) isPassive() bool {
	_, restored, _ := vaultdir.ReadRestored(j.Dir) // a startup reports a mark that cannot be read
	return restored || j.isMirror()
}

// keptBy returns a rule that keeps a value under a key, or "".
func (j *KeyLosses) keptBy(id encryption.KeyID) (string, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if rule, known := j.kept[id]; known {
		return rule, nil
	}
	key, _, err := retain.MarkerOf(j.Log, id)
	if err != nil {
		return "", err
	}
	classes, err := retain.ReadClasses(j.Log)
	if err != nil {
		return "", err
	}
	reader, err := retain.NewReader(j.Log, classes)
	if err != nil {
		return "", err
	}
	rules, err := reader.WithoutKeyring().Obstacles(key, 0, j.Now)
	if err != nil {
		return "", err
	}
	if j.kept == nil {
		j.kept = map[encryption.KeyID]string{}
	}
	j.kept[id] = append(rules, retention.Rule{})[0].Text
	return j.kept[id], nil
}

// ExpectsKeys reports whether a data key that this copy cannot get is missing. It is not in a mirror, or in another copy
// that never had the keyring.
func (j *KeyLosses) ExpectsKeys() (bool, error) {
	if j.isMirror() {
		return false, nil
	}
	if hasKeyring, err := j.Dir.Exists(datakeys.Folder + "/master"); err != nil || hasKeyring {
		return hasKeyring, err
	}
	if files, err := j.Ring.Batches(); err != nil || len(files) > 0 {
		return true, err
	}
	if !j.Writes && !j.Replica && !j.isWritersFolder() {
		return false, nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.wrote == nil {
		wrote, err := j.usedKeys()
		if err != nil {
			return false, err
		}
		j.wrote = &wrote
	}
	return *j.wrote, nil
}

func (j *KeyLosses) isMirror() bool {
	source, _ := vaultdir.ReadMirror(j.Dir) // a startup reports a mark that cannot be read
	return source != ""
}

// isWritersFolder tells the vault from a backup, an unadopted restore, and a copy without secrets.
func (j *KeyLosses) isWritersFolder() bool {
	has := func(name string) bool {
		_, err := j.Dir.Stat(name)
		return err == nil
	}
	wal, _ := j.Dir.ReadDir("wal")
	signs := j.Signer || has(vaultdir.LogKey)
	return signs && len(wal) > 0 && !has(vaultdir.RestoredFile)
}

// usedKeys reports whether the vault has used a keyring since its last adoption.
func (j *KeyLosses) usedKeys() (bool, error) {
	if j.Epoch == 0 {
		return true, nil
	}
	var last uint64
	for f, err := range j.Log.Facts(retain.MarkerPrefix) {
		if err != nil {
			return false, err
		}
		if f.Live {
			last = max(last, f.Seq)
		}
	}
	epoch, _, err := commitOf(j.Log, last)
	return epoch == j.Epoch, err
}
