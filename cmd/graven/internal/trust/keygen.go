package trust

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/proof"
	"graven/internal/server/signer/device"
	"graven/internal/util/private"
)

type keygenOptions struct {
	out, kind    string
	encrypt      bool
	from, choice string
	ref          device.Reference
}

func keygenCommand(a *cli.App) *cobra.Command {
	var o keygenOptions
	cmd := &cobra.Command{
		Use:   "keygen [NAME] --out FILE [--type ed25519|ml-dsa-44|recovery] [--encrypt | --from DEVICE]",
		Short: "Create a signing key, a recovery key, or a reference to a key in a device",
		Long: "Create a key pair with which an actor signs transactions. The signing key is written to FILE, which\n" +
			"must not exist yet and will be readable only by its owner. The verifier key is printed. NAME labels\n" +
			"the key and need not be the actor's name. For a key of a log, NAME is the log's origin.\n\n" +
			"With --from, the key is an existing Ed25519 key in an HSM or a key service, and FILE gets a reference\n" +
			"to it. DEVICE is ssh-agent:SOCKET, or the URL of a Transit key, https://HOST/v1/MOUNT/keys/NAME.\n" +
			"--sign accepts the reference, and graven signer loads it if FILE ends in .keyref.\n\n" +
			"--type recovery needs no NAME. It writes the private half of a recovery key to FILE, and prints the\n" +
			"public half. Give the public half to \"graven init\", \"graven backup\" or \"graven serve\" with\n" +
			"--recovery-key. Keep FILE away from the store: \"graven restore\" needs it to decrypt the saved keys.",
		Example: "  graven keygen --type recovery --out recovery.key >recovery.pub\n" +
			"  graven keygen alice --out alice.skey >alice.vkey\n" +
			"  graven keygen safe --from ssh-agent:/run/hsm/agent --out safe.keyref >safe.vkey",
		Args: cli.Args(func(cmd *cobra.Command, argv []string) error {
			if o.kind == "recovery" && len(argv) == 0 {
				return nil
			}
			return cobra.ExactArgs(1)(cmd, argv)
		}),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := o.check(a, cmd); err != nil {
				return err
			}
			if o.kind == "recovery" {
				return generateRecoveryKey(a, o.out)
			}
			file, public, err := o.generate(cmd.Context(), a, argv[0])
			if err != nil {
				return err
			}
			f, err := private.Create(private.Paths{}, o.out)
			if err != nil {
				return err
			}
			_, err = f.Write(file)
			if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
				return errors.Join(err, os.Remove(o.out))
			}
			return a.Print(map[string]string{"vkey": public, "file": o.out}, func(w io.Writer) { fmt.Fprintln(w, public) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.out, "out", "", "write the private key or the reference to this new file")
	f.StringVar(&o.kind, "type", "ed25519", "kind of key: ed25519, ml-dsa-44 or recovery")
	f.BoolVar(&o.encrypt, "encrypt", false, "encrypt the signing key with the passphrase, for graven signer")
	f.StringVar(&o.from, "from", "", "refer to a key in a device: ssh-agent:SOCKET, or the URL of a Transit key")
	f.StringVar(&o.choice, "agent-key", "", "comment or fingerprint of the key, if the agent has several")
	f.StringVar(&o.ref.TokenFile, "transit-token-file", "", "file with the token for Transit; it is read for every signature")
	f.StringVar(&o.ref.CAFile, "transit-ca", "", "PEM file with the certificate authorities to trust for Transit")
	f.StringVar(&o.ref.Namespace, "transit-namespace", "", "namespace of the Transit engine")
	f.Uint64Var(&o.ref.Version, "transit-version", 0, "version of the Transit key to pin (0 pins the newest)")
	return cmd
}

var signingKeyTypes = map[string]byte{"ed25519": proof.TypeEd25519, "ml-dsa-44": proof.TypeMLDSA44}

const agentPrefix = "ssh-agent:"

func (o *keygenOptions) check(a *cli.App, cmd *cobra.Command) error {
	switch {
	case signingKeyTypes[o.kind] == 0 && o.kind != "recovery":
		return cli.Usage("--type %q: expected ed25519 or ml-dsa-44, or recovery for a key backup", o.kind)
	case o.out == "" && o.kind != "recovery":
		return cli.Usage("--out FILE is missing: name the file to write the signing key to")
	case o.from != "" && o.kind != "ed25519":
		return cli.Usage("--from supports only Ed25519 keys; protect an ML-DSA-44 key with --encrypt")
	case o.encrypt && (o.from != "" || o.kind == "recovery"):
		return cli.Usage("--encrypt is only for a signing key in a file")
	case o.choice != "" && !strings.HasPrefix(o.from, agentPrefix):
		return cli.Usage("--agent-key requires --from ssh-agent:SOCKET")
	case o.from == "" && (o.ref.TokenFile+o.ref.CAFile+o.ref.Namespace != "" || o.ref.Version != 0):
		return cli.Usage("the flags --transit-… require --from with the URL of a Transit key")
	}
	for _, name := range []string{"passphrase-file", "passphrase-command"} {
		if cmd.Flags().Changed(name) && !o.encrypt {
			return cli.Usage("--%s would not protect the new key; add --encrypt for a signing key, or leave it out", name)
		}
	}
	return cli.RefuseEmpty(cmd, "from")
}

func (o *keygenOptions) generate(ctx context.Context, a *cli.App, name string) (file []byte, public string, err error) {
	switch {
	case proof.ValidOrigin(name) != nil:
		return nil, "", cli.Usage("name %q: expected 1 to %d bytes of UTF-8 without white space, control characters or +", name, proof.MaxOrigin)
	case o.from != "":
		ref, err := o.findInDevice(ctx, name)
		return ref.Encode(), ref.VKey.String(), err
	}
	pair, err := proof.GenerateKey(name, signingKeyTypes[o.kind], rand.Reader)
	if file = []byte(pair.SKey + "\n"); err != nil || !o.encrypt {
		return file, pair.VKey, err
	}
	if !a.Conf.Passphrase().Given() {
		return nil, "", cli.Usage("--encrypt requires --passphrase-file or --passphrase-command")
	}
	pass, err := target.ReadPassphrase(ctx, a, a.Conf.Passphrase())
	if err == nil {
		file, err = pass.SealKey(file)
	}
	return file, pair.VKey, err
}

func (o *keygenOptions) findInDevice(ctx context.Context, name string) (ref device.Reference, err error) {
	ref = o.ref
	switch socket, isAgent := strings.CutPrefix(o.from, agentPrefix); {
	case isAgent:
		ref.Agent = socket
	case !strings.HasPrefix(o.from, "http"):
		return ref, cli.Usage("--from: expected ssh-agent:SOCKET or https://HOST/v1/MOUNT/keys/NAME")
	case ref.TokenFile == "":
		return ref, cli.Usage("--transit-token-file FILE is missing")
	default:
		ref.Transit = o.from
	}
	if err := cli.Outside("--out", o.out); err != nil {
		return ref, err
	}
	for _, path := range []*string{&ref.Agent, &ref.TokenFile, &ref.CAFile} {
		if *path != "" {
			if *path, err = filepath.Abs(*path); err != nil {
				return ref, err
			}
		}
	}
	if ref, err = device.Find(ctx, ref, name, o.choice); errors.Is(err, device.ErrReference) {
		err = cli.Usage("--from: %w", err)
	}
	return ref, err
}
