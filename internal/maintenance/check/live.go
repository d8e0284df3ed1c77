package check

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
)

// Live is [Run] for a vault that this process has open and goes on using, such as a replica. It checks everything up to
// a checkpoint that it publishes first, and rebuilds only files that can be replaced while the vault is open. It calls
// found, on the caller's goroutine, for the findings that it knows of before its end. found may be nil.
func Live(ctx context.Context, v *vault.Vault, o Options, found func(base.Finding)) (*Report, error) {
	l := v.Ledger()
	c := &checker{ctx: ctx, opts: o, dir: l.Dir, options: l.Options, report: &Report{Vault: l.Name}, limit: base.NoLimit}
	if !o.Rebuild {
		c.archive.archive = l.Host.Archive
	}
	c.now, c.keysMayLag = l.Host.Now, v.Mirror() != "" || l.Host.Share != nil
	pass := v.Damage().Begin(damage.Source{By: "check"})
	told := 0
	c.opts.Progress = func(done, total int64) {
		for ; found != nil && told < len(c.report.Findings) && c.reliable == nil && !v.Closed(); told++ {
			found(c.report.Findings[told])
		}
		if o.Progress != nil {
			o.Progress(done, total)
		}
	}
	if err := v.Publish(); err != nil {
		if v.WALLost() {
			c.findBenign("wal", l.ReadOnly)
		} else {
			c.note("nothing is rebuilt: %v", err)
		}
		c.lookOnly(false)
	} else {
		c.live, c.limit = v, v.Published()
		if c.readCheckpoint(); c.headErr == nil {
			c.limit = max(c.limit, c.head.Size)
		}
	}
	err := c.run()
	if err = errors.Join(err, c.endRun(errors.Join(err, c.archive.why))); err == nil {
		c.meter.Finish()
		err = errors.Join(ctx.Err(), c.incomplete(), c.leftOut())
	}
	if v.Closed() {
		return nil, base.OfVault(l.Name, base.ErrClosed) // the findings may only be a result of that
	}
	c.remember(pass, err)
	if err == nil {
		reportDamage(v, c.report.Findings)
	}
	return c.report, err
}

// reportDamage lets a cluster rebuild the replica if a finding was not repaired. Findings in meta/ do not count: they
// are about keys, which need the operator or are fetched one by one.
func reportDamage(v *vault.Vault, findings []base.Finding) {
	for _, f := range findings {
		if !f.Mended && !f.Facts.InArchive && !strings.HasPrefix(f.File, "meta/") {
			v.ReportDamage(damage.Source{}, fmt.Errorf("%w: %v", base.ErrDamaged, f)) // it is recorded already
			return
		}
	}
}

// Extend begins a further part of a check, for what the engine cannot verify itself, such as time stamps. end
// remembers the findings that r has gained since, as damage. If there are none and the part was complete, it clears what
// earlier checks have found under the same scope.
func Extend(v *vault.Vault, scope string, r *Report) (end func(complete bool)) {
	pass := v.Damage().Begin(damage.Source{By: "check", Scope: scope})
	before := len(r.Findings)
	return func(complete bool) {
		var found []base.Finding
		for _, f := range r.Findings[before:] {
			found = append(found, base.Finding{Offset: -1, What: f.What})
		}
		if pass.Record(r.Size, found) && complete {
			pass.Clear(r.Size)
		}
	}
}
