package delta

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// offer is a checkpoint that a delta wants a mirror to go to.
type offer struct {
	// by is who the source says speaks for the log, as it follows from genesis; nil: who does in the mirror.
	by      *rules.Authority
	genesis *record.Genesis
	origin  string // under by
	// shown is the checkpoint, and what its tree was where the delta stands.
	shown proof.ConsistencyProof
}

// takeOffer makes the next offer the goal, and the mirror if it is missing.
func (r *receiver) takeOffer() error {
	o, err := r.readOffer()
	if err != nil {
		return err
	}
	r.noted = false
	if r.report.Size == 0 {
		err = r.create(o)
	} else {
		err = r.on(func(v *vault.Vault) error { return r.compare(v, o) })
	}
	if err == nil && r.scan.Next == r.report.Size {
		err = r.on(r.noteGoal)
	}
	if err != nil {
		return err
	}
	return r.spool.clear()
}

func (r *receiver) readOffer() (*offer, error) {
	text, err := r.spool.bytes(successionFrame)
	if err != nil {
		return nil, err
	}
	note, err := r.spool.bytes(checkpointFrame)
	if err != nil {
		return nil, err
	}
	path, err := r.spool.path()
	if err != nil {
		return nil, err
	}
	if len(path) == 0 || len(text) == 0 && r.scan.Next == 0 {
		return nil, fmt.Errorf("%w: the checkpoint in the delta lacks its root or its keys", base.ErrDamaged)
	}
	o := &offer{shown: proof.ConsistencyProof{Size: min(r.scan.Next, r.envelope.to), Root: path[0], Path: path[1:], Checkpoint: note}}
	if len(text) == 0 {
		return o, nil
	}
	if err = o.readSuccession(text); errors.Is(err, proof.ErrUnknownVersion) {
		return nil, fmt.Errorf("%w: the keys in the delta: %w", base.ErrUnsupported, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: the keys in the delta: %w", base.ErrDamaged, err)
	}
	return o, nil
}

func (o *offer) readSuccession(text []byte) error {
	s, err := proof.ParseSuccession(text)
	if err != nil {
		return err
	}
	known, err := s.Verify()
	if err != nil {
		return err
	}
	o.genesis, o.origin = known.Genesis, known.Origin
	for i := range known.Reigns {
		doc := &known.Reigns[i].Authority
		keys := proof.KeysOf(doc, record.RoleLog)
		if len(keys) == 0 {
			return fmt.Errorf("authority %d lists no key for the log", i)
		}
		o.by = &rules.Authority{Authority: *doc, Number: uint64(i), Line: s.Records[i], Text: s.Documents[i], Before: o.by, Vkeys: append(keys, proof.KeysOf(doc, record.RoleCosigner)...)}
	}
	return nil
}

// verify shows that the log has signed the offer.
func (r *receiver) verify(o *offer) error {
	if err := o.by.IsKnownBy(r.opts.keyFor(o.origin)); err != nil {
		return fmt.Errorf("the source: %w", err)
	}
	head, err := o.by.Open(o.shown.Checkpoint)
	if err != nil {
		return fmt.Errorf("the source: %w", err)
	}
	if head.Size != r.envelope.to || head.Size == 0 || head.Origin != o.origin {
		return fmt.Errorf("%w: the delta leads to size %d of %q, but its checkpoint has size %d of %q", base.ErrDamaged, r.envelope.to, o.origin, head.Size, head.Origin)
	}
	if err := merkle.VerifyConsistency(o.shown.Size, head.Size, o.shown.Root, head.Root, o.shown.Path); err != nil {
		return fmt.Errorf("%w: the delta does not prove the root of its checkpoint's tree at size %d: %w", base.ErrDamaged, o.shown.Size, err)
	}
	r.goal = goal{head, o.shown.Checkpoint}
	return nil
}

// compare demands that the source extends the mirror.
func (r *receiver) compare(v *vault.Vault, o *offer) error {
	now := v.Ledger().Tip.Authority
	if o.by == nil {
		o.by, o.genesis, o.origin = now, v.Ledger().Genesis, v.Ledger().OriginUnder(now)
	}
	if o.genesis.Vault != v.Ledger().Genesis.Vault {
		return fmt.Errorf("%w: the mirror is a copy of vault %v, %s; the source is vault %v, %s", base.ErrConflict, v.Ledger().Genesis.Vault, v.Mirror(), o.genesis.Vault, o.origin)
	}
	if first := o.by.Earlier(0); !bytes.Equal(first.Line, v.Ledger().Docs.Founder.Line) {
		return fmt.Errorf("%w: the source's log has a different genesis record and began with the key %s, but the mirror's log began with %s", base.ErrOtherKey, first.Vkeys[0], v.Ledger().Docs.Founder.Vkeys[0])
	}
	if err := r.crossOrigin(v.Ledger(), o); err != nil {
		return err
	}
	if err := r.verify(o); err != nil {
		return err
	}
	root, err := v.Ledger().RootAt(o.shown.Size)
	switch {
	case err != nil:
		return fmt.Errorf("the mirror: %w", err)
	case root != o.shown.Root:
		mine := goalIn(v.Ledger().Dir, "checkpoint")
		if mine.Size < v.Ledger().Tip.Next {
			mine = goalIn(v.Ledger().Dir, vaultdir.IncomingFile)
		}
		return vaultdir.SaveFork(v.Ledger().Dir, v.Ledger().Name, mine.note, o.shown)
	case r.goal.Size < v.Ledger().Tip.Next:
		return fmt.Errorf("%w: the mirror has %d records, but the source's checkpoint has size %d; neither was changed", base.ErrLost, v.Ledger().Tip.Next, r.goal.Size)
	case !bytes.Equal(o.by.Earlier(now.Number).Line, now.Line): // whoever stole an old key may sign what he likes
		return fmt.Errorf("%w: the source signs with %s, which is not a successor of the key that the log has used since record %d, %s", base.ErrOtherKey, o.by.Vkeys[0], now.Seq, now.Vkeys[0])
	}
	return nil
}

// crossOrigin lets a mirror follow its source to a new origin only if the caller has given a key, which verify checks.
// A mirror that has records which the source has lost stays as it is.
func (r *receiver) crossOrigin(l *ledger.Ledger, o *offer) error {
	now := l.Tip.Authority
	loss := proof.LossOf(o.by.Predecessors(), l.OriginUnder(now))
	switch {
	case loss == nil:
	case l.Tip.Next > loss.Size:
		return fmt.Errorf("%w: the source continues under a new origin after a loss: %v. The mirror has %d records, and was not changed. Keep it, because it holds lost records, and sync into a new store", base.ErrLost, loss, l.Tip.Next)
	case r.opts.keyFor(o.origin) == "" && goalIn(l.Dir, vaultdir.IncomingFile).Origin != o.origin: // else an earlier sync has decided
		return fmt.Errorf("the source: %w", o.by.IsKnownBy(now.Vkeys[0]))
	}
	return nil
}

// formerGoal begins the names of checkpoints that a mirror took, and left for another before it was there.
const formerGoal = "incoming"

// extendsFormerGoals holds the log against those that the goal, which is reached, has passed.
func (r *receiver) extendsFormerGoals(v *vault.Vault) error {
	kept, err := v.Ledger().Dir.ReadDir(vaultdir.CutFolder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range kept {
		if !strings.HasPrefix(e.Name, formerGoal) {
			continue
		}
		former := goalIn(v.Ledger().Dir, vaultdir.CutFolder+"/"+e.Name)
		if former.Size <= v.Shown() || former.Size > r.goal.Size {
			continue
		}
		if loss := proof.LossOf(v.View().Authority().Predecessors(), former.Origin); loss != nil && former.Size > loss.Size {
			continue // the source has declared it lost
		}
		shown, err := grownFrom(v.View(), former.Size, r.goal)
		if err != nil {
			return err
		}
		if shown.Root != former.Root {
			return vaultdir.SaveFork(v.Ledger().Dir, v.Ledger().Name, former.note, shown)
		}
	}
	return err
}

// grownFrom proves what the tree of a checkpoint was at a size.
func grownFrom(w *ledger.View, size uint64, to goal) (p proof.ConsistencyProof, err error) {
	p = proof.ConsistencyProof{Size: size, Checkpoint: to.note}
	if p.Root, err = w.Ledger().RootAt(size); err == nil {
		p.Path, err = merkle.ConsistencyProof(size, to.Size, w.Hashes())
	}
	return p, w.Ledger().Damaged(err)
}

// checkNewName refuses that of the read ledger of a vault that is written here.
func (m *Mirror) checkNewName() error {
	of, is := strings.CutSuffix(m.name, base.ReadsSuffix)
	if there, err := m.s.Dir().Exists(vaultdir.VaultsName + "/" + of); !is || !there {
		return err
	}
	if about, err := vaultdir.ReadMirror(m.s.Dir().Sub(vaultdir.VaultsName + "/" + of)); err != nil || about != "" {
		return err
	}
	return fmt.Errorf("%w: the name %q is reserved for the read ledger of vault %q, which is not a mirror", base.ErrVaultExists, m.name, of)
}

// create makes the mirror, once its first group is known to be the source's.
func (r *receiver) create(o *offer) error {
	if err := errors.Join(r.checkNewName(), r.verify(o)); err != nil {
		return err
	}
	t, err := r.readStretch()
	if err != nil {
		return err
	}
	first, founder := t.groups[0], o.by.Earlier(0)
	if r.scan.Next != 2 || !bytes.Equal(first.Line(0), founder.Line) {
		return fmt.Errorf("%w: the delta begins with %d records, expected the genesis record that matches its keys, and a commit line", base.ErrDamaged, r.scan.Next)
	}
	policy, err := t.Artifact(o.genesis.Policy)
	if err != nil {
		return err
	}
	if err := r.with(func(*vault.Vault) error {
		return r.s.MakeMirror(r.name, r.about(), o.genesis, first, founder.Text, policy, founder.Vkeys)
	}); err != nil {
		return err
	}
	r.report.Created = true
	r.count(2, vault.Moved{Artifacts: 2, Bytes: int64(len(first.Lines) + len(founder.Text) + len(policy))})
	return nil
}
