package trust

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/proof/timed"
	"graven/internal/sql/proven"
)

type verifyOptions struct {
	vkey, subject, value string
	old, valueKey        string
	cosigner, policy     string
	signer               string
	handover             string
	tsaRoots, holders    []string
	sealedLines          int // of a shared batch in value, once that is checked
	anchor               anchorDemand
	gate                 gateDemand
	minSize              uint64
	allowUnsigned        bool
}

func verifyCommand(a *cli.App) *cobra.Command {
	var o verifyOptions
	cmd := &cobra.Command{
		Use: "verify FILE (--vkey VKEY|@FILE [--cosigner VKEY|@FILE] | --policy FILE) [--subject SUBJECT] [--value FILE [--value-key KEY|@FILE]] " +
			"[--present | --absent] [--max-age DURATION] [--signer VKEY|@FILE] [--old FILE] [--handover FILE] [--min-size N] [--holder VKEY|@FILE] " +
			"[--tsa-root FILE] [--anchor-key VKEY|@FILE [--anchor-clock] | --anchor-policy FILE]",
		Short: "Verify a proof, without a store or a network",
		Long: "Verify the proof in FILE (- for standard input), or the audit package in a folder or a .zip file,\n" +
			"with the log's verifier key. Get that key from a source that you trust: the result depends on it.\n\n" +
			"No store or network is needed. The output starts with \"verified\" and states what was proven and what\n" +
			"was not. If the proof is invalid, the exit code is 1; if it has a newer format, 7. Without --subject,\n" +
			"a valid proof of anything in the log passes, so check the subject that is printed." +
			cli.Details +
			"SUBJECT is one of:\n\n" +
			"  KEY                    the value of a key, or that the key is absent\n" +
			"  record:SEQ             a record of the log\n" +
			"  list:PREFIX            all keys that begin with PREFIX\n" +
			"  count:PREFIX           the number of keys that begin with PREFIX\n" +
			"  list:{…} count:{…}     the same with bounds, a limit or a position, as the JSON that prove and\n" +
			"                         verify print; field order and white space do not matter\n" +
			"  history:KEY            all versions of a key\n" +
			"  past:SEQ:KEY           a key as it was after record SEQ\n" +
			"  past:TIME:KEY          a key at a time in UTC (2026-11-21T12:00:00Z), or at the end of a\n" +
			"                         date (2026-11-21)\n" +
			"  op:{\"seq\":SEQ,\"op\":N}  operation N of the transaction in record SEQ\n" +
			"  signed:SEQ             the transaction in record SEQ, with its actor's signature; give the\n" +
			"                         actor's verifier key with --signer\n" +
			"  size:N                 that the first N records are unchanged since the older checkpoint in\n" +
			"                         --old; that checkpoint must be signed by the log, but needs no\n" +
			"                         cosignatures, even with --cosigner or --policy\n" +
			"  transition:N           that the group after the first N records turns the previous state into\n" +
			"                         the next one\n" +
			"  handover:N             the log's verifier key according to authority document N (each change of\n" +
			"                         keys adds one), proven from an older key; see \"graven key handover\"\n\n" +
			gateHelp +
			"FILE may have been saved on Windows, or be a mail message with a proof from \"graven prove --armor\".\n\n" +
			"For a chain of custody from \"graven prove --custody\", --vkey and --subject are those of the first\n" +
			"vault. A later link is proven only if you give its vault's key with --holder.\n\n" +
			"If the log's key has changed, give the proof from \"graven key handover\" with --handover. The old key\n" +
			"in --vkey is then accepted only for the checkpoint in --old.\n\n" +
			"If the log has taken a new origin after a loss, verify its handover with the old key to see the loss\n" +
			"and the new key. Add --old with a checkpoint, receipt or proof to learn whether its records\n" +
			"survived.\n\n" +
			"A proof of an encrypted value is about its ciphertext. To check the plaintext with --value, also\n" +
			"give --value-key, which \"graven get --value-key\" prints.\n\n" +
			"--tsa-root prints the time that it proves, and needs a proof from \"graven prove --stamped\".\n" +
			"--anchor-key needs one from \"graven prove --anchored\". An anchor proves a time only with\n" +
			"--anchor-policy, through the witnesses of the other log, or with --anchor-clock.\n\n" +
			"--policy replaces --vkey with a C2SP tlog-policy file, which lists logs and witnesses, and says\n" +
			"which witnesses must have cosigned the proof's checkpoint:\n\n" +
			"  log VKEY\n" +
			"  witness one VKEY\n" +
			"  witness two VKEY\n" +
			"  quorum one             (witness \"one\" must have cosigned)\n\n" +
			"To require both witnesses, end the file with the lines \"group both all one two\" and \"quorum both\"\n" +
			"instead.\n\n" + evidenceHelp,
		Example: "  graven verify today.proof --vkey @ledger.vkey --subject notes/today --value notes.txt\n" +
			"  graven verify image.proof --policy ledger.policy --subject images/app --present --max-age 1h\n" +
			"  graven verify list.proof --policy ledger.policy --subject list:notes/ --min-size 17\n" +
			"  graven verify signed.proof --vkey @ledger.vkey --subject signed:4 --signer @alice.vkey\n" +
			"  graven verify today.proof --vkey @ledger.vkey --subject notes/today --tsa-root ca.pem\n" +
			"  graven verify grown.proof --vkey @ledger.vkey --subject size:17 --old my.checkpoint",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			// A variable that was never set is not to switch a check off.
			if err := cli.RefuseEmpty(cmd, "vkey", "cosigner", "policy", "subject", "value", "signer", "old", "handover", "max-age"); err != nil {
				return err
			}
			if err := o.gate.parse(o.subject); err != nil {
				return err
			}
			if o.valueKey != "" && o.value == "" {
				return cli.Usage("--value-key requires --value FILE")
			}
			if inputs := []string{argv[0], o.value, o.old, o.handover}; len(slices.DeleteFunc(inputs, func(s string) bool { return s != "-" })) > 1 {
				return cli.Usage("only one of FILE, --value, --old and --handover can be - (standard input)")
			}
			if isEvidence(argv[0], o, a.Conf.LogKey != "") {
				return verifyEvidence(cmd, a, argv[0], o)
			}
			if o.vkey == "" && o.policy == "" {
				o.vkey = a.Conf.LogKey
			}
			return verifyFileOrPackage(cmd, a, argv[0], o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.vkey, "vkey", "", "verifier key of the log, or @FILE to read it from a file (or set GRAVEN_LOG_KEY)")
	f.StringVar(&o.subject, "subject", "", "what the proof must be about: a key, record:SEQ, list:PREFIX and so on (see below)")
	f.StringVar(&o.value, "value", "", "check that this file is exactly the proven value (- for standard input)")
	f.StringVar(&o.valueKey, "value-key", "", "key, or @FILE, of the encrypted value whose plaintext is in --value")
	f.StringVar(&o.cosigner, "cosigner", "", "verifier key, or @FILE, of a cosigner that must also have signed the checkpoint")
	f.StringVar(&o.signer, "signer", "", "verifier key, or @FILE, of the actor who must have signed the transaction (signed:SEQ)")
	f.StringVar(&o.policy, "policy", "", "witness policy file: the trusted logs, and the witnesses that must have cosigned")
	f.StringVar(&o.old, "old", "", "file with an older checkpoint to compare with a consistency proof (size:N)")
	f.StringVar(&o.handover, "handover", "", "file with a handover proof that leads to the log's current key")
	f.StringArrayVar(&o.tsaRoots, "tsa-root", nil, "require a time stamp of an authority under a certificate in this file (PEM or DER); repeatable")
	f.StringArrayVar(&o.holders, "holder", nil, "verifier key, or @FILE, of a vault that must be a later link in a chain of custody; repeatable")
	o.anchor.flags(cmd)
	o.gate.flags(cmd)
	f.Uint64Var(&o.minSize, "min-size", 0, "reject a proof whose checkpoint covers fewer records than this")
	f.BoolVar(&o.allowUnsigned, "allow-unsigned", false, "accept an audit package whose report is not signed")
	return cmd
}

func verify(ctx context.Context, a *cli.App, name string, o verifyOptions) error {
	t, err := trusted(ctx, a, o)
	if err != nil {
		return err
	}
	if o.handover != "" {
		if t.verifier, err = follow(ctx, a, t.verifier, o.handover); err != nil {
			return err
		}
	}
	subject, err := wantedSubject(o.subject)
	if err != nil {
		return err
	}
	demand, err := readTimeDemand(ctx, a, o)
	if err != nil {
		return err
	}
	var exact []byte // the proof, with the changes of its transport undone
	dated, err := cli.ReadProof(ctx, a, name, func(file []byte) (*timed.Result, error) {
		exact = file
		if custody.Is(file) {
			_, err := custody.Parse(file)
			return nil, err
		}
		v := t.verifier.AtLeast(o.minSize)
		if bytes.HasPrefix(file, []byte("graven-proof 1\nclaim handover\n")) && o.minSize == 0 {
			return orStatement(timed.Verify(v, file))
		}
		if !bytes.HasPrefix(file, []byte("graven-rows ")) {
			return timed.Verify(v, file)
		}
		_, err := proven.Verify(v, file)
		return nil, err
	})
	if err != nil && o.old != "" && showsForeignFork(ctx, a, exact, t.verifier, o.old) {
		return twoHistories(fmt.Errorf("%s: %w: the log has shown two histories", o.old, proof.ErrProof))
	}
	if err != nil {
		return err
	}
	if custody.Is(exact) {
		return verifyCustody(ctx, a, name, exact, t.verifier, o.holders, o)
	}
	if len(o.holders) > 0 {
		return cli.Usage("--holder requires a chain of custody, but %s is another kind of proof; create one with %w", name, notice.Run("graven prove --custody"))
	}
	if dated == nil && demand.any() {
		return cli.WithHint(
			fmt.Errorf("%s: %w: a proof of SQL rows has no time stamp or anchor", name, proof.ErrProof),
			"To date the rows, also get the proof from graven prove --consistency SIZE with --stamped or --anchored, where SIZE is that of this proof.",
		)
	}
	if dated == nil {
		return verifyRows(a, name, exact, t, o)
	}
	r := dated.Result
	if subject != "" {
		err = checkSubject(r, subject)
	}
	if err == nil {
		if err = r.CheckCosigners(t.cosigner...); err != nil {
			err = fmt.Errorf("%w; create the proof with %w", err, notice.Run("graven prove --cosigned"))
		}
	}
	if err == nil && t.signer != "" {
		err = cli.SignerAdvice(r.CheckActor(t.signer))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var survival []string
	if h, _ := r.Claim().(proof.Handover); o.old != "" && len(h.Predecessors) > 0 {
		text, err := checkSurvival(ctx, a, h, exact, o.old)
		if err != nil {
			return err
		}
		survival, o.old, o.subject = []string{text}, "", r.Subject()
	}
	if o.old != "" {
		if err := checkOld(ctx, a, r, t.verifier, o.old); err != nil {
			return err
		}
	}
	if o.value != "" {
		if err := checkValue(ctx, a, r, &o); err != nil {
			return err
		}
	}
	times, err := demand.check(dated, a.Now)
	if err == nil {
		err = o.gate.check(r, t, a.Now, &times)
	}
	if err != nil {
		return cli.InFile(name, err)
	}
	return verdict(a, r, times, t, o, survival...)
}

// checkOld compares an older checkpoint with a proof of consistency.
func checkOld(ctx context.Context, a *cli.App, r *proof.Result, v *proof.Verifier, name string) error {
	old, err := cli.ReadCheckpoint(ctx, a, name, v.OpenKept)
	if errors.Is(err, proof.ErrFormat) && name != "-" { // it may be a receipt or a proof
		if held, other := cli.ReadHeldCheckpoint(ctx, a, name); other == nil && held.Origin != r.Checkpoint().Origin {
			if kept, other := v.OpenKept(held.Note); other == nil {
				old, err = kept, nil
			}
		}
	}
	if err != nil {
		return err
	}
	if err = cli.InFile(name, r.CheckOld(old)); errors.Is(err, proof.ErrProof) {
		return twoHistories(err)
	}
	return err
}

// showsForeignFork reports whether a consistency proof and the older checkpoint in a file contradict
// each other. It is for logs of other programs, whose origins and extension lines a Verifier refuses.
func showsForeignFork(ctx context.Context, a *cli.App, file []byte, v *proof.Verifier, name string) bool {
	_, err := cli.ReadCheckpoint(ctx, a, name, func(old []byte) (struct{}, error) {
		for _, text := range v.LogKeys() {
			if key, err := proof.ParseVKey(text); err == nil && proof.ShowsFork(file, old, key) {
				return struct{}{}, nil
			}
		}
		return struct{}{}, proof.ErrProof
	})
	return err == nil
}

func twoHistories(err error) error {
	// Stored audit reports tell readers and scripts to look for the first sentence.
	return cli.WithHint(err, "The proof is sound, and the log has signed two histories. Keep both files: they are evidence for anyone who has the log's verifier key.")
}

// verdict says what was proven.
func verdict(a *cli.App, r *proof.Result, times timeVerdict, t trust, o verifyOptions, more ...string) error {
	var checked []proof.Checked
	if t.signer != "" {
		checked = append(checked, proof.ActorChecked)
	}
	if o.old != "" {
		checked = append(checked, proof.OldChecked)
	}
	says := slices.Concat(r.Describe(checked...), more, explainReads(r.Claim()))
	out := map[string]any{
		"ok": true, "subject": r.Subject(), "origin": r.Checkpoint().Origin, "size": r.Checkpoint().Size,
		"root": r.Checkpoint().Root.String(), "says": says,
	}
	claim := claimWords(r.Claim(), o, out)
	holds := append(explainHolds(r.Claim(), out), explainEnd(r.Claim(), out)...)
	if c, ok := r.Commit(); ok {
		out["commit"], out["time"] = c.Seq, cli.FormatTime(c.Time)
	}
	if o.value != "" {
		out["value_file"] = o.value
	}
	if o.sealedLines > 0 {
		out["lines_not_shown"] = o.sealedLines
	}
	if o.cosigner != "" || o.policy != "" {
		out["cosigned"] = t.cosignedItems(r)
	}
	times.addTo(out)
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintln(w, "verified")
		if o.subject == "" && o.old == "" { // the older checkpoint says what was asked
			subject := subjectText(r.Subject())
			bar := strings.Repeat("=", min(max(utf8.RuneCountInString(subject)+4, 40), 120))
			beside := ""
			if strings.HasSuffix(subject, ":{}") {
				beside = "  (every key)"
			}
			fmt.Fprintf(w, "\n%s\n\n    %s%s\n    %s\n\n%s\n\n", bar, a.Bold(subject), beside, claim, bar)
			a.Talk("No --subject was given. The proof covers only the subject shown: check that it is the one you asked about.")
		}
		for _, line := range slices.Concat(holds, says) {
			fmt.Fprintln(w, cli.OneLine(line))
		}
		if o.sealedLines > 0 {
			fmt.Fprintf(w, "Also checked: the events in the file %s are byte for byte those of the proven value.\n%s\n", cli.OneLine(o.value), notShown(o.sealedLines))
		} else if o.valueKey != "" {
			fmt.Fprintf(w, "Also checked: the file %s is byte for byte the plaintext of the proven value.\n", cli.OneLine(o.value))
		} else if o.value != "" {
			fmt.Fprintf(w, "Also checked: the file %s is byte for byte the proven value.\n", cli.OneLine(o.value))
		}
		if o.signer != "" {
			fmt.Fprintln(w, "Also checked: the transaction was signed with the actor's key that you gave in --signer.")
		}
		t.sayCosigned(w, r)
		if o.old != "" {
			fmt.Fprintf(w, "Also checked: the records covered by the older checkpoint in %s are unchanged.\n", cli.OneLine(o.old))
		}
		for _, line := range times.says {
			fmt.Fprintln(w, cli.OneLine(line))
		}
	})
}

// claimWords says in a few words what a claim says of its subject, and puts
// its fields into out, the JSON of the answer.
func claimWords(claim proof.Claim, o verifyOptions, out map[string]any) string {
	words := ""
	switch c := claim.(type) {
	case proof.RecordProven:
		words = "is in the log"
		out["claim"], out["seq"], out["record"] = "record", c.Seq, string(c.Line)
	case proof.Present:
		words = "has a value"
		out["claim"], out["seq"], out["n"], out["value"], out["value_size"] = "present", c.Seq, c.N, c.Value.String(), c.Size
	case proof.Absent:
		words = "is absent"
		out["claim"], out["deleted"] = "absent", c.Deleted
	case proof.Listed:
		words = fmt.Sprintf("has %s, %s", cli.CountOf(len(c.Entries), "key"), allThereAre(c.At))
		if c.More && c.Subject.Reverse {
			words = fmt.Sprintf("shows only the last %s; earlier keys may exist", cli.CountOf(len(c.Entries), "key"))
		} else if c.More {
			words = fmt.Sprintf("shows only the first %s; later keys may exist", cli.CountOf(len(c.Entries), "key"))
		}
		entries := []map[string]any{}
		for _, e := range c.Entries {
			entries = append(entries, map[string]any{"key": cli.FormatKey(e.Key), "seq": e.Seq, "n": e.N, "value": e.Value.String(), "size": e.Size})
		}
		out["claim"], out["entries"], out["more"] = "list", entries, c.More
		saysWhen(out, c.At, c.Subject.Time)
	case proof.History:
		words = fmt.Sprintf("has %s, %s", cli.CountOf(len(c.Versions), "version"), allThereAre(c.At))
		if len(c.Versions) == 0 {
			words = noVersion(c.Never)
		}
		versions := []map[string]any{}
		for i := range c.Versions {
			versions = append(versions, versionItem(&c.Versions[i]))
		}
		out["claim"], out["versions"] = "history", versions
		saysWhen(out, c.At, c.Time)
	case proof.Past:
		words = noVersion(c.Never)
		if c.Version.N > 0 {
			words = "had the version shown below at that point"
			out["version"] = versionItem(&c.Version)
		}
		out["claim"] = "past"
		saysWhen(out, c.At, c.Time)
	case proof.OpProven:
		words = "is in the log"
		out["claim"], out["seq"], out["op"], out["line"] = "op", c.Seq, c.Number, string(c.Line)
	case proof.Signed:
		words = "carries a signature that was not checked: give the actor's key with --signer"
		if o.signer != "" {
			words = "was signed by its actor"
		}
		out["claim"], out["seq"], out["actor"], out["key"], out["checked"] = "signed", c.Seq, c.Actor, c.Key, o.signer != ""
	case proof.Consistent:
		words = fmt.Sprintf("has root %s: compare it with your own checkpoint of that size, or give that checkpoint with --old", c.Root)
		out["claim"], out["old_size"], out["old_root"] = "consistency", c.Size, c.Root.String()
		if o.old != "" {
			out["old_file"] = o.old
		}
	case proof.Transition:
		words = fmt.Sprintf("turns the state with root %s into the state that its commit record names", c.From)
		out["claim"], out["records"], out["versions"], out["from"] = "transition", c.Records, c.Versions, c.From.String()
	case proof.Handover:
		words = "names the verifier key that the log has under this authority"
		cli.WithPredecessors(out, c.Predecessors)["log"] = c.LogKey
	case proof.Counted:
		words = "has " + cli.CountOf(c.Live, "key")
		out["claim"], out["live"] = "count", c.Live
		saysWhen(out, c.At, c.Subject.Time)
	}
	return words
}

// allThereAre says that nothing was left out, at record at or, with 0, now.
func allThereAre(at uint64) string {
	if at > 0 {
		return "and the list is complete as of that point"
	}
	return "and the list is complete"
}

func noVersion(never bool) string {
	if never {
		return "has never been written"
	}
	return "had not been written yet at that point"
}

// saysWhen names the position of a claim about the past, and the time that gave it.
func saysWhen(out map[string]any, at uint64, t time.Time) {
	if at > 0 {
		out["at"] = at
	}
	if !t.IsZero() {
		out["at_time"] = cli.FormatTime(t)
	}
}

// versionItem is a version as JSON.
func versionItem(v *proof.Version) map[string]any {
	item := map[string]any{"seq": v.Seq, "n": v.N, "live": v.Live}
	if v.Live {
		item["value"], item["size"] = v.Value.String(), v.Size
	}
	return item
}
