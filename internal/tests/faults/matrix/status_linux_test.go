package matrix

import (
	"fmt"
	"strings"
)

// awaitStatus waits until the status has a text. In a cluster it asks a follower, which learns of safeguards from the leader.
func (c *cell) awaitStatus(text string) {
	c.t.Helper()
	eventually(c.t, func() error {
		if status := c.admin("status"); !strings.Contains(status, text) {
			return fmt.Errorf("the status lacks %q:\n%s", text, status)
		}
		return nil
	})
}
