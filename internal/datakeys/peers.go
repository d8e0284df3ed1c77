package datakeys

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/base"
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
	PendingShreds(ctx context.Context, seq uint64) []string
}

// PendingElsewhere is [Peers.PendingShreds], and nothing outside a cluster.
func (r *Ring) PendingElsewhere(ctx context.Context, seq uint64) []string {
	if peers := r.peers.Load(); peers != nil {
		return (*peers).PendingShreds(ctx, seq)
	}
	return nil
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

// Import makes a batch from [Ring.Export] durable in this keyring. A batch that is here already stays as it is.
func (r *Ring) Import(id BatchID, exported []byte) error {
	n := len(secret{})
	if len(exported) < n {
		return fmt.Errorf("%w: a batch of data keys has only %d bytes", base.ErrInvalid, len(exported))
	}
	b, err := parseBatch(r.Vault, id, exported[n:])
	if err != nil {
		return fmt.Errorf("%w: a batch of data keys: %v", base.ErrInvalid, err)
	}
	r.files.Lock()
	defer r.files.Unlock()
	_, err = r.adopt(b, []secret{secret(exported)})
	return err
}

// adopt stores a batch from elsewhere, unless the keyring has an intact file for it. A key that either file marks as
// shredded stays so.
func (r *Ring) adopt(b *batch, under []secret) (added bool, err error) {
	own, err := r.read(r.Dir, b.id)
	switch {
	case err == nil:
		masters, err := r.loadMasters(true)
		if err != nil {
			return false, err
		}
		if own.fits(masters) {
			return false, r.Dir.Sync(b.id.file())
		}
		for i := range min(len(own.slots), len(b.slots)) {
			b.slots[i].shredded = max(b.slots[i].shredded, own.slots[i].shredded)
		}
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, base.ErrDamaged):
		return false, err
	}
	return true, r.store(b, under)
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
