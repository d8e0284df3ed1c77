package check

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/fsx"
	"graven/internal/storage/flaw"
)

// A file that could not be opened for lack of descriptors, or whose disk reports an error, may be intact. Later
// findings may only follow from that.

// noteCauses is called before a finding is added, with the values that it was made from.
func (c *checker) noteCauses(causes ...any) {
	for _, cause := range causes {
		err, _ := cause.(error)
		if errors.Is(err, fsx.ErrTooManyFiles) && c.reliable == nil {
			c.reliable = new(len(c.report.Findings))
		}
	}
}

// noteUnreadable is noteCauses for a finding that no longer has its error.
func (c *checker) noteUnreadable(folder string, facts flaw.Facts) {
	if facts.Unreadable && !facts.DiskError && c.reliable == nil && MayRead(c.dir, folder) == nil {
		c.noteCauses(fsx.ErrTooManyFiles)
	}
}

// noteDiskError is called before every finding is added.
func (c *checker) noteDiskError(f base.Finding) {
	if f.Facts.DiskError && c.reliable == nil {
		c.reliable, c.diskError = new(len(c.report.Findings)), &f
	}
}

// dropUnreliable removes the findings since the first file that could not be read, and then returns an error. Damage
// that the bytes of another sealed block prove by themselves stays.
func (c *checker) dropUnreliable() error {
	if c.reliable == nil {
		return nil
	}
	findings := c.report.Findings
	c.report.Findings, c.chunked, c.unreachable = findings[:*c.reliable:*c.reliable], nil, nil
	if c.diskError == nil {
		return fmt.Errorf("the check did not finish: %w; raise the limit with ulimit -n", fsx.ErrTooManyFiles)
	}
	c.report.Findings = append(c.report.Findings, c.provenDamage...)
	if c.report.Damaged() {
		c.note("not everything was checked, because the disk could not be read: %v", c.diskError)
		return nil
	}
	return fmt.Errorf("the check did not finish: %w: %v; check the disk, and replace files that stay unreadable from a backup", fsx.ErrIO, c.diskError)
}
