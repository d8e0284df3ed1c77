package check

import (
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
)

// StubFinding returns the finding for a stub that failed its verification.
func StubFinding(id record.ID, err error) base.Finding {
	if d, is := errors.AsType[*block.Damage](err); is {
		return BlockFinding(d)
	}
	return base.Findingf(block.StubFile(id), -1, "%v", err)
}

// checkStubs verifies each stub against its record. v has replayed the log up to a size; whole says that this is all
// that the check covers.
func (c *checker) checkStubs(v *ledger.Ledger, size uint64, whole bool) {
	if c.replayed != nil && whole {
		c.replayed(v, size)
	}
	for _, id := range v.Blocks.Stubs() {
		st, err := v.VerifyStub(v.FactsBefore(size), id)
		unreadable := errors.Is(err, block.ErrUnknownVersion) || errors.As(err, new(*retain.Breach))
		switch {
		case err == nil && !v.Tip.Policy.Retains() && v.Tip.Policy.Lacks == "":
			err = ledger.Unrecorded(id)
		case err == nil:
			if there, _ := c.dir.Exists(block.SealedFile(id)); there {
				c.noteReturned(id, st.Seq)
			}
			continue
		case v.Tip.Policy.Newer && unreadable:
			c.note("%s was not checked, because a newer release wrote it or its record", block.StubFile(id))
			continue
		case st == nil || st.Seq < size:
		case !whole:
			continue // its record is after the damage that was reported
		case c.limit != base.NoLimit && ledger.PublishedSince(c.dir, size, st.Seq):
			continue // it was disposed of during this check
		case !c.named(id) && (c.limit != base.NoLimit || v.Blocks.Unconfirmed()):
			continue // a sync is under way, and no record that was checked needs this block
		}
		c.add(StubFinding(id, err))
	}
}

// noteReturned reports a disposed block whose file is on the disk, and makes sure that the next disposal looks at it.
func (c *checker) noteReturned(id record.ID, seq uint64) {
	condition := ""
	if marked, _ := c.dir.Exists(ledger.DisposedFile); marked && c.dir.Discard(ledger.DisposedFile) != nil {
		condition = " once you have deleted " + ledger.DisposedFile
	}
	c.note("record %d disposed of %s, but the file is still there; %s removes it%s", seq, block.SealedFile(id), notice.Run("graven dispose"), condition)
}

// named reports whether a record that was checked names a block.
func (c *checker) named(id record.ID) bool {
	for _, rec := range c.blocks {
		if rec.ID == id {
			return true
		}
	}
	return false
}

// stub verifies a pinned block that was disposed of.
func (c *snapshotVerifier) stub(id record.ID) {
	if err := c.w.CheckStub(id); err != nil {
		c.report.Findings = append(c.report.Findings, StubFinding(id, err))
		return
	}
	c.note("%s was disposed of; its stub was verified instead", block.SealedFile(id))
}
