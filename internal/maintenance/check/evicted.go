package check

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/format/backupwire"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// maxArchiveFailures is how many reads in a row may fail before a check stops asking the archive.
const maxArchiveFailures = 3

// archiveReader is a check's access to evicted blocks. The check reads those in order, but the chunks of one value
// may be read at the same time.
type archiveReader struct {
	archive block.Archive // nil if the host has none

	mu       sync.Mutex // guards failures and last
	failures int        // in a row
	last     error

	skipped bool  // only the stub of some block was verified
	unread  int   // blocks and values that could not be fetched
	why     error // of the first of them
}

func (a *archiveReader) port() block.Archive {
	if a.archive == nil {
		return nil
	}
	return func(location string, p []byte, off int64) error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.failures >= maxArchiveFailures {
			return a.last
		}
		a.failures++
		if a.last = a.archive(location, p, off); a.last == nil || errors.Is(a.last, backupwire.ErrNoObject) { // it has answered
			a.failures = 0
		}
		return a.last
	}
}

// missed reports whether an error is an outage, and counts it.
func (a *archiveReader) missed(err error) bool {
	if !errors.Is(err, block.ErrUnavailable) {
		return false
	}
	if a.unread++; a.why == nil {
		a.why = err
	}
	return true
}

// EvictedFinding returns the finding for an evicted block that failed its verification.
func EvictedFinding(id record.ID, err error) base.Finding {
	f := base.Findingf(block.EvictedFile(id), -1, "%v", err)
	d, is := errors.AsType[*block.Damage](err)
	switch {
	case is && d.File == f.File:
		f.Offset, f.What = d.Offset, damageText(d)
	case is:
		f.What = fmt.Sprintf("the archive's copy is damaged: %s, offset %d: %s", d.File, d.Offset, damageText(d))
		f.Facts.InArchive = true // rebuilding a replica does not repair that
	}
	return f
}

// useArchive lets blocks read the archive, and adds what they will fetch to the total of the progress.
func (c *checker) useArchive(blocks *block.Store) {
	blocks.SetArchive(c.archive.port())
	if !blocks.HasEvicted() || c.opts.Quick || c.opts.Rebuild {
		return
	}
	for _, rec := range c.blocks {
		if blocks.Where(rec.ID) == block.Evicted {
			c.meter.Total += int64(rec.Size)
		}
	}
}

// checkEvicted verifies an evicted block and its stub. A quick check and a rebuild do not use the archive.
func (c *checker) checkEvicted(blocks *block.Store, rec record.Block, loaded error) error {
	err := loaded
	switch {
	case err != nil:
	case c.opts.Quick || c.opts.Rebuild:
		c.archive.skipped = true
		err = blocks.CheckEvictedStub(rec.ID)
	case !c.verifiedBefore(rec):
		defer c.meter.add(int64(rec.Size)) // a sealed block counts twice
		if err = blocks.CheckEvicted(rec.ID, reading{c}); err == nil {
			return c.verifiedNow(rec)
		}
	}
	if err != nil && c.ctx.Err() == nil && !c.archive.missed(err) {
		c.add(EvictedFinding(rec.ID, err))
	}
	return c.ctx.Err()
}

// incomplete returns the error of a check that could not read all evicted blocks. Damage that was found matters more,
// so then it is only a note.
func (c *checker) incomplete() error {
	switch {
	case c.archive.unread == 0:
		return nil
	case c.report.Damaged():
		c.note("not all evicted blocks were checked: %v", c.archive.why)
		return nil
	}
	return base.WrapDamage(fmt.Errorf("the files on this disk are intact, but not all evicted blocks were checked: %w", c.archive.why))
}

// evicted verifies a pinned block that was evicted.
func (c *snapshotVerifier) evicted(p block.Pin) error {
	switch err := c.v.Ledger().Blocks.CheckEvicted(p.ID, io.Discard); {
	case errors.Is(err, block.ErrUnavailable):
		return base.WrapDamage(err)
	case err != nil:
		c.report.Findings = append(c.report.Findings, EvictedFinding(p.ID, err))
	default:
		c.report.Blocks++
		c.report.Bytes += int64(p.Size)
	}
	return nil
}
