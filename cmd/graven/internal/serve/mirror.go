package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/oversight/mirror"
	"graven/internal/server"
)

func mirrorCommand(a *cli.App) *cobra.Command {
	var o watchOptions
	var list string
	cmd := &cobra.Command{
		Use:   "mirror --dir DIR --logs FILE [--vaults FILE] [--name NAME] [--listen ADDRESS] [--tls-cert FILE --tls-key FILE]",
		Short: "Run a tlog mirror, which stores and cosigns copies of other logs",
		Long: "Run a tlog mirror (C2SP tlog-mirror), which stores copies of Graven vaults and other transparency\n" +
			"logs. Each log pushes its checkpoints and entries to the mirror. The mirror cosigns a checkpoint\n" +
			"once every entry that it covers is durably stored. See \"graven manual mirror\". To create a read-only copy of\n" +
			"a vault instead, use graven sync.\n\n" +
			"ANYONE who can reach the address can read the entries, as C2SP tlog-tiles. A vault's entries contain\n" +
			"its keys and actor names, but no values.\n\n" +
			"--logs and DIR work as for graven witness. --vaults lists the logs whose values the mirror also\n" +
			"downloads before it cosigns. Each line of that file has the following form, where TOKEN-FILE holds\n" +
			"an access token with the audit role:\n\n" +
			"  NAME ORIGIN https://HOST/log/VAULT TOKEN-FILE\n\n" +
			"These vaults are stored in DIR/store and served at the same address, as graven serve would serve\n" +
			"them. They accept the token in --token-file and their own grants. You can read them with --server,\n" +
			"and repair their sources with graven repair --from URL.",
		Example: "  graven mirror --dir m1 --logs logs.policy --name mirror.example/m1 &\n" +
			"  graven mirror --dir m1 --logs logs.policy --vaults vaults --listen :443 --tls-cert tls.crt --tls-key tls.key",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.RefuseEmpty(cmd, "vaults"); err != nil {
				return err
			}
			for flag := range strings.FieldsSeq(cli.LoginFlags) {
				if list == "" && cmd.Flags().Changed(flag) {
					a.Talk("note: --%s has no effect without --vaults", flag)
				}
			}
			vaults, err := readVaults(a, list)
			if err != nil {
				return err
			}
			return watch(cmd.Context(), a, &o, func(host base.Host, logs []proof.PolicyLog, keys base.Options, logger *slog.Logger) (watcher, error) {
				options := mirror.Options{Logs: logs, Origins: o.origins, Name: o.name, Keys: keys, Logger: logger, Vaults: vaults}
				if list == "" {
					logger.Info("not checked: what the entries mean; the values that they name")
					return mirror.Open(host, options)
				}
				logger.Info("not checked: the signatures of actors; the vault policy; time stamps and anchors; the meaning and the values of logs that --vaults does not list")
				return openVaultMirror(cmd.Context(), a, host, filepath.Join(o.dir, "store"), options)
			})
		},
	}
	o.add(cmd.Flags(), "127.0.0.1:7430")
	cmd.Flags().StringVar(&list, "vaults", "", "file that lists the vaults whose values are also mirrored, as lines of NAME ORIGIN URL TOKEN-FILE")
	cli.IsPath.Mark(cmd.Flags(), "vaults")
	return a.MarkService(cmd)
}

// readVaults reads the file of --vaults. Each server is shown its own token, and no other.
func readVaults(a *cli.App, file string) (map[string]mirror.Vault, error) {
	if file == "" {
		return nil, nil
	}
	text, err := cli.ReadListFile(file)
	if err != nil {
		return nil, err
	}
	vaults, names := map[string]mirror.Vault{}, map[string]bool{}
	for i, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		v, err := vaultOfLine(a, words, filepath.Dir(file))
		if err == nil && (names[v.Name] || vaults[words[1]].Name != "") {
			err = fmt.Errorf("an earlier line already uses the name %q or the origin %q", v.Name, words[1])
		}
		if err != nil {
			return nil, cli.Usage("--vaults %s, line %d: %w", file, i+1, err)
		}
		vaults[words[1]], names[v.Name] = v, true
	}
	return vaults, nil
}

func vaultOfLine(a *cli.App, words []string, beside string) (v mirror.Vault, err error) {
	if len(words) != 4 {
		return v, fmt.Errorf("found %d fields, expected NAME ORIGIN URL TOKEN-FILE", len(words))
	}
	server, vault := target.CutVault(words[2])
	from, err := target.Reach(a, server, vault)
	if err != nil || !target.IsURL(from.URL) || from.Vault == "" {
		return v, cmp.Or(err, fmt.Errorf("invalid address %q, expected https://HOST/log/VAULT", words[2]))
	}
	token := words[3]
	if !filepath.IsAbs(token) {
		token = filepath.Join(beside, token)
	}
	from.Token, err = target.ReadToken(token)
	return mirror.Vault{Name: words[0], From: from}, errors.Join(err, base.CheckName(words[0]))
}

// vaultMirror is a mirror, and a server of the vaults that it keeps.
type vaultMirror struct {
	*mirror.Mirror
	store  *store.Store
	server *server.Server
}

func openVaultMirror(ctx context.Context, a *cli.App, host base.Host, dir string, o mirror.Options) (watcher, error) {
	token, err := target.ReadToken(a.Conf.TokenFile) // without a file, one that nobody knows
	if err != nil {
		return nil, err
	}
	if o.Store, err = local.OpenForSync(ctx, dir, base.Options{Logger: o.Logger}); err != nil {
		return nil, err
	}
	m := &vaultMirror{store: o.Store}
	if m.server, _, err = newHandler(ctx, o.Store, server.Options{Token: token, Logger: o.Logger}, &serveOptions{}); err == nil {
		m.Mirror, err = mirror.Open(host, o)
	}
	if err != nil {
		return nil, errors.Join(err, o.Store.Close())
	}
	context.AfterFunc(ctx, m.server.Drain)
	return m, nil
}

func (m *vaultMirror) Handler() http.Handler {
	logs := m.Mirror.Handler()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if mirror.Answers(r.URL.Path) {
			logs.ServeHTTP(w, r)
			return
		}
		m.server.ServeHTTP(w, r)
	})
}

func (m *vaultMirror) Close() error {
	m.server.Close()
	return errors.Join(m.store.Close(), m.Mirror.Close())
}
