package admin

import (
	"context"
	"errors"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
)

// partialCheckError carries the report of an interrupted check past package inspect, which drops it.
type partialCheckError struct {
	error
	report *check.Report
}

func (e *partialCheckError) Unwrap() error { return e.error }

func (s *checkedStore) Check(ctx context.Context, name string, o check.Options) (*check.Report, error) {
	report, err := check.Run(ctx, s.Store, name, o)
	if err != nil && ctx.Err() != nil {
		err = &partialCheckError{err, report}
	}
	return report, err
}

// unfinishedCheck says what an interrupted check or rebuild means.
func unfinishedCheck(o check.Options) string {
	if o.Rebuild {
		return "The rebuild did not finish. Run it again."
	}
	return "The check did not finish, so there is no verdict on the store. To continue, run it again with --resume. Without write access to the store, it starts over."
}

// reportInterrupted prints what is known once all checks have stopped. Verdicts go to standard error, so that no script
// takes them for those of a whole check.
func (c *checkRun) reportInterrupted(ctx context.Context, checks []*vaultCheck) error {
	for _, v := range checks {
		if v.err != nil || v.results == nil {
			c.reportUnfinished(v)
		} else if err := c.conclude(ctx, v); err != nil {
			return err
		}
	}
	if c.a.JSON() { // the value that would list them is not printed
		for _, f := range c.findings {
			c.foundSoFar(f.Vault, base.Finding{File: f.File, Offset: -1, What: f.What, Mended: f.Mended})
		}
	}
	c.withholdOK()
	for _, line := range c.lines {
		c.a.Talk("%s", line)
	}
	return nil
}

func (c *checkRun) reportUnfinished(v *vaultCheck) {
	for _, r := range v.results {
		if partial, ok := errors.AsType[*partialCheckError](r.Err); ok {
			r.Report = partial.report
		}
		if r.Report != nil {
			for _, f := range r.Report.Findings {
				c.foundSoFar(r.Vault, f)
			}
		}
	}
}

func (c *checkRun) foundSoFar(vault string, f base.Finding) {
	c.a.Talk("found so far: %s%s", cli.OneLine(f.String()), c.suffix(vault))
}
