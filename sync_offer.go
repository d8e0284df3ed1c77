package graven

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// offer is a checkpoint that a delta wants a mirror to go to.
type offer struct {
	// by is who the source says speaks for the log, as it follows from genesis; nil: who does in the mirror.
	by      *authority
	genesis *record.Genesis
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
		err = r.on(func(v *Vault) error { return r.compare(v, o) })
	}
	if err == nil && r.scan.next == r.report.Size {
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
	if len(path) == 0 || len(text) == 0 && r.scan.next == 0 {
		return nil, fmt.Errorf("%w: the checkpoint in the delta lacks its root or its keys", ErrDamaged)
	}
	o := &offer{shown: proof.ConsistencyProof{Size: min(r.scan.next, r.envelope.to), Root: path[0], Path: path[1:], Checkpoint: note}}
	if len(text) == 0 {
		return o, nil
	}
	if err = o.readSuccession(text); errors.Is(err, proof.ErrUnknownVersion) {
		return nil, fmt.Errorf("%w: the keys in the delta: %w", ErrUnsupported, err)
	} else if err != nil {
		return nil, fmt.Errorf("%w: the keys in the delta: %w", ErrDamaged, err)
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
	o.genesis = known.Genesis
	for i := range known.Reigns {
		doc := &known.Reigns[i].Authority
		keys := proof.KeysOf(doc, record.RoleLog)
		if len(keys) == 0 {
			return fmt.Errorf("authority %d lists no key for the log", i)
		}
		o.by = &authority{number: uint64(i), line: s.Records[i], text: s.Documents[i], before: o.by, vkeys: append(keys, proof.KeysOf(doc, record.RoleCosigner)...)}
	}
	return nil
}

// earlier is the authority of a number that came before this one, or this one if none did.
func (a *authority) earlier(number uint64) *authority {
	for a.number > number {
		a = a.before
	}
	return a
}

// verify shows that the log has signed the offer.
func (r *receiver) verify(o *offer) error {
	if err := o.by.isKnownBy(r.opts.VKey); err != nil {
		return fmt.Errorf("the source: %w", err)
	}
	head, err := o.by.open(o.shown.Checkpoint)
	if err != nil {
		return fmt.Errorf("the source: %w", err)
	}
	if head.Size != r.envelope.to || head.Size == 0 || head.Origin != o.genesis.Origin {
		return fmt.Errorf("%w: the delta leads to size %d of %q, but its checkpoint has size %d of %q", ErrDamaged, r.envelope.to, o.genesis.Origin, head.Size, head.Origin)
	}
	if err := merkle.VerifyConsistency(o.shown.Size, head.Size, o.shown.Root, head.Root, o.shown.Path); err != nil {
		return fmt.Errorf("%w: the delta does not prove the root of its checkpoint's tree at size %d: %w", ErrDamaged, o.shown.Size, err)
	}
	r.goal = goal{head, o.shown.Checkpoint}
	return nil
}

// compare demands that the source extends the mirror.
func (r *receiver) compare(v *Vault, o *offer) error {
	now := v.ledger.tip.authority
	if o.by == nil {
		o.by, o.genesis = now, v.ledger.genesis
	}
	if o.genesis.Vault != v.ledger.genesis.Vault {
		return fmt.Errorf("%w: the mirror is a copy of vault %v, %s; the source is vault %v, %s", ErrConflict, v.ledger.genesis.Vault, v.mirror, o.genesis.Vault, o.genesis.Origin)
	}
	if first := o.by.earlier(0); !bytes.Equal(first.line, v.ledger.docs.founder.line) {
		return fmt.Errorf("%w: the source's log has a different genesis record and began with the key %s, but the mirror's log began with %s", ErrOtherKey, first.vkeys[0], v.ledger.docs.founder.vkeys[0])
	}
	if err := r.verify(o); err != nil {
		return err
	}
	root, err := v.ledger.rootAt(o.shown.Size)
	switch {
	case err != nil:
		return fmt.Errorf("the mirror: %w", err)
	case root != o.shown.Root:
		mine := goalIn(v.ledger.dir, "checkpoint")
		if mine.Size < v.ledger.tip.next {
			mine = goalIn(v.ledger.dir, incomingFile)
		}
		return saveFork(v.ledger.dir, v.ledger.name, mine.note, o.shown)
	case r.goal.Size < v.ledger.tip.next:
		return fmt.Errorf("%w: the mirror has %d records, but the source's checkpoint has size %d; neither was changed", ErrLost, v.ledger.tip.next, r.goal.Size)
	case !bytes.Equal(o.by.earlier(now.number).line, now.line): // whoever stole an old key may sign what he likes
		return fmt.Errorf("%w: the source signs with %s, which is not a successor of the key that the log has used since record %d, %s", ErrOtherKey, o.by.vkeys[0], now.seq, now.vkeys[0])
	}
	return nil
}

// formerGoal begins the names of checkpoints that a mirror took, and left for another before it was there.
const formerGoal = "incoming"

// extendsFormerGoals holds the log against those that the goal, which is reached, has passed.
func (r *receiver) extendsFormerGoals(v *Vault) error {
	kept, err := v.ledger.dir.ReadDir(cutFolder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range kept {
		if !strings.HasPrefix(e.Name, formerGoal) {
			continue
		}
		former := goalIn(v.ledger.dir, cutFolder+"/"+e.Name)
		if former.Size <= v.shown() || former.Size > r.goal.Size {
			continue
		}
		shown, err := v.View().grownFrom(former.Size, r.goal)
		if err != nil {
			return err
		}
		if shown.Root != former.Root {
			return saveFork(v.ledger.dir, v.ledger.name, former.note, shown)
		}
	}
	return err
}

// grownFrom proves what the tree of a checkpoint was at a size.
func (w *View) grownFrom(size uint64, to goal) (p proof.ConsistencyProof, err error) {
	p = proof.ConsistencyProof{Size: size, Checkpoint: to.note}
	if p.Root, err = w.ledger.rootAt(size); err == nil {
		p.Path, err = merkle.ConsistencyProof(size, to.Size, w.hashes())
	}
	return p, w.ledger.damaged(err)
}

// ReadsSuffix ends the names of read ledgers (package reads).
const ReadsSuffix = ".reads"

// checkNewName refuses that of the read ledger of a vault that is written here.
func (m *Mirror) checkNewName() error {
	of, is := strings.CutSuffix(m.name, ReadsSuffix)
	if there, err := m.s.dir.Exists(vaultsName + "/" + of); !is || !there {
		return err
	}
	if about, err := readMirror(m.s.dir.Sub(vaultsName + "/" + of)); err != nil || about != "" {
		return err
	}
	return fmt.Errorf("%w: the name %q is reserved for the read ledger of vault %q, which is not a mirror", ErrVaultExists, m.name, of)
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
	first, founder := t.groups[0], o.by.earlier(0)
	if r.scan.next != 2 || !bytes.Equal(first.line(0), founder.line) {
		return fmt.Errorf("%w: the delta begins with %d records, expected the genesis record that matches its keys, and a commit line", ErrDamaged, r.scan.next)
	}
	policy, err := t.artifact(o.genesis.Policy)
	if err != nil {
		return err
	}
	if err := r.with(func(*Vault) error {
		return r.s.makeMirror(r.name, r.about(), o.genesis, first, founder.text, policy, founder.vkeys)
	}); err != nil {
		return err
	}
	r.report.Created = true
	r.count(2, moved{artifacts: 2, bytes: int64(len(first.lines) + len(founder.text) + len(policy))})
	return nil
}
