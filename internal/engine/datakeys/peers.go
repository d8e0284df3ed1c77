package datakeys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// Peers are the keyrings of a vault on the other nodes of a cluster. What they exchange is from [Ring.Export]. It
// reveals the keys, so it must travel encrypted and must never be stored.
type Peers interface {
	// SpreadKeys returns when a majority of the replicas, this one included, has imported a batch.
	SpreadKeys(ctx context.Context, id BatchID, exported []byte) error
	// FetchKeys returns a batch from any other replica that has it.
	FetchKeys(id BatchID) (exported []byte, err error)
	// PendingShreds describes each other replica that has not confirmed that its keyring has carried out a shred record,
	// or whose keyring may survive elsewhere. It waits only briefly.
	PendingShreds(ctx context.Context, seq uint64) []notice.Notice
}

// PendingElsewhere is [Peers.PendingShreds], followed by the former nodes whose disks may still have a keyring.
func (r *Ring) PendingElsewhere(ctx context.Context, seq uint64) (pending []notice.Notice) {
	if peers := r.peers.Load(); peers != nil {
		pending = (*peers).PendingShreds(ctx, seq)
	}
	former, err := r.ReadFormer()
	if err != nil {
		pending = append(pending, notice.Copies.Sprintf("nodes that have left the cluster may have the keys, because their note cannot be read: %v%s", err, unreadableAdvice))
	}
	for _, name := range slices.Sorted(maps.Keys(former)) {
		if !former[name] {
			pending = append(pending, notice.Copies.Sprintf(`%s has left the cluster, and its disk may have the keys; destroy the folder %s of this vault there, `+
				`and its backups, and run "%s"`, name, Folder, notice.Run("graven keyring forget %s", name)))
		}
	}
	return pending
}

// FormerNodes are the nodes that had a replica and have left the cluster. The value says whether an operator has
// declared the node's keyring destroyed, with [Ring.ForgetBackup].
type FormerNodes map[string]bool

// Former returns the former nodes that this keyring knows of.
func (r *Ring) Former() FormerNodes { return readJSON[FormerNodes](r.Dir, formerFile) }

// ReadFormer is [Ring.Former] with the error of a note that cannot be read.
func (r *Ring) ReadFormer() (FormerNodes, error) { return readNote[FormerNodes](r.Dir, formerFile) }

// NoteFormer adds to them. A node whose keyring was destroyed stays so.
func (r *Ring) NoteFormer(nodes FormerNodes) error {
	r.files.Lock()
	defer r.files.Unlock()
	if r.closed {
		return errClosed
	}
	return r.mergeFormer(nodes)
}

func (r *Ring) mergeFormer(nodes FormerNodes) error {
	if len(nodes) == 0 {
		return nil
	}
	known, err := r.ReadFormer()
	if err != nil {
		return fmt.Errorf("%w%s", err, unreadableAdvice)
	}
	all := FormerNodes{}
	maps.Copy(all, known)
	for name, destroyed := range nodes {
		all[name] = all[name] || destroyed
	}
	if maps.Equal(all, known) {
		return nil
	}
	return writeJSON(r.Dir, formerFile, all)
}

// SetPeers makes the ring share its keys.
func (r *Ring) SetPeers(p Peers) { r.peers.Store(&p) }

func (r *Ring) spread(ctx context.Context, id BatchID) error {
	peers := r.peers.Load()
	if peers == nil {
		return nil
	}
	exported, err := r.Export(id)
	if err != nil {
		return err
	}
	return (*peers).SpreadKeys(ctx, id, exported)
}

// unusable reports whether an error is about a file that another node could replace.
func unusable(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, base.ErrDamaged) && errors.Is(err, retention.ErrNoKey)
}

func (r *Ring) fetch(peers Peers, id BatchID) error {
	exported, err := peers.FetchKeys(id)
	if err != nil {
		return err
	}
	return r.Import(id, exported)
}

// Batches lists the files of the keyring, in ascending order.
func (r *Ring) Batches() ([]BatchID, error) { return list(r.Dir) }

// Export returns a batch for another node: a new key of 32 bytes, and the batch's file with its keys wrapped under that.
// The error matches [fs.ErrNotExist] if the keyring lacks the batch.
func (r *Ring) Export(id BatchID) ([]byte, error) {
	r.files.Lock()
	defer r.files.Unlock()
	b, err := r.read(r.Dir, id)
	if err != nil {
		return nil, err
	}
	masters, err := r.loadMasters(false)
	if err != nil {
		return nil, err
	}
	var transport secret
	if _, err := io.ReadFull(r.Rand, transport[:]); err != nil {
		return nil, err
	}
	for i := range b.slots {
		if b.slots[i].shredded != 0 {
			continue
		}
		plain, ok := b.slots[i].key.unwrap(masters, id.key(i))
		if !ok {
			return nil, unfit(id.key(i))
		}
		b.slots[i].key = wrap(transport, id.key(i), plain)
	}
	return append(transport[:], b.encode(r.Vault)...), nil
}

// Import makes a batch from [Ring.Export] durable in this keyring.
func (r *Ring) Import(id BatchID, exported []byte) error {
	_, err := r.ImportFrom(&Source{}, id, exported)
	return err
}

// ImportFrom is [Ring.Import] for a known source. It reports whether the keyring has gained keys.
func (r *Ring) ImportFrom(from *Source, id BatchID, exported []byte) (added bool, err error) {
	n := len(secret{})
	if len(exported) < n {
		return false, fmt.Errorf("%w: a batch of data keys has only %d bytes", base.ErrInvalid, len(exported))
	}
	b, err := parseBatch(r.Vault, id, exported[n:])
	if err != nil {
		return false, fmt.Errorf("%w: a batch of data keys: %v", base.ErrInvalid, err)
	}
	r.files.Lock()
	defer r.files.Unlock()
	return r.adopt(b, []secret{secret(exported)}, from)
}

// adopt stores a batch from elsewhere, unless the keyring has all that it needs of it. It then takes only marks.
func (r *Ring) adopt(b *batch, under []secret, from *Source) (added bool, err error) {
	own, err := r.read(r.Dir, b.id)
	switch {
	case err == nil:
		masters, err := r.loadMasters(true)
		if err != nil {
			return false, err
		}
		intact := own.fits(masters)
		if err := r.takeMarks(own, b.encode(r.Vault), from); err != nil {
			return false, err
		}
		revives, err := r.revives(b, own)
		if complete := intact && !revives; err != nil || complete {
			return false, err
		}
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, base.ErrDamaged):
		return false, err
	}
	return true, r.store(b, under, from)
}

// revives reports whether b has a key that a foreign mark has destroyed in the keyring's own file.
func (r *Ring) revives(b, own *batch) (bool, error) {
	for i := range min(len(b.slots), len(own.slots)) {
		if mark := own.slots[i].shredded; mark != 0 && b.slots[i].hasKey() {
			if foreign, err := r.isForeign(b.id.key(i), mark); err != nil || foreign {
				return foreign, err
			}
		}
	}
	return false, nil
}

// fits reports whether every key of the batch is intact under one of the master keys.
func (b *batch) fits(masters []secret) bool {
	for i, s := range b.slots {
		if _, ok := s.key.unwrap(masters, b.id.key(i)); !ok && s.shredded == 0 {
			return false
		}
	}
	return true
}
