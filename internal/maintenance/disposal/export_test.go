package disposal

import (
	"context"

	"graven/internal/engine/vault"
	"graven/record/retention"
)

// BothPlans returns the reports of the precheck, or nil if it is not sure, and of the survey.
func BothPlans(ctx context.Context, v *vault.Vault, r retention.DisposeRequest) (short, full *retention.DisposeReport, err error) {
	d := &run{vault: v, request: r, report: &retention.DisposeReport{Shred: &retention.Report{}}}
	if p := d.emptyPlan(ctx); p != nil {
		short = &retention.DisposeReport{Shred: &retention.Report{}}
		p.describe(short)
	}
	p, err := d.fullPlan(ctx)
	if err == nil {
		p.describe(d.report)
	}
	return short, d.report, err
}

// JudgedRecords returns how many records the precheck reads, and an error unless it finds that nothing is due.
func JudgedRecords(ctx context.Context, v *vault.Vault) (int, error) {
	p, err := (&run{vault: v}).precheck(ctx)
	if err != nil {
		return 0, err
	}
	return len(p.judged), nil
}
