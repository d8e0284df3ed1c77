package vault

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// A replica that is too far behind for the cluster's log, or was made anew, reads what it
// lacks from another replica: lines, and the artifacts that they mention. Each group goes
// through the same function as one that was decided a moment ago, so a replica that has
// caught up has replayed the ledger and found every root that it states. It can be cut off
// anywhere, and goes on from its own tip.

// Elder is another replica of a vault that has more of it. Nothing that it says is believed:
// lines must continue the chain, artifacts have the hashes that lines name.
type Elder interface {
	// Head returns the signed checkpoint of its newest commit.
	Head(ctx context.Context) ([]byte, error)
	// Lines returns whole groups from a record on, each line with its newline: some megabytes
	// at a time, none if there are no more.
	Lines(ctx context.Context, from uint64) ([]byte, error)
	// Artifacts returns the bytes of artifacts, in the order of their ids.
	Artifacts(ctx context.Context, ids []record.ID) ([][]byte, error)
	// Ended returns how many artifacts the block of that class and number has, if it takes no more.
	Ended(ctx context.Context, class string, number uint64) (count uint64, ended bool, err error)
	// Block opens the file of a chunk block.
	Block(ctx context.Context, b record.Block) (fsx.File, error)
}

// CatchUp takes over what another replica has and this one lacks, and returns when there is
// no more. The replica must not lead, and nobody else may apply groups meanwhile. It can be
// read as far as it has come.
//
// [base.ErrDiverged]: the two hold different histories, or the other one's is damaged.
func (v *Vault) CatchUp(ctx context.Context, from Elder) (err error) {
	if v.replica.shared == nil || v.replica.leads() {
		return fmt.Errorf("vault %q: %w: only a follower can catch up, and this replica is the leader", v.ledger.Name, base.ErrInvalid)
	}
	if err := v.committer.asCommitter(v.replica.beginCatchUp); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, v.committer.asCommitter(v.replica.endCatchUp)) }()
	head, err := from.Head(ctx)
	if err != nil {
		return err
	}
	for {
		lines, err := from.Lines(ctx, v.View().Size())
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if len(lines) == 0 {
			v.snapshots.complete.Store(false) // see fetchManifests
			return errors.Join(v.replica.agrees(head), v.ledger.ConfirmDisposals())
		}
		if err := v.committer.asCommitter(func() error { return v.replica.takeOver(ctx, lines, from) }); err != nil {
			return err
		}
	}
}

// agrees holds this replica against what another one has signed.
func (r *replication) agrees(note []byte) error {
	head, err := r.vault.OpenCheckpoint(note) // its keys may have been rotated since it signed
	if err != nil {
		return fmt.Errorf("vault %q: %w: the other replica's checkpoint: %w", r.ledger.Name, base.ErrDiverged, err)
	}
	if size := r.ledger.View().Size(); head.Size > size {
		return fmt.Errorf("vault %q: %w: the other replica has signed size %d, but sent the records up to %d", r.ledger.Name, base.ErrDiverged, head.Size, size)
	}
	root, err := r.ledger.RootAt(head.Size)
	if err == nil && root != head.Root {
		err = fmt.Errorf("vault %q: %w: at size %d this replica has root %v, but the other replica has signed %v", r.ledger.Name, base.ErrDiverged, head.Size, root, head.Root)
	}
	return err
}

// beginCatchUp lets groups be durable in a log of this replica alone: that of the cluster
// does not have them any more. What that has is settled first, so that a recovery needs one
// log or the other, and never both.
func (r *replication) beginCatchUp() error {
	if err := r.vault.publisher.Settle(); err != nil {
		return err
	}
	return r.shared.open(r.ledger.Dir.Sub("wal"), wal.Options{Vault: r.ledger.Genesis.Vault, FileBytes: r.ledger.Options.WALBytes, Rand: r.ledger.Host.Rand})
}

// endCatchUp leaves that log with nothing that is needed.
func (r *replication) endCatchUp() error {
	if err := r.vault.publisher.Settle(); err != nil {
		return err
	}
	return r.shared.end()
}

// takeOver applies lines of another replica.
func (r *replication) takeOver(ctx context.Context, lines []byte, from Elder) error {
	groups, err := logscan.Resume(r.ledger.Genesis, r.ledger.Tip.Position).Groups(lines)
	if err != nil {
		return fmt.Errorf("vault %q: %w: %w", r.ledger.Name, base.ErrDiverged, err)
	}
	origin := &elderOrigin{ctx: ctx, elder: from, ledger: r.ledger, blocks: map[BlockNumber]endedBlock{}}
	f := &follower{v: r.vault, from: origin}
	for len(groups) > 0 {
		n, err := origin.fetch(r.vault, groups)
		if err != nil {
			return err
		}
		for _, g := range groups[:n] {
			if err := r.ledger.FetchStubs(g.Blocks, origin.ChunkBlock); err != nil {
				return err
			}
			if _, err := f.apply(ctx, g); err != nil {
				return r.diverged(err)
			}
		}
		groups = groups[n:]
	}
	return nil
}

// elderOrigin lets groups come from another replica.
type elderOrigin struct {
	ctx       context.Context
	elder     Elder
	ledger    *ledger.Ledger
	artifacts map[record.ID][]byte
	blocks    map[BlockNumber]endedBlock
}

type BlockNumber struct {
	Class  string
	Number uint64
}

type endedBlock struct {
	count uint64
	ended bool
}

// artifactBytes is how much of artifacts is asked for at once, about.
const artifactBytes = 16 << 20

// fetch asks for the artifacts that the next groups mention and the vault does not have, and
// returns for how many groups it has them now, at least one. There are two questions: the
// second one is for what op lines name that are an artifact themselves.
func (o *elderOrigin) fetch(v *Vault, groups []*logscan.Group) (n int, err error) {
	o.artifacts = map[record.ID][]byte{}
	w := &wants{v: v, have: o.artifacts}
	for n < len(groups) && (n == 0 || w.bytes < artifactBytes) {
		for i := range groups[n].Ends {
			if err := w.line(groups[n].Line(i)); err != nil {
				return 0, err
			}
		}
		n++
	}
	if err := o.ask(&w.ids); err != nil {
		return 0, err
	}
	for _, tx := range w.wide {
		text := o.artifacts[tx.Wide.Lines]
		if text == nil {
			if text, err = v.ledger.Artifact(tx.Wide.Lines); err != nil {
				return 0, err
			}
		}
		ops, _, err := tx.Wide.Open(text)
		if err != nil {
			return 0, fmt.Errorf("vault %q: %w: %w", v.ledger.Name, base.ErrDiverged, err)
		}
		if err := w.values(tx, ops); err != nil {
			return 0, err
		}
	}
	return n, o.ask(&w.ids)
}

// wants gathers what has to be asked for.
type wants struct {
	v     *Vault
	have  map[record.ID][]byte // what was asked for is in it too, as nil
	ids   []record.ID
	bytes uint64
	wide  []*record.Tx // whose op lines are artifacts
}

func (w *wants) artifact(class string, id record.ID, size uint64) error {
	if _, ok := w.have[id]; ok {
		return nil
	}
	there, err := w.v.ledger.Blocks.Mentioned(class, id)
	if err == nil && !there {
		w.have[id] = nil
		w.ids = append(w.ids, id)
		w.bytes += size
	}
	return w.v.ledger.Damaged(err)
}

func (w *wants) values(tx *record.Tx, ops []record.Op) error {
	for m := range logscan.ValueMentions(w.v.ledger.Genesis, tx, ops) {
		if err := w.artifact(m.Class, m.ID, uint64(m.Size)); err != nil {
			return err
		}
	}
	return nil
}

func (w *wants) line(line []byte) error {
	rec, err := record.Parse(line)
	if err != nil {
		return nil // it mentions nothing as far as this program knows
	}
	for m := range logscan.Mentions(rec.Body) {
		if err := w.artifact(m.Class, m.ID, uint64(max(m.Size, 0))); err != nil {
			return err
		}
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil
	}
	if tx.Wide != nil {
		w.wide = append(w.wide, tx)
		return nil
	}
	return w.values(tx, tx.Ops)
}

// ask brings the artifacts in.
func (o *elderOrigin) ask(ids *[]record.ID) error {
	if len(*ids) == 0 {
		return nil
	}
	got, err := o.elder.Artifacts(o.ctx, *ids)
	if err != nil {
		return err
	}
	if len(got) != len(*ids) {
		return fmt.Errorf("%w: received %d artifacts, but requested %d", base.ErrDamaged, len(got), len(*ids))
	}
	for i, id := range *ids {
		if o.artifacts[id], err = o.ledger.ArtifactFromReplica(id, got[i]); err != nil {
			return err
		}
	}
	*ids = nil
	return nil
}

func (o *elderOrigin) Artifact(id record.ID) ([]byte, error) {
	if b := o.artifacts[id]; b != nil {
		return b, nil
	}
	ids := []record.ID{id}
	err := o.ask(&ids)
	return o.artifacts[id], err
}

func (o *elderOrigin) ChunkBlock(rec record.Block) (fsx.File, error) {
	return o.elder.Block(o.ctx, rec)
}

func (o *elderOrigin) Place(uint64) (journal.Pos, error) { return journal.Pos{}, nil }

// BlockEnded asks once for each block: one that still grows there ends when it is full.
func (o *elderOrigin) BlockEnded(class string, number, count uint64) bool {
	at := BlockNumber{class, number}
	b, known := o.blocks[at]
	if !known {
		n, ended, err := o.elder.Ended(o.ctx, class, number)
		if err != nil {
			return false // the group will not have the same bytes, and be refused
		}
		b = endedBlock{n, ended}
		o.blocks[at] = b
	}
	return b.ended && b.count == count
}

// Head returns the signed checkpoint of the newest commit.
func (v *Vault) Head() []byte { return v.View().Note() }

const (
	lineBytes  = 4 << 20 // of the log that Lines returns at a time, about
	AheadLines = 512     // that are read from the log at once
)

// Lines returns whole groups from a record on: see [Elder]. A vault is an Elder to others
// with Head, Lines, Artifacts, Ended and OpenBlock.
func (v *Vault) Lines(from uint64) ([]byte, error) {
	end := v.View().Size() // behind a commit line
	if from >= end {
		return nil, nil
	}
	var out []byte
	whole := 0 // bytes up to the last commit line
	for from < end && (whole == 0 || len(out) < lineBytes) {
		to := min(from+AheadLines, end)
		lines, err := v.ledger.Journal.Lines(from, to)
		if err != nil {
			return nil, v.ledger.Damaged(err)
		}
		for i, line := range lines {
			out = append(append(out, line...), '\n')
			f, err := record.ParseFrame(line)
			if err != nil {
				return nil, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, from+uint64(i), err)
			}
			if f.Kind == record.KindCommit && f.V == record.Version {
				whole = len(out)
			}
		}
		from = to
	}
	return out[:whole], nil
}

// Artifacts reads artifacts, and hashes them again. It asks no other replica, which might ask
// this one.
func (v *Vault) Artifacts(ids []record.ID) ([][]byte, error) {
	out := make([][]byte, len(ids))
	for i, id := range ids {
		b, err := v.ledger.ArtifactForReplica(id)
		if err != nil {
			return nil, err
		}
		out[i] = b
	}
	return out, nil
}

// Ended returns how many artifacts the block of that class and number has, if it takes no more.
func (v *Vault) Ended(class string, number uint64) (count uint64, ended bool) {
	return v.ledger.Blocks.EndedCount(class, number)
}
