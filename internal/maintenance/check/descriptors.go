package check

import (
	"fmt"

	"graven/internal/storage/flaw"
	"graven/internal/storage/fsx"
)

// A file that could not be opened for lack of descriptors may be intact, and later findings may only follow from that.

var errNoDescriptors = fmt.Errorf("the check did not finish: %w; raise the limit with ulimit -n", fsx.ErrTooManyFiles)

// noteCause is called with the facts of every finding, before the finding is added.
func (c *checker) noteCause(facts flaw.Facts) {
	if facts.NoHandles && c.reliable == nil {
		c.reliable = new(len(c.report.Findings))
	}
}

// dropUnreliable removes the findings since the process ran out of descriptors, and then returns an error.
func (c *checker) dropUnreliable() error {
	if c.reliable == nil {
		return nil
	}
	c.report.Findings, c.chunked, c.unreachable = c.report.Findings[:*c.reliable], nil, nil
	return errNoDescriptors
}
