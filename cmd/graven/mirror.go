package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/local"
	"graven/mirror"
	"graven/proof"
	"graven/server"
)

func (a *app) mirrorCommand() *cobra.Command {
	var o watchOptions
	var list string
	cmd := &cobra.Command{
		Use:   "mirror --dir DIR --logs FILE [--vaults FILE] [--name NAME] [--listen ADDRESS] [--tls-cert FILE --tls-key FILE]",
		Short: "Keep copies of logs that others run, and cosign what is kept",
		Long: "Keep copies of logs, of this program and of others, as a mirror does by C2SP tlog-mirror. Each log brings its checkpoints\n" +
			"and entries itself. A checkpoint is cosigned when all that is under it is durable here. EVERYBODY who can reach the address\n" +
			"can read the entries, as C2SP tlog-tiles: those of a vault hold its keys and actors, and no values. See docs/mirror.md.\n\n" +
			"--logs and DIR are as for graven witness. --vaults names the logs of which the values are fetched too, before they are\n" +
			"cosigned, in lines NAME ORIGIN https://HOST/log/VAULT TOKEN-FILE, with a token that has the role audit. These vaults lie in\n" +
			"DIR/store and are offered at the same address as by graven serve, to those whom they grant it and to who shows the token\n" +
			"of --token-file: they can be read with --server, and heal their sources by graven repair --from URL.",
		Example: "  graven mirror --dir m1 --logs logs.policy --name mirror.example/m1 &\n" +
			"  graven mirror --dir m1 --logs logs.policy --vaults vaults --listen :443 --tls-cert tls.crt --tls-key tls.key",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			vaults, err := a.readVaults(list)
			if err != nil {
				return err
			}
			return a.watch(cmd.Context(), &o, func(host graven.Host, logs []proof.PolicyLog, keys graven.Options, logger *slog.Logger) (watcher, error) {
				options := mirror.Options{Logs: logs, Name: o.name, Keys: keys, Logger: logger, Vaults: vaults}
				if list == "" {
					return mirror.Open(host, options)
				}
				return a.openVaultMirror(cmd.Context(), host, filepath.Join(o.dir, "store"), options)
			})
		},
	}
	o.add(cmd.Flags(), "127.0.0.1:7430")
	cmd.Flags().StringVar(&list, "vaults", "", "file with a line NAME ORIGIN URL TOKEN-FILE for each log of which the values are kept too")
	return cmd
}

// readVaults reads the file of --vaults. Each server is shown its own token, and no other.
func (a *app) readVaults(file string) (map[string]mirror.Vault, error) {
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	vaults, names := map[string]mirror.Vault{}, map[string]bool{}
	for i, line := range strings.Split(string(text), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		v, err := a.vaultOfLine(words, filepath.Dir(file))
		if err == nil && (names[v.Name] || vaults[words[1]].Name != "") {
			err = fmt.Errorf("an earlier line has the name %q or the origin %q", v.Name, words[1])
		}
		if err != nil {
			return nil, usage("--vaults %s, line %d: %w", file, i+1, err)
		}
		vaults[words[1]], names[v.Name] = v, true
	}
	return vaults, nil
}

func (a *app) vaultOfLine(words []string, beside string) (v mirror.Vault, err error) {
	if len(words) != 4 {
		return v, fmt.Errorf("%d words, wanted NAME ORIGIN URL TOKEN-FILE", len(words))
	}
	from, err := a.reach(cutVault(words[2]))
	if err != nil || !isURL(from.URL) || from.Vault == "" {
		return v, cmp.Or(err, fmt.Errorf("the address %q, wanted https://HOST/log/VAULT", words[2]))
	}
	token := words[3]
	if !filepath.IsAbs(token) {
		token = filepath.Join(beside, token)
	}
	from.Token, err = readToken(token)
	return mirror.Vault{Name: words[0], From: from}, errors.Join(err, graven.CheckName(words[0]))
}

// vaultMirror is a mirror, and a server of the vaults that it keeps.
type vaultMirror struct {
	*mirror.Mirror
	store  *graven.Store
	server *server.Server
}

func (a *app) openVaultMirror(ctx context.Context, host graven.Host, dir string, o mirror.Options) (watcher, error) {
	token, err := readToken(a.conf.TokenFile) // without a file, one that nobody knows
	if err != nil {
		return nil, err
	}
	if o.Store, err = local.OpenForSync(ctx, dir, graven.Options{Logger: o.Logger}); err != nil {
		return nil, err
	}
	m := &vaultMirror{store: o.Store}
	if m.server, _, err = newHandler(ctx, o.Store, server.Options{Token: token}, &serveOptions{}); err == nil {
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
