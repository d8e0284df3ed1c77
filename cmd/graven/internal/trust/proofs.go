package trust

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/format/proof/timed"
	"graven/internal/format/record"
)

// proveOptions say what prove is to prove.
type proveOptions struct {
	record, list, count  string
	history, consistency string
	transition           string
	from, to             string
	op                   string
	at                   string
	limit                int
	cosigned, signed     bool
	reverse, compact     bool
	stamped, anchored    bool
	armor, custody       bool
	out                  string
}

func proveCommand(a *cli.App) *cobra.Command {
	var o proveOptions
	cmd := &cobra.Command{
		Use:   "prove KEY [--custody] | --record SEQ [--op N | --signed] | --list PREFIX | --count PREFIX | --history KEY | --consistency OLDSIZE | --transition SEQ  [--at AT] [--cosigned] [--stamped] [--anchored] [--armor] [--out FILE]",
		Short: "Create a proof of a key, record, complete list, count or history",
		Long: "Create a proof file that anyone can check with \"graven verify\" and the log's verifier key. Each\n" +
			"proof shows one of these things:\n\n" +
			"  KEY                    KEY has this value, or is absent\n" +
			"  KEY --custody          KEY has this value, which came through these vaults; see graven fetch\n" +
			"  --record SEQ           the log has this record at this position (a C2SP tlog-proof)\n" +
			"  --record SEQ --op N    the record's transaction has this operation, counting from 0; if the\n" +
			"                         operations are stored outside the record, the others are not revealed\n" +
			"  --record SEQ --signed  the record's transaction, with all its operations, is signed by its actor\n" +
			"  --list PREFIX          these are all the keys that begin with PREFIX and have a value\n" +
			"  --count PREFIX         this many keys begin with PREFIX and have a value\n" +
			"  --history KEY          these are all the versions of KEY\n" +
			"  --consistency OLDSIZE  the first OLDSIZE records are unchanged since a checkpoint of that size\n" +
			"  --transition SEQ       the group of records committed with SEQ turns the previous state into\n" +
			"                         the next one; for verifiers that cannot replay the log" +
			cli.Details +
			"--from and --to limit a list or a count to a range of keys. For a list, --limit N proves only the\n" +
			"first N keys, and --reverse starts from the last key. --compact omits runs of deleted keys from the\n" +
			"file, so the proof relies on the log's own counts for them.\n\n" +
			"A proof is about the newest state, or about an earlier one with --at. If AT is a seq, the proof is\n" +
			"about the state after that record. If AT is a time, a date (its end in UTC) or an age, it is about\n" +
			"that instant by the log's own clock. A list or a count is proven as of the last commit at or before\n" +
			"AT, and a note says if that omits records.\n\n" +
			"--stamped adds a time stamp, and --anchored an anchor in another log, so that the proof carries a\n" +
			"time that is not the log's own claim. See graven timestamp and graven anchor.\n\n" +
			"Mail and chat programs damage a plain proof by wrapping its lines. With --armor, the proof is\n" +
			"written as short lines of base64, which \"graven verify\" finds in a message even if they were\n" +
			"wrapped, indented or quoted.",
		Example: "  graven prove notes/today --out today.proof\n" +
			"  graven verify today.proof --vkey log.vkey --subject notes/today\n" +
			"  graven prove notes/today --armor\n" +
			"  graven prove notes/today --stamped --out today.proof\n" +
			"  graven prove --record 2 --out record.proof\n" +
			"  graven prove --record 2 --op 0 --out op.proof\n" +
			"  graven prove --record 2 --signed --out signed.proof\n" +
			"  graven prove --list notes/ --at 2026-11-21 --out list.proof\n" +
			"  graven prove --count notes/ --out count.proof\n" +
			"  graven prove --history notes/today --out history.proof\n" +
			"  graven prove --consistency 17 --out grown.proof\n" +
			"  graven prove --transition 17 --out group.proof",
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			f := cmd.Flags()
			wanted := len(argv)
			for _, name := range []string{"record", "list", "count", "history", "consistency", "transition"} {
				if f.Changed(name) {
					wanted++
				}
			}
			if wanted != 1 {
				return cli.Usage("expected exactly one of KEY, --record SEQ, --list PREFIX, --count PREFIX, --history KEY, --consistency OLDSIZE and --transition SEQ")
			}
			if err := cli.RefuseEmpty(cmd, "op"); err != nil {
				return err
			}
			if (o.limit != 0 || o.reverse) && !f.Changed("list") {
				return cli.Usage("--limit and --reverse require --list")
			}
			if (o.from != "" || o.to != "") && !f.Changed("list") && !f.Changed("count") {
				return cli.Usage("--from and --to require --list or --count")
			}
			if o.compact && !f.Changed("list") {
				return cli.Usage("--compact requires --list")
			}
			if (o.op != "" || o.signed) && !f.Changed("record") {
				return cli.Usage("--op and --signed require --record")
			}
			if o.op != "" && o.signed {
				return cli.Usage("--op and --signed cannot be used together")
			}
			if o.limit < 0 {
				return cli.Usage("--limit %d: expected at least 0", o.limit)
			}
			if o.at != "" && (f.Changed("record") || f.Changed("transition")) {
				return cli.Usage("--at applies only to KEY, --list, --count and --history; records and groups never change")
			}
			if o.at != "" && f.Changed("consistency") {
				return cli.Usage("--at applies only to KEY, --list, --count and --history; to compare two older checkpoints, create a consistency proof for the size of each")
			}
			return target.WithLedgerAt(cmd.Context(), a, o.at, func(v target.Ledger, w target.View) error { return prove(a, cmd, v, w, argv, o) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.out, "out", "", "write to this file instead of standard output")
	f.StringVar(&o.record, "record", "", "prove this record")
	f.StringVar(&o.op, "op", "", "with --record: prove this operation, counting from 0")
	f.BoolVar(&o.signed, "signed", false, "with --record: prove that the transaction is signed by its actor")
	f.StringVar(&o.list, "list", "", "prove the complete list of keys with this prefix")
	f.StringVar(&o.count, "count", "", "prove how many keys have this prefix")
	f.StringVar(&o.history, "history", "", "prove all versions of this key")
	f.StringVar(&o.consistency, "consistency", "", "prove that the first OLDSIZE records are unchanged")
	f.StringVar(&o.transition, "transition", "", "prove the state change made by the group that contains this record")
	f.IntVar(&o.limit, "limit", 0, "list at most this many keys (0 for all)")
	f.BoolVar(&o.reverse, "reverse", false, "list in descending order, from the last key")
	f.BoolVar(&o.compact, "compact", false, "omit runs of deleted keys from a list proof")
	f.BoolVar(&o.cosigned, "cosigned", false, "include the cosignatures of the vault's ML-DSA-44 key (3.3 KB more) and of its witnesses")
	f.BoolVar(&o.stamped, "stamped", false, "include the time stamp that dates the claim")
	f.BoolVar(&o.anchored, "anchored", false, "include the anchor that shows the claim to be in another log")
	f.BoolVar(&o.custody, "custody", false, "prove the chain of custody of a value that was fetched")
	armorFlag(cmd, &o.armor)
	cli.AtFlag(cmd, &o.at)
	cli.RangeFlags(cmd, &o.from, &o.to)
	return cmd
}

func armorFlag(cmd *cobra.Command, armor *bool) {
	cmd.Flags().BoolVar(armor, "armor", false, "write the proof as base64 between BEGIN and END lines, which survives mail")
}

func prove(a *cli.App, cmd *cobra.Command, v target.Ledger, w target.View, argv []string, o proveOptions) error {
	if o.custody {
		return proveCustody(cmd.Context(), a, v, w, argv, o)
	}
	subject, err := subject(a, cmd, w, argv, o)
	if err != nil {
		return err
	}
	file, err := makeProof(cmd.Context(), v, subject, o)
	if o.signed || o.op != "" {
		err = noTransaction(err, o.record)
	}
	if err != nil {
		return err
	}
	// It is verified, so that none is handed out of which that would fail.
	verifier, err := proof.NewVerifier(v.VKeys()[0])
	if err != nil {
		return err
	}
	dated, err := timed.Verify(verifier, file)
	if err != nil {
		return err
	}
	r, demands := dated.Result, timeFlags(file)
	size := r.Checkpoint().Size
	if atEnd := o.at != "" && w.Seq() == w.Size()-1; atEnd && cli.AllDigits(o.at) {
		a.Talk("Record %d is the newest: the proof is about the current state, at size %d.", w.Seq(), size)
	} else if atEnd {
		a.Talk("No record is later than %s: the proof is about the current state, at size %d, and not about that time.", cli.OneLine(o.at), size)
	}
	if f := cmd.Flags(); f.Changed("list") || f.Changed("count") {
		noteOmitted(a, r, w.Seq())
	}
	if cli.ShowsAbsence(r.Claim()) {
		a.Talk("note: the key has no value, so this proof shows that it is absent")
	}
	if encryptionOf(r.Claim()) != "" {
		a.Talk("note: the value is encrypted, so the proof is about its ciphertext; to check the plaintext, a verifier also needs the output of graven get --value-key")
	}
	disclosed, err := disclosureOf(file)
	if err != nil {
		return err
	}
	noteDisclosed(a, disclosed)
	if o.armor {
		file = saved.Armor(file)
	}
	if o.out != "" {
		if err := cli.WriteFile(cmd.Context(), o.out, cli.BytesTo(file)); err != nil {
			return err
		}
		a.Talk("%s: %d bytes, for size %d; verify it with: %s", cli.OneLine(o.out), len(file), size, verifyLine(r, o.out)+demands)
		a.Talk("%s", verifyAdvice(r.Claim()))
	}
	return printProof(a, file, r.Checkpoint(), disclosed, o.out)
}

// noteOmitted says so if a list or a count ends before the record that was asked for. Only a commit has a state root
// to prove it against, whereas "graven list --at" shows the state after any record.
func noteOmitted(a *cli.App, r *proof.Result, asked uint64) {
	commit, ok := r.Commit()
	if !ok || commit.Seq >= asked {
		return
	}
	omitted := fmt.Sprintf("record %d", asked)
	if asked > commit.Seq+1 {
		omitted = fmt.Sprintf("records %d to %d", commit.Seq+1, asked)
	}
	a.Talk("note: lists and counts are proven only at commits, so this proof is as of record %d and omits what %s wrote. "+
		"To include that, give --at the seq of the next commit; find it with: %s", commit.Seq, omitted, notice.Run("graven log --kind commit --from %d -n 1", asked))
}

func makeProof(ctx context.Context, v target.Ledger, subject string, o proveOptions) (_ []byte, err error) {
	if o.stamped || o.anchored {
		return v.ProveTimed(ctx, subject, client.TimedOptions{Stamped: o.stamped, Anchored: o.anchored, Cosigned: o.cosigned})
	}
	newest := v.View()
	if o.cosigned {
		if newest, err = newest.Cosigned(); err != nil {
			return nil, err
		}
	}
	return newest.Prove(subject)
}

// printProof prints a proof, unless it was written to the file out.
func printProof(a *cli.App, file []byte, c proof.Checkpoint, disclosed *proof.Disclosure, out string) (err error) {
	if a.JSON() {
		item := map[string]any{"size": c.Size, "root": c.Root.String(), "bytes": len(file)}
		if disclosed != nil {
			item["disclosed"] = disclosedItem(disclosed)
		}
		if out == "" {
			item["proof"] = string(file)
		}
		return a.Print(item, nil)
	}
	if out == "" {
		_, err = a.Out.Write(file)
	}
	return err
}

// verifyLine is the command that verifies a proof.
func verifyLine(r *proof.Result, name string) string {
	line := fmt.Sprintf("graven verify %s --vkey @FILE --subject %s", cli.Quote(cli.OneLine(name)), cli.Quote(subjectText(r.Subject())))
	switch r.Claim().(type) {
	case proof.Signed:
		line += " --signer @ACTORFILE"
	case proof.Consistent:
		line += " --old CHECKPOINT"
	}
	return line
}

// verifyAdvice says where the key in [verifyLine] comes from, and how to check the document too.
func verifyAdvice(claim proof.Claim) notice.Notice {
	key := notice.Of("FILE holds the verifier key. Print that with: ", notice.Run("graven key"))
	switch enc, ok := singleValue(claim); {
	case !ok:
		return key
	case enc != "":
		return notice.Of(key, "\nTo check the document too, add --value DOCUMENT --value-key VALUEKEY.")
	}
	return notice.Of(key, "\nTo check the document too, add --value DOCUMENT.")
}

// subject is what the flags ask for a proof of. w is the vault at the moment that they name.
func subject(a *cli.App, cmd *cobra.Command, w target.View, argv []string, o proveOptions) (string, error) {
	f := cmd.Flags()
	at := record.Moment{At: w.Seq()}
	switch {
	case w.Seq() == w.Size()-1:
		at = record.Moment{} // now
	case w.Seq() == 0:
		return "", fmt.Errorf("position %s: %w: no key exists before record 1", o.at, base.ErrNotFound)
	case !cli.AllDigits(o.at):
		t, err := cli.ParseTime(o.at, a.Now)
		if err != nil {
			return "", err
		}
		at = record.Moment{Time: t.UTC().Round(0)}
	}
	switch {
	case f.Changed("record"):
		n, err := cli.ParseSeq(o.record)
		if err == nil {
			err = target.Reached(w, n)
		}
		switch {
		case err != nil:
			return "", err
		case o.signed:
			return fmt.Sprint("signed:", n), nil
		case o.op == "":
			return fmt.Sprint("record:", n), nil
		}
		number, err := strconv.ParseUint(o.op, 10, 64)
		if err != nil {
			return "", cli.Usage("op %q: expected a non-negative integer", o.op)
		}
		return fmt.Sprintf(`op:{"seq":%d,"op":%d}`, n, number), nil
	case f.Changed("transition"):
		n, err := cli.ParseSeq(o.transition)
		if err == nil {
			err = target.Reached(w, n)
		}
		if err == nil {
			n, err = groupOf(w, n)
		}
		return fmt.Sprint("transition:", n), err
	case f.Changed("list"), f.Changed("count"):
		word, prefix := "list:", o.list
		if f.Changed("count") {
			word, prefix = "count:", o.count
		}
		q, err := cli.RangeQuery(prefix, o.from, o.to)
		return word + record.RangeSubject{
			Space: record.SpaceUser, Prefix: q.Prefix, From: q.From, To: q.To, Limit: uint64(o.limit), Reverse: o.reverse, Compact: o.compact, At: at.At, Time: at.Time,
		}.Format(), err
	case f.Changed("history"):
		key, err := cli.ParseKey(o.history)
		return "history:" + record.FormatSubjectAt(record.SpaceUser, key, at), err
	case f.Changed("consistency"):
		size, err := cli.ParseSeq(o.consistency)
		if err != nil {
			return "", cli.Usage("size %q: expected a number of records", o.consistency)
		}
		return fmt.Sprint("size:", size), nil
	}
	key, err := cli.ParseKey(argv[0])
	return "past:" + record.FormatSubjectAt(record.SpaceUser, key, at), err
}

// groupOf is how many records stand before the group that a record is in.
func groupOf(w target.View, seq uint64) (uint64, error) {
	for ; seq > 0; seq-- {
		line, err := w.Record(seq - 1)
		if err != nil {
			return 0, err
		}
		if f, err := record.ParseFrame(line); err != nil || f.Kind == record.KindCommit && f.V == record.Version {
			return seq, err
		}
	}
	return 0, nil
}

// noTransaction says what to do about a record without what was to be proven of it.
func noTransaction(err error, seq string) error {
	if errors.Is(err, base.ErrNotFound) {
		return cli.WithHint(err, notice.Sprintf("Inspect the record with: %s; find transactions with: %s. To prove the record itself, omit --op and --signed.", notice.Run("graven show %s", cli.Quote(seq)), notice.Run("graven log")))
	}
	return err
}
