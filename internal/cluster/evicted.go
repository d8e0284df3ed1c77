package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"regexp"
	"time"

	"graven/internal/copy/transfer"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/evict"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/util/timex"
)

// Each node evicts blocks by itself, and the cluster's log does not record that (docs/decisions/0065). This file keeps a
// replica going on a small disk, and through an outage of the archive.

// Replica returns this node's replica of a vault, also while it is catching up and [Node.Vault] refuses it. It is for
// [evict.New], because catching up may need the disk space. Do not serve clients from it.
func (n *Node) Replica(name string) (*vault.Vault, error) {
	r, err := n.named(name)
	if err != nil {
		return nil, err
	}
	if v := r.open.Load(); v != nil {
		return v, nil
	}
	return nil, fmt.Errorf("vault %q: %w", name, errNotHere)
}

// waitsForArchive reports whether a group was not applied only because the archive did not answer.
func waitsForArchive(err error) bool {
	return errors.Is(err, block.ErrUnavailable) && !errors.Is(err, base.ErrDiverged) && !errors.Is(err, base.ErrPoisoned)
}

// askArchiveEvery is the pause between two requests to an archive that is unavailable.
const askArchiveEvery = 5 * time.Second

// patient repeats the reads of a block that fail during an outage, until ctx ends. A peer could not tell an answer that
// breaks off from a damaged block.
type patient struct {
	ctx  context.Context
	from io.ReaderAt
}

func (p patient) ReadAt(b []byte, off int64) (int, error) {
	for {
		n, err := p.from.ReadAt(b, off)
		if !errors.Is(err, block.ErrUnavailable) {
			return n, err
		}
		if timex.Sleep(p.ctx, askArchiveEvery) != nil {
			return n, err
		}
	}
}

// dueDamage is damage whose rebuild is no longer postponed.
type dueDamage struct{ error }

// due returns the damage for which the replica is to be rebuilt now, or nil. A replica with evicted blocks cannot be
// copied during an outage of the archive, so it stays in service until the archive answers.
func (r *replica) due(what error) error {
	n, v := r.shard.node, r.vault.Load()
	if d, is := errors.AsType[dueDamage](what); is {
		return d.error
	}
	if v == nil || errors.Is(what, base.ErrPoisoned) || !v.Ledger().Blocks.MayHaveEvicted() {
		return what
	}
	if _, waits := n.postponed.LoadOrStore(v, true); waits {
		return nil
	}
	wait := func() {
		defer n.postponed.Delete(v)
		for told := false; r.vault.Load() == v; told = true {
			err := v.Ledger().Blocks.ProbeArchive()
			if err == nil {
				r.Damaged(dueDamage{what})
				return
			}
			if !told {
				n.opts.Logger.Error("a damaged replica will be rebuilt when the archive is available", "vault", r.name, "damage", what, "err", err)
			}
			if n.pause(n.ctx, askArchiveEvery) != nil {
				return
			}
		}
	}
	r.shard.queue.put(item{do: func() { n.work.Go(wait) }}) // the caller may be running while the node closes
	return nil
}

// evictAside frees disk space for a copy. In the retired replicas of a vault, it evicts the blocks that a peer has
// evicted. They stay complete replicas, because one may be put back.
func (s *shard) evictAside(r *replica, from copySource) error {
	n := s.node
	folders, err := fsx.NewDir(n.host.Disk, nil).ReadDir(vaultdir.AsideName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	list, listErr := from.Listing(n.ctx)
	if err = errors.Join(err, listErr); err != nil || len(list.Evicted) == 0 {
		return err
	}
	retired := regexp.MustCompile(`^` + regexp.QuoteMeta(r.name) + `-[0-9]+$`)
	for _, folder := range folders {
		if !folder.Dir || !retired.MatchString(folder.Name) {
			continue
		}
		dir := fsx.NewDir(fsx.Under(n.host.Disk, vaultdir.AsideName+"/"+folder.Name), fsx.EvictionRules())
		err = errors.Join(err, dir.Discard(evict.ReserveFile))
		for _, f := range list.Evicted {
			evictErr := evictRetired(n, dir, f, from)
			if err = errors.Join(err, evictErr); evictErr != nil && !errors.Is(evictErr, block.ErrDamaged) {
				return err
			}
		}
	}
	return err
}

// evictRetired evicts the block of a peer's stub from a retired replica, if that has it.
func evictRetired(n *Node, dir fsx.Dir, stub transfer.File, from copySource) error {
	id, ok := block.ParseEvictedFile(stub.Name)
	info, err := dir.Stat(block.SealedFile(id))
	if !ok || err != nil || stub.Size >= info.Size {
		return nil
	}
	body, err := from.Open(n.ctx, transfer.Part{File: stub})
	if err != nil {
		return err
	}
	defer body.Close()
	text, err := io.ReadAll(io.LimitReader(body, stub.Size))
	if err != nil {
		return err
	}
	return block.EvictRetired(dir, id, text, n.host.Archive)
}
