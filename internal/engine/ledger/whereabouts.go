package ledger

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// This file answers where a version is now. The ledger's newest records decide, whatever the position of the view.
// erasedby.go finds the disposal of a version, and keyloss.go judges a data key that is gone without a record.

// stored is one version of a value.
type stored struct {
	seq    uint64
	value  record.ID
	size   uint64
	chunks *record.ID
}

func storedEntry(e *Entry) stored { return stored{e.Seq, e.Value, e.Size, e.Chunks} }

func storedOp(seq uint64, op *record.Op) stored { return stored{seq, op.Value, op.Size, op.Chunks} }

// artifact returns that by which the value is found.
func (s stored) artifact() record.ID {
	if s.chunks != nil {
		return *s.chunks
	}
	return s.value
}

// Locate says where a version is now. Only the Seq and the Op of u are needed. It neither hashes the value nor opens the
// master key, so a read may still find damage.
func (w *View) Locate(u retain.Use) (retention.Whereabouts, error) {
	if !u.Op.HasValue() {
		return retention.Whereabouts{}, errNoValue(u.Op)
	}
	return w.locate(storedOp(u.Seq, u.Op), u.Op.Enc)
}

// LocateEntry is [View.Locate] for a version of a key.
func (w *View) LocateEntry(e Entry) (retention.Whereabouts, error) {
	if !e.Live {
		return retention.Whereabouts{}, errDeleted(&e)
	}
	enc, err := w.encryptionOf(&e)
	if err != nil {
		return retention.Whereabouts{}, err
	}
	return w.locate(storedEntry(&e), enc)
}

func (w *View) locate(s stored, enc string) (retention.Whereabouts, error) {
	key := retention.Whereabouts{State: retention.Readable}
	if id, err := encryption.ParseName(enc); err == nil && w.mayEncrypt() {
		key, err = w.ledger.DataKeys.locate(id)
		if err != nil {
			return key, err
		}
	}
	if key.State == retention.Erased && !key.By.Unrecorded {
		return key, nil
	}
	data, err := w.ledger.locateBytes(s)
	if err != nil || data.Gone() || key.State == retention.Readable {
		return data, err
	}
	return key, nil
}

// goneBy returns the state that a record has put a version in.
func goneBy(by *retention.ErasedError) retention.Whereabouts {
	if by.Lost != "" {
		return retention.Whereabouts{State: retention.WrittenOff, By: by}
	}
	return retention.Whereabouts{State: retention.Erased, By: by}
}

// locateBytes leaves the data key out of account.
func (l *Ledger) locateBytes(s stored) (retention.Whereabouts, error) {
	if by, _ := l.erasedBy(s); by != nil { // as in openVersion, an error matters only if the bytes are gone
		return goneBy(by), nil
	}
	switch presence, err := l.Blocks.PresenceOf(s.artifact(), s.chunks != nil); {
	case err != nil:
		err = l.Damaged(err)
		if !errors.Is(err, base.ErrDamaged) { // a lost block is damage here once the index has it; the read then decides
			return retention.Whereabouts{}, err
		}
	case presence == block.OnDisk:
		return retention.Whereabouts{State: retention.Readable}, nil
	case presence == block.Archived:
		return l.locateEvicted(s)
	}
	// A read knows the rare cases, such as a disposal by another process or a copy on another node, and records damage.
	v, err := l.openVersion(s, nil)
	if err == nil {
		_, err = v.WriteTo(io.Discard)
	}
	if by, is := errors.AsType[*retention.ErasedError](err); is {
		return goneBy(by), nil
	}
	if errors.Is(err, base.ErrDamaged) {
		return retention.Whereabouts{State: retention.Missing, Cause: err.Error()}, nil
	}
	return retention.Whereabouts{State: retention.Readable}, err
}

// locateEvicted asks the archive only if damage is known, so that a listing makes no requests.
func (l *Ledger) locateEvicted(s stored) (retention.Whereabouts, error) {
	evicted, known := retention.Whereabouts{State: retention.Evicted}, l.owner.KnownDamage()
	if len(known) == 0 {
		return evicted, nil
	}
	homes, err := l.Blocks.Homes(s.artifact())
	if err != nil {
		return evicted, l.Damaged(err)
	}
	for _, e := range known {
		if id, is := block.ParseEvictedFile(e.File); is && slices.Contains(homes, id) && l.Blocks.LacksObject(id) {
			return retention.Whereabouts{State: retention.Missing, Cause: e.What}, nil
		}
	}
	return evicted, nil
}

// locate returns the state that a data key gives to its values.
func (k *DataKeys) locate(id encryption.KeyID) (retention.Whereabouts, error) {
	readable := retention.Whereabouts{State: retention.Readable}
	switch by, err := k.shredded(id); {
	case by != nil:
		return goneBy(by), err
	case err != nil, k.Cached(id) != nil:
		return readable, err
	}
	if present, _ := k.Peek(id); present {
		return readable, nil
	}
	_, err := k.Key(id)
	by, erased := errors.AsType[*retention.ErasedError](err)
	switch {
	case erased:
		return goneBy(by), nil
	case errors.Is(err, fs.ErrPermission):
		return retention.Whereabouts{State: retention.Unchecked, Cause: err.Error()}, nil
	case !errors.Is(err, retention.ErrNoKey):
		return readable, err
	}
	where := retention.Whereabouts{State: retention.Missing, Cause: err.Error()}
	if errors.Is(err, base.ErrDamaged) {
		return where, nil
	}
	expected, err := k.Losses().ExpectsKeys()
	if !expected {
		where.State = retention.Unchecked
	}
	return where, err
}

// recordKeys has the names of the data keys in one record, by the ids of its values.
type recordKeys struct {
	seq   uint64
	names map[record.ID]string
}

// encryptionOf returns the Enc of an entry's op, which the index lacks. The ops of a wide transaction are costly to read,
// so it prefers the value's header, and remembers the last record.
func (w *View) encryptionOf(e *Entry) (string, error) {
	l := w.ledger
	if !w.mayEncrypt() || e.Size < encryption.Overhead {
		return "", nil
	}
	if used, err := w.usedDataKeys(); !used || err != nil {
		return "", err
	}
	if header := l.localHeader(e); header != nil {
		id, is, err := w.IsEncrypted(header)
		if !is {
			return "", err
		}
		return id.Name(), err
	}
	last := l.lastKeys.Load()
	if last == nil || last.seq != e.Seq {
		ops, err := w.Ops(e.Seq)
		if err != nil {
			return "", err
		}
		last = &recordKeys{e.Seq, map[record.ID]string{}}
		for i := range ops {
			if ops[i].Enc != "" {
				last.names[ops[i].Value] = ops[i].Enc
			}
		}
		l.lastKeys.Store(last)
	}
	return last.names[e.Value], nil
}

// usedDataKeys is false if no record under the view's checkpoint has used a data key, as in a vault that only has holds.
func (w *View) usedDataKeys() (bool, error) {
	k := w.ledger.DataKeys
	if k.used.Load() || w.policy.Lacks != "" {
		return true, nil
	}
	if w.head.Size <= k.unusedAt.Load() {
		return false, nil
	}
	marker, err := factLog{w.ledger, w.head.Size}.FirstFact(retain.MarkerPrefix, retain.MarkerPrefix)
	if marker.Seq != 0 {
		k.used.Store(true)
	} else if err == nil {
		k.unusedAt.Store(w.head.Size)
	}
	return marker.Seq != 0, err
}

// localHeader returns the first bytes of a small value, unverified, or nil if that takes more than one read of this disk.
func (l *Ledger) localHeader(e *Entry) []byte {
	if e.Chunks != nil || l.Blocks.HasEvicted() {
		return nil
	}
	ref, found, err := l.Blocks.LookupAny(e.Value)
	if err != nil || !found {
		return nil
	}
	header, err := l.Blocks.ReadPart(ref, 0, encryption.Overhead)
	if err != nil || len(bytes.Trim(header, "\x00")) == 0 { // a stub reads as zeros
		return nil
	}
	return header
}

// LocateOp is [View.Locate] for a put or an append of record seq.
func (w *View) LocateOp(seq uint64, op *record.Op) (retention.Whereabouts, error) {
	return w.Locate(retain.Use{Seq: seq, Op: op})
}
