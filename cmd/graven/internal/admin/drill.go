package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// runDrill runs the ordinary restore in a temporary store, and reports on it.
func (r *restoreRun) runDrill(ctx context.Context, f *restoreFlags, archived *archiveSource) (err error) {
	if err := r.prepareDrill(ctx, f); err != nil {
		return err
	}
	store, remove, err := restoring.TempStore(f.drillDir)
	if errors.Is(err, restoring.ErrTempDir) {
		return cli.WithHint(err, "Name an existing, writable directory with --drill-dir DIR.")
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	r.Drill.Store = store
	original := r.a
	r.a = r.a.With(func(c *cli.Config) { c.Store = store })
	began := time.Now()
	err = r.run(ctx, archived, r.finishDrill)
	if endsCommand(ctx, err) || errors.As(err, new(*cli.UsageError)) {
		return err
	}
	if err != nil {
		r.errs = append(r.errs, err)
	}
	took := time.Since(began)
	r.noteDrill(ctx, original, f.storeGiven)
	return r.reportDrill(took)
}

// prepareDrill reads --key, and checks --drill-dir.
func (r *restoreRun) prepareDrill(ctx context.Context, f *restoreFlags) (err error) {
	r.described = map[string][]string{}
	r.Drill = &restoring.Drill{ReadKey: func(ctx context.Context, file string) ([]byte, error) { return cli.ReadText(ctx, file, 1<<20) }}
	for _, file := range f.keys {
		if err := r.AddKey(ctx, file); errors.Is(err, restoring.ErrNoSigningKey) {
			return cli.Usage("--key %s: %w", file, err)
		} else if err != nil {
			return err
		}
	}
	if r.KeyOptions, err = restoring.WithEphemeralSeal(r.KeyOptions); err != nil || f.drillDir == "" {
		return err
	}
	const flag = "--drill-dir"
	return cmp.Or(cli.Apart(flag, f.drillDir, r.Source), cli.Apart(flag, f.drillDir, f.keyBackup), cli.Outside(flag, f.drillDir))
}

// finishDrill makes the checks that concern several vaults.
func (r *restoreRun) finishDrill(context.Context) error {
	if !r.a.Conf.VaultGiven {
		r.shortfall(notice.Plain(restoring.MissingLedgers(r.audited, slices.Concat(r.restored, r.failed, r.removed)))...)
	}
	r.shortfall(notice.Plain(r.Drill.UnusedKeys())...)
	return r.concludeKey()
}

func (r *restoreRun) reportDrill(took time.Duration) error {
	problems := []string{}
	for _, err := range r.errs {
		problems = append(problems, strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	for _, item := range r.items {
		name, _ := item["vault"].(string)
		item["ok"] = !slices.Contains(r.failed, name)
	}
	out := map[string]any{
		"drill": true, "ok": len(problems) == 0, "seconds": took.Seconds(), "vaults": append([]map[string]any{}, r.items...), "problems": problems,
	}
	err := r.a.Print(out, func(w io.Writer) {
		for i, item := range r.items {
			name, _ := item["vault"].(string)
			fmt.Fprintln(w, strings.Replace(r.lines[i], "ok: ", "verified: ", 1))
			for _, line := range r.described[name] {
				fmt.Fprintln(w, "  "+cli.OneLine(line))
			}
		}
		for _, problem := range problems {
			fmt.Fprintln(w, "FAILED: "+cli.OneLine(problem))
		}
		if len(problems) == 0 {
			fmt.Fprintf(w, "ok: the drill passed for %s in %v\n", cli.CountOf(len(r.items), "vault"), took.Round(time.Second/10))
		}
	})
	if len(problems) == 0 {
		return err
	}
	failure := &summaryError{"the drill failed: " + problems[0], r.errs}
	if errors.Is(failure, base.ErrFull) {
		return cli.WithHint(failure, "A drill needs as much disk space as a restore. Choose another disk with --drill-dir DIR.")
	}
	return cli.WithHint(failure, r.a.Hint(r.errs[0]))
}
