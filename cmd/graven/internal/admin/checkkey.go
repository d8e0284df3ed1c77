package admin

// This file compares the vaults of a check with the user's verifier key. A check alone shows only that a vault agrees
// with itself, which a vault that was rewritten under another key does too.

import (
	"context"
	"strings"

	"graven/cmd/graven/internal/target"
)

// keyCoverage is what the key has shown so far.
type keyCoverage struct {
	key       *target.TrustedKey // nil if none was given
	covered   []string
	uncovered []string // intact vaults of other logs
}

func (c *checkRun) readKey(ctx context.Context) (err error) {
	if c.key, err = target.GivenKey(ctx, c.a); c.key == nil {
		return err
	}
	c.key.WarnIfFromStore()
	return nil
}

// compareWithKey compares the vault that was reported last, which is intact.
func (c *checkRun) compareWithKey(ctx context.Context, vault string) {
	if c.key == nil {
		return
	}
	covered, err := c.source.vouches(ctx, c.key, vault)
	last := len(c.items) - 1
	c.items[last]["key_verified"] = covered
	switch {
	case err != nil:
		c.distrust(last)
		c.fail(vault, err)
	case covered:
		c.covered = append(c.covered, vault)
	default:
		c.uncovered = append(c.uncovered, vault)
	}
}

// concludeKey returns an error if a trusted log is missing, and another has its place.
func (c *checkRun) concludeKey() error {
	if len(c.uncovered) == 0 {
		return nil
	}
	err := c.key.Conclude(c.covered, c.uncovered)
	if err == nil || len(c.errs) > 0 { // the key may be that of a vault that has failed
		c.key.NoteUncovered(c.uncovered...)
		return nil
	}
	for i := range c.items {
		c.distrust(i)
	}
	return err
}

// distrust withdraws the verdict on a vault that agrees with itself, but that the key does not vouch for.
func (o *outcomes) distrust(i int) {
	o.items[i]["ok"], o.distrusted = false, true
	if rest, ok := strings.CutPrefix(o.lines[i], "ok: "); ok {
		o.lines[i] = "UNVERIFIED: " + rest
	}
}
