package audit

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/statestore"
	"graven/internal/util/pipeline"
)

// errState: the auditor's own state is not that of the log.
var errState = errors.New("the replayed state does not match the log")

// replay brings the auditor's own state up to the checkpoint. That state is derived: if it is damaged,
// it is built again, and the log is not blamed.
func (r *round) replay(ctx context.Context) error {
	id := sha256.Sum256([]byte(r.URL))
	pages, _, err := statestore.Open(r.folder.Sub(stateFolder), record.VaultID(id[:]), statestore.Options{Cache: r.pages})
	if err != nil {
		return err
	}
	defer pages.Close()
	err = (&replayer{round: r, store: pages}).run(ctx)
	if errors.Is(err, errState) {
		r.o.Logger.Warn("replaying from the first record", "url", r.URL, "why", err)
		if err = pages.Reset(); err == nil {
			err = (&replayer{round: r, store: pages}).run(ctx)
		}
	}
	if r.Records > 0 {
		err = errors.Join(err, pages.Finish(r.Checked))
	}
	return err
}

// replayer stands behind round.Checked records, the last of which is a commit.
type replayer struct {
	*round
	store  *statestore.Store
	stored uint64    // records that the newest pages stand for
	state  state.Map // behind the commit
	ahead  groupReader
}

func (p *replayer) run(ctx context.Context) error {
	err := p.resume(ctx)
	if err == nil {
		err = pipeline.Run(ctx, p.memoryAhead(), func(q *pipeline.Queue) error { return p.queueGroups(ctx, q) })
	}
	if errors.Is(err, errState) {
		return err
	}
	if failed := p.write(); err == nil { // also if the line broke: what was good stays so
		return failed
	}
	return err
}

// queueGroups reads the groups up to the checkpoint. Workers prepare them, and they are applied in order.
func (p *replayer) queueGroups(ctx context.Context, q *pipeline.Queue) error {
	for p.ahead.next < p.Size {
		groups, memory, readErr := p.ahead.batch()
		err := q.Add(memory, func(ctx context.Context) {
			for _, g := range groups {
				if g.err = g.prepare(ctx, p.client); g.err != nil {
					return
				}
			}
		}, func() error {
			for _, g := range groups {
				if err := p.apply(ctx, g); err != nil {
					return err
				}
			}
			return nil
		})
		if err = cmp.Or(err, readErr); err != nil {
			return err
		}
	}
	return nil
}

// resume goes on from the newest pages. All else that it takes, the log has under its checkpoint.
func (p *replayer) resume(ctx context.Context) (err error) {
	set, ok := p.store.Before(p.Size)
	p.Checked, p.stored = set.Position, set.Position
	p.ahead = groupReader{round: p.round, next: p.Checked}
	if err := p.catchUp(ctx, p.Checked); err != nil || !ok || p.Checked == p.Size {
		return err
	}
	if p.state, err = p.store.Map(set); err != nil {
		return fmt.Errorf("%w: %v", errState, err)
	}
	if p.ahead.commit, err = p.tree.entry(p.Checked - 1); err != nil {
		return err
	}
	p.ahead.edge, err = merkle.ReadTree(p.Checked-1, p.tree)
	return err
}

// write puts the state on pages, which frees its memory. After a crash the replay goes on from these
// or from those before them.
func (p *replayer) write() error {
	if p.stored == p.Checked {
		return nil
	}
	m, _, err := p.store.Write(p.state, p.Checked)
	if errors.Is(err, statestore.ErrDamaged) {
		return fmt.Errorf("%w: %v", errState, err)
	}
	if err == nil {
		p.state, p.stored = m, p.Checked
	}
	return err
}

// apply checks the next group against the state and the rules.
func (p *replayer) apply(ctx context.Context, g *group) error {
	if g.err != nil {
		return g.err
	}
	t := g.TransitionProof
	next, err := g.replay(p.state)
	switch {
	case errors.Is(err, proof.ErrDamaged):
		return p.accuse(t, err)
	case errors.Is(err, proof.ErrUnknownVersion):
		return err
	case err != nil:
		return fmt.Errorf("%w: %v", errState, err)
	}
	if err := p.watchGroup(ctx, p.Checked, t.Group); err != nil {
		return err
	}
	for _, line := range g.authorities {
		if err := p.authority(ctx, line); err != nil {
			return err
		}
	}
	n := uint64(len(t.Group))
	p.state, p.Checked, p.Records = next, p.Checked+n, p.Records+n
	p.tree.forgetBefore(p.Checked - 1)
	p.groupsChecked()
	if p.state.Weight() > p.o.Memory/2/int64(p.o.Workers) || p.due() {
		return p.write()
	}
	return nil
}

// accuse completes the proof of a group that breaks a rule, from the auditor's own state and the tiles
// that it has read. The server is not asked.
func (p *replayer) accuse(t proof.TransitionProof, why error) (err error) {
	if keys, bad := proof.GroupKeys(t.Group); bad == nil { // else a record alone shows it
		if t.State, err = p.state.Partial(keys); err != nil {
			return fmt.Errorf("%w: %v", errState, err)
		}
	}
	var seqs []uint64
	for seq := max(t.Size, 1) - 1; seq < t.Size+uint64(len(t.Group)); seq++ {
		seqs = append(seqs, seq)
	}
	if t.Path, err = merkle.MultiProof(seqs, p.Size, p.tree); err != nil {
		return err
	}
	return p.broken(t.Encode(), why)
}

// broken is the finding of a broken rule, if a verifier says the same of the file that is to show it.
func (r *round) broken(file []byte, why error) error {
	v, err := proof.NewVerifier(r.keys[0].String())
	if err != nil {
		return err
	}
	switch _, err = v.Verify(file); {
	case errors.Is(err, proof.ErrDamaged):
		f := found(Broken, "%v", err)
		f.proof = file
		return f
	case errors.Is(err, proof.ErrFormat):
		return found(Unsound, "%v; no proof file holds that: %v", why, err)
	}
	return fmt.Errorf("%w: the replay found that %v, but the verifier disagrees: %v", errState, why, err)
}

// record reads one of a vault from its bundle.
func (r *round) record(seq uint64) ([]byte, *record.Record, error) {
	line, err := r.tree.entry(seq)
	if err != nil {
		return nil, nil, err
	}
	rec, why := record.Parse(line)
	if why == nil {
		return line, rec, nil
	}
	file, err := r.proveRecord(seq, line)
	if err != nil {
		return nil, nil, err
	}
	return nil, nil, r.broken(file, fmt.Errorf("record %d: %w", seq, why))
}

func (r *round) proveRecord(seq uint64, line []byte) ([]byte, error) {
	path, err := merkle.InclusionProof(seq, r.Size, r.tree)
	if err != nil {
		return nil, err
	}
	return proof.EncodeRecordProof(line, seq, path, r.note), nil
}
