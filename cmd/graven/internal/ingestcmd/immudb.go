package ingestcmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/ingest"
	"graven/internal/ingest/immudb"
)

const immudbPasswordVariable = "IMMUDB_PASSWORD"

const immudbHelp = `immudb://USER:PASSWORD@HOST:PORT/DATABASE recomputes the hash chain of an immudb database, and then imports its
keys, documents and tables with their history. PORT is that of its web server, 8080 by default. Use immudbs:// for
TLS. The password can be in ` + immudbPasswordVariable + ` instead. Without --state, the check shows only that the source is
consistent with itself. The command ends with a report of what arrived, what had expired and what could not be
read. Run it again to import newer transactions. See "graven manual ingest-immudb".`

type immudbFlags struct {
	state, prefix, schema, ca string
	overwrite                 bool
}

func immudbSource(a *cli.App) source {
	var o immudbFlags
	f := pflag.NewFlagSet("immudb", pflag.ContinueOnError)
	f.StringVar(&o.state, "state", "", "immudb: a state that you saved earlier, as `TX:HASH` or @FILE; the chain must lead through it")
	f.StringVar(&o.prefix, "prefix", "", "immudb: put this before every key; each source needs a prefix of its own")
	f.StringVar(&o.schema, "schema", "", "immudb: create the tables in the schema with this `NAME` instead of public")
	f.StringVar(&o.ca, "source-ca", "", "immudb: PEM `FILE` with the certificate authorities to trust for immudbs://")
	f.BoolVar(&o.overwrite, "overwrite", false, "immudb: also replace values that did not come from this source")
	return source{
		schemes: []string{"immudb", "immudbs"},
		help:    immudbHelp,
		example: "  graven ingest immudb://immudb@db.example.org:8080/defaultdb --state @state.json",
		flags:   f,
		run: func(ctx context.Context, address, reason string) error {
			if f.Changed("state") && o.state == "" {
				return cli.Usage("--state is empty; give TX:HASH or @FILE")
			}
			return immudbFailure(o.run(ctx, a, address, reason))
		},
	}
}

func (o *immudbFlags) run(ctx context.Context, a *cli.App, url, reason string) error {
	address, err := immudb.ParseAddress(url)
	if err != nil {
		return cli.Usage("%w", err)
	}
	address.Password = cmp.Or(address.Password, os.Getenv(immudbPasswordVariable))
	if address.User != "" && address.Password == "" {
		return cli.Usage("the URL has a user but no password; set %s", immudbPasswordVariable)
	}
	options, err := o.options(ctx)
	if err != nil {
		return err
	}
	config, err := o.tlsConfig(ctx, address)
	if err != nil {
		return err
	}
	from, err := immudb.Dial(ctx, address, config)
	if err != nil {
		return err
	}
	defer from.Close()
	var report *immudb.Report
	err = target.WithLedger(ctx, a, false, func(l target.Ledger) (err error) {
		report, err = importImmudb(ctx, a, from, l, options, reason)
		return err
	})
	if err != nil {
		return err
	}
	return printImmudbReport(a, report)
}

func (o *immudbFlags) options(ctx context.Context) (immudb.Options, error) {
	options := immudb.Options{Prefix: o.prefix, Schema: o.schema, Overwrite: o.overwrite}
	if len(o.prefix) > immudb.MaxPrefix || !utf8.ValidString(o.prefix) || strings.HasPrefix(o.prefix, cli.KeyPrefix) {
		return options, cli.Usage("--prefix must be text of at most %d bytes that does not begin with %s", immudb.MaxPrefix, cli.KeyPrefix)
	}
	if o.state == "" {
		return options, nil
	}
	text := o.state
	if name, isFile := strings.CutPrefix(text, "@"); isFile {
		content, err := cli.ReadText(ctx, name, 64<<10)
		if err != nil {
			return options, fmt.Errorf("--state: %w", err)
		}
		text = string(content)
	}
	saved, err := immudb.ParseState(text)
	if err != nil {
		return options, cli.Usage("--state: %w", err)
	}
	options.Saved = &saved
	return options, nil
}

func (o *immudbFlags) tlsConfig(ctx context.Context, address immudb.Address) (*tls.Config, error) {
	if o.ca == "" {
		return nil, nil
	}
	if !address.TLS {
		return nil, cli.Usage("--source-ca requires TLS; write immudbs:// in the URL")
	}
	pem, err := cli.ReadText(ctx, o.ca, 4<<20)
	if err != nil {
		return nil, fmt.Errorf("--source-ca: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, cli.Usage("--source-ca %s has no certificate in PEM format", o.ca)
	}
	return &tls.Config{RootCAs: roots}, nil
}

func importImmudb(ctx context.Context, a *cli.App, from *immudb.Source, l target.Ledger, o immudb.Options, reason string) (_ *immudb.Report, err error) {
	scratch, err := cli.MakeTempFile("graven-")
	if err != nil {
		return nil, err
	}
	defer scratch.Close()
	if err := os.Remove(scratch.Name()); err != nil {
		return nil, err
	}
	if o.Tables, err = openTables(ctx, a, l, reason); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, o.Tables.Close()) }()
	bar := a.NewProgress("immudb")
	defer bar.End()
	o.Keys, o.Scratch = ledgerKeys{l, reason}, scratch
	o.Progress = func(importing bool, tx, last uint64) {
		doing := "checking"
		if importing {
			doing = "importing"
		}
		bar.ShowText(fmt.Sprintf("%s transaction %d of %d", doing, tx, last))
	}
	return immudb.Run(ctx, from, o)
}

// immudbFailure gives an error of the importer its exit code and advice.
func immudbFailure(err error) error {
	for _, row := range []struct {
		match, kind error
		hint        string
	}{
		{immudb.ErrAltered, cli.ErrDamage, "Nothing that failed the check was imported. Keep a copy of the source's files as evidence."},
		{immudb.ErrLogin, base.ErrDenied, "Check the user and the database in the URL, and the password there or in " + immudbPasswordVariable + "."},
		{immudb.ErrUnreachable, base.ErrBusy, "What was imported so far is durable. The same command resumes after it."},
		{immudb.ErrOccupied, base.ErrConflict, "No existing data was replaced."},
	} {
		if errors.Is(err, row.match) {
			return ingest.Errorf(row.kind, row.hint, "%v", err)
		}
	}
	return err
}
