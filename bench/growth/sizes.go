package main

// With -sizes, the jobs grow instead of the store. Each may cost at most one and a half times as much for each item.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A sizedJob runs in a new store. Its steps run before any server starts.
type sizedJob struct {
	job
	items  int                               // at the smaller size
	inputs func(items int) map[string]string // nil if it needs no files
	each   bool                              // it runs once for each item
}

func datedFolder(items int) map[string]string {
	files := map[string]string{}
	for i := range items {
		files[fmt.Sprint("mail/", i)] = fmt.Sprint("letter ", i)
	}
	return files
}

var holdsMail = []string{
	"import mail --prefix mail/ --metadata",
	"hold place case --prefix mail/ --until 2001-12-31 --future --reason test",
}

func notesToMove(items int) map[string]string {
	return map[string]string{"slip": "stored by mistake", "notes.jsonl": numbered(items, `{"op":"put","key":"notes/%[1]d","text":"note %[1]d"}`)}
}

func upsertScript(items int) map[string]string {
	var rows, values []string
	for i := range items {
		rows, values = append(rows, fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2)), append(values, fmt.Sprint(i, ", 1"))
	}
	return map[string]string{"upsert.sql": fmt.Sprintf("PREPARE p AS INSERT INTO t VALUES %s ON CONFLICT (id) DO UPDATE SET n = excluded.n; EXECUTE p(%s)",
		strings.Join(rows, ", "), strings.Join(values, ", "))}
}

func oneInput(name, format string) func(int) map[string]string {
	return func(items int) map[string]string { return map[string]string{name: numbered(items, format)} }
}

var (
	sharesEvents  = []string{"retention set people --encrypt", "events set trail --class people --subject-field user", "events add trail trail.jsonl"}
	trailOfPeople = oneInput("trail.jsonl", `{"time":"2026-03-01T10:00:00Z","user":"u-%d"}`)
)

var sizedJobs = []sizedJob{
	{job: do(both, "sql -f upsert.sql").after(`sql "CREATE TABLE t (id int PRIMARY KEY, n int)"`, "sql -f upsert.sql"), items: 1000, inputs: upsertScript},
	{job: do(both, holdsMail[0]).named("import of an unchanged folder under a hold with dates").after(holdsMail...), items: 500, inputs: datedFolder},
	{job: do(s3, "GET /main/mail/1").named("GET of as many objects under a hold with dates").after(holdsMail...), items: 200, inputs: datedFolder, each: true},
	{job: do(both, "dispose").named("dispose after moves").after(slices.Concat(movesNotes, []string{"dispose"})...), items: 300, inputs: notesToMove},
	{job: do(both, "export out-{n} --prefix notes/").named("export of moved values").after(movesNotes...), items: 300, inputs: notesToMove},
	{job: do(local, "load wide wide.jsonl --create").refusedWith("columns"), items: 2000, inputs: oneInput("wide.jsonl", `{"id":%[1]d,"f%[1]d":1}`)},
	{job: do(both, sharesEvents[2]).named("events of as many data subjects").after(sharesEvents[:2]...), items: 500, inputs: trailOfPeople},
	{job: do(both, "events search trail --where user=u-1").named("search of shared batches").after(sharesEvents...), items: 500, inputs: trailOfPeople},
	{job: do(both, "shred --data-subject u-1 --dry-run").named("shred in shared batches").after(sharesEvents...), items: 500, inputs: trailOfPeople},
	{job: do(both, "retention set class-{n} --keep 1y"), items: 100, each: true},
	{job: do(both, "events set stream-{n}"), items: 100, each: true},
	{job: do(both, "hold place matter-{n} --prefix keys-{n}/ --future --reason test"), items: 100, each: true},
	{job: do(both, "grant actor-{n} --role read"), items: 100, each: true},
}

// compareSizes reports the CPU time of each job at two sizes.
func (b *bench) compareSizes(ctx context.Context) error {
	fmt.Fprint(b.report.out, "\n## Sizes\n\n| job | items | CPU ms | ratio | verdict |\n|---|--:|--:|--:|---|\n")
	for _, j := range sizedJobs {
		for _, w := range ways {
			one := j
			one.way, one.items = j.way&w, max(1, j.items*b.sizes/100)
			name := w.String() + " " + cmp.Or(j.name, j.line)
			if one.way == 0 || !b.only.MatchString(name) {
				continue
			}
			small, errSmall := b.cpuOf(ctx, one, one.items)
			large, errLarge := b.cpuOf(ctx, one, one.items*b.factor)
			ratio, verdict := float64(large)/float64(max(small, 1)), "linear"
			if b.report.rows++; errSmall != nil || errLarge != nil {
				b.report.failed++
				verdict = "FAILED: " + strings.Join(strings.Fields(cmp.Or(errSmall, errLarge).Error()), " ")
			} else if ratio > 1.5*float64(b.factor) {
				b.report.grown++
				verdict = "GROWS"
			}
			fmt.Fprintf(b.report.out, "| %s | %d, %d | %d, %d | %.1f | %s |\n", name, one.items, one.items*b.factor, small.Milliseconds(), large.Milliseconds(), ratio, verdict)
		}
	}
	return ctx.Err()
}

func (b *bench) cpuOf(ctx context.Context, j sizedJob, items int) (cpu time.Duration, err error) {
	s := &site{bench: b, folder: filepath.Join(b.work, "sized"), authority: &httptest.Server{}} // no job needs one
	if s.addresses, err = reserveAddresses(); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, s.stopServer(), os.RemoveAll(s.folder)) }()
	err = s.save("token", token)
	if j.inputs != nil {
		for name, text := range j.inputs(items) {
			err = errors.Join(err, s.save(name, text))
		}
	}
	if err := errors.Join(err, s.perform(ctx, local, "init"), s.saveOutput(ctx, "main.vkey", `\S+`, "key"), s.perform(ctx, local, j.steps...)); err != nil {
		return 0, err
	}
	if j.steps = nil; !j.each {
		c, err := s.measure(ctx, j.job)
		return c.cpu, err
	}
	for range items {
		c, err := s.runOnce(ctx, j.job)
		if cpu += c.cpu; err != nil {
			return 0, err
		}
	}
	return cpu, nil
}
