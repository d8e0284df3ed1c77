package trust

import (
	"context"
	"errors"
	"fmt"
	"io"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/proof/saved"
	"graven/internal/format/record"
	"graven/internal/ingest/federation"
)

// proveCustody writes the chain of custody of a key that was fetched.
func proveCustody(ctx context.Context, a *cli.App, v target.Ledger, w target.View, argv []string, o proveOptions) error {
	if len(argv) != 1 || o.cosigned || o.stamped || o.anchored {
		return cli.Usage("--custody requires KEY, and can be combined only with --at, --armor and --out")
	}
	key, err := cli.ParseKey(argv[0])
	if err != nil {
		return err
	}
	var at uint64
	if o.at != "" {
		if at, err = commitOfVersion(v, w, key); err != nil {
			return err
		}
	}
	chain, holdings, err := federation.Prove(ctx, target.Federated(v), key, at)
	if errors.Is(err, federation.ErrNotFetched) {
		return cli.WithHint(err, "If an earlier version was fetched, find it with ", notice.Run("graven history KEY"), ", and add --at. To prove this version, omit --custody.")
	}
	if err != nil {
		return target.Answered(err)
	}
	file, demands, write := chain.Encode(), "", cli.WriteFile
	if custody.NeedsValue(holdings) {
		write = cli.WritePrivateFile
		if o.out == "" {
			if err := a.KeepOutputPrivate(); err != nil {
				return err
			}
		}
		a.Talk("note: a vault in the chain encrypts the value, so a verifier needs the value too. The file has the key of each encrypted copy.")
		demands = " --value DATA"
	}
	if o.armor {
		file = saved.Armor(file)
	}
	if o.out != "" {
		if err := write(ctx, o.out, cli.BytesTo(file)); err != nil {
			return err
		}
		a.Talk("%s: %d bytes, %s; verify it with the key of %s: graven verify %s --vkey @FILE --subject %s%s", cli.OneLine(o.out), len(file),
			cli.CountOf(len(chain), "link"), cli.OneLine(holdings[0].Checkpoint.Origin), cli.Quote(cli.OneLine(o.out)), cli.Quote(originSubject(holdings)), demands)
	}
	return printProof(a, file, holdings[len(holdings)-1].Checkpoint, nil, o.out)
}

// commitOfVersion returns the first commit at or after the position of w, because only a commit has a state to prove a
// key in. The key must have the same version there.
func commitOfVersion(v target.Ledger, w target.View, key []byte) (uint64, error) {
	wanted, err := w.Get(key)
	if err != nil {
		return 0, err
	}
	seq := w.Seq()
	for ; ; seq++ { // the newest record is a commit
		line, err := v.View().Record(seq) // a new view does not read ahead, which would require the role audit
		if err != nil {
			return 0, err
		}
		if f, err := record.ParseFrame(line); err == nil && f.Kind == record.KindCommit {
			break
		}
	}
	then, err := v.View().At(seq)
	if err != nil {
		return 0, err
	}
	found, err := then.Get(key)
	if err == nil && found.Seq != wanted.Seq {
		err = fmt.Errorf("key %q: record %d replaced the version of record %d before the next commit, so no chain of custody can show that version", key, found.Seq, wanted.Seq)
	}
	return seq, err
}

// originSubject is the key in the first vault, as --subject takes it.
func originSubject(holdings []custody.Holding) string {
	subject, _ := plainSubject(cli.FormatKey(holdings[0].Key)) // a key that was proven is valid
	return subjectText(subject)
}

// verifyCustody verifies a chain of custody. origin has the key of --vkey.
func verifyCustody(ctx context.Context, a *cli.App, name string, file []byte, origin *proof.Verifier, holders []string, o verifyOptions) error {
	if o.cosigner+o.policy+o.signer+o.old+o.valueKey != "" || len(o.tsaRoots) > 0 || o.anchor != (anchorDemand{}) {
		return cli.Usage("%s is a chain of custody; only --vkey, --holder, --subject, --value, --handover and --min-size apply to it", name)
	}
	if err := o.gate.refuse(name, "a chain of custody"); err != nil {
		return err
	}
	t := custody.Trust{Origin: origin.AtLeast(o.minSize)}
	for _, text := range holders {
		key, err := a.ReadVKey(ctx, text, proof.TypeEd25519)
		if err != nil {
			return err
		}
		v, err := proof.NewVerifier(key)
		if err != nil {
			return cli.Usage("--holder: %w", err)
		}
		t.Holders = append(t.Holders, v)
	}
	var value io.Reader
	if o.value != "" {
		f, err := a.Input(ctx, []string{o.value}, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		value = f
	}
	chain, err := custody.Parse(file)
	if err != nil {
		return cli.InFile(name, err)
	}
	holdings, err := chain.Verify(t, value)
	if err != nil {
		return custodyAdvice(cli.InFile(name, err), chain)
	}
	if want, _ := wantedSubject(o.subject); want != "" && subjectText(want) != originSubject(holdings) { // verify has parsed it
		return cli.WithHint(
			fmt.Errorf("%s: %w: the chain begins with the key %s, expected %s", name, proof.ErrSubject, cli.Quoted(originSubject(holdings)), cli.Quoted(subjectText(want))),
			"For a chain of custody, --subject is the key in the first vault.",
		)
	}
	return custodyVerdict(a, holdings, o)
}

func custodyAdvice(err error, chain custody.Chain) error {
	_, broken := chain.Inspect()
	switch {
	case broken != nil && !errors.Is(err, proof.ErrUnknownVersion):
		return cli.WithHint(err, "The chain does not hold together under any key. Nothing was verified.")
	case errors.Is(err, custody.ErrNeedsValue):
		return cli.WithHint(err, "Give the value with --value FILE.")
	case errors.Is(err, proof.ErrOrigin):
		return cli.WithHint(err, "--vkey must be the verifier key of the first vault. Give the keys of later vaults with --holder.")
	case errors.Is(err, proof.ErrSignature):
		return cli.WithHint(err, "--vkey must be the key that the first vault had when the value was fetched from it, or an earlier one.")
	}
	return err
}

func custodyVerdict(a *cli.App, holdings []custody.Holding, o verifyOptions) error {
	first := &holdings[0]
	var links []map[string]any
	var says []string
	allTrusted := true
	for i := range holdings {
		h := &holdings[i]
		allTrusted = allTrusted && h.Trusted
		links = append(links, map[string]any{
			"trusted": h.Trusted, "vkey": h.VKey, "origin": h.Checkpoint.Origin, "size": h.Checkpoint.Size, "root": h.Checkpoint.Root.String(),
			"key": cli.FormatKey(h.Key), "seq": h.Seq, "n": h.N, "time": cli.FormatTime(h.Time), "reference": h.Reference, "encrypted": h.Enc != "",
		})
		says = append(says, describeLink(i, h))
	}
	if !allTrusted {
		says = append(says, "Anyone can add a link under a key of their own. To verify a later link, give that vault's key with --holder.")
	}
	if o.value != "" {
		says = append(says, fmt.Sprintf("Also checked: the file %s is byte for byte the proven value.", o.value))
	}
	says = append(says, "Not proven: that the first vault created the value, or that any vault still has it. Times are by each log's own clock.")
	out := map[string]any{
		"ok": true, "claim": "custody", "subject": originSubject(holdings), "origin": first.Checkpoint.Origin,
		"value": first.Value.String(), "value_size": first.Size, "links": links, "all_trusted": allTrusted, "says": says,
	}
	if o.value != "" {
		out["value_file"] = o.value
	}
	if o.subject == "" {
		a.Talk("No --subject was given. The chain covers only the key shown in link 1: check that it is the one you asked about.")
	}
	return a.Print(out, func(w io.Writer) {
		fmt.Fprintln(w, "verified")
		for _, line := range says {
			fmt.Fprintln(w, cli.OneLine(line))
		}
	})
}

func describeLink(i int, h *custody.Holding) string {
	what := "the same value, stored together with the earlier links"
	switch {
	case i == 0 && h.Enc != "":
		what = fmt.Sprintf("an encrypted value, stored as %d bytes, %s", h.Size, h.Value)
	case i == 0:
		what = fmt.Sprintf("a value of %d bytes, %s", h.Size, h.Value)
	case h.Reference:
		what = "a reference: the earlier links without the value"
	}
	claim := fmt.Sprintf("key %q in the log %q had %s. Record %d wrote it, and it was current at %s.", h.Key, h.Checkpoint.Origin, what, h.Seq, cli.FormatTime(h.Time))
	if h.Trusted {
		return fmt.Sprintf("Link %d is proven: %s", i+1, claim)
	}
	return fmt.Sprintf("Link %d is NOT PROVEN, because you did not give its key (%s). It claims: %s", i+1, record.KeyIDOf(h.VKey), claim)
}
