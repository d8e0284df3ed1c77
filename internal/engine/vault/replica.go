package vault

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// A vault that several machines hold has a replica on each. One of them leads: its
// committer decides what the next group is, as that of a single vault does, and hands it to
// Persist, which returns when a majority has it on its disks. The others are given the
// same groups by [Vault.Apply], in the same order, and must come to the same bytes.
//
//	leader    queue ─▶ committer ─▶ persist ─▶ Persist: the cluster's log ─▶ log and blocks ─▶ receipt
//	others                          the cluster's log ─▶ Apply ─▶ persist ─▶ log and blocks
//
// Whether a group that was on its way when a leader lost its place is durable, nobody knows
// then. The committer takes it back, and if it was decided after all it comes by Apply like
// any other.
//
// Invariant: a replica leads only while everything that was decided before is applied, and
// Apply is not called while it leads.

// replication is the vault's part in a cluster. It is idle in a vault that decides alone.
type replication struct {
	component
	shared  *sharedLog       // fixed: the log of the cluster that decides its groups; nil: it decides alone
	peers   formatgate.Peers // fixed: nil outside a cluster
	leading atomic.Bool      // this replica may write; stored by Lead
}

// chore is work for the committer, which does it between two groups.
type chore struct {
	do   func() error
	done chan error // buffered 1
}

// asCommitter does what only the committer may.
func (com *committer) asCommitter(do func() error) error {
	if com.ledger.Options.Scripted {
		return do() // the caller's goroutine is the committer
	}
	c := &chore{do: do, done: make(chan error, 1)}
	select {
	case com.chores <- c:
	case <-com.stopped:
		return fmt.Errorf("vault %q: %w", com.ledger.Name, base.ErrClosed)
	}
	return <-c.done
}

// Lead says whether this replica decides the next groups. Until it is called, and after
// Lead(false), writes are refused with [base.ErrNotLeader]. It does not wait: a group that is
// under way ends when its Persist does. Vaults of a store without [base.Host.Share] always lead.
func (v *Vault) Lead(leads bool) { v.replica.leading.Store(leads) }

// Rest returns when no group is under way. Behind Lead(false) none begins any more.
func (v *Vault) Rest() error { return v.committer.asCommitter(func() error { return nil }) }

// leads reports whether writes are taken.
func (r *replication) leads() bool { return r.shared == nil || r.leading.Load() }

// behindSigner reports whether a replica may go on with unsigned views, which nobody is served. After a power cut or a
// rebuild it can lack records that its signer has signed, and it cannot prove its size to the signer until it has them.
func (r *replication) behindSigner(err error) bool {
	now := r.ledger.Current.Load()
	return r.shared != nil && errors.Is(err, signingkeys.ErrSignerAhead) && (now == nil || len(now.Note()) == 0)
}

// Settle lets a replica soon sync its files, publish a checkpoint there, and forget the groups that
// the cluster's log holds for it. It does not wait. A vault that is alone does all that a second
// after a commit; a replica does it when it is told, or when too much is held for it.
func (v *Vault) Settle() { v.publisher.wake() }

// confirm answers requests that write nothing. Who refuses one on what it holds must still lead:
// another one may have decided something else, and not have told it yet.
func (r *replication) confirm(g *group) error {
	if err := r.shared.Confirm(); err != nil {
		return err
	}
	r.vault.committer.reply(g, r.ledger.View())
	return nil
}

// spread lets the chunk blocks of a group go ahead of it: once it is decided, no replica
// may be without them.
func (r *replication) spread(blocks []record.Block) error {
	if r.shared == nil || !r.leads() { // a replica that catches up has nobody to tell
		return nil
	}
	for _, b := range blocks {
		if err := r.shared.Spread(b, func() (fsx.File, error) { return r.ledger.Blocks.OpenFile(b) }); err != nil {
			return fmt.Errorf("vault %q: sending chunk block %v to the other replicas: %w", r.ledger.Name, b.ID, err)
		}
	}
	return nil
}

// traced reports whether anything of a group stands in log or blocks. Both take only what
// is decided, so a trace is as good as knowing that it was.
func (r *replication) traced(g *wal.Group) (bool, error) {
	f, err := r.ledger.Dir.Open(vaultdir.LogName(g.LogFile))
	if err == nil {
		var at int64
		at, err = vaultdir.FirstNonzero(f, g.LogOffset)
		err = errors.Join(err, f.Close())
		if at >= 0 && at < g.LogOffset+int64(len(g.Lines)) {
			return true, err
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for _, s := range g.Sections {
		if there, err := r.ledger.Blocks.Touched(s.Class, s.Number, s.Offset); there || err != nil {
			return there, err
		}
	}
	return false, nil
}

// tellDamage tells the cluster of damaged truth, once the vault is open.
func (r *replication) tellDamage(err error) {
	if r.shared != nil && r.ledger.Current.Load() != nil && !r.vault.ended.Load() {
		r.shared.Damaged(err)
	}
}

// OpenBlock opens the file of a sealed block, or of a chunk block that waits for its group,
// for another replica. Close it after use.
func (v *Vault) OpenBlock(b record.Block) (fsx.File, error) {
	f, err := v.ledger.Blocks.OpenFile(b)
	return f, base.WrapDamage(err) // that one is not here says nothing about this replica
}

// Receive takes a chunk block that the leader brings ahead of its group, verifies it, and
// keeps it, synced, until the group comes or drop is called.
func (v *Vault) Receive(b record.Block, from fsx.File) (drop func(), err error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	up, err := v.ledger.Blocks.Receive(b, from)
	if errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("vault %q: %w: %w", v.ledger.Name, base.ErrFull, err)
	}
	return func() { v.ledger.Blocks.DropUpload(up) }, base.WrapDamage(err)
}

// SweepWaiting removes chunk blocks that an earlier process left waiting. Call it when no
// group can come any more that counts on them: behind the first decision of a newer term.
func (v *Vault) SweepWaiting() error { return v.ledger.Blocks.SweepUploads(nil) }

// Apply makes a group that was decided elsewhere, and is durable there and here, part of
// this replica. A group that it has already is passed over. The bytes of g must stay as they
// are until Apply returns.
//
// [base.ErrDiverged]: the group does not follow what this replica holds, or gives other bytes
// here: nothing of it was written, and the replica must be made again from another one.
// [base.ErrUnsupported]: a newer release wrote it. The replica is intact, and can apply it after an upgrade.
func (v *Vault) Apply(g *wal.Group) error {
	return v.committer.asCommitter(func() error { return v.replica.apply(g) })
}

// apply is the committer's part of Apply.
func (r *replication) apply(g *wal.Group) error {
	if err := cmp.Or(r.ledger.Newer(), r.vault.Writable()); err != nil {
		return err
	}
	t := &r.ledger.Tip
	if g.Height < t.Height {
		return r.has(g) // from before a restart
	}
	if g.Height > t.Height || g.First != t.Next {
		return fmt.Errorf("vault %q: %w: this replica is at height %d, record %d, but the next group has height %d and starts at record %d", r.ledger.Name, base.ErrDiverged, t.Height, t.Next, g.Height, g.First)
	}
	in, err := r.unpack(g)
	if err != nil {
		return fmt.Errorf("vault %q: %w: %w", r.ledger.Name, base.ErrDiverged, err)
	}
	from, err := originOf(r.vault, g)
	if err != nil {
		return fmt.Errorf("vault %q: %w: %w", r.ledger.Name, base.ErrDiverged, err)
	}
	f := &follower{v: r.vault, from: from}
	_, err = f.apply(context.Background(), in)
	return r.diverged(err)
}

// has holds a group that the replica should have against what it has: its commit line, which
// stands for all before it.
func (r *replication) has(g *wal.Group) error {
	seq := g.First + uint64(g.Records) - 1
	line, err := r.ledger.Journal.Line(seq)
	if err != nil {
		return r.ledger.Damaged(err)
	}
	if rest, ends := bytes.CutSuffix(g.Lines, []byte{'\n'}); !ends || !bytes.HasSuffix(rest, line) {
		return fmt.Errorf("vault %q: %w: record %d on this replica differs from the one in the group of height %d", r.ledger.Name, base.ErrDiverged, seq, g.Height)
	}
	return nil
}

// diverged says of damage that was met in a group from elsewhere what it is here.
func (r *replication) diverged(err error) error {
	if errors.Is(err, base.ErrDamaged) && r.vault.poison.Load() == nil {
		return fmt.Errorf("%w: %w", base.ErrDiverged, err)
	}
	return err
}

// unpack holds the lines of a group against those before them.
func (r *replication) unpack(g *wal.Group) (*logscan.Group, error) {
	in := &logscan.Group{First: g.First, Lines: g.Lines, Decided: g}
	s := logscan.Resume(r.ledger.Genesis, r.ledger.Tip.Position)
	s.Leaf = in.SawLeaf
	at := journal.Pos{File: g.LogFile, Offset: g.LogOffset}
	for lines, seq := g.Lines, g.First; len(lines) > 0; seq++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := s.Line(seq, line, at); err != nil {
			return nil, err
		}
		at.Offset += int64(len(line)) + 1
		in.Ends = append(in.Ends, len(g.Lines)-len(rest))
		lines = rest
	}
	if s.Size != s.Next || len(in.Ends) != g.Records {
		return nil, fmt.Errorf("%w: the group of height %d has %d lines and ends with record %d, its commit line is record %d", base.ErrDamaged, g.Height, len(in.Ends), s.Next-1, s.Size-1)
	}
	in.Blocks, in.State, in.After = s.Blocks, s.State, s.Position()
	return in, nil
}

// sameAs demands that a group became here what it is where it was decided.
func sameAs(decided, here *wal.Group) error {
	if decided.LogFile != here.LogFile || decided.LogOffset != here.LogOffset {
		return fmt.Errorf("%w: the group of height %d is at offset %d of %s on the leader, but would be at offset %d of %s on this replica",
			base.ErrDiverged, here.Height, decided.LogOffset, vaultdir.LogName(decided.LogFile), here.LogOffset, vaultdir.LogName(here.LogFile))
	}
	same := func(a, b wal.Section) bool {
		return a.Class == b.Class && a.Number == b.Number && a.Offset == b.Offset && a.Count == b.Count && bytes.Equal(a.Bytes, b.Bytes)
	}
	if !slices.EqualFunc(decided.Sections, here.Sections, same) {
		return fmt.Errorf("%w: the group of height %d adds different artifacts to the blocks on this replica than on the leader", base.ErrDiverged, here.Height)
	}
	return nil
}

// decidedOrigin is where a group of a cluster comes from: itself, and for chunk blocks
// what was brought here ahead of it.
type decidedOrigin struct {
	v         *Vault
	group     *wal.Group
	artifacts map[record.ID][]byte
}

func originOf(v *Vault, g *wal.Group) (*decidedOrigin, error) {
	o := &decidedOrigin{v: v, group: g, artifacts: map[record.ID][]byte{}}
	for _, s := range g.Sections {
		arts, err := block.SectionArtifacts(s.Bytes, s.Offset)
		if err != nil {
			return nil, fmt.Errorf("artifacts of class %s: %w", s.Class, err)
		}
		for _, a := range arts {
			if got := record.IDOf(a.Bytes); got != a.ID {
				return nil, fmt.Errorf("%w: an artifact of class %s is named %v, but its bytes hash to %v", base.ErrDamaged, s.Class, a.ID, got)
			}
			o.artifacts[a.ID] = a.Bytes
		}
	}
	return o, nil
}

func (o *decidedOrigin) Artifact(id record.ID) ([]byte, error) {
	if b, ok := o.artifacts[id]; ok {
		return b, nil
	}
	return nil, fmt.Errorf("%w: the group of height %d is the first to refer to artifact %v, but does not contain it", base.ErrDamaged, o.group.Height, id)
}

func (o *decidedOrigin) ChunkBlock(rec record.Block) (fsx.File, error) {
	return o.v.replica.shared.Fetch(rec)
}

func (o *decidedOrigin) Place(seq uint64) (journal.Pos, error) {
	return journal.Pos{File: o.group.LogFile, Offset: o.group.LogOffset}, nil
}

// BlockEnded is known from where the leader goes on: in the next block, or with a record that
// says with how many artifacts it sealed this one.
func (o *decidedOrigin) BlockEnded(class string, number, count uint64) bool {
	for _, s := range o.group.Sections {
		if s.Class == class && s.Number > number {
			return true
		}
	}
	for lines := o.group.Lines; len(lines) > 0; {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		lines = rest
		if !bytes.Contains(line, []byte(`"kind":"block"`)) {
			continue
		}
		rec, err := record.Parse(line)
		if err != nil {
			continue // unpack has read it already
		}
		if b, ok := rec.Body.(*record.Block); ok && b.Number != nil && b.Class == class && *b.Number == number && b.Count == count {
			return true
		}
	}
	return false
}
