package check

import (
	"errors"
	"fmt"

	"graven/internal/fsx"
	"graven/internal/storage/flaw"
)

// A file that could not be opened for lack of descriptors may be intact, and later findings may only follow from that.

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
	if facts.Unreadable && c.reliable == nil && MayRead(c.dir, folder) == nil {
		c.noteCauses(fsx.ErrTooManyFiles)
	}
}

// dropUnreliable removes the findings since the process ran out of descriptors, and then returns an error.
func (c *checker) dropUnreliable() error {
	if c.reliable == nil {
		return nil
	}
	c.report.Findings, c.chunked, c.unreachable = c.report.Findings[:*c.reliable], nil, nil
	return fmt.Errorf("the check did not finish: %w; raise the limit with ulimit -n", fsx.ErrTooManyFiles)
}
