package trust

// This file verifies RFC 4998 evidence records, which need no verifier key.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/proof/evidence"
)

const evidenceHelp = "FILE may also be an RFC 4998 evidence record, as \"graven evidence\" writes it. Give the data with --value\n" +
	"and the authority's root certificate with --tsa-root, and no verifier key:\n\n" +
	"  graven verify today.ers --value notes.txt --tsa-root ca.pem"

// maxEvidence bounds an evidence record in bytes.
const maxEvidence = 64 << 20

// isEvidence reports whether verify is to treat a file as an evidence record. A pipe cannot be looked into, so there the
// flags decide. keySetting says that the settings have a verifier key.
func isEvidence(name string, o verifyOptions, keySetting bool) bool {
	if info, err := os.Stat(name); name == "-" || err != nil || !info.Mode().IsRegular() {
		return o.vkey+o.policy == "" && len(o.tsaRoots) > 0 && !cli.IsDirectory(name) && (!keySetting || o.value != "")
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	var head [2]byte
	if _, err := io.ReadFull(f, head[:]); err == nil && head[0] == 0x30 && head[1] >= 0x80 && head[1] <= 0x84 { // a long ASN.1 sequence, which is no text
		return true
	}
	return o.vkey+o.policy == "" && len(o.tsaRoots) > 0 && o.value != "" && !keySetting
}

func verifyEvidence(cmd *cobra.Command, a *cli.App, name string, o verifyOptions) error {
	ctx := cmd.Context()
	record, err := readEvidence(ctx, a, name)
	if err != nil {
		return err
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains([]string{"value", "value-key", "tsa-root"}, f.Name) {
			err = cli.Usage("--%s does not apply: %s is an evidence record, which proves when data existed and says nothing about a log", f.Name, name)
		}
	})
	if err != nil {
		return err
	}
	if o.value == "" || len(o.tsaRoots) == 0 {
		return cli.Usage("%s is an evidence record; give its data with --value FILE and the authority's root certificate with --tsa-root FILE", name)
	}
	roots, err := cli.ReadTSARoots(ctx, o.tsaRoots...)
	if err != nil {
		return err
	}
	file, err := a.Input(ctx, []string{o.value}, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	data := io.Reader(file)
	if o.valueKey != "" {
		key, err := readValueKey(ctx, o.valueKey)
		if err != nil {
			return err
		}
		data, o.sealedLines = key.Encrypter(file), cli.SealedLines(&key)
	}
	result, err := record.Verify(data, roots, a.Now)
	if errors.Is(err, evidence.ErrOtherData) {
		hint := "If the value was stored encrypted, give its plaintext with --value-key, or its ciphertext from graven evidence --data."
		if o.valueKey != "" {
			hint = "Either the file differs from the plaintext, or --value-key belongs to another value."
		}
		return cli.WithHint(cli.InFile(name, err), hint)
	}
	if errors.Is(err, evidence.ErrEvidence) {
		return cli.InFile(name, err)
	}
	if err != nil {
		return cli.InFile(o.value, err)
	}
	return evidenceVerdict(a, result, o)
}

func readEvidence(ctx context.Context, a *cli.App, name string) (*evidence.Record, error) {
	f, err := a.Input(ctx, []string{name}, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	der, err := io.ReadAll(io.LimitReader(f, maxEvidence))
	if err != nil {
		return nil, cli.InFile(name, err)
	}
	record, err := evidence.Parse(der)
	if err != nil {
		return nil, cli.WithHint(cli.InFile(name, err), "An evidence record is the binary file that graven evidence --out writes. For a proof from graven prove, give --vkey.")
	}
	return record, nil
}

func evidenceVerdict(a *cli.App, r *evidence.Result, o verifyOptions) error {
	out := struct {
		OK       bool   `json:"ok"`
		Claim    string `json:"claim"`
		File     string `json:"value_file"`
		NotShown int    `json:"lines_not_shown,omitempty"`
		*evidence.Result
	}{true, "existed", o.value, o.sealedLines, r}
	return a.Print(out, func(w io.Writer) {
		data := "The data in " + cli.OneLine(o.value)
		if o.value == "-" {
			data = "The data on standard input"
		}
		fmt.Fprintf(w, "verified\n%s existed at %s, according to %s.\n", data, r.Time.UTC().Format(time.RFC3339), cli.OneLine(r.Source()))
		if o.sealedLines > 0 {
			fmt.Fprintf(w, "Its events are those of the ciphertext that was stamped.\n%s\n", notShown(o.sealedLines))
		} else if o.valueKey != "" {
			fmt.Fprintln(w, "It is the plaintext of the ciphertext that was stamped.")
		}
		fmt.Fprintf(w, "The record has %s. The newest uses %s, and is valid until %s.\n", cli.CountOf(r.Stamps, "time stamp"), r.Hash, r.Expires.UTC().Format(time.RFC3339))
		fmt.Fprintln(w, "Not checked: whether a certificate was revoked. The record does not say who stored the data, or under which key.")
	})
}
