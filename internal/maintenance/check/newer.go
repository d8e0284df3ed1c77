package check

import (
	"cmp"
	"fmt"
	"strings"
)

// leaveOut records what a check could not verify because a newer release wrote it. That is not a finding.
func (c *checker) leaveOut(what string, why error) {
	c.newer, c.omitted = cmp.Or(c.newer, why), append(c.omitted, what)
}

// leftOut returns the error of a check that has met data of a newer release. Damage takes precedence, and then the rest
// becomes a note.
func (c *checker) leftOut() error {
	if c.newer == nil {
		return nil
	}
	err := fmt.Errorf("%w; not checked: %s", c.newer, strings.Join(c.omitted, "; "))
	if !c.report.Damaged() {
		return err
	}
	c.note("%v", err)
	return nil
}
