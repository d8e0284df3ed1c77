package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven"
	"graven/cosign"
	"graven/record"
)

func (a *app) witnessesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "witnesses [set FILE | clear]",
		Short: "Show or change who is asked to cosign the vault's checkpoints",
		Long: "Show the vault's witnesses, and who of them has cosigned its checkpoint. With --server: which quorum each of the\n" +
			"last checkpoints has reached, and what is wrong with a witness. It is graven serve that asks them; to be a witness\n" +
			"of others, see graven witness. See docs/cosigning.md.",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.conf.Server != "" {
				return a.askWitnesses(cmd.Context(), http.MethodGet, nil)
			}
			return a.withVault(cmd.Context(), true, func(v *graven.Vault) error { return a.showWitnesses(cosign.StatusOf(v)) })
		},
	}
	var change cosign.Change
	var wait time.Duration
	var propose string
	set := &cobra.Command{
		Use:   "set FILE [--wait[=DURATION]] [--mirror NAME]… [--propose FILE]",
		Short: "Put the witnesses of a tlog-policy file into force",
		Long: "Write a record that names the witnesses and the quorum of a C2SP tlog-policy file, in the place of all earlier ones.\n" +
			"Its lines `log` are passed over. A server then sends checkpoints to the addresses in it, and to mirrors all records.\n" +
			"With --server this wants the server's own token.",
		Example: "  graven witnesses set trust.policy\n  graven witnesses set trust.policy --wait=3s --mirror archive",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if most := record.MaxWait * time.Millisecond; wait != 0 && (wait < time.Millisecond || wait > most) {
				return usage("--wait=%v: wanted 1ms to %v", wait, most)
			}
			text, err := readPolicyText(cmd.Context(), argv[0])
			if err != nil {
				return err
			}
			change.Policy, change.WaitMillis = string(text), uint64(wait.Milliseconds())
			return a.setWitnesses(cmd.Context(), change, propose)
		},
	}
	set.Flags().DurationVar(&wait, "wait", 0, "a server's receipts wait for the quorum, so long at most")
	set.Flags().Lookup("wait").NoOptDefVal = "10s"
	set.Flags().StringArrayVar(&change.Mirrors, "mirror", nil, "name of a witness in the file that is a mirror, and gets all records")
	cmd.AddCommand(set, &cobra.Command{
		Use:   "clear [--propose FILE]",
		Short: "Ask no witnesses any more",
		Args:  args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.setWitnesses(cmd.Context(), cosign.Change{Policy: "quorum none\n"}, propose)
		},
	})
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
		c.Flags().StringVar(&propose, "propose", "", "change nothing, and write a proposal for graven authority sign and apply to this file")
	}
	return cmd
}

func (a *app) setWitnesses(ctx context.Context, change cosign.Change, propose string) error {
	if a.conf.Server != "" && propose == "" {
		body, err := json.Marshal(change)
		if err != nil {
			return err
		}
		return a.askWitnesses(ctx, http.MethodPut, body)
	}
	return a.withVault(ctx, propose != "", func(v *graven.Vault) error {
		p, err := change.Propose(v)
		if err != nil {
			return err
		}
		if propose != "" {
			return a.proposed(ctx, p, propose)
		}
		if _, err := v.Enact(context.WithoutCancel(ctx), p); err != nil {
			return signedBy(err)
		}
		if v.View().Witnesses().Any() {
			a.talk("They are asked while graven serve runs. Commands that write without a server ask nobody, and do not wait.")
		}
		return a.showWitnesses(cosign.StatusOf(v))
	})
}

func (a *app) witnessesPath() string { return "/witnesses/" + url.PathEscape(a.conf.Vault) }

func (a *app) askWitnesses(ctx context.Context, method string, body []byte) error {
	var st cosign.Status
	if err := a.askNode(ctx, method, a.witnessesPath(), body, &st); err != nil {
		return err
	}
	return a.showWitnesses(st)
}

func (a *app) showWitnesses(st cosign.Status) error {
	return a.print(st, func(w io.Writer) {
		line := func(name, format string, args ...any) {
			fmt.Fprintf(w, "%-10s %s\n", name, oneLine(fmt.Sprintf(format, args...)))
		}
		if len(st.Witnesses) == 0 {
			line("witnesses", "none")
			return
		}
		receipts := "do not wait"
		if st.WaitMillis > 0 {
			receipts = fmt.Sprint("wait up to ", time.Duration(st.WaitMillis)*time.Millisecond)
		}
		line("witnesses", "document %d; a server's receipts %s", st.Number, receipts)
		for _, one := range st.Witnesses {
			kind, last := "witness", ""
			if one.Mirror {
				kind = "mirror"
			}
			if one.Size > 0 {
				last = fmt.Sprintf("  size %d at %s", one.Size, one.Time.Format(time.RFC3339))
			}
			line(kind, "%s  %s%s", one.Name, cmp.Or(one.URL, "is not asked"), last)
		}
		for _, text := range st.Policy {
			if word, rest, _ := strings.Cut(text, " "); word == "group" || word == "quorum" {
				line(word, "%s", rest)
			}
		}
		line("size", "%d records, %d known to be witnessed", st.Size, st.Witnessed)
		for _, c := range st.Checkpoints {
			reached := "no quorum"
			if c.Quorum != "" {
				reached = "quorum " + c.Quorum
			}
			line("checkpoint", "%d: %s; cosigned by %s", c.Size, reached, cmp.Or(strings.Join(c.By, ", "), "nobody"))
		}
		for _, problem := range st.Problems {
			line("PROBLEM", "%s", problem)
		}
	})
}

// remindOfWitnesses is for who has given the log another key.
func (a *app) remindOfWitnesses(st cosign.Status) {
	if len(st.Witnesses) > 0 {
		a.talk("The vault has witnesses. They cosign nothing until their operators have added the log's new key: see graven witnesses.")
	}
}
