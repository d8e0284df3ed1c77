package vault

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
)

// extendPolicy writes the policy in force again into the group, if it lacks a feature or one of some classes. flag is the
// option of "graven policy set" that does the same when other keys must sign.
func (c *committer) extendPolicy(g *group, feature, flag string, classes ...string) error {
	now := c.ledger.Tip.Policy
	doc, changed := now.With(feature, classes)
	if !changed {
		return nil
	}
	if err := c.vault.replica.admitPolicy(doc.Features...); err != nil {
		return err
	}
	r, err := c.vault.EncodePolicy(doc, now.Number)
	if err == nil {
		err = c.sequencePolicy(g, r)
	}
	if !errors.Is(err, base.ErrDenied) {
		return err
	}
	lacks, with := "the feature "+feature, ""
	if len(classes) > 0 {
		lacks, with = fmt.Sprintf("%s and the classes %q", lacks, doc.Classes), " with those classes"
	}
	return errreason.NeedsFeature.Errorf("%w: the vault's policy must list %s, and the vault's own key cannot change it; "+
		`run "%w"%s, and have the authority sign and apply the proposal`, base.ErrDenied, lacks, notice.Run("graven policy set %s --propose FILE", flag), with)
}
