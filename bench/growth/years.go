package main

import (
	"context"
	"errors"
	"fmt"
)

// yearJobs run in both stores. The last ones restore the backup that was updated every month, and verify the
// evidence that was saved in the first week, and the same made anew.
var yearJobs = []job{
	do(local, "get docs/client-0/0").saying("lorem ipsum"),
	do(startup, "GET /values/main/docs/client-0/0"),
	do(guarded, "").named("idle").readsMore(samplesKeys),
	do(guarded, "put docs/new/{n} exhibit").named("with one put").grows(listsFiles, records),
	disposalOfOneValue(local),
	do(local, "backup backup --ledger-only").named("backup, after one put").after("backup backup --ledger-only", "put docs/new/{n} exhibit").
		besides("backup/backup.txt").readsMore(samplesBackup),
	do(local, restore).after("backup backup --ledger-only").grows(readsEverything, records),
	do(local, "check --store restored-{n} --vkey @main.vkey").after("backup backup --ledger-only", restore).saying("ok: ").grows(readsEverything, records),
	do(local, "check --vkey @main.vkey").saying("ok: ").grows(readsEverything, records),
	do(local, "verify week.proof --vkey @week.vkey --subject docs/client-0/0"),
	do(local, "verify week --vkey @week.vkey"),
	do(local, "verify {n}.proof --vkey @main.vkey --subject docs/client-0/0").named("verify a new proof of the first document").
		after("prove docs/client-0/0 --out {n}.proof"),
	do(local, "verify {n} --vkey @main.vkey").named("verify a new package of the first week").
		after("export {n} --audit-package --prefix docs/ --until {end}").grows(listsOmitted, records),
}

const restore = "restore backup --ledger-only --store restored-{n} --vkey @main.vkey"

// compareYears ages two stores. Stopping one after half a year would leave it years behind the clock of the jobs.
func (b *bench) compareYears(ctx context.Context) error {
	jobs := b.selected(yearJobs)
	if len(jobs) == 0 {
		return fmt.Errorf("-only %q matches no job", b.only)
	}
	const week, halfYear = 7, 183
	days := max(2*week, int(b.years*365))
	early := min(halfYear, days/2)
	return b.withSites(ctx, fmt.Sprint("-days ", early), fmt.Sprint("-days ", days), func(small, large *site) error {
		b.report.heading(fmt.Sprintf("After %d and %d days", early, days), small, large)
		if err := errors.Join(small.prepare(ctx), large.prepare(ctx)); err != nil {
			return err
		}
		return b.compare(ctx, records, jobs, small, large)
	})
}
