package target

import (
	"context"
	"errors"
	"net/http"
	"os"
	"path/filepath"

	"connectrpc.com/connect"

	"graven"
	"graven/client"
	"graven/cmd/graven/internal/cli"
	"graven/internal/util/proxy"
)

// knowsKey reports whether [Dial] has a verifier key for the chosen vault of the server, or may take the server's.
func knowsKey(a *cli.App) bool {
	if a.Conf.LogKey != "" || a.Conf.TrustFirstKey {
		return true
	}
	dir, err := stateDir(a)
	if err == nil {
		_, err = os.Stat(filepath.Join(dir, keptKey))
	}
	return err == nil
}

// DialIfKnown is [Dial] for any vault of the server. It returns nil if the vault's verifier key is not known. The key in
// the settings applies only to the chosen vault.
func DialIfKnown(ctx context.Context, a *cli.App, vault string) (*Remote, error) {
	chosen, key := a.Conf.Vault, a.Conf.LogKey
	defer func() { a.Conf.Vault, a.Conf.LogKey = chosen, key }()
	if vault != chosen {
		a.Conf.Vault, a.Conf.LogKey = vault, ""
	}
	if !knowsKey(a) {
		return nil, nil
	}
	return Dial(ctx, a)
}

// dialAnyKey is [Dial]. If the log's key is not known, it uses the one that the server reports, and saves nothing.
func dialAnyKey(ctx context.Context, a *cli.App) (*Remote, error) {
	if knowsKey(a) {
		return Dial(ctx, a)
	}
	o, err := Options(a)
	if err != nil {
		return nil, err
	}
	if o.VKey, err = reportedKey(ctx, a, o); err != nil {
		return nil, err
	}
	r := &Remote{App: a, ctx: ctx}
	if r.api, r.desk, err = client.Raw(o); err != nil {
		return nil, cli.Usage("%w", err)
	}
	r.Client, err = client.New(o)
	return r, err
}

// AnsweredExactly is [Answered] for the routes of administration, which older servers lack.
func AnsweredExactly(err error) error {
	said, is := errors.AsType[*connect.Error](err)
	if !is || errors.Is(err, client.ErrLie) {
		return Answered(err)
	}
	if page, is := errors.AsType[*proxy.Error](said); is && page.Status == http.StatusNotFound {
		return cli.WithHint(&AnsweredError{page.Error(), graven.ErrUnsupported},
			"Check the address in --server. If it is right, the server runs an older version of Graven: upgrade it, or use --store on its machine.")
	}
	return Answered(err)
}
