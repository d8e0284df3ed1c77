package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
	"graven/internal/server/reads"
	"graven/internal/util/oserr"
	"graven/internal/util/pipeline"
)

func checkCommand(a *cli.App) *cobra.Command {
	var quick, resume bool
	cmd := &cobra.Command{
		Use:     "check [--quick] [--resume]",
		Short:   "Read every vault and list any damage",
		Example: "  graven check\n  graven check --vkey log.vkey\n  graven check --quick",
		Long: "Read every vault of the store, read ledgers included, and check its parts against each other: log\n" +
			"lines, tiles, commits, artifacts, blocks, the state after every commit, the checkpoint, and the\n" +
			"index and state on disk. All damage is listed with its file and offset. A damaged vault does not\n" +
			"stop the check of the others. With --vault, only that vault and its read ledger are checked.\n" +
			"GRAVEN_VAULT and the vault setting do not narrow a check. A vault that was backed up, and has vanished\n" +
			"without a removal, is damage.\n\n" +
			"Without --vkey, GRAVEN_LOG_KEY or the setting log-key, a check shows only that each vault agrees with\n" +
			"itself. With one key or a list, it fails if a trusted log is missing and another has its place. A\n" +
			"note names the vaults that have no key in the list.\n\n" +
			"The exit code is 0 if everything is intact or was rebuilt, and 1 if damage remains. See\n" +
			"\"graven help exit-codes\" for the other codes." +
			cli.Details +
			"If the vault is intact, its time stamps and their renewals are verified too. No authority is\n" +
			"contacted.\n\n" +
			"A signing key that other users can read is not damage. It gets a warning.\n\n" +
			"Tiles, the checkpoint, the verifier keys, the copies of documents, the indexes, the catalogue of\n" +
			"blocks and the state are derived from the log and blocks. If they are damaged and no other process\n" +
			"has locked the store, they are rebuilt. \"graven rebuild\" also rebuilds the other derived files and\n" +
			"an undamaged index and state, and makes the next disposal search everything again.\n\n" +
			"Read-only commands work while a check runs. Commands that write wait for --lock-wait and then exit\n" +
			"with 5, so give them a longer --lock-wait if you run checks on a schedule. If another process is\n" +
			"already writing, the check blocks nobody and rebuilds nothing.\n\n" +
			"With --server, the server checks its own files while it goes on serving. That requires the role\n" +
			"admin. In a cluster, it checks the files of that node only.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return checkStore(cmd.Context(), a, check.Options{Quick: quick, Resume: resume})
		},
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "skip the contents of values")
	cmd.Flags().BoolVar(&resume, "resume", false, "resume an interrupted check, skipping the sealed blocks that it already verified")
	return cmd
}

// finding is one line of a check's JSON.
type finding struct {
	Vault  string `json:"vault,omitempty"` // only in the list for several vaults
	File   string `json:"file,omitempty"`
	Offset *int64 `json:"offset,omitempty"`
	What   string `json:"what"`
	Mended bool   `json:"mended"`
}

// checkRun is a check or a rebuild of one or more vaults.
type checkRun struct {
	outcomes
	coverage
	keyCoverage
	options  check.Options
	source   source
	progress *cli.VaultsProgress
	findings []finding      // of all vaults
	printed  map[string]int // the number of findings of each vault that were printed before its report
}

// vaultCheck is the check of one vault and its read ledger.
type vaultCheck struct {
	name    string
	results []inspect.Result // nil before the check and after they are printed
	err     error            // why it did not finish
}

// checkStore checks, or rebuilds, the chosen vault or else all.
func checkStore(ctx context.Context, a *cli.App, o check.Options) (err error) {
	defer func() { err = cli.IfInterrupted(err, unfinishedCheck(o)) }()
	c := &checkRun{options: o, findings: []finding{}, printed: map[string]int{}}
	if c.source, c.coverage, err = openSource(ctx, a); err != nil {
		return err
	}
	if a.Conf.Consistency != "" { // otherwise a node without a majority may check the chosen vault as it has it
		c.gap = c.listed.Gap
	}
	c.gap = errors.Join(c.gap, c.lost)
	c.outcomes = outcomes{a: a, several: len(c.names) > 1, missed: c.gap}
	if err := c.readKey(ctx); err != nil {
		return err
	}
	command, verb := "check", "checked"
	if o.Rebuild {
		command, verb = "rebuild", "rebuilt"
	}
	c.progress = a.NewVaultsProgress(verb, c.names, func(name string) int64 {
		if o.Quick {
			return c.info[name].LogBytes
		}
		return c.info[name].LogBytes + c.info[name].BlockBytes
	})
	if err := c.checkVaults(ctx); err != nil {
		return err
	}
	if o.Quick && len(c.items) > 0 {
		a.Talk("note: the contents of values were not read; to verify them, leave out --quick")
	}
	if _, local := c.source.(*storeSource); local {
		noteRescued(a)
	}
	keyErr := c.concludeKey()
	if failedOneOfSeveral := c.several && len(c.errs) > 0; failedOneOfSeveral || c.gap != nil {
		c.withholdOK()
	}
	return errors.Join(c.print(c.json), c.err(command), keyErr, c.gap)
}

// withholdOK rewords the verdicts on intact vaults, so that a script that looks for "ok" does not find it.
func (c *checkRun) withholdOK() {
	for i, line := range c.lines {
		if rest, ok := strings.CutPrefix(line, "ok: "); ok {
			c.lines[i] = "intact: " + rest
		}
	}
}

func (c *checkRun) json() map[string]any {
	out := c.summary()
	if c.several {
		out["findings"] = c.findings
	}
	return out
}

// checkVaults checks several vaults at a time, and prints their results in the order of their names. It returns only
// errors that end the command.
func (c *checkRun) checkVaults(ctx context.Context) error {
	defer c.progress.End()
	limits, end, err := c.source.beginChecks(ctx, c.options.Rebuild)
	if err != nil {
		return err
	}
	var checks []*vaultCheck
	workers := pipeline.Workers(ctx) // for each vault
	err = pipeline.Run(pipeline.WithWorkers(ctx, limits.vaults), limits.memory, func(q *pipeline.Queue) error {
		for _, name := range c.names {
			if of, isLedger := reads.Of(name); isLedger && slices.Contains(c.names, of) && !strings.HasSuffix(of, reads.Suffix) {
				continue // checked with its vault
			}
			v := &vaultCheck{name: name}
			checks = append(checks, v)
			check := func(ctx context.Context) {
				options := c.options
				if limits.needsScratch(c.info[name]) || limits.needsScratch(c.info[name+reads.Suffix]) {
					defer lendScratch(c.a, &options)()
				}
				v.results, v.err = c.vaultAndLedger(pipeline.WithWorkers(ctx, workers), name, options)
				v.err = cmp.Or(v.err, ctx.Err())
			}
			conclude := func() error { return c.conclude(ctx, v) }
			memory := max(limits.memoryOf(c.info[name]), limits.memoryOf(c.info[name+reads.Suffix]))
			if err := q.Add(memory, check, conclude); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil && ctx.Err() != nil {
		err = errors.Join(err, c.reportInterrupted(ctx, checks))
	}
	return errors.Join(err, end())
}

// vaultAndLedger checks a vault and its read ledger, and then compares them. It may run concurrently with itself, unless
// the source reports findings early.
func (c *checkRun) vaultAndLedger(ctx context.Context, name string, options check.Options) ([]inspect.Result, error) {
	_, isLedger := reads.Of(name)
	_, hasLedger := ledgerOf(name, c.names)
	progress := c.progress.Fork()
	defer progress.Finish()
	var present string
	var printErr error
	o := inspect.Options{Options: options, Ledger: hasLedger && !isLedger}
	o.Progress = progress.Progress
	o.Begin = func(vault string) {
		present = vault
		progress.Begin(vault)
	}
	stampsBegan := sync.OnceValue(time.Now)
	o.Stamps = func(done, total uint64) {
		left := cli.TimeLeft(done, total, time.Since(stampsBegan()))
		progress.ShowText(fmt.Sprintf("checked the time stamps of %d of %d records%s", done, total, left))
	}
	results, err := c.source.check(ctx, name, o, func(f base.Finding) {
		progress.End()
		if c.a.ForPerson() { // the report names the affected keys first
			c.a.Talk("found damage in %s", cli.OneLine(cmp.Or(f.File, present)))
			return
		}
		c.printed[present]++
		printErr = cmp.Or(printErr, c.printFindings(present, []base.Finding{f}))
	})
	return results, cmp.Or(err, printErr)
}

// conclude prints the results of vaultAndLedger.
func (c *checkRun) conclude(ctx context.Context, v *vaultCheck) error {
	if v.err != nil {
		return v.err
	}
	name, results := v.name, v.results
	v.results = nil
	defer c.a.PauseProgress()()
	if of, isLedger := reads.Of(name); isLedger && !c.a.Conf.VaultGiven && results[0].Report != nil {
		results[0].Report.Notes = append(results[0].Report.Notes, notice.Sprintf("this is the read ledger of vault %q, which is missing from this store", of))
	}
	for _, r := range results {
		if oserr.Is(r.Err, syscall.EPIPE) {
			return r.Err
		}
	}
	for _, r := range results {
		if r.Err == nil && c.options.Rebuild {
			r.Err = notRebuilt(r.Report)
		}
		newer := errors.Is(r.Err, base.ErrUnsupported)
		if r.Report != nil && (r.Err == nil || c.several || newer) {
			if _, local := c.source.(*storeSource); r.Report.Damaged() && !nameDamaged(ctx, c.a, r.Vault) && local {
				hintAtDamaged(c.a, r.Report)
			}
			if err := c.report(r.Report, newer); err != nil {
				return err
			}
			if !r.Report.Damaged() {
				c.compareWithKey(ctx, r.Vault)
			}
		}
		if r.Err != nil {
			c.fail(r.Vault, r.Err)
		}
	}
	return nil
}

// suffix names a vault at the end of a line, so that the fields before it keep their positions.
func (c *checkRun) suffix(vault string) string {
	if c.several {
		return " (vault " + cli.OneLine(vault) + ")"
	}
	return ""
}

func (c *checkRun) printFindings(vault string, findings []base.Finding) error {
	if c.a.JSON() {
		return nil
	}
	return c.a.Print(nil, func(w io.Writer) {
		for _, f := range findings {
			fmt.Fprintln(w, c.in(vault).SuggestInResult(findingText(c.a, f))+c.suffix(vault))
		}
	})
}

// printNotes prints the notes of a report, and returns those that are warnings.
func (c *checkRun) printNotes(r *check.Report) (warnings []notice.Notice) {
	for _, note := range r.Notes {
		if note.Kind == notice.ExposedKey || note.Kind == notice.Signer {
			warnings = append(warnings, note)
		} else if note.Kind != notice.KeyNotUsed { // that would repeat the warning
			c.vaultNote(r.Vault, note)
		}
	}
	for _, text := range warnings {
		c.a.Talk("warning: %s%s", text.Map(cli.OneLine), c.suffix(r.Vault))
	}
	if slices.ContainsFunc(warnings, notice.ExposedKey.Is) {
		c.a.ExplainChmod()
	}
	return warnings
}

// report prints the notes and findings of a vault, and keeps its verdict for the end. newer says that the check left out
// data of a newer release.
func (c *checkRun) report(r *check.Report, newer bool) error {
	warnings := c.withWarning(r.Vault, c.printNotes(r))
	if err := c.printFindings(r.Vault, r.Findings[min(c.printed[r.Vault], len(r.Findings)):]); err != nil {
		return err
	}
	found := findingsJSON(r.Findings)
	for _, f := range found {
		f.Vault = r.Vault
		c.findings = append(c.findings, f)
	}
	out := map[string]any{
		"vault": r.Vault, "size": r.Size, "records": r.Records, "blocks": r.Blocks,
		"artifacts": r.Artifacts, "tiles": r.Tiles, "bytes": r.Bytes, "findings": found, "ok": !r.Damaged() && !newer,
	}
	if len(warnings) > 0 {
		out["warnings"] = warnings
	}
	root := "no root, because the log cannot be read"
	if r.Root != (merkle.Hash{}) {
		out["root"] = r.Root.String()
		root = "root " + r.Root.String()
	}
	verdict := "ok"
	if r.Damaged() {
		verdict = "DAMAGED"
	} else if newer {
		verdict, out["incomplete"] = "INCOMPLETE", true
	}
	c.add(out, fmt.Sprintf("%s: %d records, %d artifacts in %d blocks, %d tiles, %s read; %s%s",
		verdict, r.Size, r.Artifacts, r.Blocks, r.Tiles, cli.FormatBytes(r.Bytes), root, c.suffix(r.Vault)))
	if r.Damaged() {
		has := func(kind notice.Kind) bool {
			return slices.ContainsFunc(r.Findings, func(f base.Finding) bool { return f.Kind == kind })
		}
		advice := c.source.advise(checkAdvice(c.in(r.Vault), r.Findings, c.options.Rebuild))
		switch {
		case has(notice.NoReadLedger):
			advice = c.a.RestoreLedgerAdvice(r.Vault)
		case has(notice.ReadLedger): // only an otherwise intact vault is compared with it
			advice = c.source.advise(ledgerAdvice)
		case has(notice.TimeStamps):
			advice = stampsAdvice
		}
		c.fail(r.Vault, cli.WithHint(fmt.Errorf("vault %q: %w: %s", r.Vault, cli.ErrDamage, cli.CountOf(len(r.Findings), "finding")), advice))
	}
	return nil
}

var stampsAdvice = notice.Of("The files are intact, but the ledger has time stamps that Graven cannot have written. "+
	`Find their author with "`, notice.Run("graven log"), `", and do not rely on them.`)

var ledgerAdvice = notice.Of("The files are intact, but the vault and its read ledger disagree, which a repair cannot change.\n"+
	"If one was replaced by an older copy, move its folder out of the store, and run: ", notice.Run("graven restore BACKUP --vault NAME"), "\n"+
	"Keep the moved folder: it may have the only copy of the vault's keys and of later writes.\n"+
	"The restored vault is read-only until you run ", notice.Run("graven adopt"), " with those keys; see: graven manual restore")

// checkAdvice says what to do about findings: log and blocks come back from a copy only,
// most else is made again. What is said of wal/ and of keys has its own advice in it.
func checkAdvice(a *cli.App, findings []base.Finding, rebuilt bool) notice.Notice {
	derived := false
	for _, f := range findings {
		folder, _, _ := strings.Cut(f.File, "/")
		switch {
		case f.Mended:
		case folder == "log" || folder == "blocks" || folder == "": // "": what they give together
			return a.RepairHint()
		case folder != "wal" && folder != "meta":
			derived = true
		}
	}
	if derived && !rebuilt {
		return notice.Of("The log and blocks are intact. Rebuild the damaged files with: ", notice.Run("graven rebuild"))
	}
	return notice.Notice{}
}
