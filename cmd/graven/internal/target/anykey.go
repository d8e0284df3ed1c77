package target

import (
	"context"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
)

// knowsKey reports whether [Dial] has a verifier key for the chosen vault of the server, or may take the server's.
func knowsKey(ctx context.Context, a *cli.App) bool {
	if a.Conf.LogKey != "" || a.Conf.TrustFirstKey || overSocket(a) {
		return true
	}
	dir, err := StateDir(a)
	if err == nil {
		_, err = os.Stat(filepath.Join(dir, keptKey))
	}
	if err == nil {
		return true
	}
	o, err := Options(a)
	return err == nil && listedKey(ctx, a, o) != ""
}

// listedKey returns the key that the user's list of several has for a vault that they have not chosen, or "". The server
// only says which origin to look for.
func listedKey(ctx context.Context, a *cli.App, o client.Options) string {
	if a.Conf.ListedKeys == "" {
		return ""
	}
	keys, _ := a.ReadLogKeys(ctx, a.Conf.ListedKeys) // the chosen vault reports a list that cannot be read
	if len(keys) < 2 {
		return ""
	}
	reported, _ := reportedKey(ctx, a, o) // without an answer, no key fits
	return (&TrustedKey{Keys: keys}).For(originOf(reported))
}

// DialIfKnown is [Dial] for any vault of the server. It returns nil if the vault's verifier key is not known.
func DialIfKnown(ctx context.Context, a *cli.App, vault string) (*Remote, error) {
	a = a.InAnyVault(vault)
	if !knowsKey(ctx, a) {
		return nil, nil
	}
	return Dial(ctx, a)
}

// dialAnyKey is [Dial]. If the log's key is not known, it uses the one that the server reports, and saves nothing.
func dialAnyKey(ctx context.Context, a *cli.App) (*Remote, error) {
	if knowsKey(ctx, a) {
		return Dial(ctx, a)
	}
	o, err := Options(a)
	if err != nil {
		return nil, err
	}
	return trustReported(ctx, a, o)
}

// trustReported returns a vault under the key that its server reports. It has no checkpoint yet.
func trustReported(ctx context.Context, a *cli.App, o client.Options) (r *Remote, err error) {
	if o.VKey, err = reportedKey(ctx, a, o); err != nil {
		return nil, err
	}
	r = &Remote{App: a, ctx: ctx}
	o.HTTP = r.signing(o)
	if r.api, r.desk, err = client.Raw(o); err != nil {
		return nil, cli.Usage("%w", err)
	}
	if r.Client, err = client.New(o); err == nil {
		r.Client.TranslateErrors(Answered)
	}
	return r, err
}

// dialOwn is [Dial] for the store's own server.
func dialOwn(ctx context.Context, a *cli.App) (*Remote, error) {
	if err := CompareStore(ctx, a); err != nil {
		return nil, err
	}
	r, err := trustReported(ctx, a, socketOptions(a))
	if err != nil {
		return nil, err
	}
	return r, r.Refresh(ctx)
}
