package audit

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"graven/internal/storage/statestore"
	"graven/merkle"
	"graven/proof"
	"graven/record"
	"graven/state"
)

// maxGroup bounds the bytes of records and op lines that a log without commits can make a worker hold.
// It has room for the widest transaction.
const maxGroup = 256 << 20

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
	stored uint64      // records that the newest pages stand for
	state  state.Map   // behind the commit
	commit []byte      // its line; nil: there was none yet
	edge   merkle.Tree // of the records before it
}

func (p *replayer) run(ctx context.Context) error {
	err := p.resume(ctx)
	for err == nil && p.Checked < p.Size {
		if err = p.step(ctx); err == nil && (p.state.Weight() > p.o.Memory/2/int64(p.o.Workers) || p.due()) {
			err = p.write()
		}
	}
	if errors.Is(err, errState) {
		return err
	}
	if failed := p.write(); err == nil { // also if the line broke: what was good stays so
		return failed
	}
	return err
}

// resume goes on from the newest pages. All else that it takes, the log has under its checkpoint.
func (p *replayer) resume(ctx context.Context) (err error) {
	set, ok := p.store.Before(p.Size)
	p.Checked, p.stored = set.Position, set.Position
	if err := p.catchUp(ctx, p.Checked); err != nil || !ok || p.Checked == p.Size {
		return err
	}
	if p.state, err = p.store.Map(set); err != nil {
		return fmt.Errorf("%w: %v", errState, err)
	}
	if p.commit, err = p.tree.entry(p.Checked - 1); err != nil {
		return err
	}
	p.edge, err = merkle.ReadTree(p.Checked-1, p.tree)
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

// step checks the next group.
func (p *replayer) step(ctx context.Context) (err error) {
	t := proof.TransitionProof{Size: p.Checked, Before: p.commit, Checkpoint: p.note}
	if t.Group, err = p.group(ctx); err != nil {
		return err
	}
	next, err := t.Replay(p.edge, p.state)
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
	for _, g := range t.Group {
		if err := p.authority(ctx, g.Line); err != nil {
			return err
		}
		if p.commit != nil {
			p.edge.Append(merkle.LeafHash(p.commit))
		}
		p.commit = g.Line // the last one is
	}
	n := uint64(len(t.Group))
	p.state, p.Checked, p.Records = next, p.Checked+n, p.Records+n
	p.tree.forget(p.Checked - 1)
	return nil
}

// group reads the records up to the next commit.
func (p *replayer) group(ctx context.Context) (group []proof.GroupRecord, err error) {
	var size uint64
	for seq := p.Checked; seq < p.Size; seq++ {
		line, rec, err := p.record(seq)
		if err != nil {
			return nil, err
		}
		var wide *record.Wide
		if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil {
			wide, size = tx.Wide, size+tx.Wide.Size
		}
		if size += uint64(len(line)); size > maxGroup {
			return nil, fmt.Errorf("the group after the first %d records exceeds the replay limit of %d bytes; run graven check on a copy of the vault", p.Checked, maxGroup)
		}
		g := proof.GroupRecord{Line: line}
		if wide != nil {
			b, err := p.client.OpLines(ctx, seq, wide)
			if err != nil {
				return nil, fmt.Errorf("the ops of record %d: %w", seq, err)
			}
			b, whole := bytes.CutSuffix(b, []byte{'\n'})
			if g.Ops = bytes.SplitN(b, []byte{'\n'}, record.MaxOps+1); !whole {
				return nil, found(Unsound, "the op lines of record %d do not end with a line feed", seq)
			}
		}
		if group = append(group, g); rec.Kind == record.KindCommit {
			return group, nil
		}
	}
	return nil, found(Unsound, "the log has signed %d records, the last of which is no commit", p.Size)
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
