package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven"
	"graven/cosign/timestamps"
)

const (
	stampsPrefix = "time stamps: "
	stampsAdvice = "The files are intact, but the ledger has time stamps that Graven cannot have written. " +
		`Find their author with "graven log", and do not rely on them.`
)

func isAboutStamps(f graven.Finding) bool { return strings.HasPrefix(f.What, stampsPrefix) }

// checkStamps verifies the time stamps of a vault whose files are intact, and adds the results to r.
func (c *checkRun) checkStamps(ctx context.Context, s *graven.Store, r *graven.Report) error {
	if c.options.Rebuild {
		return nil
	}
	v, err := s.Vault(ctx, r.Vault)
	if errors.Is(err, graven.ErrReadOnly) {
		r.Notes = append(r.Notes, fmt.Sprintf("%sthey were not checked: %v", stampsPrefix, err))
		return nil
	}
	if err != nil {
		return err
	}
	defer c.progress.End()
	report, err := timestamps.Check(ctx, v.View(), timestamps.CheckOptions{Quick: c.options.Quick, Progress: func(done, total uint64) {
		c.progress.ShowText(fmt.Sprintf("checked the time stamps of %d of %d records", done, total))
	}})
	if err == nil && report.Stamps > 0 && len(report.Findings) == 0 {
		r.Notes = append(r.Notes, fmt.Sprintf("%s%d verified", stampsPrefix, report.Stamps))
	}
	for _, what := range report.Notes {
		r.Notes = append(r.Notes, stampsPrefix+what)
	}
	for _, what := range report.Findings {
		r.Findings = append(r.Findings, graven.Finding{Offset: -1, What: stampsPrefix + what})
	}
	return err
}
