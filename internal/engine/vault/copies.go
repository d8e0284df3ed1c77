package vault

// A transaction may write bytes again that a disposal has pruned. They have entered their class already, so they get a
// copy in a chunk block (docs/format.md §52.3). A large value gets it while it is staged, and a small one before its
// transaction is queued. The committer refuses what a later disposal has overtaken.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// errNeedsCopy makes the caller of a transaction add the copies that it lacks, and queue it again.
var errNeedsCopy = fmt.Errorf("%w: a disposal has just pruned the same bytes; nothing was written, so try again", base.ErrBusy)

// wantedCopy is a small value, and its last copy if that is disposed of.
type wantedCopy struct {
	block.Artifact
	replaced record.ID
}

// uncopied returns the small values of a request whose block is disposed of at the end of a log, and that have no copy.
func (v *Vault) uncopied(log retain.Log, r *Request) (values []wantedCopy, err error) {
	class := v.ledger.ClassName(r.class)
	seen := map[record.ID]bool{}
	for _, c := range r.Contents[len(r.Ops):] {
		seen[c.id] = seen[c.id] || c.upload.Class == class
	}
	for i := range r.Ops {
		c := &r.Contents[i]
		if c.bytes == nil || seen[c.id] || r.Contents.repeats(i) {
			continue
		}
		var replaced record.ID
		gone, err := v.smallIsGone(log, class, c.id, r.lookedFor(i))
		if err == nil && gone {
			seen[c.id] = true
			replaced, gone, err = v.copyIsGone(log, class, c.id)
		}
		switch op := &r.Ops[i]; {
		case err != nil:
			return nil, v.ledger.Damaged(err)
		case !gone:
		case retain.IsInput(op) || op.Space == record.SpaceSQL && retain.KindOf(op) == retain.Structure: // a replica reads it too early
			return nil, fmt.Errorf("%w: the value of %q equals one that was pruned; change its text, such as its reason", base.ErrDenied, op.Key)
		default:
			values = append(values, wantedCopy{block.Artifact{ID: c.id, Bytes: c.bytes}, replaced})
		}
	}
	return values, nil
}

// copyIsGone returns the last copy of a small value, and reports whether there is none or a record has disposed of it.
func (v *Vault) copyIsGone(log retain.Log, class string, id record.ID) (last record.ID, gone bool, err error) {
	last, err = v.ledger.Blocks.LastSmallCopy(class, id)
	if err != nil || last == (record.ID{}) {
		return last, true, err
	}
	f, err := log.Fact(retain.DisposeKey(last))
	return last, f.Seq != 0, err
}

// smallIsGone reports whether a record has disposed of the numbered block with an artifact.
func (v *Vault) smallIsGone(log retain.Log, class string, id record.ID, forgotten uint64) (bool, error) {
	blocks := v.ledger.Blocks
	if there, err := blocks.MentionedSince(forgotten, class, id); err != nil || !there {
		return false, err
	}
	number, _, err := blocks.BlockOf(class, id)
	sealed, _, is := blocks.SealedOf(class, number)
	if err != nil || !is {
		return false, err
	}
	f, err := log.Fact(retain.DisposeKey(sealed))
	return f.Seq != 0, err
}

// addCopies stages the copies that a request needs, as contents after those of its ops. They are admitted and released
// with the others.
func (v *Vault) addCopies(ctx context.Context, r *Request) error {
	w := v.View()
	if !w.Policy().Prunes() {
		return nil
	}
	r.Contents = slices.Clip(r.Contents)
	if err := v.copySurvivors(ctx, r); err != nil {
		return err
	}
	values, err := v.uncopied(w.Facts(), r)
	for i := 0; err == nil && i < len(values); i++ {
		err = v.addCopy(ctx, r, v.ledger.ClassName(r.class), values[i])
	}
	return err
}

func (v *Vault) addCopy(ctx context.Context, r *Request, class string, c wantedCopy) error {
	up, err := v.ledger.Blocks.UploadSmallCopy(class, c.Artifact, c.replaced)
	if err == nil {
		r.Contents = append(r.Contents, Content{id: up.Whole, size: up.Size, upload: &up, vault: v, use: &block.Use{}})
	}
	return errors.Join(base.MarkFull(err), ctx.Err())
}

// discardCopies gives up the copies of a request. A transaction that is durable, or on its way, keeps them.
func (r *Request) discardCopies() {
	for _, c := range r.Contents[len(r.Ops):] {
		c.Discard()
	}
}

// refusePruned refuses a request with a value that would refer to a block that is disposed of.
func (c *committer) refusePruned(r *Request) error {
	if !c.ledger.Tip.Policy.Prunes() {
		return nil
	}
	log := c.ledger.FactsBefore(c.ledger.Tip.Next)
	for i := range r.Contents {
		if up := r.Contents[i].upload; up != nil {
			f, err := log.Fact(retain.DisposeKey(up.Block.ID))
			if err != nil {
				return err
			}
			if f.Seq != 0 {
				return &base.OpError{Op: i, Err: fmt.Errorf("%w: record %d pruned the same bytes after this value was staged; "+
					"nothing was written, so send the value again", base.ErrBusy, f.Seq)}
			}
		}
	}
	if err := c.vault.refuseUncopiedMoves(r); err != nil {
		return err
	}
	values, err := c.vault.uncopied(log, r)
	if err == nil && len(values) > 0 {
		return errNeedsCopy
	}
	return err
}

// replaces implements [block.Upload.Replaces].
func (v *Vault) replaces(up block.Uploaded) (last record.ID, err error) {
	w := v.View()
	if !w.Policy().Prunes() {
		return last, nil
	}
	if f, err := w.DisposalOf(up.Block.ID); err != nil || f.Seq == 0 {
		return last, err
	}
	last = up.Block.ID
	blocks, err := v.ledger.Blocks.ChunkBlocksOf(up.Class, up.List)
	for _, id := range blocks {
		f, failed := w.DisposalOf(id)
		if err = errors.Join(err, failed); f.Seq != 0 {
			last = id
		}
	}
	return last, err
}
