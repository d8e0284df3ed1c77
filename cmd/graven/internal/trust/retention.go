package trust

// This file has what verify knows about encrypted values and legal holds.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// encryptionOf returns how the one value of a claim is encrypted. It is empty if there is no such value.
func encryptionOf(claim proof.Claim) string {
	enc, _ := singleValue(claim)
	return enc
}

// singleValue reports whether a claim is about one value, and how that is encrypted.
func singleValue(claim proof.Claim) (enc string, ok bool) {
	switch c := claim.(type) {
	case proof.Present:
		return c.Enc, true
	case proof.Past:
		return c.Version.Enc, c.Version.Live
	case proof.OpProven:
		return c.Op.Enc, c.Op.HasValue()
	case proof.RecordProven:
		values := 0
		if tx, ok := c.Record.Body.(*record.Tx); ok {
			for i := range tx.Ops {
				if tx.Ops[i].HasValue() {
					values, enc = values+1, tx.Ops[i].Enc
				}
			}
		}
		if values == 1 {
			return enc, true
		}
	}
	return "", false
}

// checkValue compares the file of --value with the proven value. With --value-key it encrypts the file first. The
// ciphertext commits to its key, so no other key and plaintext can give the same bytes.
func checkValue(ctx context.Context, a *cli.App, r *proof.Result, o *verifyOptions) (err error) {
	file, err := a.Input(ctx, []string{o.value}, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	enc, in := encryptionOf(r.Claim()), io.Reader(file)
	if o.valueKey != "" {
		key, err := readValueKey(ctx, o.valueKey)
		if err != nil {
			return err
		}
		if enc == "" {
			return cli.Usage("--value-key: the proof is not about one encrypted value")
		}
		in, o.sealedLines = key.Encrypter(file), cli.SealedLines(&key)
	}
	switch err := r.CheckValue(in); {
	case err == nil:
		return nil
	case enc == "" || !errors.Is(err, proof.ErrValue):
		return fmt.Errorf("%s: %w", o.value, err)
	case o.valueKey == "":
		return cli.WithHint(
			cli.Usage("%s cannot be compared without --value-key: the proof is valid, but about an encrypted value, and the file is not its ciphertext", o.value),
			"Ask whoever made the proof for the output of: ", notice.Run("graven get KEY --value-key"),
		)
	}
	return fmt.Errorf("%s: %w of %q: either the file differs from its plaintext, or --value-key belongs to another value", o.value, proof.ErrValue, r.Subject())
}

// notShown says that a plaintext with sealed lines is not the whole value.
func notShown(lines int) string {
	return fmt.Sprintf("NOT SHOWN: %s of this shared batch. Each is an empty line in the file. That they are erased was not checked; an audit package proves it.",
		cli.CountOf(lines, "event"))
}

func readValueKey(ctx context.Context, text string) (encryption.ValueKey, error) {
	if name, isFile := strings.CutPrefix(text, "@"); isFile {
		file, err := cli.ReadText(ctx, name, proof.MaxFile) // the key of a shared batch has its erased lines
		if err != nil {
			return encryption.ValueKey{}, err
		}
		text = string(file)
	}
	key, err := encryption.ParseValueKey(strings.TrimSpace(text))
	if err != nil {
		return key, cli.Usage("--value-key: expected what graven get --value-key prints, or @FILE: %w", err)
	}
	return key, nil
}

// explainHolds says which legal holds a proof shows, and adds them to out, the JSON of the answer. It returns nothing
// unless the claim is the complete list of holds.
func explainHolds(claim proof.Claim, out map[string]any) []string {
	c, ok := claim.(proof.Listed)
	if s := c.Subject; !ok || s.Space != record.SpaceSystem || string(s.Prefix) != retention.HoldPrefix || len(s.From)+len(s.To) > 0 || c.More {
		return nil
	}
	const when = "at the commit that this proof uses"
	lines, items := []string{fmt.Sprintf("%s in force %s, and no other:", cli.CountOf(len(c.Entries), "legal hold"), when)}, []map[string]any{}
	if len(c.Entries) == 0 {
		lines[0] = "No legal hold was in force " + when + "."
	}
	for _, e := range c.Entries {
		matter, scope, err := retain.ParseHoldKey(string(e.Key))
		if err != nil {
			return nil
		}
		lines = append(lines, fmt.Sprintf("  %q covers %v, placed by record %d", matter, scope, e.Seq))
		items = append(items, map[string]any{"matter": matter, "scope": scope, "seq": e.Seq})
	}
	out["holds"] = items
	return lines
}
