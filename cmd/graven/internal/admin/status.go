package admin

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/formatgate"
	"graven/internal/service/keybackup/recovery"
	"graven/record"
	"graven/record/stamping"
)

func statusCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show a vault's size, roots and health",
		Long: "Show a vault's size, the time of its newest record, the roots of its log and state, and the findings\n" +
			"of the scrub (the background integrity check). If derived files are missing or the vault cannot be\n" +
			"written to, the output says why and what to do. It also warns of a wrong clock, of data keys that\n" +
			"have no backup, and of time stamps that are late or about to expire.\n\n" +
			"The line \"release\" names the oldest release that can still use the whole store, and the reasons. Read it\n" +
			"before a rollback. A server tells it only to a caller with its own token.\n\n" +
			"If a server backs the vault up, the recovery point says how many records would survive a total loss.\n\n" +
			"The last lines say what a vault in production still lacks: a backup, a key backup, or an outside\n" +
			"witness, time stamp or anchor. Each comes with the commands that supply it; replace the words in\n" +
			"capitals. Copies that other tools made are not known. The exit code is 0 whatever is lacking.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.WithOldestRelease(cmd.Context(), a, func(v target.Ledger, oldest *graven.OldestRelease) error {
				st, err := v.Status()
				if err != nil {
					return err
				}
				a.Unverified("this status")
				s, err := gatherStatus(cmd.Context(), v, st)
				if err != nil {
					return err
				}
				s.oldest = oldest
				noteOtherDamage(a)
				return a.Print(s.json(), s.print)
			})
		},
	}
}

// vaultStatus is everything that graven status shows.
type vaultStatus struct {
	graven.Status
	closed   *record.Policy // nil while the vault is open
	warnings []string
	point    *recovery.Point
	evicted  graven.Eviction
	stamp    *stamping.Stamp
	earlier  []record.Predecessor
	lacks    []target.Lack
	oldest   *graven.OldestRelease // nil if a server does not say
}

func gatherStatus(ctx context.Context, v target.Ledger, st graven.Status) (s *vaultStatus, err error) {
	s = &vaultStatus{Status: st, closed: target.Closing(ctx, v)}
	if s.warnings, err = v.Warnings(); err != nil {
		return nil, err
	}
	if s.point, err = target.RecoveryPoint(v); err != nil {
		return nil, err
	}
	if s.evicted, err = target.Eviction(v); err != nil {
		return nil, err
	}
	s.stamp = newestStamp(ctx, v)
	if s.earlier, err = target.Predecessors(ctx, v, st); err != nil {
		return nil, err
	}
	s.lacks, err = target.Lacks(ctx, v, notWritable(st) == "")
	return s, err
}

func (s *vaultStatus) json() map[string]any {
	out := map[string]any{
		"vault": s.Name, "id": s.Vault, "origin": s.Origin, "size": s.Size, "published": s.Published,
		"height": s.Height, "epoch": s.Epoch, "root": s.Root.String(), "state": s.State.String(),
		"keys": s.Live, "keys_ever": s.Keys, "versions": s.Versions, "artifacts": s.Artifacts,
		"log_bytes": s.LogBytes, "block_bytes": s.BlockBytes, "time": cli.FormatTime(s.Time),
	}
	if s.Mirror != "" {
		out["mirror"] = s.Mirror
	}
	if s.closed != nil {
		out["closed"] = map[string]any{"successor": s.closed.Successor}
	}
	if len(s.Missing) > 0 {
		out["missing"] = s.Missing
	}
	if len(s.warnings) > 0 {
		out["warnings"] = s.warnings
	}
	if s.point != nil {
		out["recoveryPoint"] = s.point
	}
	if e := s.evicted; e.Blocks > 0 {
		out["evicted"] = map[string]any{"blocks": e.Blocks, "bytes": e.Bytes, "local_bytes": e.LocalBytes, "archives": e.Archives}
	}
	if s.stamp != nil {
		out["stamp"] = s.stamp
	}
	if len(s.Damage) > 0 {
		out["damage"] = damageJSON(s.Damage)
	}
	cli.WithPredecessors(out, s.earlier)
	out["scrub"] = scrubJSON(s.Scrub)
	if why := notWritable(s.Status); why != "" {
		out["not_writable"] = why
	}
	if s.oldest != nil {
		out["oldest_release"] = s.oldest
	}
	if s.lacks != nil {
		out["lacks"] = s.lacks
	}
	return out
}

func (s *vaultStatus) print(w io.Writer) {
	s.printContents(w)
	printOldestRelease(w, s.oldest)
	s.printHealth(w)
	printLacks(w, s.lacks)
}

func (s *vaultStatus) printContents(w io.Writer) {
	fmt.Fprintf(w, "vault      %s  %s\norigin     %s\n", s.Name, s.Vault, cli.OneLine(s.Origin))
	fmt.Fprintf(w, "size       %d records, commit %d, epoch %d\n", s.Size, s.Height, s.Epoch)
	fmt.Fprintf(w, "newest     %s\nroot       %v\nstate      %v\n", cli.FormatTime(s.Time), s.Root, s.State)
	fmt.Fprintf(w, "keys       %d now, %d ever, %d versions\n", s.Live, s.Keys, s.Versions)
	fmt.Fprintf(w, "artifacts  %d in blocks of %s; log %s\n", s.Artifacts, cli.FormatBytes(s.BlockBytes), cli.FormatBytes(s.LogBytes))
	if s.evicted.Blocks > 0 {
		fmt.Fprintf(w, "evicted    %s of %s to %s; %s of blocks and stubs are local\n", cli.CountOf(s.evicted.Blocks, "block"),
			cli.FormatBytes(s.evicted.Bytes), cli.OneLine(strings.Join(s.evicted.Archives, ", ")), cli.FormatBytes(s.evicted.LocalBytes))
	}
	if s.stamp != nil {
		fmt.Fprintf(w, "stamped    records 0 to %d, the newest at %s by %s\n", s.stamp.To-1, cli.FormatTime(s.stamp.Time), cli.OneLine(s.stamp.Authority))
	}
	if s.Mirror != "" {
		fmt.Fprintf(w, "mirror     of %s\n", cli.OneLine(s.Mirror))
	}
	if s.closed != nil {
		fmt.Fprintf(w, "closed     it accepts no new data; successor: %s\n", cli.OneLine(cmp.Or(s.closed.Successor, "none")))
	}
}

func (s *vaultStatus) printHealth(w io.Writer) {
	if len(s.Missing) > 0 {
		how := "; the next command that writes rebuilds them, or run graven rebuild"
		if notWritable(s.Status) != "" && s.Mirror == "" {
			how = " until the vault is writable again"
		}
		slower := "startup"
		if slices.Equal(s.Missing, []string{"valueindex"}) {
			slower = "find"
		}
		fmt.Fprintf(w, "missing    files in %s/: %s is slower%s\n", strings.Join(s.Missing, "/, "), slower, how)
	}
	fmt.Fprintf(w, "scrub      %s\n", scrubText(s.Scrub))
	for _, f := range s.Scrub.Findings {
		fmt.Fprintf(w, "found      %s\n", cli.OneLine(f.String()))
	}
	if s.Scrub.More > 0 {
		fmt.Fprintf(w, "found      %d more; run graven check\n", s.Scrub.More)
	}
	cli.PrintPredecessors(w, s.earlier...)
	printDamage(w, s.Damage)
	if why := notWritable(s.Status); why != "" {
		fmt.Fprintf(w, "writing    not possible: %s\n", cli.OneLine(why))
	}
	for _, text := range s.warnings {
		fmt.Fprintf(w, "warning    %s\n", cli.OneLine(text))
	}
	if s.point != nil {
		fmt.Fprintf(w, "recovery point  %v\n", s.point)
		if s.point.HeldBack != "" {
			fmt.Fprintf(w, "held back  %s\n", cli.OneLine(s.point.HeldBack))
		}
	}
}

func printOldestRelease(w io.Writer, o *graven.OldestRelease) {
	switch {
	case o == nil:
		fmt.Fprintln(w, "release    not known; use the server's own token, or run graven status on its store")
		return
	case !formatgate.Release(o.Release).Valid():
		fmt.Fprintf(w, "release    only a release %s can use this store; upgrade the program\n", cli.OneLine(o.Release))
	case len(o.Unchecked) > 0:
		fmt.Fprintf(w, "release    %s is the oldest that can use this store, except for what was not checked\n", o.Release)
	default:
		fmt.Fprintf(w, "release    %s is the oldest that can use this store\n", o.Release)
	}
	for _, feature := range o.Because {
		fmt.Fprintf(w, "  because  of %s\n", cli.OneLine(feature))
	}
	for _, what := range o.Unchecked {
		fmt.Fprintf(w, "  unchecked  %s\n", cli.OneLine(what))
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

// newestStamp returns nil if there is no stamp, or if it cannot be read. A server may be older than time stamps or deny
// the request, and for a local vault the reason is among its warnings.
func newestStamp(ctx context.Context, v target.Ledger) *stamping.Stamp {
	status, err := v.Timestamps().Status(ctx)
	if err != nil {
		return nil
	}
	return status.Newest
}

// scrubText says how far the reading of the whole vault over time has come.
func scrubText(s graven.ScrubStatus) string {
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

func scrubJSON(s graven.ScrubStatus) map[string]any {
	out := map[string]any{"done": s.Done, "findings": findingsJSON(s.Findings), "more": s.More}
	if !s.Started.IsZero() {
		out["started"] = cli.FormatTime(s.Started)
	}
	if !s.Finished.IsZero() {
		out["finished"] = cli.FormatTime(s.Finished)
	}
	return out
}

func findingsJSON(list []graven.Finding) []finding {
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
func notWritable(st graven.Status) string {
	if st.Writable || strings.HasSuffix(st.Why, "it was opened for reading") {
		return ""
	}
	return st.Why
}
