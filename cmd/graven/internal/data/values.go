package data

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// commit commits a transaction and prints its receipt. An interrupt does not
// reach into a transaction that is under way. did is as for [cli.App.Receipt].
func commit(ctx context.Context, a *cli.App, v target.Ledger, tx target.Transaction, did func(*vault.Receipt) string) error {
	r, err := v.Commit(context.WithoutCancel(ctx), tx)
	if err != nil {
		return err
	}
	return a.Receipt(r, func() string { return did(r) })
}

// idFlag is the idempotency id of the verbs that write one transaction.
func idFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().Var((*idValue)(id), "id", "idempotency id: repeating the command returns the first receipt; a different command with this id is a conflict")
}

// idValue is an idempotency id. An empty one is a variable that was not set, and
// would be no id at all: whoever gives one relies on it.
type idValue string

func (v *idValue) String() string { return string(*v) }
func (v *idValue) Type() string   { return "string" }

func (v *idValue) Set(s string) error {
	if s == "" {
		return errors.New("at least one byte")
	}
	*v = idValue(s)
	return nil
}

// filingFlags are the retention class and the data subject of the values that a verb writes, and its reason.
func filingFlags(cmd *cobra.Command, f *target.Filing) {
	cmd.Flags().StringVar(&f.Class, "class", "", "retention class of what is written; see graven retention")
	cmd.Flags().StringVar(&f.DataSubject, "data-subject", "", "whom the data is about, so that graven shred can erase it; the class must be encrypted")
	cli.WriteReasonFlag(cmd, &f.Reason)
}

// stage reads a value from FILE or standard input and commits it.
func stage(ctx context.Context, a *cli.App, argv []string, i int, id string, key []byte, f target.Filing, add func(target.Transaction, target.Content)) error {
	in := &valueInput{argv: argv, at: i}
	defer in.close()
	if in.isFile() { // standard input may have to answer a question first
		if err := in.open(ctx, a); err != nil {
			return err
		}
		if err := in.refuseTwoFiles(); err != nil {
			return err
		}
	}
	return target.WithKeyValues(ctx, a, false, func(v target.Ledger) error {
		if err := askFiling(v, id, key, f); err != nil {
			return err
		}
		if err := in.open(ctx, a); err != nil {
			return err
		}
		twin := twinWarning(a, v, key)
		c, err := v.StageKey(ctx, in.source(a), f, key)
		if err != nil {
			return err
		}
		if err := in.refuseUnread(); err != nil {
			c.Discard()
			return err
		}
		tx, err := v.Begin(id, f)
		if err != nil {
			c.Discard()
			return err
		}
		add(tx, c)
		did := func(r *vault.Receipt) string {
			if key == nil {
				return "stored a value without a key"
			}
			return storedWords(a, key, target.VersionWritten(v, tx, r, key))
		}
		if err := commit(ctx, a, v, tx, did); err != nil {
			c.Discard() // does nothing if a transaction took it
			return err
		}
		if twin.Text != "" {
			a.WarnOf(twin)
		}
		return nil
	})
}

// condFlags are the conditions on a verb's own key.
type condFlags struct {
	absent bool
	seq    string
}

func (c *condFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.absent, "if-absent", false, "write only if the key has no value; otherwise exit with 6")
	cmd.Flags().StringVar(&c.seq, "if-seq", "", "write only if record N wrote the key's newest version (0 if it was never written); otherwise exit with 6")
}

// cond is the condition that the flags ask for, nil if none.
func (c *condFlags) cond() (*record.Cond, error) {
	switch {
	case c.absent && c.seq != "":
		return nil, cli.Usage("--if-absent and --if-seq cannot be used together")
	case c.absent:
		return &record.Cond{Kind: record.Absent}, nil
	case c.seq != "":
		n, err := cli.ParseSeq(c.seq)
		if err != nil {
			return nil, err
		}
		return &record.Cond{Kind: record.AtSeq, Seq: n}, nil
	}
	return nil, nil
}

func putCommand(a *cli.App) *cobra.Command {
	var media, id string
	var only condFlags
	var filing target.Filing
	cmd := &cobra.Command{
		Use:   "put KEY [FILE|-] [--if-absent | --if-seq N] [--id ID] [--class CLASS] [--data-subject SUBJECT] [--reason TEXT]",
		Short: "Store a file or standard input under a key",
		Long: "Set KEY to the contents of FILE, or of standard input. A key is a name that you choose, such as a\n" +
			"path. If it exists, the value becomes its next version, and the earlier ones are kept.\n\n" +
			"To be able to erase a person's data later, store it with --data-subject in an encrypted --class. See\n" +
			"\"graven help shred\"." +
			cli.Details +
			"The value can have any length. It is durable and signed once the receipt is printed. A terminal gets\n" +
			"the receipt in words, and a pipe or a file gets this line:\n\n" +
			"  seq=N size=N root=BASE64\n\n" +
			"seq is the number of the record that was written, size is the number of records in the log, and root\n" +
			"is the Merkle root hash over those records.",
		Example: "  graven put reports/2026.pdf report.pdf\n  graven put notes/today notes.txt --reason 'after the meeting'\n  date | graven put now\n" +
			"  graven put t/1 trade.json --class trades --data-subject c-4711",
		Args: cli.Args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			cond, err := only.cond()
			if err != nil {
				return err
			}
			return stage(cmd.Context(), a, argv, 1, id, key, filing, func(tx target.Transaction, c target.Content) {
				tx.Put(key, c, vault.PutOptions{Type: media, If: cond})
			})
		},
	}
	only.add(cmd)
	cmd.Flags().StringVar(&media, "type", "", "media type of the value, up to 255 bytes")
	idFlag(cmd, &id)
	filingFlags(cmd, &filing)
	return cmd
}

func appendCommand(a *cli.App) *cobra.Command {
	var filing target.Filing
	var media, id string
	cmd := &cobra.Command{
		Use:   "append [FILE|-] [--class CLASS] [--data-subject SUBJECT] [--reason TEXT]",
		Short: "Store a value without a key",
		Long: "Store the contents of FILE, or of standard input, without a key. To read the value back, pass the\n" +
			"record number from the receipt to \"graven get --record\".",
		Example: "  echo \"door opened\" | graven append --type text/plain",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			return stage(cmd.Context(), a, argv, 0, id, nil, filing, func(tx target.Transaction, c target.Content) { tx.Append(c, media) })
		},
	}
	cmd.Flags().StringVar(&media, "type", "", "media type of the value, up to 255 bytes")
	idFlag(cmd, &id)
	filingFlags(cmd, &filing)
	return cmd
}

func deleteCommand(a *cli.App) *cobra.Command {
	var ifExists bool
	var id, reason string
	var only condFlags
	cmd := &cobra.Command{
		Use:   "delete KEY [--if-exists] [--if-seq N] [--id ID] [--reason TEXT]",
		Short: "Delete a key; its history is kept",
		Long: "Delete a key. Its earlier values are not erased: \"graven history\" lists them, and \"graven get --at\"\n" +
			"reads them.",
		Example: "  graven delete notes/today",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			cond, err := only.cond()
			if err != nil {
				return err
			}
			return target.WithKeyValues(cmd.Context(), a, false, func(v target.Ledger) error {
				if ifExists && id == "" && cond == nil {
					if _, err := currentVersion(a, v.View(), key); errors.Is(err, base.ErrNotFound) {
						a.Talk("%s is absent: nothing to delete", a.Key(key))
						return nil
					}
				}
				tx, err := v.Begin(id, target.Filing{Reason: reason})
				if err != nil {
					return err
				}
				tx.Delete(key, vault.DeleteOptions{AllowAbsent: ifExists, If: cond})
				return adviseOnRevived(a, v, key, commit(cmd.Context(), a, v, tx, func(*vault.Receipt) string {
					return "marked " + keyWords(a, key) + " as deleted; its history is kept"
				}))
			})
		},
	}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do nothing if the key is absent")
	cmd.Flags().StringVar(&only.seq, "if-seq", "", "delete only if record N wrote the key's newest version; otherwise exit with 6")
	idFlag(cmd, &id)
	cli.WriteReasonFlag(cmd, &reason)
	return cmd
}
