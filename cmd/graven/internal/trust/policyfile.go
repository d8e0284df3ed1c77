package trust

import (
	"context"
	"fmt"
	"io"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/proof"
)

// trust is what verify believes: a log by its key and maybe a cosigner, or a
// policy.
type trust struct {
	verifier *proof.Verifier
	policy   *proof.Policy // nil: --vkey was given
	cosigner []string      // verifier keys of --cosigner, none or one
	signer   string        // verifier key of --signer; empty: none
}

// trusted reads what --vkey and --cosigner or --policy name, and --signer.
func trusted(ctx context.Context, a *cli.App, o verifyOptions) (t trust, err error) {
	if o.signer != "" {
		if t.signer, err = a.ReadVKey(ctx, o.signer, proof.TypeEd25519, proof.TypeMLDSA44); err != nil {
			return t, err
		}
		if k, err := proof.ParseVKey(t.signer); err != nil {
			return t, cli.Usage("--signer: %w", err)
		} else if k.Type() != proof.TypeEd25519 && k.Type() != proof.TypeMLDSA44 {
			return t, cli.Usage("--signer %s: the key has type %d; expected 1 (Ed25519) or 6 (ML-DSA-44)", k.KeyName(), k.Type())
		}
	}
	switch {
	case o.vkey == "" && o.policy == "":
		return t, cli.Usage("--vkey VKEY or --vkey @FILE is missing: give the log's verifier key (from graven key, through a source that you trust), or use --policy FILE")
	case o.vkey != "" && o.policy != "":
		return t, cli.Usage("--vkey and --policy cannot be used together")
	case o.policy != "" && o.cosigner != "":
		return t, cli.Usage("--cosigner requires --vkey; with --policy, list the witnesses in the witness policy")
	case o.policy != "":
		if t.policy, err = a.ReadPolicy(ctx, o.policy); err != nil {
			return t, err
		}
		t.verifier = proof.NewPolicyVerifier(t.policy)
		return t, nil
	}
	vkeys, err := a.ReadLogKeys(ctx, o.vkey)
	if err != nil {
		return t, err
	}
	if o.cosigner != "" {
		cosigner, err := a.ReadVKey(ctx, o.cosigner, proof.TypeCosignEd25519, proof.TypeMLDSA44)
		if err != nil {
			return t, err
		}
		if k, err := proof.ParseVKey(cosigner); err != nil {
			return t, cli.Usage("--cosigner: %w", err)
		} else if k.Type() == proof.TypeEd25519 {
			return t, cli.Usage("--cosigner %s: this is a log's key; expected a cosigner's key, which is the second line that graven key prints", k.KeyName())
		}
		t.cosigner = append(t.cosigner, cosigner)
	}
	if t.verifier, err = proof.NewVerifier(vkeys[0], append(vkeys[1:], t.cosigner...)...); err != nil {
		return t, cli.Usage("verifier key: %w", err)
	}
	return t, nil
}

// cosignedItems says who cosigned, for JSON.
func (t trust) cosignedItems(r *proof.Result) []map[string]any {
	items := []map[string]any{}
	for _, c := range r.Cosigners() {
		item := map[string]any{"key": c.Key.String(), "time": cosignTime(c.Seconds)}
		if w, ok := t.witness(c.Key); ok {
			item["witness"], item["counts"] = w.Name, w.Counts
		}
		items = append(items, item)
	}
	return items
}

// sayCosigned says in words who cosigned.
func (t trust) sayCosigned(w io.Writer, r *proof.Result) {
	if t.policy == nil {
		for _, c := range r.Cosigners() {
			fmt.Fprintf(w, "Also checked: the cosigner signed the same checkpoint, at %s by its own clock.\n", cosignTime(c.Seconds))
		}
		return
	}
	if quorum, ok := t.policy.Quorum(); ok {
		fmt.Fprintf(w, "Also checked: enough witnesses cosigned the checkpoint to meet the quorum %q of your witness policy.\n", quorum)
	} else {
		fmt.Fprintln(w, "Your witness policy does not require any witness.")
	}
	for _, c := range r.Cosigners() {
		witness, _ := t.witness(c.Key)
		beside := ""
		if !witness.Counts {
			beside = "; it does not count towards the quorum"
		}
		fmt.Fprintf(w, "Witness %q, key %s, cosigned the checkpoint at %s by its own clock%s.\n", witness.Name, cli.OneLine(c.Key.KeyName()), cosignTime(c.Seconds), beside)
	}
}

// witness finds the policy's witness with a key.
func (t trust) witness(k proof.VKey) (proof.PolicyWitness, bool) {
	if t.policy != nil {
		for _, w := range t.policy.Witnesses() {
			if w.Key.Name() == k.Name() && w.Key.ID() == k.ID() { // no two keys of a policy share both
				return w, true
			}
		}
	}
	return proof.PolicyWitness{}, false
}

// cosignTime writes the time of a cosignature. It may be any number of seconds, and
// RFC 3339 ends with the year 9999.
func cosignTime(seconds uint64) string {
	const end = 253_402_300_800
	if seconds >= end {
		return fmt.Sprintf("second %d", seconds)
	}
	return cli.FormatTime(time.Unix(int64(seconds), 0))
}
