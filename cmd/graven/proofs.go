package main

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"graven"
	"graven/proof"
	"graven/record"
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
	out                  string
}

func (a *app) proveCommand() *cobra.Command {
	var o proveOptions
	cmd := &cobra.Command{
		Use:   "prove KEY | --record SEQ [--op N | --signed] | --list PREFIX | --count PREFIX | --history KEY | --consistency OLDSIZE | --transition SEQ  [--at AT] [--cosigned] [--out FILE]",
		Short: "Make a proof: of a key, a record, a complete list, a count, a history",
		Long: "Make a file that proves one thing to anybody who has the log's verifier key:\n\n" +
			"  KEY                    that KEY has this value, or is absent\n" +
			"  --record SEQ           that the log holds this record at this place (a C2SP tlog-proof)\n" +
			"  --record SEQ --op N    that the transaction in it has this op, counted from 0; the others of a wide one are not shown\n" +
			"  --record SEQ --signed  that the transaction in it, with all of its ops, bears its actor's signature\n" +
			"  --list PREFIX          that these are all keys which begin with PREFIX and have a value; --from and --to are bounds;\n" +
			"                         with --limit N the first N of them, with --reverse from the last one down; --compact leaves\n" +
			"                         runs of deleted keys out of the file, by the log's own counts\n" +
			"  --count PREFIX         how many keys these are\n" +
			"  --history KEY          that these are all versions of KEY\n" +
			"  --consistency OLDSIZE  that the first OLDSIZE records are those that a checkpoint of that size was over\n" +
			"  --transition SEQ       that the group of records in which this one became durable leads from the state before it to\n" +
			"                         the next, for who cannot replay the log\n\n" +
			"It is so in the newest state, or with --at as it was then: a list or a count as of the last commit at or before AT.\n" +
			"Where AT is a seq the proof is about that record; where it is a time, a date (its end in UTC) or an age, about that\n" +
			"instant by the log's own clock.",
		Example: "  graven prove notes/today --out today.proof\n" +
			"  graven prove --record 2 --out record.proof\n" +
			"  graven prove --record 2 --op 0 --out op.proof\n" +
			"  graven prove --record 2 --signed --out signed.proof\n" +
			"  graven prove --list notes/ --at 2026-11-21 --out list.proof\n" +
			"  graven prove --count notes/ --out count.proof\n" +
			"  graven prove --history notes/today --out history.proof\n" +
			"  graven prove --consistency 17 --out grown.proof\n" +
			"  graven prove --transition 17 --out group.proof",
		Args: args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			f := cmd.Flags()
			wanted := len(argv)
			for _, name := range []string{"record", "list", "count", "history", "consistency", "transition"} {
				if f.Changed(name) {
					wanted++
				}
			}
			if wanted != 1 {
				return usage("wanted one of KEY, --record SEQ, --list PREFIX, --count PREFIX, --history KEY, --consistency OLDSIZE and --transition SEQ")
			}
			if (o.limit != 0 || o.reverse) && !f.Changed("list") {
				return usage("--limit and --reverse go with --list")
			}
			if (o.from != "" || o.to != "") && !f.Changed("list") && !f.Changed("count") {
				return usage("--from and --to go with --list and --count")
			}
			if o.compact && !f.Changed("list") {
				return usage("--compact goes with --list")
			}
			if (o.op != "" || o.signed) && !f.Changed("record") {
				return usage("--op and --signed go with --record")
			}
			if o.op != "" && o.signed {
				return usage("--op and --signed: wanted one of them")
			}
			if o.limit < 0 {
				return usage("--limit %d: wanted at least 0", o.limit)
			}
			if o.at != "" && (f.Changed("record") || f.Changed("transition")) {
				return usage("--at goes with KEY, --list, --count and --history; a record and a group are what they are at any time")
			}
			if o.at != "" && f.Changed("consistency") {
				return usage("--at goes with KEY, --list, --count and --history; to hold two older checkpoints against each other, prove the size of each against now")
			}
			return a.withLedgerAt(cmd.Context(), o.at, func(v ledger, w view) error { return a.prove(cmd, v, w, argv, o) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.out, "out", "", "write to this file instead of standard output")
	f.StringVar(&o.record, "record", "", "prove this record")
	f.StringVar(&o.op, "op", "", "prove this op of the record, counted from 0")
	f.BoolVar(&o.signed, "signed", false, "prove that the record's transaction bears its actor's signature")
	f.StringVar(&o.list, "list", "", "prove all keys that begin with this")
	f.StringVar(&o.count, "count", "", "prove how many keys begin with this")
	f.StringVar(&o.history, "history", "", "prove all versions of this key")
	f.StringVar(&o.consistency, "consistency", "", "prove that so many records are still what they were")
	f.StringVar(&o.transition, "transition", "", "prove the group that this record is in")
	f.IntVar(&o.limit, "limit", 0, "list at most so many (0: all)")
	f.BoolVar(&o.reverse, "reverse", false, "list from the last key down")
	f.BoolVar(&o.compact, "compact", false, "leave runs of deleted keys out of the list's file")
	f.BoolVar(&o.cosigned, "cosigned", false, "with the ML-DSA-44 cosignature of the vault's second key (3.3 KB more), and those of its witnesses")
	atFlag(cmd, &o.at)
	rangeFlags(cmd, &o.from, &o.to)
	return cmd
}

func (a *app) prove(cmd *cobra.Command, v ledger, w view, argv []string, o proveOptions) error {
	subject, err := a.subject(cmd, w, argv, o)
	if err != nil {
		return err
	}
	newest := v.View()
	if o.cosigned {
		if newest, err = newest.Cosigned(); err != nil {
			return err
		}
	}
	file, err := newest.Prove(subject)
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
	r, err := verifier.Verify(file)
	if err != nil {
		return err
	}
	size := r.Checkpoint().Size
	if atEnd := o.at != "" && w.Seq() == w.Size()-1; atEnd && allDigits(o.at) {
		a.talk("Record %d is the newest: the proof is about now, size %d.", w.Seq(), size)
	} else if atEnd {
		a.talk("No record is of a time after %s: the proof is about now, size %d, and not about that time.", oneLine(o.at), size)
	}
	if o.out != "" {
		if err := writeFile(cmd.Context(), o.out, bytesTo(file)); err != nil {
			return err
		}
		a.talk("%s: %d bytes, for size %d; verify it with: %s", oneLine(o.out), len(file), size, verifyLine(r, o.out))
	}
	if a.json() {
		item := map[string]any{"size": size, "root": r.Checkpoint().Root.String(), "bytes": len(file)}
		if o.out == "" {
			item["proof"] = string(file)
		}
		return a.print(item, nil)
	}
	if o.out == "" {
		_, err = a.out.Write(file)
	}
	return err
}

// verifyLine is the command that verifies a proof.
func verifyLine(r *proof.Result, name string) string {
	line := fmt.Sprintf("graven verify %s --vkey VKEY --subject %s", quote(oneLine(name)), quote(subjectText(r.Subject())))
	switch r.Claim().(type) {
	case proof.Signed:
		line += " --signer ACTORKEY"
	case proof.Consistent:
		line += " --old CHECKPOINT"
	}
	return line
}

// subject is what the flags ask for a proof of. w is the vault at the moment that they name.
func (a *app) subject(cmd *cobra.Command, w view, argv []string, o proveOptions) (string, error) {
	f := cmd.Flags()
	at := record.Moment{At: w.Seq()}
	switch {
	case w.Seq() == w.Size()-1:
		at = record.Moment{} // now
	case w.Seq() == 0:
		return "", fmt.Errorf("position %s: %w: before record 1 there is no key", o.at, graven.ErrNotFound)
	case !allDigits(o.at):
		t, err := parseTime(o.at, a.now)
		if err != nil {
			return "", err
		}
		at = record.Moment{Time: t.UTC().Round(0)}
	}
	switch {
	case f.Changed("record"):
		n, err := parseSeq(o.record)
		if err == nil {
			err = reached(w, n)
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
			return "", usage("op %q: wanted a number from 0", o.op)
		}
		return fmt.Sprintf(`op:{"seq":%d,"op":%d}`, n, number), nil
	case f.Changed("transition"):
		n, err := parseSeq(o.transition)
		if err == nil {
			err = reached(w, n)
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
		q, err := rangeQuery(prefix, o.from, o.to)
		return word + record.RangeSubject{
			Space: record.SpaceUser, Prefix: q.Prefix, From: q.From, To: q.To, Limit: uint64(o.limit), Reverse: o.reverse, Compact: o.compact, At: at.At, Time: at.Time,
		}.Format(), err
	case f.Changed("history"):
		key, err := parseKey(o.history)
		return "history:" + record.FormatSubjectAt(record.SpaceUser, key, at), err
	case f.Changed("consistency"):
		size, err := parseSeq(o.consistency)
		if err != nil {
			return "", usage("size %q: wanted a number of records", o.consistency)
		}
		return fmt.Sprint("size:", size), nil
	}
	key, err := parseKey(argv[0])
	return "past:" + record.FormatSubjectAt(record.SpaceUser, key, at), err
}

// groupOf is how many records stand before the group that a record is in.
func groupOf(w view, seq uint64) (uint64, error) {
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
	if errors.Is(err, graven.ErrNotFound) {
		return &advisedError{err, fmt.Sprintf("See what it is with: graven show %s; the transactions with: graven log. Without --op and --signed the record itself is proven.", seq)}
	}
	return err
}
