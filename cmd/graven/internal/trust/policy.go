package trust

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/rules"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/spelling"
	"graven/internal/format/stampkeys"
)

func policyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "policy [show | set …]",
		Short:   "Show or change who may write, and whose writes must be signed",
		Example: "  graven policy\n  graven policy set --key alice=alice.vkey",
		Long: "Show the current vault policy: the actors that it lists and their verifier keys, whether other\n" +
			"actors may write, and the retention classes. A listed actor must sign every transaction with one of\n" +
			"their keys.\n\n" +
			"The vault policy is stored in the log. Each change is a signed record, and applies to the records\n" +
			"after it.",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return showPolicy(cmd.Context(), a) },
	}
	cmd.AddCommand(&cobra.Command{
		Use:     "show",
		Short:   "Show the current vault policy",
		Example: "  graven policy show",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return showPolicy(cmd.Context(), a) },
	}, policySetCommand(a))
	return cmd
}

// policyChange is what policy set asks for.
type policyChange struct {
	keys, retired, forgotten, classes []string
	others, reads, purpose            string
	once, again                       []string
	propose                           string
	appendOnly, retention, timestamps bool
	protection, pruning, moves        bool
	records, authorship               bool
}

func policySetCommand(a *cli.App) *cobra.Command {
	var c policyChange
	cmd := &cobra.Command{
		Use:   "set [--key NAME=VKEY|@FILE]… [--retire NAME]… [--forget NAME]… [--others allow|refuse] [--class NAME]… [--reads strict|bounded|off] [--purpose wanted|free] [--once PREFIX]… [--not-once PREFIX]… [--append-only-tables] [--authorship] [--retention] [--protection] [--pruning] [--moves] [--records] [--timestamps] [--propose FILE]",
		Short: "Change the vault policy",
		Long: "Change the vault policy. One command can make several changes.\n\n" +
			"--key gives an actor a verifier key (Ed25519 or ML-DSA-44, as printed by \"graven keygen\"). From then\n" +
			"on, writes under that name must be signed. --retire removes all keys of a listed actor, so nobody\n" +
			"can write under that name. To replace a key, use --retire NAME --key NAME=VKEY. --forget removes an\n" +
			"actor from the policy altogether. --others says whether actors that are not listed may write.\n\n" +
			"--once makes keys that begin with PREFIX write-once: they cannot be overwritten or deleted.\n\n" +
			"--reads makes a server record every read in a separate read ledger; see \"graven reads\". With\n" +
			"\"strict\", a read is recorded before it is answered. With \"bounded\", it is recorded shortly\n" +
			"afterwards, so a crash can lose some entries. \"--purpose wanted\" refuses reads that do not state a\n" +
			"purpose." +
			cli.Details +
			"--once does not cover SQL tables. To protect a table, create it WITH (append_only = on).\n\n" +
			"The first append-only table, \"graven retention set\" and \"graven timestamp set\" add their rules to\n" +
			"the policy by themselves, and \"graven retention set\" adds each new class. If the authority's keys\n" +
			"are held elsewhere, add them in advance with --append-only-tables, --retention and --class, or\n" +
			"--timestamps. --protection adds the rule for retention with bindings, approvals, write-offs, and\n" +
			"holds on tables and dates.\n\n" +
			"These rules can never be removed.\n\n" +
			"--propose writes the change to a file instead of applying it, so that authority keys held elsewhere\n" +
			"can sign it; see \"graven authority\".\n\n" +
			"With --server, the role admin can make changes that weaken nothing. Other changes, such as\n" +
			"--not-once and --reads off, require the server's own token or a proposal that authority keys have\n" +
			"signed.",
		Example: "  graven keygen alice --out alice.skey >alice.vkey\n  graven policy set --key alice=@alice.vkey --others refuse\n" +
			"  graven put notes/today notes.txt --actor alice --sign alice.skey",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(c.keys)+len(c.retired)+len(c.forgotten)+len(c.classes)+len(c.once)+len(c.again) == 0 && c.others+c.reads+c.purpose == "" && !c.appendOnly && !c.authorship && !c.retention && !c.protection && !c.pruning && !c.moves && !c.records && !c.timestamps {
				return cli.Usage("no change was given; usage: %s", cli.Synopsis(cmd))
			}
			if err := cli.RefuseEmpty(cmd, "propose", "others", "reads", "purpose"); err != nil {
				return err
			}
			return setPolicy(cmd.Context(), a, c)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&c.keys, "key", nil, "give an actor a verifier key: NAME=VKEY or NAME=@FILE")
	f.StringArrayVar(&c.retired, "retire", nil, "remove all keys of this actor, so nobody can write under that name")
	f.StringArrayVar(&c.forgotten, "forget", nil, "remove this actor from the policy")
	f.StringArrayVar(&c.classes, "class", nil, "add a retention class")
	f.StringVar(&c.others, "others", "", "whether actors that are not listed may write: allow or refuse")
	f.StringVar(&c.reads, "reads", "", "how reads are recorded: "+strings.Join(record.ReadModes, ", ")+", or off")
	f.StringArrayVar(&c.once, "once", nil, "make keys with this prefix write-once; this does not cover SQL tables")
	f.StringArrayVar(&c.again, "not-once", nil, "remove the write-once rule for this key prefix")
	f.BoolVar(&c.appendOnly, "append-only-tables", false, "allow append-only SQL tables, and enforce them permanently")
	f.BoolVar(&c.authorship, "authorship", false, "allow SQL tables that require a reason, and claimed actors under a binding of all keys")
	f.BoolVar(&c.retention, "retention", false, "allow retention classes, legal holds and encryption, and enforce them permanently")
	f.BoolVar(&c.pruning, "pruning", false, "as --protection, and also allow the pruning of old versions")
	f.BoolVar(&c.records, "records", false, "as --moves, and also allow dispose --version, reopenings, --from-own-date and --free-expired")
	f.BoolVar(&c.moves, "moves", false, "as --pruning, and also let a disposal move the values that keep a block, and S3 expire objects")
	f.BoolVar(&c.protection, "protection", false, "as --retention, and also allow bindings, approvals, write-offs, and holds on tables and dates")
	f.BoolVar(&c.timestamps, "timestamps", false, "allow time stamps and anchors; this cannot be removed")
	f.StringVar(&c.propose, "propose", "", "write the change to this file instead of applying it")
	f.StringVar(&c.purpose, "purpose", "", "whether reads must state a purpose: wanted (they must) or free")
	return cmd
}

func showPolicy(ctx context.Context, a *cli.App) error {
	return target.WithDocuments(ctx, a, true, func(v target.Documents) error {
		now, err := v.Policy(ctx)
		if err != nil {
			return err
		}
		doc, number, tables, authorities := now.Policy, now.Number, now.AppendOnlyTables, now.TimestampAuthorities
		text, err := doc.Append(nil)
		if err != nil {
			return err
		}
		out := struct {
			Number uint64          `json:"number"`
			Policy json.RawMessage `json:"policy"`
			Tables []string        `json:"appendOnlyTables,omitempty"`
			TSAs   []string        `json:"timestampAuthorities,omitempty"`
		}{number, text, tables, authorities}
		return a.PrintReport(out, func(w io.Writer) {
			fmt.Fprintf(w, "policy     %d\n", number)
			for i := range doc.Actors {
				who := &doc.Actors[i]
				if len(who.Keys) == 0 {
					fmt.Fprintf(w, "actor      %s  retired: nobody can write under that name\n", cli.OneLine(cli.FormatActor(who.Actor)))
				}
				for _, key := range who.Keys {
					fmt.Fprintf(w, "actor      %s  signs with %s\n", cli.OneLine(cli.FormatActor(who.Actor)), cli.OneLine(formatVKey(key)))
				}
			}
			fmt.Fprintf(w, "others     %s\n", map[bool]string{false: "may write, and do not sign", true: "may not write"}[doc.Refuse])
			fmt.Fprintf(w, "classes    %s\n", strings.Join(doc.Classes, " "))
			for _, prefix := range doc.Once {
				fmt.Fprintf(w, "once       %q: keys with this prefix are write-once\n", prefix)
			}
			for _, name := range tables {
				fmt.Fprintf(w, "table      %s  append-only\n", cli.OneLine(name))
			}
			if len(tables) == 0 && slices.Contains(doc.Features, rules.FeatureAppendOnly) {
				fmt.Fprintln(w, "tables     may be append-only; none is yet")
			}
			if slices.Contains(doc.Features, rules.FeatureAuthorship) {
				fmt.Fprintln(w, "reasons    required for changes to tables with the option require_reason")
			}
			if doc.Closed() {
				fmt.Fprintf(w, "closed     no new data is accepted; successor: %s\n", cli.OneLine(cmp.Or(doc.Successor, "none")))
			}
			if slices.Contains(doc.Features, retain.Feature) {
				cli.Fprintf(w, "retention  enforced (feature %s); see %s\n", retain.Feature, notice.Run("graven retention list"))
			}
			if slices.Contains(doc.Features, retain.ProtectionFeature) {
				cli.Fprintf(w, "protection enforced (feature %s); see %s\n", retain.ProtectionFeature, notice.Run("graven retention list"))
			}
			if slices.Contains(doc.Features, stampkeys.Feature) {
				cli.Fprintf(w, "stamps     allowed (feature %s); see %s\n", stampkeys.Feature, notice.Run("graven timestamp status"))
			}
			for _, url := range authorities {
				fmt.Fprintf(w, "tsa        %s\n", cli.OneLine(url))
			}
			fmt.Fprintf(w, "reads      %s\n", cmp.Or(doc.Reads, "not recorded")+map[bool]string{true: ", with their purpose"}[doc.Purpose])
		})
	})
}

// formatVKey writes a verifier key, or of a long one what names it.
func formatVKey(key string) string {
	if k, err := proof.ParseVKey(key); err == nil && k.Type() == proof.TypeMLDSA44 {
		return record.KeyIDOf(key) + " (ML-DSA-44; shown in full with -o json)"
	}
	return key
}

func setPolicy(ctx context.Context, a *cli.App, c policyChange) error {
	if c.others != "" && c.others != "allow" && c.others != "refuse" {
		return cli.Usage("--others %q: expected allow or refuse", c.others)
	}
	if c.purpose != "" && c.purpose != "wanted" && c.purpose != "free" {
		return cli.Usage("--purpose %q: expected \"wanted\" or \"free\"", c.purpose)
	}
	return target.WithDocuments(ctx, a, false, func(v target.Documents) error {
		now, err := v.Policy(ctx)
		if err != nil {
			return err
		}
		doc, number := now.Policy, now.Number
		before, err := doc.Append(nil)
		if err != nil {
			return err
		}
		if err := amend(ctx, a, &doc, c); err != nil {
			return err
		}
		after, err := doc.Append(nil)
		if err != nil {
			return cli.Usage("policy: %w", err)
		}
		if string(before) == string(after) {
			return cli.Usage("policy %d already has these settings; nothing was written", number)
		}
		if len(c.once) > 0 {
			a.Talk("note: --once does not cover SQL tables; to protect one, run ALTER TABLE name SET (append_only = on)")
		}
		if c.appendOnly {
			a.Talk("note: the rule for append-only tables cannot be removed")
		}
		if c.records {
			a.Talk("note: the rule for records cannot be removed")
		} else if c.moves {
			a.Talk("note: the rule for moves cannot be removed")
		} else if c.protection || c.pruning {
			a.Talk("note: the rule for protection cannot be removed")
		}
		if c.retention {
			a.Talk("note: the rule for retention cannot be removed")
		}
		if c.timestamps {
			a.Talk("note: the rule for time stamps cannot be removed")
		}
		if doc.Refuse && !now.Policy.Refuse {
			a.Talk(`note: a bucket's default retention cannot lock values under this policy, so a vault that has one refuses puts; see "graven manual s3"`)
		}
		if c.propose != "" {
			p, err := v.ProposePolicy(ctx, doc, number)
			if err != nil {
				return err
			}
			return proposed(ctx, a, p, c.propose)
		}
		r, err := v.SetPolicy(ctx, doc, number)
		if err != nil {
			return err
		}
		return a.Receipt(r, func() string { return "changed the policy of the vault" })
	})
}

// amend makes the changes in a fixed order: who goes, who is retired, who gets a key.
func amend(ctx context.Context, a *cli.App, doc *record.Policy, c policyChange) error {
	place := func(name string) (int, bool) {
		return slices.BinarySearchFunc(doc.Actors, name, func(x record.PolicyActor, name string) int { return strings.Compare(x.Actor, name) })
	}
	unknown := func(flag, name string) error {
		return cli.Usage("--%s %q: the policy does not list that actor; it lists: %s", flag, name, actorNames(doc.Actors))
	}
	for _, name := range c.forgotten {
		i, known := place(name)
		if !known {
			return unknown("forget", name)
		}
		doc.Actors = slices.Delete(doc.Actors, i, i+1)
	}
	for _, name := range c.retired {
		i, known := place(name)
		if !known {
			return unknown("retire", name)
		}
		doc.Actors[i].Keys = nil
	}
	enter := func(name string) *record.PolicyActor {
		i, known := place(name)
		if !known {
			doc.Actors = slices.Insert(doc.Actors, i, record.PolicyActor{Actor: name})
		}
		return &doc.Actors[i]
	}
	for _, pair := range c.keys {
		// Names, keys and files may hold = themselves: what counts is the first one
		// behind which stands a key or a file.
		at := 0
		for at = strings.Index(pair, "="); at >= 0 && !isKeyOrFile(pair[at+1:]); {
			next := strings.Index(pair[at+1:], "=")
			if next < 0 {
				break
			}
			at += 1 + next
		}
		if at < 0 {
			return cli.Usage("--key %q: expected NAME=VKEY or NAME=@FILE", pair)
		}
		key, err := a.ReadVKey(ctx, pair[at+1:], proof.TypeEd25519, proof.TypeMLDSA44)
		if err != nil {
			return err
		}
		if k, err := proof.ParseVKey(key); err != nil {
			return cli.Usage("--key %q: %w", pair[:at], err)
		} else if k.Type() != proof.TypeEd25519 && k.Type() != proof.TypeMLDSA44 {
			return cli.Usage("--key %q: the key has type %d; expected 1 (Ed25519) or 6 (ML-DSA-44)", pair[:at], k.Type())
		}
		who := enter(pair[:at])
		if i, there := slices.BinarySearch(who.Keys, key); !there {
			who.Keys = slices.Insert(who.Keys, i, key)
		}
	}
	for _, class := range c.classes {
		if i, there := slices.BinarySearch(doc.Classes, class); !there {
			doc.Classes = slices.Insert(doc.Classes, i, class)
		}
	}
	for _, prefix := range c.again {
		i, there := slices.BinarySearch(doc.Once, prefix)
		if !there {
			return cli.Usage("--not-once %q: not a write-once prefix; the policy has %q", prefix, doc.Once)
		}
		doc.Once = slices.Delete(doc.Once, i, i+1)
	}
	for _, prefix := range c.once {
		doc.AddOnce(prefix)
		if other := spelling.Usual(prefix); other != "" { // the policy compares bytes
			doc.AddOnce(other)
		}
	}
	if i, there := slices.BinarySearch(doc.Features, rules.FeatureAppendOnly); c.appendOnly && !there {
		doc.Features = slices.Insert(doc.Features, i, rules.FeatureAppendOnly)
	}
	if i, there := slices.BinarySearch(doc.Features, rules.FeatureAuthorship); c.authorship && !there {
		doc.Features = slices.Insert(doc.Features, i, rules.FeatureAuthorship)
	}
	for _, feature := range []string{retain.Feature, retain.LocksFeature, retain.ProtectionFeature, retain.WriteOffFeature, retain.PruneFeature} {
		asked := c.moves || c.pruning || c.protection && feature != retain.PruneFeature || c.retention && (feature == retain.Feature || feature == retain.LocksFeature)
		if i, there := slices.BinarySearch(doc.Features, feature); asked && !there {
			doc.Features = slices.Insert(doc.Features, i, feature)
		}
	}
	if i, there := slices.BinarySearch(doc.Features, retain.MoveFeature); c.moves && !there {
		doc.Features = slices.Insert(doc.Features, i, retain.MoveFeature)
	}
	if c.records {
		doc.Features = slices.Compact(slices.Sorted(slices.Values(slices.Concat(doc.Features, retain.FeaturesUpTo(retain.MetadataFeature)))))
	}
	if i, there := slices.BinarySearch(doc.Features, stampkeys.Feature); c.timestamps && !there {
		doc.Features = slices.Insert(doc.Features, i, stampkeys.Feature)
	}
	if c.others != "" {
		doc.Refuse = c.others == "refuse"
	}
	if c.reads != "" {
		doc.Reads = strings.TrimPrefix(c.reads, "off")
		doc.Purpose = doc.Purpose && doc.Reads != ""
	}
	if c.purpose != "" {
		doc.Purpose = c.purpose == "wanted"
	}
	return nil
}

// actorNames lists actors, for a message.
func actorNames(actors []record.PolicyActor) string {
	if len(actors) == 0 {
		return "none"
	}
	var names []string
	for i := range actors {
		names = append(names, cli.FormatActor(actors[i].Actor))
	}
	return strings.Join(names, ", ")
}

func isKeyOrFile(s string) bool {
	_, err := proof.ParseVKey(s)
	return err == nil || strings.HasPrefix(s, "@")
}
