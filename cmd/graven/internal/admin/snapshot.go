package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
)

func snapshotCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot [list | make | verify [N] | drop N]",
		Short: "List, create, verify and drop snapshots",
		Long: "A snapshot is a position in the log together with the pinned data needed to read the vault at that\n" +
			"position: the artifacts in sealed blocks, the state pages and the index. Its manifest is stored\n" +
			"under snapshots/ in the vault's directory, and a log record holds the manifest's hash.\n\n" +
			"A process that keeps a vault open creates a snapshot automatically after 10,000 commits, or after 5\n" +
			"minutes if anything was written. The state pages of the two newest automatic snapshots are kept.\n\n" +
			"To check a snapshot with standard tools, run these commands in the vault's directory. N is the\n" +
			"snapshot number, padded to 8 digits:\n\n" +
			"  sha256sum -c snapshots/snapshot-N/pinned-blocks.txt\n" +
			"  sha256sum -c --ignore-missing snapshots/snapshot-N/pinned-segments.txt",
		Example:     "  graven snapshot make\n  graven snapshot verify --replay",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listSnapshots(cmd.Context(), a) },
	}
	list := &cobra.Command{
		Use:     "list",
		Short:   "List the snapshots recorded in the log",
		Example: "  graven snapshot list",
		Long: "List the snapshots recorded in the log, one per line. The columns are the snapshot's number, the\n" +
			"last record that it covers (position), the seq and time of its own record, whether its state pages\n" +
			"and lists of pinned files are kept in this store, and the SHA-256 of its manifest. A snapshot that\n" +
			"is not kept can still be verified from the log.",
		Args:        cli.Args(cobra.NoArgs),
		Annotations: cli.CSVAnnotation(),
		RunE:        func(cmd *cobra.Command, _ []string) error { return listSnapshots(cmd.Context(), a) },
	}
	makeOne := &cobra.Command{
		Use:     "make",
		Short:   "Create a snapshot at the newest position",
		Example: "  graven snapshot make",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				info, err := v.Snapshot(cmd.Context())
				if err != nil {
					return err
				}
				l := snapshotListing(a)
				return l.End(printSnapshot(l, info))
			})
		},
	}
	drop := &cobra.Command{
		Use:     "drop N",
		Short:   "Release the disk space that a snapshot uses",
		Example: "  graven snapshot drop 3",
		Long: "Release a snapshot's state pages and its lists of pinned files, so that their disk space can be\n" +
			"reused. The snapshot's record and manifest remain, and it can still be verified from the log.",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			n, err := snapshotNumber(argv[0])
			if err != nil {
				return err
			}
			return target.WithLedger(cmd.Context(), a, false, func(v target.Ledger) error {
				if err := v.DropSnapshot(cmd.Context(), n); err != nil {
					return adviseSnapshot(err)
				}
				return a.Print(map[string]any{"vault": v.Name(), "dropped": n}, func(w io.Writer) {
					fmt.Fprintf(w, "ok: snapshot %d of vault %s released its state pages and file lists; its record and manifest remain\n", n, v.Name())
				})
			})
		},
	}
	for _, c := range []*cobra.Command{list, makeOne, snapshotVerifyCommand(a), drop} {
		c.DisableFlagsInUseLine = true
		cmd.AddCommand(c)
	}
	return cmd
}

func snapshotVerifyCommand(a *cli.App) *cobra.Command {
	var replay bool
	cmd := &cobra.Command{
		Use:     "verify [N] [--replay]",
		Short:   "Verify a snapshot (by default, the newest)",
		Example: "  graven snapshot verify\n  graven snapshot verify 3 --replay",
		Long: "Verify a snapshot against the log. The manifest must match its record, the root hash and state root\n" +
			"must match the log at the snapshot's position, every pinned file must match its SHA-256, and the\n" +
			"state pages must match the state root.\n\n" +
			"Index files that have since been merged and pages that were released do not count as damage, because\n" +
			"they can be rebuilt from the log. --replay also rebuilds the state from the first record.\n\n" +
			"The exit code is 0 if the snapshot is intact and 1 if it is damaged. For other exit codes, see\n" +
			"graven help exit-codes.",
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) (err error) {
			n := uint64(0)
			if len(argv) == 1 {
				if n, err = snapshotNumber(argv[0]); err != nil {
					return err
				}
			}
			return target.WithLedger(cmd.Context(), a, true, func(v target.Ledger) error {
				return adviseSnapshot(verifySnapshot(cmd.Context(), a, v, n, check.SnapshotOptions{Replay: replay}))
			})
		},
	}
	cmd.Flags().BoolVar(&replay, "replay", false, "also rebuild the state from the first record")
	return cmd
}

// adviseSnapshot says where to look for a snapshot that is not there.
func adviseSnapshot(err error) error {
	if errors.Is(err, base.ErrNotFound) {
		return cli.WithHint(err, "List the snapshots with: ", notice.Run("graven snapshot list"))
	}
	return err
}

// snapshotNumber reads the number of a snapshot.
func snapshotNumber(s string) (uint64, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 || !cli.AllDigits(s) {
		return 0, cli.Usage("snapshot %q: expected a snapshot number, 1 or higher", s)
	}
	return n, nil
}

// snapshotItem is a snapshot in JSON.
type snapshotItem struct {
	Number   uint64 `json:"number"`
	Position uint64 `json:"position"`
	Size     uint64 `json:"size"`
	Seq      uint64 `json:"seq"`
	Time     string `json:"time"`
	Manifest string `json:"manifest"`
	Pages    bool   `json:"pages"`
}

func snapshotItemOf(i vault.SnapshotInfo) snapshotItem {
	return snapshotItem{i.Number, i.Position, i.Size, i.Seq, cli.FormatTime(i.Time), i.Manifest.String(), i.Pages}
}

func snapshotListing(a *cli.App) *cli.Listing {
	return a.Listing("number", "position", "size", "seq", "time", "manifest", "pages").
		Titled("NUMBER", "POSITION", "RECORD", "TIME (UTC)", "PAGES", "MANIFEST")
}

func printSnapshot(l *cli.Listing, i vault.SnapshotInfo) error {
	kept := "kept"
	if !i.Pages {
		kept = "not kept"
	}
	if l.Table != nil {
		return l.Table.Add(i.Number, i.Position, i.Seq, i.Time, kept, i.Manifest)
	}
	return l.Print(snapshotItemOf(i), func(w io.Writer) {
		fmt.Fprintf(w, "%d  position=%d  seq=%d  %s  %-8s  %v\n", i.Number, i.Position, i.Seq, cli.FormatTime(i.Time), kept, i.Manifest)
	}, i.Number, i.Position, i.Size, i.Seq, cli.FormatTime(i.Time), i.Manifest, i.Pages)
}

func listSnapshots(ctx context.Context, a *cli.App) error {
	l := snapshotListing(a)
	return target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		list, err := v.Snapshots()
		if err != nil {
			return err
		}
		a.Unverified("the list of snapshots")
		return a.Buffered(func() error {
			for _, info := range list {
				if err := printSnapshot(l, info); err != nil {
					return err
				}
			}
			return l.End(nil)
		})
	})
}

// verifySnapshot verifies a snapshot; 0 stands for the newest.
func verifySnapshot(ctx context.Context, a *cli.App, v target.Ledger, number uint64, o check.SnapshotOptions) error {
	if number == 0 {
		list, err := v.Snapshots()
		if err != nil {
			return err
		}
		if len(list) == 0 {
			return fmt.Errorf("vault %q: %w: it has no snapshot", v.Name(), base.ErrNotFound)
		}
		number = list[len(list)-1].Number
	}
	r, err := v.VerifySnapshot(ctx, number, o)
	if err != nil {
		return err
	}
	a.Unverified("this report")
	for _, note := range r.Notes {
		a.Talk("note: %s", note.Map(cli.OneLine))
	}
	found := []finding{}
	for _, f := range r.Findings {
		found = append(found, finding{File: f.File, What: f.What})
	}
	out := struct {
		snapshotItem
		Root     string    `json:"root"`
		State    string    `json:"state"`
		Blocks   int       `json:"blocks"`
		Segments int       `json:"segments"`
		Gone     int       `json:"gone"`
		Bytes    int64     `json:"bytes"`
		Paged    bool      `json:"state_from_pages"`
		Replayed bool      `json:"state_from_log"`
		Findings []finding `json:"findings"`
		OK       bool      `json:"ok"`
	}{snapshotItemOf(r.SnapshotInfo), r.Root.String(), r.State.String(), r.Blocks, r.Segments, r.Gone, r.Bytes, r.Paged, r.Replayed, found, !r.Damaged()}
	if err := a.Print(out, func(w io.Writer) {
		for _, f := range r.Findings {
			fmt.Fprintln(w, cli.OneLine(f.String()))
		}
		verdict := "ok"
		if r.Damaged() {
			verdict = "DAMAGED"
		}
		fmt.Fprintf(w, "%s: snapshot %d at position %d: %d blocks, %d files of index and state, %s read; %s; root %v, state %v\n",
			verdict, r.Number, r.Position, r.Blocks, r.Segments, cli.FormatBytes(r.Bytes), stateFrom(r), r.Root, r.State)
	}); err != nil {
		return err
	}
	if r.Damaged() {
		return fmt.Errorf("snapshot %d of vault %q: %w: %s", r.Number, v.Name(), cli.ErrDamage, cli.CountOf(len(r.Findings), "finding"))
	}
	return nil
}

// stateFrom says where the state was read.
func stateFrom(r *check.SnapshotReport) string {
	switch {
	case r.Paged && r.Replayed:
		return "the state is that of its pages and of the log"
	case r.Paged:
		return "the state is that of its pages"
	case r.Replayed:
		return "the state is that of the log"
	}
	return "state not checked"
}
