//go:build linux || darwin || freebsd

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"graven/internal/engine/base"
	"graven/internal/envelope"
	"graven/internal/envelope/host"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

func demoCommand() *cobra.Command {
	var flags guestFlags
	cmd := &cobra.Command{
		Use:   "demo [FOLDER]",
		Short: "Write to an image, prove a value, see an overwrite refused, and check the export",
		Long: "Write to an image through the guest, verify the proof of a value, see the host refuse an overwrite\n" +
			"and a second history, export the image and check it. The files stay in FOLDER if you name one.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			d := &demo{out: cmd.OutOrStdout()}
			if err := flags.load(cmd, &d.options); err != nil {
				return err
			}
			var top string
			if len(args) == 1 {
				top = args[0]
			} else if top, err = os.MkdirTemp("", "graven-envelope-demo-"); err != nil {
				return err
			} else {
				defer os.RemoveAll(top)
			}
			d.folder, d.exported = envelope.Folder(filepath.Join(top, "ledger")), filepath.Join(top, "exported")
			for _, step := range []func(context.Context) error{d.create, d.writeAndProve, d.misbehave, d.export} {
				if err := step(cmd.Context()); err != nil {
					return err
				}
			}
			return nil
		},
	}
	flags.add(cmd.Flags())
	return cmd
}

type demo struct {
	out      io.Writer
	options  envelope.Options
	folder   envelope.Folder
	exported string
	verifier *proof.Verifier
	head     proof.Checkpoint // of the proof
}

func (d *demo) say(format string, args ...any) { fmt.Fprintf(d.out, format+"\n", args...) }

func (d *demo) create(ctx context.Context) error {
	d.say("1. Create a vault in a raw image. Its signing keys stay with the host.")
	vkey, err := d.folder.Init(ctx, envelope.InitOptions{Origin: "example.com/demo", ImageSize: 256 << 20})
	if err != nil {
		return err
	}
	d.say("   log key %s", vkey)
	d.verifier, err = proof.NewVerifier(vkey)
	return err
}

func (d *demo) writeAndProve(ctx context.Context) (err error) {
	d.say("2. Write through the WebAssembly guest, which has no files and no network.")
	g, err := envelope.Start(ctx, d.folder, d.options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Close()) }()
	var put wire.Op
	for i, text := range []string{"buy 100", "sell 40", "buy 7"} {
		put = wire.Op{Key: fmt.Appendf(nil, "trades/%d", i+1), Value: []byte(text)}
		receipt, err := g.Do(ctx, &wire.Commit{Actor: "demo", Ops: []wire.Op{put}})
		if err != nil {
			return err
		}
		d.say("   %s = %q is record %d", put.Key, put.Value, receipt.(*wire.Receipt).Seq)
	}
	d.say("3. Ask for a proof, and verify it with the log key alone.")
	file, err := g.Do(ctx, &wire.Prove{Key: put.Key, At: wire.Newest})
	if err != nil {
		return err
	}
	result, err := d.verifier.Verify(file.(*wire.Data).Bytes)
	if err != nil {
		return err
	}
	if err := result.CheckValue(bytes.NewReader(put.Value)); err != nil {
		return err
	}
	d.head = result.Checkpoint()
	d.say("   verified: %s is %q under the checkpoint of size %d", result.Subject(), put.Value, d.head.Size)
	return nil
}

// misbehave takes the guest's place at the port and at the signer.
func (d *demo) misbehave(context.Context) error {
	d.say("4. Send the host the messages that a compromised guest would.")
	tenant, err := d.folder.Open()
	if err != nil {
		return err
	}
	defer tenant.Close()
	var reason error
	report := func(err error) { reason = err }
	storage := host.New(tenant.Disk, host.Options{Report: report})
	defer storage.Close()
	disk, err := port.NewDisk(storage.Call)
	if err != nil {
		return err
	}
	if _, err := disk.Lock("lock", "demo"); err != nil { // closing the host releases it
		return err
	}
	const log = "vaults/" + envelope.Vault + "/log/log-0000000000000000.jsonl"
	f, err := disk.Open(log, fsx.ReadWrite)
	if err == nil {
		_, err = f.WriteAt([]byte("forged"), 0)
	}
	if !errors.Is(err, fs.ErrPermission) {
		return errors.Join(errors.New("the host did not refuse to overwrite the log"), err)
	}
	d.say("   overwrite the first record: refused\n     %v", reason)
	if err := disk.Remove(log); !errors.Is(err, fs.ErrPermission) {
		return errors.Join(errors.New("the host did not refuse to remove the log"), err)
	}
	d.say("   remove the log: refused\n     %v", reason)
	forged := proof.Checkpoint{Origin: d.head.Origin, Size: d.head.Size, Root: merkle.LeafHash([]byte("forged"))}
	reason = nil
	if tenant.Sign(wire.Append(nil, 1, &wire.Sign{Head: forged, Old: forged.Size}), report); reason == nil {
		return errors.New("the host signed a second history")
	}
	d.say("   sign another history: refused\n     %v", reason)
	return nil
}

func (d *demo) export(ctx context.Context) error {
	d.say("5. Export the image to an ordinary store, and check it as graven check does.")
	if err := envelope.Export(string(d.folder), d.exported, func(err error) { d.say("   warning: %v", err) }); err != nil {
		return err
	}
	report, err := envelope.CheckExport(ctx, d.exported)
	if err != nil {
		return err
	}
	if report.Damaged() || report.Root != d.head.Root {
		return fmt.Errorf("%w: the export has the root %v, expected %v; findings: %v", base.ErrDamaged, report.Root, d.head.Root, report.Findings)
	}
	d.say("   intact: %d records, with the root that the proof named", report.Records)
	return nil
}
