package check

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/format/notice"
)

// remember records the findings of a check that ended with err. A clean check clears the entries that it has covered.
func (c *checker) remember(pass damage.Pass, err error) {
	// Without a checkpoint, the unfinished writes of a crash or a first sync look like damage.
	if c.inconclusive || errors.Is(c.headErr, fs.ErrNotExist) {
		return
	}
	clean := pass.Record(c.report.Size, slices.Concat(c.chunked, c.report.Findings, c.unreachable))
	if !clean || err != nil || c.opts.Quick || c.progress.skipped > 0 || c.archive.skipped || c.archive.unread > 0 {
		if clean && pass.Known() > 0 {
			c.report.Notes = append(c.report.Notes, notice.Of("the vault has known damage, which only a full check or a repair clears; see ", notice.Run("graven status --vault %s", c.report.Vault)))
		}
		return
	}
	if c.live != nil || c.mark != nil {
		pass.Clear(base.NoLimit) // this is the whole log, even if it was once longer
	} else {
		pass.Clear(c.report.Size)
	}
}

// findBenign reports a problem that is not damage to stored bytes.
func (c *checker) findBenign(file string, what notice.Notice) {
	c.add(base.Finding{File: file, Offset: -1, What: what.Text, Benign: true, Commands: notice.Lines(what)})
}

// remember records the findings about a snapshot. Those in the log and the blocks are for a check of the vault to clear.
// A missing manifest is left out: no backup has it, so no repair could clear the entry.
func (c *snapshotVerifier) remember(pass damage.Pass) {
	var own []base.Finding
	for _, f := range c.report.Findings {
		if f.File == "log" || strings.HasPrefix(f.File, "blocks/") {
			c.v.Damage().Add(damage.Source{By: "snapshot verify"}, c.w.Size(), f)
		} else {
			own = append(own, f)
		}
	}
	if pass.Record(c.w.Size(), own) {
		pass.Clear(base.NoLimit)
	}
}
