package transfer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/rescue"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/util/slicex"
)

// errRotated says that the keys were rotated between the listing and the request for them.
var errRotated = errors.New("the peer's signing keys are newer than its listing")

// finish loads the copy as a ledger, verifies what needs one, and writes the files around it.
func (c *copier) finish(ctx context.Context) (err error) {
	l := ledger.New(c.o.Name, fsx.NewDir(c.stage.disk, fsx.VaultRules()), c.store.Host(), *c.store.Options(), nil)
	l.Genesis = c.log.scan.Genesis
	defer context.AfterFunc(ctx, l.Stop)()
	err = c.load(l)
	if err == nil {
		err = errors.Join(c.verifyBlocks(l), c.verifyHead(l.View()))
	}
	if err == nil {
		err = c.verifyEvicted(ctx, l)
	}
	if err == nil {
		err = c.writeAround(l)
	}
	l.Stop()
	if err = errors.Join(l.Damaged(err), l.Close()); !errors.Is(err, base.ErrDamaged) {
		return err
	}
	// Only these are not bound by a hash in the log. The log itself is, unless the checkpoint is of another one.
	c.log = nil
	return c.stage.reject(err, slices.Concat(c.list.Open, c.list.Stubs, c.list.Evicted, c.list.State, c.list.Log)...)
}

// load replays the records after the copied index segments and state pages.
func (c *copier) load(l *ledger.Ledger) (err error) {
	if err := l.OpenJournal(); err != nil {
		return err
	}
	if err := l.OpenBlocks(); err != nil {
		return err
	}
	if err := l.OpenDerived(c.list.Size); err != nil {
		return err
	}
	s, _, err := l.Scan(base.NoLimit)
	if err != nil {
		return err
	}
	if s.Size != c.list.Size || s.Tree.Root() != c.log.scan.Tree.Root() {
		return fmt.Errorf("%w: the log reads differently after it was written", base.ErrDamaged)
	}
	c.replayed = s.Size - l.Startup.Entry.Size
	if err := errors.Join(verifySets(l), c.verifyIndexed(l)); err != nil {
		return err
	}
	if s, err = l.LoadOrStartOver(s, true, loading{}); err != nil {
		return err
	}
	head := proof.Checkpoint{Origin: l.OriginUnder(l.Tip.Authority), Size: s.Size, Root: s.Tree.Root()}
	l.Current.Store(l.ViewAt(&l.Tip, s.Commit, ledger.SignedCheckpoint{Head: head}))
	return nil
}

// loading is the [ledger.Recovery] of a copy, which has no write-ahead log.
type loading struct{}

func (loading) RestoreBlocks() error                  { return nil }
func (loading) FinishBlocks(order *block.Order) error { return order.Finish() }
func (loading) TakeKeys() error                       { return nil }

// verifySets compares the root of the state pages with the commit line at their position. The older files hold
// sets of their own, whose pages were not verified. Startup never begins with those while the newest one is there.
func verifySets(l *ledger.Ledger) error {
	for _, set := range l.Pages.Sets() {
		if set.Position == 0 {
			return fmt.Errorf("%w: there are state pages at position 0", base.ErrDamaged)
		}
		rec, _, err := l.RecordAt(set.Position - 1)
		if err != nil {
			return err
		}
		if commit, ok := rec.Body.(*record.Commit); !ok || commit.State != set.Root {
			return fmt.Errorf("%w: the state pages have root %v, which record %d does not commit to", base.ErrDamaged, set.Root, rec.Seq)
		}
	}
	return nil
}

// verifyIndexed compares the artifacts of the open blocks and the tables of the evicted ones with the verified index, as
// far as that covers them. The replay verifies the later ones.
func (c *copier) verifyIndexed(l *ledger.Ledger) error {
	entered, err := l.Index.Entered()
	if err != nil {
		return err
	}
	for name, frames := range c.frames {
		h, _ := parseOpenName(name, c.o.Vault)
		if err := indexHas(l.Index, entered, name, h, frames); err != nil {
			return err
		}
	}
	for _, b := range c.log.scan.Blocks {
		if b.Number == nil || len(c.list.Evicted) == 0 || l.Blocks.Where(b.ID) != block.Evicted {
			continue
		}
		table, err := l.Blocks.StubFromBlock(b)
		if err != nil {
			return base.WrapDamage(err)
		}
		frames := slicex.Map(table.Entries, func(e block.Entry) frame { return frame{e.ID, e.Offset} })
		if err := indexHas(l.Index, entered, block.EvictedFile(b.ID), block.Header{Class: b.Class, Number: *b.Number}, frames); err != nil {
			return err
		}
	}
	return nil
}

// indexHas is [copier.verifyIndexed] for one numbered block.
func indexHas(x *index.Index, entered []index.Entered, name string, h block.Header, frames []frame) error {
	i := slices.IndexFunc(entered, func(e index.Entered) bool { return e.Class == h.Class })
	if i < 0 || entered[i].Number < h.Number {
		return nil
	}
	if entered[i].Number == h.Number {
		frames = frames[:min(entered[i].Count, uint64(len(frames)))]
	}
	for _, f := range frames {
		found := false
		for p, err := range x.Artifact(f.id) {
			if err != nil {
				return err
			}
			found = found || !p.Chunk && p.Class == h.Class && p.Number == h.Number && p.Offset == f.offset
		}
		if !found {
			return fmt.Errorf("%w: %s has artifact %v at offset %d, but the index does not", base.ErrDamaged, name, f.id, f.offset)
		}
	}
	return nil
}

// verifyBlocks demands that the log accounts for all of the open blocks and for every stub.
func (c *copier) verifyBlocks(l *ledger.Ledger) error {
	for _, f := range c.list.Open {
		if _, copied := c.frames[f.Name]; copied && l.Blocks.OpenSize(strings.TrimPrefix(f.Name, "blocks/open/")) != f.Size {
			return fmt.Errorf("%w: %s holds artifacts that the log does not refer to", base.ErrDamaged, f.Name)
		}
	}
	for _, id := range l.Blocks.Stubs() {
		if !l.View().Policy().Retains() {
			return base.WrapDamage(ledger.Unrecorded(id))
		}
		if _, err := l.VerifyStub(l.View().Facts(), id); err != nil {
			return base.WrapDamage(err)
		}
	}
	return nil
}

// verifyHead follows the authorities from genesis, and verifies the checkpoint and the keys with the last one.
func (c *copier) verifyHead(w *ledger.View) error {
	a := w.Authority()
	if why := w.Ledger().ReadOnly; why.Text != "" {
		return fmt.Errorf("%w: %w", base.ErrUnsupported, why)
	}
	if _, err := a.Succession().Verify(); a.Number > 0 && err != nil {
		return fmt.Errorf("%w: the succession of authorities: %w", base.ErrDamaged, err)
	}
	head, err := a.Open(c.list.Checkpoint)
	if err != nil {
		return err
	}
	if head != w.Head() {
		return fmt.Errorf("%w: the checkpoint has size %d and root %v, but the log has size %d and root %v", base.ErrDamaged, head.Size, head.Root, w.Size(), w.Head().Root)
	}
	if k := c.keys; k.Log.VKey != a.Vkeys[0] || k.Cosigner.VKey != "" && !slices.Contains(a.Vkeys[1:], k.Cosigner.VKey) {
		if c.otherKeys == a.Number+1 { // a rotation would have shown in this listing
			return fmt.Errorf("%w: the peer's signing keys are not those of authority %d", base.ErrDamaged, a.Number)
		}
		c.otherKeys = a.Number + 1
		return errRotated
	}
	for _, k := range []proof.KeyPair{c.keys.Log, c.keys.Cosigner} {
		if k.SKey != "" && !signingkeys.Matches(k) {
			return fmt.Errorf("%w: the peer's private key is not that of %s", base.ErrDamaged, record.KeyIDOf(k.VKey))
		}
	}
	return nil
}

// writeAround saves the result of the replay, and writes the files of a vault that was closed cleanly.
func (c *copier) writeAround(l *ledger.Ledger) error {
	w, o := l.View(), c.store.Options()
	if err := l.SealRuns(w.Size()); err != nil {
		return err
	}
	if l.Tip.State.Puts() >= o.ClosePuts {
		if _, _, err := l.Pages.Write(l.Tip.State, w.Size()); err != nil {
			return err
		}
	}
	dropped := map[string]record.ID{}
	for _, s := range c.segments() {
		if !slices.ContainsFunc(s.files, func(f File) bool { return f.Name == s.idsFile() }) {
			dropped[s.idsFile()] = c.list.Dropped[s.idsFile()]
		}
	}
	if err := snapshot.SaveRememberedIDs(l, dropped); err != nil {
		return err
	}
	if c.o.Prepare != nil {
		if err := c.o.Prepare(l); err != nil {
			return err
		}
	}
	files := w.Authority().Copies()
	files["README.txt"], files["rescue.sh"] = rescue.Files()
	files["checkpoint"], files[vaultdir.CleanFile] = c.list.Checkpoint, vaultdir.CleanMark(w.Size())
	files[vaultdir.PolicyFile] = append(slices.Clone(w.Policy().Text), '\n')
	for i, vkey := range w.Authority().Vkeys[:min(2, len(w.Authority().Vkeys))] {
		files[[]string{vaultdir.LogPub, vaultdir.CosignerPub}[i]] = []byte(vkey + "\n")
	}
	for name, skey := range map[string]string{vaultdir.LogKey: c.keys.Log.SKey, vaultdir.CosignerKey: c.keys.Cosigner.SKey} {
		text, err := o.KeyFile(skey)
		if err != nil {
			return err
		}
		if len(text) > 0 {
			files[name] = []byte(strings.TrimSuffix(string(text), "\n") + "\n")
		}
	}
	if err := l.Dir.MakeFolder(path.Dir(vaultdir.LogKey)); err != nil { // also with a signer, whose keys may be moved back
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := l.Dir.Replace(name, files[name]); err != nil {
			return err
		}
	}
	return nil
}
