// Package fetchcmd has the command fetch, which copies values from another party's vault. Package
// [graven/internal/ingest/federation] does the work.
//
// The command talks to two parties: the source, and with --server the user's own server. Each has its own credentials
// and its own verifier key, and neither is sent those of the other.
package fetchcmd

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/ingest/federation"
	"graven/internal/maintenance/filing"
)

const help = `Copy the value of KEY, or of every key that begins with P, from another party's vault into your own. URL
is that of their server, for its vault "main", or SERVER/log/VAULT. Each value is verified with the source's
verifier key, and is committed together with its proof. "graven prove KEY --custody" then writes the chain of
custody, which anyone can check with "graven verify FILE" and the key of the value's first origin.

--vkey is the source's verifier key. It is remembered, and so is the source's newest checkpoint: a source that
has rolled back or rewritten its log is refused. The source gets only the credentials of the --source flags, or the
token in ` + target.SourceTokenVariable + `. --token-file, GRAVEN_TOKEN and the like are for your own --server.

A prefix is copied as of one checkpoint. Values that are already there are skipped, so run the command again to
resume or to update. A deletion at the source is not copied. A value of your own is replaced only with --overwrite.
A value that the source encrypts is copied only if you choose its class with --class, or if the copy is
bound to an encrypted class.

Keys that were not copied are listed, and decide the exit code. In a prefix, erased values are no error.`

type options struct {
	source               cli.Config
	ownKey               string
	prefix, as           string
	overwrite, reference bool
	filing               target.Filing
}

// Commands returns the package's commands.
func Commands(a *cli.App) []*cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "fetch URL (KEY | --prefix P) [--vkey VKEY|@FILE] [--source-token-file FILE] [--as NAME] [--overwrite] [--reference] [--class CLASS] [--reason TEXT]",
		Short: "Copy values from another party's vault, with proof of where they came from",
		Long:  help,
		Example: "  graven fetch https://lab.example:7410 results/17 --vkey @lab.vkey --source-token-file lab.token\n" +
			"  graven fetch https://lab.example:7410/log/trials --prefix results/ --as lab/ --vkey @trials.vkey",
		Args: cli.Args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			names, err := o.names(cmd, argv)
			if err != nil {
				return err
			}
			if err := o.separateParties(a, cmd, argv[0]); err != nil {
				return err
			}
			return o.run(cmd.Context(), a.With(func(c *cli.Config) { c.LogKey = cmp.Or(o.ownKey, c.LogKey) }), names)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.source.LogKey, "vkey", "", "verifier key, or @FILE, of the source's log; remembered for later commands")
	f.StringVar(&o.source.TokenFile, "source-token-file", "", "file with the access token for the source (or set "+target.SourceTokenVariable+")")
	f.StringVar(&o.source.ServerCA, "source-ca", "", "PEM file with the certificate authorities to trust for the source")
	f.StringVar(&o.source.ClientCert, "source-client-cert", "", "PEM file with a client certificate for the source")
	f.StringVar(&o.source.ClientKey, "source-client-key", "", "PEM file with the private key of --source-client-cert")
	f.StringVar(&o.ownKey, "server-vkey", "", cli.ServerKeyUsage)
	f.StringVar(&o.prefix, "prefix", "", "copy every key that begins with this; '' copies all keys")
	f.StringVar(&o.as, "as", "", "name of the copy; with --prefix, what replaces the prefix")
	f.BoolVar(&o.overwrite, "overwrite", false, "also replace values that did not come from this source")
	f.BoolVar(&o.reference, "reference", false, "store only the proof of each value, and not its bytes")
	f.StringVar(&o.filing.Class, "class", "", "retention class of the copies; see graven retention")
	f.StringVar(&o.filing.DataSubject, "data-subject", "", "whom the data is about, so that graven shred can erase it; the class must be encrypted")
	cli.WriteReasonFlag(cmd, &o.filing.Reason)
	return []*cobra.Command{cmd}
}

// names are a key or a prefix in the source, and what it is called in the user's vault.
type names struct {
	from, as []byte
	isPrefix bool
}

func (o *options) names(cmd *cobra.Command, argv []string) (n names, err error) {
	n.isPrefix = cmd.Flags().Changed("prefix")
	if n.isPrefix == (len(argv) == 2) {
		return n, cli.Usage("expected either KEY or --prefix P after the URL; usage: %s", cli.Synopsis(cmd))
	}
	parse, from := cli.ParsePrefix, o.prefix
	if !n.isPrefix {
		parse, from = cli.ParseKey, argv[1]
	}
	if n.from, err = parse(from); err != nil {
		return n, err
	}
	if n.as = n.from; cmd.Flags().Changed("as") {
		n.as, err = parse(o.as)
	}
	return n, err
}

// separateParties completes the source's settings, and names the flags that have no effect.
func (o *options) separateParties(a *cli.App, cmd *cobra.Command, address string) error {
	if !target.IsURL(address) {
		return cli.Usage("source %q: expected the URL of a server, such as https://ledger.example:7410; to fetch from a store, run graven serve on it", address)
	}
	server, vault := target.CutVault(address)
	o.source.Server, o.source.Vault = server, cmp.Or(vault, "main")
	o.source.Env = a.Conf.Env
	f := cmd.Flags()
	// A purpose in the settings is meant for the user's own server.
	o.source.ReadFor, _ = f.GetString("read-for")
	o.source.ReadCase, _ = f.GetString("read-case")
	for _, name := range []string{"source-ca", "source-client-cert", "source-client-key"} {
		if f.Changed(name) && strings.HasPrefix(address, "http://") {
			a.Talk("note: --%s has no effect on %s, which is not https://", name, cli.OneLine(address))
		}
	}
	if o.ownKey != "" && a.Conf.Server == "" {
		a.Talk("note: --server-vkey has no effect without --server")
	}
	return nil
}

func (o *options) run(ctx context.Context, a *cli.App, n names) error {
	source, err := target.DialSource(ctx, a, o.source)
	if err != nil {
		return sourceFailed(ctx, o.source, err)
	}
	defer source.Client.Close()
	opened := false
	err = target.WithLedger(ctx, a, false, func(l target.Ledger) error {
		opened = true
		return o.fetch(ctx, a, source.Client, l, n)
	})
	if !opened && a.Conf.Server != "" {
		return ownServerFailed(err)
	}
	return err
}

func (o *options) fetch(ctx context.Context, a *cli.App, source *client.Client, l target.Ledger, n names) error {
	if _, err := l.Begin("", o.filing); err != nil { // it also reads the signing key, which the workers then share
		return err
	}
	rules, _ := filing.Read(ctx, l.Retention()) // the vault applies them also for a caller that may not read them
	total := &summary{a: a, single: !n.isPrefix}
	w := writer{l, o.filing}
	f := &federation.Fetch{
		Source: source, Into: target.Federated(l), Writer: w, Rules: rules, Examine: w.examiner(ctx, rules),
		Reference: o.reference, Overwrite: o.overwrite, Decrypt: o.filing.Class != "", Report: total.add,
	}
	fetch := f.Key
	if n.isPrefix {
		fetch = f.Prefix
	}
	at, err := fetch(ctx, n.from, n.as)
	if err != nil && total.Fetched > 0 {
		a.Talk("Fetched %s before the error. Run the command again to resume.", cli.CountOf(total.Fetched, "key"))
	}
	if _, is := errors.AsType[*federation.SourceError](err); is {
		return sourceFailed(ctx, o.source, err)
	}
	if err != nil {
		return target.Answered(err)
	}
	head, _ := source.Checkpoint()
	return total.finish(head.Origin, at)
}
