package timestampcmd

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

func evidenceCommand(a *cli.App) *cobra.Command {
	var at, seq, number string
	var files outputs
	cmd := &cobra.Command{
		Use:   "evidence KEY [--at AT] | --record SEQ [--op N]  [--out FILE] [--data FILE] [--token FILE]",
		Short: "Write an evidence record that proves when a value existed",
		Long: "Write the RFC 4998 evidence record of a value, in DER. It leads from the value to a time stamp and\n" +
			"through all renewals. Anyone who has the value and the authority's root certificate can verify it, with\n" +
			"\"graven verify\" or with other programs. It says nothing about the value's key or the vault.\n\n" +
			"With --record, use the value of that record's transaction; this is how to reach an append. If the\n" +
			"transaction has several values, choose one with --op, counting from 0.\n\n" +
			"The evidence is about the stored bytes, which --data writes. For an encrypted value they are the\n" +
			"ciphertext, so no data key is needed, and the command also works after shredding.\n\n" +
			"--token writes the record's first RFC 3161 token. It stamps the root of a hash tree, which is printed as\n" +
			"the digest. Only the evidence record links that digest to the value.\n\n" +
			"The record is verified before anything is written. Without --out, it goes to standard output.",
		Example: "  graven evidence notes/today --out today.ers\n  graven evidence --record 17 --out 17.ers --data 17.bin\n" +
			"  graven evidence notes/today --out today.ers --token today.tst",
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := cli.RefuseEmpty(cmd, "out", "data", "token", "op", "at"); err != nil {
				return err
			}
			find, err := chooseValue(argv, at, seq, number)
			if err == nil {
				err = files.check(a)
			}
			if err != nil {
				return err
			}
			return files.write(cmd.Context(), a, at, find)
		},
	}
	cli.AtFlag(cmd, &at)
	f := cmd.Flags()
	f.StringVar(&seq, "record", "", "use the value stored by the transaction in this record")
	f.StringVar(&number, "op", "", "with --record: which operation to use, counting from 0")
	f.StringVar(&files.record, "out", "", "write the evidence record to this file instead of standard output")
	f.StringVar(&files.data, "data", "", "also write the stored bytes that the evidence is about to this file")
	f.StringVar(&files.token, "token", "", "also write the first RFC 3161 token to this file")
	return cmd
}

type findValue func(target.View) (*target.StoredValue, error)

func chooseValue(argv []string, at, seq, number string) (findValue, error) {
	if (len(argv) == 1) == (seq != "") || seq == "" && number != "" || seq != "" && at != "" {
		return nil, cli.Usage("expected KEY, or --record SEQ [--op N] without --at")
	}
	if seq != "" {
		choice, err := target.ParseOpChoice(seq, number)
		return choice.StoredValue, err
	}
	key, err := cli.ParseKey(argv[0])
	return func(w target.View) (*target.StoredValue, error) { return target.StoredValueOfKey(w, key) }, err
}

// proven is a verified evidence record. Its exported fields are the command's JSON.
type proven struct {
	Seq       uint64 `json:"seq"`
	Value     string `json:"value"`
	Encrypted bool   `json:"encrypted"`
	*evidence.Result
	Digest string `json:"digest"`             // what the first token stamps, in hex
	Record []byte `json:"evidence,omitempty"` // unless it was written to a file

	token []byte
	data  func() (target.Value, error) // fetches the stored bytes once
}

// prove gets the evidence record of a value, and verifies it against the roots that the vault names.
func prove(ctx context.Context, a *cli.App, m stamping.Manager, value *target.StoredValue) (*proven, error) {
	status, err := m.Status(ctx)
	if err != nil {
		return nil, err
	}
	der, err := m.Evidence(ctx, value.Seq, value.ID)
	if errors.Is(err, stamping.ErrNotStamped) {
		if len(status.Settings.Authorities) == 0 {
			return nil, cli.WithHint(err, "Name an authority with: ", notice.Run("graven timestamp set --tsa URL --tsa-root FILE"), "\nThen run: ", notice.Run("graven timestamp now"))
		}
		return nil, cli.WithHint(err, "Stamp it with: ", notice.Run("graven timestamp now"))
	}
	if err != nil {
		return nil, err
	}
	p := &proven{Seq: value.Seq, Value: value.ID.String(), Encrypted: value.Encrypted, Record: der, data: sync.OnceValues(value.Open)}
	if err := p.verify(a, status, value); err != nil {
		return nil, fmt.Errorf("the evidence for record %d: %w; nothing was written", value.Seq, err)
	}
	if !p.Lapsed.IsZero() {
		a.Talk("warning: a certificate of this evidence expired at %s, before it was renewed, so verifiers refuse it", formatTime(p.Lapsed))
	} else if a.Now.After(p.Expires) {
		a.Talk("warning: a certificate of this evidence expired at %s, so verifiers refuse it", formatTime(p.Expires))
	}
	return p, nil
}

// readSize is large, because every read of a value hashes the whole chunks that it touches.
const readSize = 8 << 20

func (p *proven) verify(a *cli.App, status *stamping.Status, value *target.StoredValue) error {
	roots, err := rootsOf(status)
	if err != nil {
		return err
	}
	record, err := evidence.Parse(p.Record)
	if err != nil {
		return err
	}
	verifier := evidence.NewVerifier(roots, time.Time{})
	if p.Result, err = verifier.VerifyDigest(record, value.ID[:]); err != nil {
		return err
	}
	p.token = record.Chains[0][0].Token
	first, err := tsa.Parse(p.token)
	if err != nil {
		return err
	}
	if p.Digest = hex.EncodeToString(first.Digest); len(record.Chains) == 1 {
		return nil
	}
	data, err := p.data()
	if errors.Is(err, retention.ErrErased) || errors.Is(err, base.ErrDenied) {
		a.Talk("note: the record's hash renewal cannot be checked without the value, so the output describes only the stamps before it: %s", cli.OneLine(err.Error()))
		return nil
	}
	if err == nil {
		p.Result, err = verifier.Verify(record, bufio.NewReaderSize(io.NewSectionReader(data, 0, int64(data.Size())), readSize))
	}
	return err
}

func (p *proven) print(w io.Writer) {
	what := ""
	if p.Encrypted {
		what = ", the ciphertext of an encrypted value"
	}
	field(w, "value", "%s of record %d%s", p.Value, p.Seq, what)
	field(w, "existed", "at %s, according to %s", formatTime(p.Time), p.Source())
	field(w, "stamps", "%d, the newest with %s, valid until %s", p.Stamps, p.Hash, formatTime(p.Expires))
	field(w, "digest", "%s", p.Digest)
}
