package serve

import (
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
