package lanecmd

import (
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/lanes"
)

// shownConflict is a conflict as JSON.
type shownConflict struct {
	Conflict uint64    `json:"conflict"`
	Lane     string    `json:"lane"`
	ID       string    `json:"id"`
	LaneSeq  uint64    `json:"lane_seq"`
	Actor    string    `json:"actor,omitempty"`
	Reason   string    `json:"reason"`
	Partial  bool      `json:"partial,omitempty"`
	Ops      []shownOp `json:"ops"`
}

type shownOp struct {
	lanes.Disputed
	Key      string `json:"key,omitempty"`
	ValueKey string `json:"lane_value_key,omitempty"`
}

func show(c *lanes.Conflict) *shownConflict {
	s := &shownConflict{c.Seq, c.Name, c.Lane, c.LaneSeq, c.Actor, c.Reason, c.Partial, []shownOp{}}
	for _, d := range c.Ops {
		op := shownOp{Disputed: d}
		if d.Key != nil {
			op.Key = cli.FormatKey(d.Key)
		}
		if d.Lane != nil {
			op.ValueKey = string(c.ValueKey(d.Lane))
		}
		s.Ops = append(s.Ops, op)
	}
	return s
}

func (s *shownConflict) writeText(w io.Writer) {
	fmt.Fprintf(w, "conflict %d: lane %s, record %d: %s\n", s.Conflict, s.Lane, s.LaneSeq, cli.OneLine(s.Reason))
	for _, op := range s.Ops {
		if op.IsAuthorship() && op.Lane.Type == record.TypeReason {
			fmt.Fprintln(w, "  reason")
		} else if op.IsAuthorship() {
			fmt.Fprintln(w, "  claimed actor")
		} else if op.Op == "append" {
			fmt.Fprintln(w, "  append")
		} else {
			fmt.Fprintf(w, "  %s %s\n", op.Op, op.Key)
		}
		if op.Lane != nil {
			cli.Fprintf(w, "    lane: %d bytes, %s\n", op.Lane.Size, notice.Run("graven get %s", cli.Quote(op.ValueKey)))
		}
		switch {
		case op.Home != nil:
			cli.Fprintf(w, "    home: %d bytes, %s\n", op.Home.Size, notice.Run("graven get %s --at %d", cli.Quote(op.Key), op.HomeSeq))
		case op.HomeSeq != 0:
			fmt.Fprintf(w, "    home: deleted by record %d\n", op.HomeSeq)
		case op.Op != "append":
			fmt.Fprintln(w, "    home: absent")
		}
	}
}

func conflictsCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "conflicts",
		Short: "List the transactions of lanes that home did not apply",
		Long: "List the open conflicts, from the oldest to the newest. Each has a number, a reason, and the commands that\n" +
			"print the values of both sides. On a device, the list is that of the last refresh.",
		Example: "  graven --store /srv/ledger lane conflicts",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withHomeView(cmd.Context(), a, func(w lanes.Reader, _ *lanes.Lane) error {
				open, err := lanes.Conflicts(w)
				for _, c := range open {
					s := show(c)
					if err := a.PrintReport(s, s.writeText); err != nil {
						return err
					}
				}
				return err
			})
		},
	}
}

func resolveCommand(a *cli.App) *cobra.Command {
	var take, subject, reason string
	var force bool
	cmd := &cobra.Command{
		Use:   "resolve NUMBER --take lane|home [--force] [--data-subject SUBJECT] [--reason TEXT]",
		Short: "Close a conflict by choosing one side",
		Long: "Close a conflict. --take lane applies all writes of the lane's transaction, and --take home applies none.\n" +
			"To combine both sides, put the result first, and then take home. Both sides stay in the vault.\n\n" +
			"--take lane exits with 6 if one of the keys has changed again since the conflict was recorded, unless\n" +
			"you add --force. Resolve the conflicts of one lane from the oldest to the newest.",
		Example: "  graven --store /srv/ledger lane resolve 17 --take lane",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			seq, err := cli.ParseSeq(argv[0])
			if err != nil {
				return err
			}
			choice, known := map[string]lanes.Choice{"home": lanes.TakeHome, "lane": lanes.TakeLane}[take]
			switch {
			case !known:
				return cli.Usage("--take %q: expected lane or home", take)
			case force && choice == lanes.TakeHome:
				return cli.Usage("--force applies only to --take lane")
			case force:
				choice = lanes.ForceLane
			}
			return withHome(cmd.Context(), a, func(h *home) error {
				h.subject, h.reason = subject, reason
				switch resolved, err := lanes.Resolve(cmd.Context(), h, seq, choice); {
				case errors.Is(err, lanes.ErrChanged):
					return cli.WithHint(err, "Look at that version with ", notice.Run("graven history KEY"), ". To replace it, add --force.")
				case errors.Is(err, base.ErrNotFound):
					return cli.WithHint(err, "See the open conflicts with: ", notice.Run("graven lane conflicts"))
				case err != nil:
					return err
				default:
					return target.PrintReceipt(a, h.ledger, resolved)
				}
			})
		},
	}
	cmd.Flags().StringVar(&take, "take", "", "the side that wins: lane or home")
	cmd.Flags().BoolVar(&force, "force", false, "with --take lane, also replace versions that are newer than the conflict")
	cmd.Flags().StringVar(&subject, "data-subject", "", "with --take lane, whom the encrypted values are about")
	cli.WriteReasonFlag(cmd, &reason)
	return cmd
}
