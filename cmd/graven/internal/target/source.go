package target

import (
	"context"
	"errors"
	"io"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/proof"
	"graven/internal/ingest/federation"
)

// SourceTokenVariable holds the access token for another party's server.
const SourceTokenVariable = "GRAVEN_SOURCE_TOKEN"

// DialSource reaches another party's vault. conf has all that is sent there: nothing is taken from the user's own
// settings or from GRAVEN_TOKEN. The key and the newest checkpoint are kept as for any server.
func DialSource(ctx context.Context, a *cli.App, conf cli.Config) (*Remote, error) {
	conf.TrustErasures = a.Conf.TrustErasures
	source := &cli.App{In: a.In, Out: a.Out, Err: a.Err, Now: a.Now, Conf: conf}
	o, err := Options(source)
	if err != nil {
		return nil, err
	}
	if conf.TokenFile == "" {
		o.Token = strings.TrimSpace(strings.TrimPrefix(a.Conf.Env.Get(SourceTokenVariable), "\ufeff"))
	}
	return dial(ctx, source, o)
}

// KeptCheckpoint returns the name of the file with the newest checkpoint that was seen of a server's vault. Evidence of
// a fork is saved next to it.
func KeptCheckpoint(conf cli.Config) (string, error) {
	file, err := keptCheckpoint(&cli.App{Conf: conf, Err: io.Discard})
	if errors.Is(err, proof.ErrFormat) { // no key is known
		return "", nil
	}
	return file, err
}

// Federated returns a ledger as package federation reads it.
func Federated(l Ledger) federation.Vault {
	if r, ok := l.(*Remote); ok {
		return federation.Served(r.Client)
	}
	return federation.Stored(l.(Stored).Vault)
}
