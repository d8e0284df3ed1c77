package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/user"
	"strconv"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/server/signer"
	"graven/internal/util/platform"
)

func signerCommand(a *cli.App) *cobra.Command {
	var dir, socket, group string
	cmd := &cobra.Command{
		Use:   "signer --dir DIR --socket FILE [--group GROUP]",
		Short: "Keep signing keys in a separate process that signs for a server",
		Long: "Hold the signing keys in DIR and sign for any process that can connect to the socket: the socket's\n" +
			"owner and, with --group, the members of that group. A server started with --signer-socket FILE then\n" +
			"needs no signing key of its own. Run the signer and the server as different users.\n\n" +
			"To set it up, move the keys from meta/keys/priv in the vault's directory to DIR, under any names\n" +
			"that end in .skey. A file that ends in .keyref refers to a key in an HSM or a key service; see\n" +
			"\"graven keygen --from\". New files are loaded without a restart. A vault that is created with\n" +
			"--origin uses the keys of that name in DIR, if the signer has never signed that origin.\n\n" +
			"DIR/heads records the last checkpoint signed for each log. The signer signs only what is proven to\n" +
			"be consistent with that checkpoint, so it refuses a vault that was rolled back and a second copy of\n" +
			"a vault. Use graven signer accept to set the starting point for a moved key or a restored vault.\n\n" +
			"If DIR has the file master.key, made with \"openssl rand -hex 32\", the signer also supplies a master key\n" +
			"for each vault's keyring; see \"graven keyring\". Keep a copy of that file: losing it loses the\n" +
			"encrypted values.",
		Example: "  graven signer --dir /var/lib/graven-signer --socket /run/graven-signer/socket --group graven &\n" +
			"  graven serve --signer-socket /run/graven-signer/socket",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if socket == "" {
				return cli.Usage("--socket FILE is missing: the signer needs a Unix socket to listen on")
			}
			hangups, stop := catchHangups(a)
			defer stop()
			return withSigner(cmd.Context(), a, dir, func(s *signer.Signer) error {
				l, err := listenSocket(socket, group)
				if err != nil {
					return err
				}
				if err := a.Print(map[string]any{"socket": socket, "keys": s.VKeys()}, func(w io.Writer) {
					fmt.Fprintf(w, "socket %s\nkeys   %d\n", socket, len(s.VKeys()))
				}); err != nil {
					return errors.Join(err, l.Close())
				}
				hangups.systemd.ready()
				return s.Serve(cmd.Context(), l, logger(a))
			})
		},
	}
	cmd.PersistentFlags().StringVar(&dir, "dir", "", "directory with the signing keys and the last signed checkpoints")
	cmd.Flags().StringVar(&socket, "socket", "", "unix socket to listen on")
	cmd.Flags().StringVar(&group, "group", "", "Unix group whose members can also connect")
	accept := &cobra.Command{
		Use:   "accept --dir DIR FILE",
		Short: "Set the checkpoint from which the signer continues a log",
		Long: "Make the signer continue a log from the signed checkpoint in FILE, regardless of what it signed\n" +
			"before. Use this to introduce a vault to the signer, or to resume a vault that was restored from a\n" +
			"backup. Stop the signer first.\n\n" +
			"You must be sure that nothing newer than this checkpoint was ever given out. Otherwise, anyone who\n" +
			"holds a newer one will see two histories signed by the same key.",
		Example: "  graven checkpoint >now\n  graven signer accept --dir /var/lib/graven-signer now",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			// Only the form is checked here. The signer has the keys that verify the signature.
			note, err := cli.ReadCheckpoint(cmd.Context(), a, argv[0], func(note []byte) ([]byte, error) {
				n, err := proof.ParseNote(note)
				if err == nil {
					_, err = proof.ParseCheckpointText(n.Text)
				}
				return note, err
			})
			if err != nil {
				return err
			}
			return withSigner(cmd.Context(), a, dir, func(s *signer.Signer) error {
				now, before, err := s.Accept(note)
				if err != nil {
					return fmt.Errorf("%s: %w", argv[0], err)
				}
				return a.Print(map[string]any{"origin": now.Origin, "size": now.Size, "root": now.Root.String(), "before": before.Size}, func(w io.Writer) {
					fmt.Fprintf(w, "ok: %s now resumes from size %d; signed before: size %d\n", now.Origin, now.Size, before.Size)
				})
			})
		},
	}
	accept.DisableFlagsInUseLine = true
	cmd.AddCommand(accept)
	cli.IsPath.Mark(cmd.PersistentFlags(), "dir")
	cli.IsPath.Mark(cmd.Flags(), "socket")
	return a.MarkService(cmd)
}

// withSigner runs fn with the signer of a folder.
func withSigner(ctx context.Context, a *cli.App, dir string, fn func(*signer.Signer) error) (err error) {
	if dir == "" {
		return cli.Usage("--dir DIR is missing: the signer needs the directory that holds its signing keys")
	}
	if err := cli.WantDirectory("--dir", dir); err != nil {
		return err
	}
	a = a.With(func(c *cli.Config) { c.MasterKeyFile, c.MasterKeyCommand, c.SignerSocket = "", "", "" }) // these settings are for stores
	o, err := target.WithKeys(ctx, a, base.Options{})
	if err != nil {
		return err
	}
	host, err := local.Host(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, host.Close()) }()
	open := signer.OpenWithDevices
	if inStore := cli.Outside("the folder of key references", dir); inStore != nil { // it may have come from anyone
		if references, _ := fs.Glob(os.DirFS(dir), "*.keyref"); len(references) > 0 {
			return inStore
		}
		open = signer.Open
	}
	s, err := open(host, o)
	a.In = nil // a key that is added later must not make the signer wait at a prompt
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return fn(s)
}

// listenSocket listens on a unix socket that only its owner can use, or a group too. One that a
// killed process left is replaced.
//
//safeguard:none it runs only at the signer's startup
func listenSocket(name, group string) (net.Listener, error) {
	gid := -1
	if group != "" {
		g, err := user.LookupGroup(group)
		if err != nil {
			return nil, cli.Usage("--group %s: %w", group, err)
		}
		if gid, err = strconv.Atoi(g.Gid); err != nil {
			return nil, err
		}
	}
	info, err := os.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	case info.Mode().Type() != fs.ModeSocket:
		return nil, cli.Usage("--socket %s: the path exists and is not a socket", name)
	default:
		if c, err := net.Dial("unix", name); err == nil {
			return nil, cmp.Or(c.Close(), fmt.Errorf("%s: %w: another process is listening on this socket", name, base.ErrLocked))
		}
		if err := os.Remove(name); err != nil {
			return nil, err
		}
	}
	before := platform.Umask(0o177) // there is no moment at which others can connect
	l, err := net.Listen("unix", name)
	platform.Umask(before)
	if err != nil {
		return nil, err
	}
	if group != "" {
		if err := errors.Join(os.Chown(name, -1, gid), os.Chmod(name, 0o660)); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	return l, nil
}
