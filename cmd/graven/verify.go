package main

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

	"graven/proof"
	"graven/sql/proven"
)

type verifyOptions struct {
	vkey, subject, value string
	old                  string
	cosigner, policy     string
	signer               string
	handover             string
	minSize              uint64
}

func (a *app) verifyCommand() *cobra.Command {
	var o verifyOptions
	cmd := &cobra.Command{
		Use: "verify FILE (--vkey VKEY|@FILE [--cosigner VKEY|@FILE] | --policy FILE) [--subject SUBJECT] [--value FILE] " +
			"[--signer VKEY|@FILE] [--old FILE] [--handover FILE] [--min-size N]",
		Short: "Verify a proof, without a store",
		Long: "Verify a proof (FILE, or - for standard input) against the log's verifier key, which must have come to you by\n" +
			"a way that you trust. It needs no store and no network. What was proven is said, and about what: without\n" +
			"--subject a true proof of some other key passes too, so look at the subject. SUBJECT is one of:\n\n" +
			"  KEY                    a key, which has a value or is absent\n" +
			"  record:SEQ             a record\n" +
			"  list:PREFIX            all keys that begin with PREFIX; count:PREFIX, how many they are\n" +
			"  list:{…} count:{…}     with bounds, limit or position: the JSON that verify and prove show, in any spelling\n" +
			"  history:KEY            all versions of a key\n" +
			"  past:SEQ:KEY           a key as it was after a record\n" +
			"  past:TIME:KEY          a key at a time in UTC (2026-11-21T12:00:00Z), or at the end of a date (2026-11-21)\n" +
			"  op:{\"seq\":SEQ,\"op\":N}  op N of the transaction in record SEQ\n" +
			"  signed:SEQ             the transaction in record SEQ, with its actor's signature; --signer is his verifier key\n" +
			"  size:N                 that the first N records are those of an older checkpoint, which --old names\n" +
			"  transition:N           that the group behind the first N records leads from the state before it to the next\n" +
			"  handover:N             the log's key by authority N, for who has an older one\n\n" +
			"--handover takes such a proof beside another one, if the log has another key by now than you know: then that of\n" +
			"--vkey counts for nothing but the checkpoint of --old. --min-size refuses a proof that is older than the log is known to be. --cosigner wants the cosignature of this key\n" +
			"too. --policy takes a C2SP tlog-policy file in place of the key: it names logs and witnesses, and how many of the\n" +
			"witnesses must have cosigned the checkpoint of the proof:\n\n" +
			"  log VKEY\n" +
			"  witness one VKEY\n" +
			"  witness two VKEY\n" +
			"  quorum one                             (or a line before it: group both all one two)\n\n" +
			"The checkpoint of --old needs the log's signature only.",
		Example: "  graven verify today.proof --vkey @ledger.vkey --subject notes/today --value notes.txt\n" +
			"  graven verify list.proof --policy ledger.policy --subject list:notes/ --min-size 17\n" +
			"  graven verify signed.proof --vkey @ledger.vkey --subject signed:4 --signer @alice.vkey\n" +
			"  graven verify grown.proof --vkey @ledger.vkey --subject size:17 --old my.checkpoint",
		Args: args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			// A variable that was never set is not to switch a check off.
			for _, name := range []string{"vkey", "cosigner", "policy", "subject", "value", "signer", "old", "handover"} {
				if f := cmd.Flags().Lookup(name); f.Changed && f.Value.String() == "" {
					return usage("--%s is empty", name)
				}
			}
			return a.verify(cmd.Context(), argv[0], o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.vkey, "vkey", "", "verifier key of the log, or @FILE that holds it")
	f.StringVar(&o.subject, "subject", "", "what the proof must be about: a key, record:SEQ, list:PREFIX and so on, see above")
	f.StringVar(&o.value, "value", "", "file that must be the proven value; - for standard input")
	f.StringVar(&o.cosigner, "cosigner", "", "verifier key of a cosigner, or @FILE, which must have signed too")
	f.StringVar(&o.signer, "signer", "", "verifier key of the actor, or @FILE, who must have signed the transaction (signed:SEQ)")
	f.StringVar(&o.policy, "policy", "", "file with a policy: the logs, and the witnesses that must have signed too")
	f.StringVar(&o.old, "old", "", "file with an older checkpoint, for a proof of consistency with it")
	f.StringVar(&o.handover, "handover", "", "file with a proof of the key that the log has now")
	f.Uint64Var(&o.minSize, "min-size", 0, "refuse checkpoints of fewer records")
	return cmd
}

func (a *app) verify(ctx context.Context, name string, o verifyOptions) error {
	t, err := a.trusted(ctx, o)
	if err != nil {
		return err
	}
	if o.handover != "" {
		if t.verifier, err = a.follow(ctx, t.verifier, o.handover); err != nil {
			return err
		}
	}
	subject, err := wantedSubject(o.subject)
	if err != nil {
		return err
	}
	file, err := a.readProof(ctx, name)
	if err != nil {
		return err
	}
	if bytes.HasSuffix(file, []byte("\n\n")) { // psql puts a line feed behind what it prints, and no proof ends with two
		file = file[:len(file)-1]
	}
	if bytes.HasPrefix(file, []byte(proven.Magic)) {
		return a.verifyRows(name, file, t, o)
	}
	r, err := t.verifier.AtLeast(o.minSize).Verify(file)
	if err == nil && subject != "" {
		err = checkSubject(r, subject)
	}
	if err == nil {
		if err = r.CheckCosigners(t.cosigner...); err != nil {
			err = fmt.Errorf("%w; make the proof with --cosigned", err)
		}
	}
	if err == nil && t.signer != "" {
		err = r.CheckActor(t.signer)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if o.old != "" {
		if err := a.checkOld(ctx, r, t.verifier, o.old); err != nil {
			return fmt.Errorf("%s: %w", o.old, err)
		}
	}
	if o.value != "" {
		in, err := a.input(ctx, []string{o.value}, 0)
		if err != nil {
			return err
		}
		if err := errors.Join(r.CheckValue(in), in.Close()); err != nil {
			return fmt.Errorf("%s: %w", o.value, err)
		}
	}
	return a.verdict(r, t, o)
}

// checkOld compares an older checkpoint with a proof of consistency.
func (a *app) checkOld(ctx context.Context, r *proof.Result, v *proof.Verifier, name string) error {
	note, err := a.readProof(ctx, name)
	if err != nil {
		return err
	}
	old, err := v.OpenKept(note)
	if err != nil {
		return err
	}
	if err = r.CheckOld(old); errors.Is(err, proof.ErrProof) {
		return &advisedError{err, "The proof is sound, and the log has signed two histories. Keep both files, which show it to anybody who has its key."}
	}
	return err
}

// verdict says what was proven.
func (a *app) verdict(r *proof.Result, t trust, o verifyOptions) error {
	var checked []proof.Checked
	if t.signer != "" {
		checked = append(checked, proof.ActorChecked)
	}
	if o.old != "" {
		checked = append(checked, proof.OldChecked)
	}
	says := r.Describe(checked...)
	out := map[string]any{
		"ok": true, "subject": r.Subject(), "origin": r.Checkpoint().Origin, "size": r.Checkpoint().Size,
		"root": r.Checkpoint().Root.String(), "says": says,
	}
	claim := claimWords(r.Claim(), o, out)
	if c, ok := r.Commit(); ok {
		out["commit"], out["time"] = c.Seq, formatTime(c.Time)
	}
	if o.value != "" {
		out["value_file"] = o.value
	}
	if o.cosigner != "" || o.policy != "" {
		out["cosigned"] = t.cosignedItems(r)
	}
	return a.print(out, func(w io.Writer) {
		fmt.Fprintln(w, "verified")
		if o.subject == "" && o.old == "" { // the older checkpoint says what was asked
			subject := subjectText(r.Subject())
			bar := strings.Repeat("=", min(max(utf8.RuneCountInString(subject)+4, 40), 120))
			beside := ""
			if strings.HasSuffix(subject, ":{}") {
				beside = "  (every key)"
			}
			fmt.Fprintf(w, "\n%s\n\n    %s%s\n    %s\n\n%s\n\n", bar, a.bold(subject), beside, claim, bar)
			a.talk("No --subject was given. A true proof of another key proves nothing: make sure that this is what you asked about.")
		}
		for _, line := range says {
			fmt.Fprintln(w, oneLine(line))
		}
		if o.value != "" {
			fmt.Fprintf(w, "The bytes of %s are that value.\n", oneLine(o.value))
		}
		if o.signer != "" {
			fmt.Fprintln(w, "The actor's key that was given has signed it.")
		}
		t.sayCosigned(w, r)
		if o.old != "" {
			fmt.Fprintf(w, "The checkpoint in %s is of the same history.\n", oneLine(o.old))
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
		words = fmt.Sprintf("are %d keys, %s", len(c.Entries), allThereAre(c.At))
		if c.More && c.Subject.Reverse {
			words = fmt.Sprintf("are the last %d keys; smaller ones may follow", len(c.Entries))
		} else if c.More {
			words = fmt.Sprintf("are the first %d keys; greater ones may follow", len(c.Entries))
		}
		entries := []map[string]any{}
		for _, e := range c.Entries {
			entries = append(entries, map[string]any{"key": formatKey(e.Key), "seq": e.Seq, "n": e.N, "value": e.Value.String(), "size": e.Size})
		}
		out["claim"], out["entries"], out["more"] = "list", entries, c.More
		saysWhen(out, c.At, c.Subject.Time)
	case proof.History:
		words = fmt.Sprintf("are %d versions, %s", len(c.Versions), allThereAre(c.At))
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
			words = "was so then"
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
		words = fmt.Sprintf("have root %s: compare it with the checkpoint of that size that you have, or give that with --old", c.Root)
		out["claim"], out["old_size"], out["old_root"] = "consistency", c.Size, c.Root.String()
		if o.old != "" {
			out["old_file"] = o.old
		}
	case proof.Transition:
		words = fmt.Sprintf("leads from state root %s to the one that its commit names", c.From)
		out["claim"], out["records"], out["versions"], out["from"] = "transition", c.Records, c.Versions, c.From.String()
	case proof.Counted:
		words = fmt.Sprintf("are %d keys", c.Live)
		out["claim"], out["live"] = "count", c.Live
		saysWhen(out, c.At, c.Subject.Time)
	}
	return words
}

// allThereAre says that nothing was left out, at record at or, with 0, now.
func allThereAre(at uint64) string {
	if at > 0 {
		return "all that there were then"
	}
	return "all that there are"
}

func noVersion(never bool) string {
	if never {
		return "never had a version"
	}
	return "had no version yet"
}

// saysWhen names the position of a claim about the past, and the time that gave it.
func saysWhen(out map[string]any, at uint64, t time.Time) {
	if at > 0 {
		out["at"] = at
	}
	if !t.IsZero() {
		out["at_time"] = formatTime(t)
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

// readVKey takes a key as it is, or from @FILE: the first line with a key of one of
// the types, so that it may be what graven key prints, or else the first line.
func (a *app) readVKey(ctx context.Context, s string, types ...byte) (string, error) {
	name, isFile := strings.CutPrefix(s, "@")
	if !isFile {
		return s, nil
	}
	f, err := openInput(ctx, name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, 64<<10))
	if err != nil {
		return "", err
	}
	first := ""
	for line := range strings.Lines(string(b)) {
		line = strings.TrimSpace(line)
		if k, err := proof.ParseVKey(line); err == nil && slices.Contains(types, k.Type()) {
			return line, nil
		}
		if first == "" {
			first = line
		}
	}
	if first == "" {
		return "", usage("%s holds no key", name)
	}
	return first, nil
}

// readProof reads a proof file, as much of it as can be one.
func (a *app) readProof(ctx context.Context, name string) ([]byte, error) {
	f, err := a.input(ctx, []string{name}, 0)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, proof.MaxFile+1))
	return b, errors.Join(err, f.Close())
}
