package check

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
	"graven/internal/storage/tilestore"
)

// checkTiles compares every tile with the leaves of the log. Tiles are derived:
// with mend, what differs is made again.
func (c *checker) checkTiles() error {
	if c.treeLost {
		return nil // the damage that was found says why; nothing tells what the tiles should be
	}
	c.report.Tiles = merkle.FullTiles(0, c.report.Size)
	if c.keeps && len(c.formerTiles) == 0 {
		return nil // the replay writes them
	}
	tiles, leaves := c.tiles, c.leaves
	mend := c.live != nil && c.broken == base.NoLimit
	if mend {
		// There may be tiles of records that are not published yet: the vault's
		// own room knows of them, and nobody else may change them.
		tiles, leaves = c.live.Ledger().Tiles, c.live.Ledger().Leaves
	} else if err := c.growTiles(); err != nil {
		return c.tilesFailed(err)
	}
	// A tile is mended only from a log that is whole: against a damaged one it is
	// a witness.
	err := tiles.Check(c.divided(leaves), mend, func(f tilestore.Finding) {
		if f.Kind == tilestore.Beyond && c.live == nil && c.limit != base.NoLimit {
			return // of records that were not looked at
		}
		found := base.Findingf(f.File, -1, "%v", f.Err)
		found.Mended = f.Mended
		if f.Failed != nil {
			found.NotRepaired("repaired", f.Failed)
		}
		c.add(found)
	})
	err = c.tilesFailed(err)
	c.checkLostTiles()
	return err
}

// tilesFailed reports an error, if there is one and the check was not interrupted.
func (c *checker) tilesFailed(err error) error {
	if err != nil && c.ctx.Err() == nil {
		c.find("tile", -1, "%v", err)
	}
	return c.ctx.Err()
}

// checkCheckpoint verifies the published checkpoint and holds it against the log.
func (c *checker) checkCheckpoint() error {
	head := c.head
	if errors.Is(c.headErr, fs.ErrNotExist) {
		return nil // whoever looked for it has said what follows
	}
	if c.headErr != nil {
		c.find("checkpoint", -1, "%v", c.headErr)
		return nil
	}
	if len(c.roots) == 0 { // otherwise only the replay knows the origin
		c.checkOrigin(c.genesis.Origin)
	}
	if head.Size > c.report.Size && !c.treeLost {
		c.find("checkpoint", -1, "the checkpoint has size %d, but the log holds %d records", head.Size, c.report.Size)
		return nil
	}
	if head.Size > c.grown {
		return nil
	}
	root := c.headRoot
	if root == head.Root {
		return nil
	}
	// The signature is good, so the log is not. Whatever differs before the last
	// commit line contradicts that line and was found; else it is the line itself.
	for _, last := range slices.Backward(c.atHead) {
		if last.seq < head.Size {
			c.find(vaultdir.LogName(last.at.File), last.at.Offset, "record %d: including this record, the first %d records have root %v, but the signed checkpoint says %v", flaw.Record(last.seq), head.Size, root, head.Root)
			c.broken = min(c.broken, last.seq)
			return nil
		}
	}
	c.find("checkpoint", -1, "at size %d the checkpoint has root %v, but the log gives %v", head.Size, head.Root, root)
	return nil
}

func (c *checker) checkOrigin(want string) {
	if c.headErr == nil && c.head.Origin != want {
		c.find("checkpoint", -1, "the checkpoint has origin %q, but the vault has origin %q", c.head.Origin, want)
	}
}

// checkBlocks hashes every block and artifact, and checkState replays the
// transactions: both on rooms of their own, opened for reading.
func (c *checker) checkBlocks() (err error) {
	v := ledger.New(c.report.Vault, c.dir, base.Host{}, base.Options{ReadOnly: true}.WithDefaults(), nil)
	v.Genesis = c.genesis
	v.Audit = &ledger.Audit{Chunked: map[ledger.ChunkedValue]uint64{}}
	defer func() { _ = v.Close() }()
	defer func() { err = errors.Join(err, c.dropScratch()) }()
	if v.Blocks, err = block.Open(c.dir.Sub("blocks"), c.genesis.Vault); err != nil {
		c.find("blocks", -1, "%v", err)
		return nil
	}
	c.useArchive(v.Blocks)
	c.order = block.NewOrder(v.Blocks, block.Mark{})
	c.meter.beginSealed(c.opts, c.blocks)
	if err := c.checkSealed(v.Blocks); err != nil {
		return err
	}
	c.meter.beginReplay()
	if err := v.Blocks.LoadFound(); err != nil {
		c.find("blocks/open", -1, "%v", err)
	}
	v.Blocks.CheckNames(c.addDamage, c.checkUnnamed)
	// The record of a sealed block may lie behind those that are looked at, or be
	// the one that is damaged.
	if c.limit != base.NoLimit || c.broken != base.NoLimit {
		v.Blocks.LoadUnnamed()
	}
	open := c.startOpenBlocks(v.Blocks)
	defer open.Stop()
	if err := c.checkState(v, open); err != nil {
		return err
	}
	if err := c.checkOpen(v.Blocks, open); err != nil {
		return err
	}
	if !c.opts.Quick {
		v.Blocks.CheckHealed(c.addDamage)
	}
	c.sayMissed(v.Audit.Missing)
	artifacts, _ := v.Blocks.Stats()
	c.report.Artifacts = artifacts
	return c.checkChunked(v)
}

// sayMissed lists the artifacts that a replay missed. Behind a frame that cannot
// be read a block is closed to it: all that is missed for that is one damage.
func (c *checker) sayMissed(all []ledger.Missed) {
	type behind struct {
		artifacts, records int
		first, last        uint64
	}
	frames := map[block.Damage]*behind{}
	var order []block.Damage
	for _, m := range all {
		var d *block.Damage
		if !errors.Is(m.Err, block.ErrMissing) || !errors.As(m.Err, &d) {
			c.find("", -1, "%v", m.Err)
			continue
		}
		c.unreachable = append(c.unreachable, base.Findingf(d.File, -1, "%v", m.Err))
		b := frames[*d]
		if b == nil {
			b = &behind{first: m.Seq}
			frames[*d] = b
			order = append(order, *d)
		}
		if b.artifacts++; b.records == 0 || b.last != m.Seq {
			b.records++
		}
		b.last = m.Seq
	}
	for _, d := range order {
		b := frames[d]
		f := BlockFinding(&d)
		f.What += fmt.Sprintf("; %d values of %d records (%d to %d) that were stored after this point cannot be found; restore the file from a copy", b.artifacts, b.records, b.first, b.last)
		c.add(f)
	}
}

// reading counts bytes as read.
type reading struct{ c *checker }

func (r reading) Write(p []byte) (int, error) { return len(p), r.c.read(int64(len(p))) }

// checkUnnamed verifies a sealed block that no record names yet: its name is
// its hash.
func (c *checker) checkUnnamed(id record.ID) {
	if c.opts.Quick {
		return
	}
	name := block.SealedFile(id)
	got, _, err := vaultdir.HashFile(c.ctx, c.dir, name)
	if err == nil && got != id {
		c.find(name, -1, "the file has SHA-256 %v, which does not match its name", got)
	} else if err != nil && c.ctx.Err() == nil {
		if evicted, _ := c.dir.Exists(block.EvictedFile(id)); !evicted { // else it went just now
			c.find(name, -1, "%v", err)
		}
	}
}

// checkDocuments compares the keys and the copies of documents in meta with the
// documents themselves. whole says that those in force are known.
func (c *checker) checkDocuments(v *ledger.Ledger, whole bool) {
	if c.mirror != nil { // no sync may change them between the look and the mending
		end, err := c.store.Claim(c.mirror.Ledger().Name)
		if err != nil {
			return // the store is closed, and Check says so
		}
		defer end()
		whole = whole && !c.mirror.Closed()
	}
	if whole {
		c.derivedNow(vaultdir.PolicyFile, append(slices.Clone(v.Tip.Policy.Text), '\n'), true)
	}
	if c.opts.Rebuild && c.live != nil {
		c.derivedNow("log/current", []byte(journal.Name(c.lastFile)+"\n"), true)
	}
	if c.live != nil {
		c.checkKeys(c.live.View().Authority())
	} else if whole {
		c.checkKeys(v.Tip.Authority)
	}
}

// checkKeys compares the keys in meta, and the copies of what names them, with the
// authority in force. While that changes they are left alone.
func (c *checker) checkKeys(a *rules.Authority) {
	if a.Lacks != "" && a.Text != nil {
		c.note("the keys in meta/ were not checked, because %s", a.Lacks)
		return
	}
	if c.live != nil {
		announced, resume := c.live.PausePublishing()
		defer resume()
		if c.live.Closed() || announced != a.Number {
			return // the files may be another process's by now, or new ones
		}
	} else if s := vaultdir.Succeeded(c.dir, c.genesis); s != nil && c.limit != base.NoLimit && uint64(len(s.Reigns)) > a.Number+1 {
		return // another process has changed them meanwhile
	}
	for i, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		if i < len(a.Vkeys) {
			c.compare(name, []byte(a.Vkeys[i]+"\n"), false)
		}
	}
	if a.Text != nil { // if not, that was said already
		copies := a.Copies()
		for _, name := range slices.Sorted(maps.Keys(copies)) {
			c.compare(name, copies[name], true)
		}
	}
	c.checkSigner(vaultdir.LogKey, a.Vkeys, func(text string) (string, error) {
		s, err := proof.NewSigner(text)
		if err != nil {
			return "", err
		}
		return s.VKey(), nil
	})
	c.checkSigner(vaultdir.CosignerKey, a.Vkeys, func(text string) (string, error) {
		s, err := vaultdir.NewCosigner(text)
		if err != nil {
			return "", err
		}
		return s.VKey(), nil
	})
}

// checkSigner looks at a signing key, if it is here: copies for readers go without.
func (c *checker) checkSigner(name string, vkeys []string, open func(string) (string, error)) {
	b, err := c.dir.ReadFile(name, 8192)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return
	}
	if err != nil {
		c.find(name, -1, "%v", err)
		return
	}
	if info, err := c.dir.Stat(name); err == nil && !info.Private {
		// This is no finding, because copying or unpacking an intact store often loses the permissions.
		c.report.Notes = append(c.report.Notes, notice.ExposedKey.Sprintf("%s: other users can read this signing key; restrict it with chmod 600 and consider the key exposed", name))
	}
	if base.IsSealed(b) {
		return // the next open for writing shows what is in it
	}
	text, line := string(b), len(b) > 0 && b[len(b)-1] == '\n'
	if line {
		text = text[:len(text)-1]
	}
	vkey, err := open(text)
	if err != nil || !line {
		c.find(name, -1, "the file is not a signing key: %v", err)
	} else if !slices.Contains(vkeys, vkey) {
		c.find(name, -1, "the authority does not list this key's verifier key, %s", record.KeyIDOf(vkey))
	}
}

// BlockFinding returns the finding for the damage of a block.
func BlockFinding(d *block.Damage) base.Finding {
	return base.Finding{File: d.File, Offset: d.Offset, What: damageText(d)}.Because(d)
}

// damageText says what is wrong with a block without its place.
func damageText(d *block.Damage) string {
	what := d.What
	if d.ID != (record.ID{}) {
		what += " " + d.ID.String()
	}
	return fmt.Sprintf("%s: expected %s, got %s", what, d.Wanted, d.Got)
}
