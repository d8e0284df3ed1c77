package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/merkle"
	"graven/reads"
)

func checkCommand(a *cli.App) *cobra.Command {
	var quick, resume bool
	cmd := &cobra.Command{
		Use:   "check [--quick] [--resume]",
		Short: "Read every vault and list any damage",
		Long: "Read every vault of the store, read ledgers included, and check its parts against each other: log\n" +
			"lines, tiles, commits, artifacts, blocks, the state after every commit, the checkpoint, and the index\n" +
			"and state on disk. All damage is listed with its file and offset. A damaged vault does not stop the\n" +
			"check of the others. With --vault, only that vault is checked. --vault '' checks all vaults even if\n" +
			"GRAVEN_VAULT or the vault setting selects one.\n\n" +
			"If the vault is intact, its time stamps and their renewals are verified too. No authority is contacted.\n\n" +
			"Tiles, the checkpoint, the verifier keys, the copies of documents, the index and the state are\n" +
			"derived from the log and blocks. If they are damaged and no other process has locked the store, they\n" +
			"are rebuilt and listed as such. \"graven rebuild\" also rebuilds the other derived files, and an\n" +
			"undamaged index and state.\n\n" +
			"Read-only commands work while a check runs. Commands that write wait for --lock-wait and then exit\n" +
			"with 5, so give them a longer --lock-wait if you run checks on a schedule. If another process is\n" +
			"already writing, the check blocks nobody and rebuilds nothing.\n\n" +
			"The exit code is 0 if everything is intact or was rebuilt, and 1 if damage remains. See\n" +
			"\"graven --help\" for the other codes.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return checkStore(cmd.Context(), a, graven.CheckOptions{Quick: quick, Resume: resume})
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
	options  graven.CheckOptions
	open     func(readOnly bool) (*graven.Store, error)
	readOnly bool // the store could not be opened for writing
	progress *cli.VaultsProgress
	findings []finding // of all vaults
}

// checkStore checks, or rebuilds, the chosen vault or else all.
func checkStore(ctx context.Context, a *cli.App, o graven.CheckOptions) (err error) {
	c := &checkRun{options: o, findings: []finding{}}
	if c.coverage, err = cover(ctx, a); err != nil {
		return err
	}
	if c.open, err = opener(ctx, a); err != nil {
		return err
	}
	c.outcomes = outcomes{a: a, several: len(c.names) > 1}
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
	c.options.Progress = c.progress.Progress
	defer c.progress.End()
	for _, name := range c.names {
		if of, isLedger := reads.Of(name); isLedger && slices.Contains(c.names, of) && !strings.HasSuffix(of, reads.Suffix) {
			continue // checked with its vault
		}
		if err := c.vaultAndLedger(ctx, name); err != nil {
			return err
		}
	}
	if ledger, found := ledgerOf(c.names[0], c.all); found && a.Conf.VaultGiven {
		a.Talk("note: the files of the read ledger %s were not %s; to include them, %s", ledger, verb, a.Conf.HowToCoverAll())
	}
	if o.Quick && len(c.items) > 0 {
		a.Talk("note: the contents of values were not read; to verify them, leave out --quick")
	}
	if len(c.errs) > 0 {
		for i, line := range c.lines { // a script that looks for "ok" must not find it
			if rest, ok := strings.CutPrefix(line, "ok: "); ok && c.several {
				c.lines[i] = "intact: " + rest
			}
		}
	}
	return errors.Join(c.print(c.json), c.err(command))
}

func (c *checkRun) json() map[string]any {
	out := c.summary()
	if c.several {
		out["findings"] = c.findings
	}
	return out
}

// openStore takes the store's lock if it can. With the lock a check can recover and rebuild; without
// it, it only reads.
func (c *checkRun) openStore() (*graven.Store, error) {
	s, err := c.open(c.readOnly)
	if c.readOnly || c.options.Rebuild || err == nil || !errors.Is(err, graven.ErrLocked) && cli.Code(err) != cli.ExitDenied {
		return s, err
	}
	c.a.Talk("the store cannot be opened for writing (%v): checking the published data only, and rebuilding nothing", err)
	c.readOnly = true
	return c.open(true)
}

// vaultAndLedger checks a vault and its read ledger, and then compares them. It returns only errors
// that end the command.
func (c *checkRun) vaultAndLedger(ctx context.Context, name string) error {
	s, err := c.openStore()
	if err != nil {
		return err
	}
	names := []string{name}
	_, isLedger := reads.Of(name)
	if ledger, found := ledgerOf(name, c.names); found && !isLedger {
		names = append(names, ledger)
	}
	reports, errs := make([]*graven.Report, len(names)), make([]error, len(names))
	intact := true
	for i, name := range names {
		c.progress.Begin(name)
		if reports[i], errs[i] = s.Check(ctx, name, c.options); endsCommand(ctx, errs[i]) {
			return errors.Join(errs[i], s.Close())
		}
		if errs[i] != nil {
			reports[i] = nil
		}
		intact = intact && errs[i] == nil && !reports[i].Damaged()
	}
	c.progress.End()
	switch of, _ := reads.Of(name); {
	case isLedger && !c.a.Conf.VaultGiven && reports[0] != nil:
		reports[0].Notes = append(reports[0].Notes, fmt.Sprintf("this is the read ledger of vault %q, which is missing from this store", of))
	case !isLedger && intact:
		if errs[0] = compareWithLedger(ctx, s, reports[0]); errs[0] == nil {
			errs[0] = c.checkStamps(ctx, s, reports[0])
		}
	}
	errs[0] = errors.Join(errs[0], s.Close())
	for i, name := range names {
		if endsCommand(ctx, errs[i]) {
			return errs[i]
		}
		if reports[i] != nil && (errs[i] == nil || c.several) {
			if err := c.report(reports[i]); err != nil {
				return err
			}
		}
		if errs[i] != nil {
			c.fail(name, errs[i])
		}
	}
	return nil
}

// report prints the notes and findings of a vault, and keeps its verdict for the end.
func (c *checkRun) report(r *graven.Report) error {
	for _, note := range r.Notes {
		c.vaultNote(r.Vault, note)
	}
	suffix := "" // at the end of a line, so that the fields before it keep their positions
	if c.several {
		suffix = " (vault " + r.Vault + ")"
	}
	if !c.a.JSON() {
		if err := c.a.Print(nil, func(w io.Writer) {
			for _, f := range r.Findings {
				fmt.Fprintln(w, cli.OneLine(f.String())+suffix)
			}
		}); err != nil {
			return err
		}
	}
	found := findingsJSON(r.Findings)
	for _, f := range found {
		f.Vault = r.Vault
		c.findings = append(c.findings, f)
	}
	out := map[string]any{
		"vault": r.Vault, "size": r.Size, "records": r.Records, "blocks": r.Blocks,
		"artifacts": r.Artifacts, "tiles": r.Tiles, "bytes": r.Bytes, "findings": found, "ok": !r.Damaged(),
	}
	root := "no root, because the log cannot be read"
	if r.Root != (merkle.Hash{}) {
		out["root"] = r.Root.String()
		root = "root " + r.Root.String()
	}
	verdict := "ok"
	if r.Damaged() {
		verdict = "DAMAGED"
	}
	c.add(out, fmt.Sprintf("%s: %d records, %d artifacts in %d blocks, %d tiles, %s read; %s%s",
		verdict, r.Size, r.Artifacts, r.Blocks, r.Tiles, cli.FormatBytes(r.Bytes), root, suffix))
	if r.Damaged() {
		advice := checkAdvice(r.Findings, c.options.Rebuild)
		if slices.ContainsFunc(r.Findings, isAboutStamps) {
			advice = stampsAdvice
		}
		// Only an otherwise intact vault is compared with its read ledger.
		if slices.ContainsFunc(r.Findings, func(f graven.Finding) bool { return f.What == ledgerMissing(r.Vault) }) {
			advice = c.a.RestoreLedgerAdvice(r.Vault)
		}
		c.fail(r.Vault, cli.WithHint(fmt.Errorf("vault %q: %w: %s", r.Vault, cli.ErrDamage, cli.CountOf(len(r.Findings), "finding")), advice))
	}
	return nil
}

func ledgerMissing(vault string) string {
	return "the read ledger " + vault + reads.Suffix + " is missing from this store"
}

// compareWithLedger checks a vault against its read ledger, if it has one, and adds the results to r.
func compareWithLedger(ctx context.Context, s *graven.Store, r *graven.Report) error {
	of, err := s.Vault(ctx, r.Vault)
	if errors.Is(err, graven.ErrReadOnly) {
		r.Notes = append(r.Notes, fmt.Sprintf("the vault was not checked against its read ledger: %v", err))
		return nil
	}
	if err != nil {
		return err
	}
	own, err := s.Vault(ctx, r.Vault+reads.Suffix)
	if errors.Is(err, graven.ErrNoVault) {
		st := of.Status()
		switch gone := ledgerMissing(r.Vault); {
		case !reads.Known(of.View()):
		case st.Mirror != "" || st.Epoch > 0: // only one of the two was copied
			r.Notes = append(r.Notes, gone)
		default:
			r.Findings = append(r.Findings, graven.Finding{Offset: -1, What: gone})
		}
		return nil
	}
	if err != nil {
		return err
	}
	found, notes, err := reads.Check(of, own)
	for _, what := range notes {
		r.Notes = append(r.Notes, "read ledger: "+what)
	}
	for _, what := range found {
		r.Findings = append(r.Findings, graven.Finding{Offset: -1, What: "read ledger: " + what})
	}
	return err
}

// checkAdvice says what to do about findings: log and blocks come back from a copy only,
// most else is made again. What is said of wal/ and of keys has its own advice in it.
func checkAdvice(findings []graven.Finding, rebuilt bool) string {
	derived := false
	for _, f := range findings {
		folder, _, _ := strings.Cut(f.File, "/")
		switch {
		case f.Mended:
		case folder == "log" || folder == "blocks" || folder == "": // "": what they give together
			return cli.RepairHint
		case folder != "wal" && folder != "meta":
			derived = true
		}
	}
	if derived && !rebuilt {
		return "The log and blocks are intact. Rebuild the damaged files with: graven rebuild"
	}
	return ""
}
