package admin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
)

func statusCommand(a *cli.App) *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use:     "status [--check]",
		Short:   "Show a vault's size, roots and health",
		Example: "  graven status\n  graven status --check",
		Long: "Show a vault's size, the time of its newest record, the roots of its log and state, and the findings\n" +
			"of the scrub (the background integrity check). If derived files are missing or the vault cannot be\n" +
			"written to, the output says why and what to do. It also warns of a wrong clock, of data keys that\n" +
			"have no backup, and of time stamps that are late or about to expire.\n\n" +
			"If a server backs the vault up, the recovery point says how many records would survive a total loss.\n\n" +
			"Each line \"safeguard\" gives the state, the last success and the present failure of one of these:\n" +
			safeguardTitles() + ".\n" +
			"A running server is asked for them. Without --vault, each line \"problem\" is about another vault.\n\n" +
			"The last lines say what a vault in production still lacks: a backup, a key backup, or an outside\n" +
			"witness, time stamp or anchor. Each comes with the commands that supply it; replace the words in\n" +
			"capitals. Copies that other tools made are not known. The exit code is 0 whatever is lacking.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			writable := func(st vault.Status) bool { return notWritable(st).Text == "" }
			return target.WithReport(cmd.Context(), a, writable, func(r *target.Report) error {
				for i, p := range r.Problems {
					if p.Vault != "" && p.Vault != r.Name {
						r.Problems[i].Text = a.NameVault(p.Text, p.Vault).InVault(p.Vault)
					}
				}
				s := &vaultStatus{r, a.ForPerson()}
				if r.Local {
					noteOtherDamage(a)
					a.NoteOpenStore()
				}
				if err := a.PrintReport(s.json(), s.print); err != nil || !check {
					return err
				}
				return verdictOn(r.Problems)
			})
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with 1 if a vault is damaged, and with 5 if anything else needs attention or is unknown")
	return cmd
}

// vaultStatus renders a report as text and as JSON.
type vaultStatus struct {
	*target.Report
	forPerson bool // the output is for a terminal, so it may differ from what scripts read
}

func (s *vaultStatus) json() map[string]any {
	out := map[string]any{
		"vault": s.Name, "id": s.Vault, "origin": s.Origin, "size": s.Size, "published": s.Published,
		"height": s.Height, "epoch": s.Epoch, "root": s.Root.String(), "state": s.State.String(),
		"keys": s.Live, "keys_ever": s.Keys, "versions": s.Versions, "artifacts": s.Artifacts,
		"log_bytes": s.LogBytes, "block_bytes": s.BlockBytes, "time": cli.FormatTime(s.Time),
	}
	out["safeguards"] = safeguardsJSON(s.Safeguards)
	if len(s.Problems) > 0 {
		out["problems"] = s.Problems
	}
	if s.Node != "" {
		out["node"] = s.Node
	}
	if s.Mirror != "" {
		out["mirror"] = s.Mirror
	}
	if s.Closed != nil {
		out["closed"] = map[string]any{"successor": s.Closed.Successor}
	}
	if len(s.Missing) > 0 {
		out["missing"] = s.Missing
	}
	if len(s.Warnings) > 0 {
		out["warnings"] = s.Warnings
	}
	if s.Point != nil {
		out["recoveryPoint"] = s.Point
	}
	if e := s.Evicted; e.Blocks > 0 {
		out["evicted"] = map[string]any{"blocks": e.Blocks, "bytes": e.Bytes, "local_bytes": e.LocalBytes, "archives": e.Archives}
	}
	if s.Stamp != nil {
		out["stamp"] = s.Stamp
	}
	if len(s.Damage) > 0 {
		out["damage"] = damageJSON(s.Damage)
	}
	cli.WithPredecessors(out, s.Predecessors)
	out["scrub"] = scrubJSON(s.Scrub)
	if why := notWritable(s.Status); why.Text != "" {
		out["not_writable"] = why
	}
	if s.Lacks != nil {
		out["lacks"] = s.Lacks
	}
	return out
}

func (s *vaultStatus) print(w io.Writer) {
	s.printContents(w)
	s.printHealth(w)
	if s.Node != "" {
		fmt.Fprintf(w, "node       %s\n", cli.OneLine(s.Node))
	}
	printSafeguards(w, s.Safeguards)
	printOtherProblems(w, s.Name, s.Problems)
	printLacks(w, s.Lacks)
}

func (s *vaultStatus) printContents(w io.Writer) {
	fmt.Fprintf(w, "vault      %s  %s\norigin     %s\n", s.Name, s.Vault, cli.OneLine(s.Origin))
	fmt.Fprintf(w, "size       %d records, commit %d, epoch %d\n", s.Size, s.Height, s.Epoch)
	fmt.Fprintf(w, "newest     %s\nroot       %v\nstate      %v\n", cli.FormatTime(s.Time), s.Root, s.State)
	s.printKeys(w)
	fmt.Fprintf(w, "artifacts  %d in blocks of %s; log %s\n", s.Artifacts, cli.FormatBytes(s.BlockBytes), cli.FormatBytes(s.LogBytes))
	if s.Evicted.Blocks > 0 {
		fmt.Fprintf(w, "evicted    %s of %s to %s; %s of blocks and stubs are local\n", cli.CountOf(s.Evicted.Blocks, "block"),
			cli.FormatBytes(s.Evicted.Bytes), cli.OneLine(strings.Join(s.Evicted.Archives, ", ")), cli.FormatBytes(s.Evicted.LocalBytes))
	}
	if s.Stamp != nil {
		fmt.Fprintf(w, "stamped    records 0 to %d, the newest at %s by %s\n", s.Stamp.To-1, cli.FormatTime(s.Stamp.Time), cli.OneLine(s.Stamp.Authority))
	}
	if s.Mirror != "" {
		fmt.Fprintf(w, "mirror     of %s\n", cli.OneLine(s.Mirror))
	}
	if s.Closed != nil {
		fmt.Fprintf(w, "closed     it accepts no new data; successor: %s\n", cli.OneLine(cmp.Or(s.Closed.Successor, "none")))
	}
}

// printKeys gives a person the number that graven list shows. The totals also count table rows and the vault's own keys.
func (s *vaultStatus) printKeys(w io.Writer) {
	totals := fmt.Sprintf("%d now, %d ever, %d versions", s.Live, s.Keys, s.Versions)
	if !s.forPerson {
		fmt.Fprintf(w, "keys       %s\n", totals)
		return
	}
	if c := s.Counts; c != nil && c.Batches == 0 {
		fmt.Fprintf(w, "keys       %d\n", c.Listed)
	} else if c != nil {
		batches := fmt.Sprintf("%d batches", c.Batches)
		if c.Batches == 1 {
			batches = "1 batch"
		}
		fmt.Fprintf(w, "keys       %d: %s and %s of events\n", c.Listed, cli.CountOf(c.Listed-c.Batches, "document"), batches)
	}
	fmt.Fprintf(w, "entries    %s, with table rows and settings\n", totals)
}

// repeatsLack reports whether a warning says what a line "lacks" says too, with the commands for it.
func (s *vaultStatus) repeatsLack(warning notice.Notice) bool {
	return warning.Kind == notice.UnbackedKeys &&
		slices.ContainsFunc(s.Lacks, func(lack target.Lack) bool { return lack.Kind == "key_backup" })
}

func (s *vaultStatus) printHealth(w io.Writer) {
	if len(s.Missing) > 0 {
		how := notice.Of("; the next command that writes rebuilds them, or run ", notice.Run("graven rebuild"))
		if notWritable(s.Status).Text != "" && s.Mirror == "" {
			how = notice.Of(" until the vault is writable again")
		}
		slower := "startup"
		switch strings.Join(s.Missing, " ") {
		case "valueindex", "termindex valueindex":
			slower = "find"
		case "termindex":
			slower = "retention"
		}
		cli.Fprintf(w, "missing    files in %s/: %s is slower%s\n", strings.Join(s.Missing, "/, "), slower, how)
	}
	fmt.Fprintf(w, "scrub      %s\n", scrubText(s.Scrub))
	if s.forPerson {
		printAffected(w, s.Damage, "")
	}
	for _, f := range s.Scrub.Findings {
		fmt.Fprintf(w, "found      %s\n", cli.OneLine(f.String()))
	}
	if s.Scrub.More > 0 {
		cli.Fprintf(w, "found      %d more; run %s\n", s.Scrub.More, notice.Run("graven check"))
	}
	cli.PrintPredecessors(w, s.Predecessors...)
	printDamage(w, s.Damage, !s.forPerson)
	if why := notWritable(s.Status); why.Text != "" {
		cli.Fprintf(w, "writing    not possible: %s\n", why.Map(cli.OneLine))
	}
	for _, text := range s.Warnings {
		if !s.forPerson || !s.repeatsLack(text) {
			cli.Fprintf(w, "warning    %s\n", text.Map(cli.OneLine))
		}
	}
	if s.Point != nil {
		fmt.Fprintf(w, "recovery point  %v\n", s.Point)
		if s.Point.HeldBack != "" {
			fmt.Fprintf(w, "held back  %s\n", cli.OneLine(s.Point.HeldBack))
		}
	}
}

// printLacks gives every line a label, like the rest of the status, so that scripts can select lines by their first word.
func printLacks(w io.Writer, lacks []target.Lack) {
	for _, lack := range lacks {
		fmt.Fprintf(w, "lacks      %s\n", cli.OneLine(lack.Text))
		for _, command := range lack.Commands {
			fmt.Fprintf(w, "  run      %s\n", cli.OneLine(command))
		}
	}
}

// scrubText says how far the reading of the whole vault over time has come.
func scrubText(s base.ScrubStatus) string {
	if s.Started.IsZero() {
		return "has not begun; it runs while a process has the vault open for writing"
	}
	text := "no pass has finished yet"
	if !s.Finished.IsZero() {
		text = "last full pass ended " + cli.FormatTime(s.Finished)
	}
	if s.Done < 1 {
		text += fmt.Sprintf("; under way since %s, about %d %%", cli.FormatTime(s.Started), int(100*s.Done))
	}
	return text
}

func scrubJSON(s base.ScrubStatus) map[string]any {
	out := map[string]any{"done": s.Done, "findings": findingsJSON(s.Findings), "more": s.More}
	if !s.Started.IsZero() {
		out["started"] = cli.FormatTime(s.Started)
	}
	if !s.Finished.IsZero() {
		out["finished"] = cli.FormatTime(s.Finished)
	}
	return out
}

func findingsJSON(list []base.Finding) []finding {
	found := []finding{}
	for _, f := range list {
		item := finding{File: f.File, What: f.What, Mended: f.Mended}
		if f.Offset >= 0 {
			item.Offset = &f.Offset
		}
		found = append(found, item)
	}
	return found
}

// notWritable says why a vault could not be written. That status itself opened
// it for reading only is no reason.
func notWritable(st vault.Status) notice.Notice {
	if st.Writable || st.Why.Kind == notice.OnlyReading {
		return notice.Notice{}
	}
	return st.Why
}
