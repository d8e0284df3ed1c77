package serve

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// markServeSettings says how the flags of serve behave as settings.
func markServeSettings(f *pflag.FlagSet) {
	cli.IsPath.Mark(f, "token-file tls-cert tls-key tls-client-ca oidc-client-secret-file edges cluster tenants allow-connect-file "+
		"archive key-backup recovery-key")
	cli.StoreMaySet.Mark(f, "sql-read-committed max-grant-age shred-every dispose-every renew-every "+
		"batch-ops batch-bytes queue cache-bytes drain rate sql-timeout witness-timeout console tls-cert tls-key")
	cli.StoreMaySetLoopback.Mark(f, "listen sql-listen s3-listen")
	cli.FlagOnly.Mark(f, "check") // as a setting, it would make a service exit with success
	cli.SkipsSettings.Mark(f, "part")
	cli.YieldTo(f, "tenants", "store")
	// A reader's token in the operator's shell must not become the token that allows everything.
	cli.OnlyNextTo(f, "token-file", "listen tls-cert")
}

// tunings are the flags that only adjust a feature, with the flags that turn it on. Those that promise a protection, such
// as --recovery-key, --tls-client-ca and --apart, are not among them.
var tunings = []struct{ names, features string }{
	{"archive-every", "archive key-backup"},
	{"evict-unlocked", "evict-above"},
	{"cluster-listen", "cluster"},
	{"relp-stream", "relp-listen"},
	{"tls-min-version", "tls-cert"},
	{"oidc-audience oidc-scopes oidc-authorized-parties oidc-client-secret-file", "oidc-issuer"},
}

// dropIdleTunings ignores the settings of features that are off. On the command line, these flags are refused.
func dropIdleTunings(a *cli.App, f *pflag.FlagSet) {
	for _, t := range tunings {
		features := strings.Fields(t.features)
		for name := range strings.FieldsSeq(t.names) {
			if origin := a.Conf.Origin(name); origin != "" && !slices.ContainsFunc(features, f.Changed) {
				a.Talk("warning: %s has no effect without --%s", cli.OneLine(origin), strings.Join(features, " or --"))
				a.Conf.Withdraw(f.Lookup(name))
			}
		}
	}
}

// noteSharedToken says if the server's own token comes from a setting that clients read too.
func (o *serveOptions) noteSharedToken(a *cli.App) {
	for _, s := range a.Conf.Given() {
		if !s.Scoped && s.Origin == a.Conf.Origin("token-file") {
			a.Talk("note: %s makes %s the server's own token, which allows everything; if you mean that, move it under [serve]",
				cli.OneLine(s.Origin), cli.OneLine(o.tokenFile))
		}
	}
}

// warnOfIdleSettings names the settings that serve reads, but that have no effect with the others.
func (o *serveOptions) warnOfIdleSettings(a *cli.App) {
	if file := a.Conf.UnreadFile(); file != "" && o.tenants == "" {
		a.Talk("warning: %s has no effect, because the settings file is %s", cli.OneLine(file), cli.OneLine(a.Conf.File))
	}
	for _, s := range a.Conf.Given() {
		if why := o.whyIdle(s.Name); why != "" {
			a.Talk("warning: %s %s", cli.OneLine(s.Origin), why)
		}
	}
}

func (o *serveOptions) whyIdle(setting string) string {
	switch setting {
	case "token", "token-file":
		if o.tokenFile == "" {
			return "is for clients, and has no effect on graven serve; name the server's own token in GRAVEN_SERVE_TOKEN_FILE, or in token-file under [serve]"
		}
	case "key-backup-profile", "key-backup-kms-key":
		if o.archive.keys.url == "" {
			return "has no effect without --key-backup"
		}
	case "s3-kms-key", "s3-storage-class":
		if o.archive.url == "" && o.archive.keys.url == "" {
			return "has no effect without --archive"
		}
	}
	return ""
}
