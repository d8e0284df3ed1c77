package trust

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/server/tenants"
	"graven/internal/wire/accesskey"
)

func tenantKeyCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "tenant-key TENANT --token-file FILE",
		Short: "Print the S3 access key that may do everything in a tenant",
		Long: "Print the S3 access key that takes the place of the key admin in one tenant of graven serve --tenants.\n" +
			"It may do everything in that tenant, including creating buckets. FILE has the server's own token.\n\n" +
			"The key is derived from the token and the tenant's name, without asking the server. It is no grant, so\n" +
			"only a new token revokes it. Give applications keys from graven grant --s3 instead.",
		Example: "  graven grant tenant-key acme --token-file token > acme.env",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, argv []string) error {
			if !tenants.Name.MatchString(argv[0]) {
				return cli.Usage("tenant %q: expected the name of its folder, with up to 40 characters from a-z, 0-9, '.', '_' and '-'", argv[0])
			}
			if a.Conf.TokenFile == "" {
				return cli.Usage("--token-file is required: give the file that graven serve --tenants was started with")
			}
			token, err := target.ReadToken(a.Conf.TokenFile)
			if err != nil {
				return err
			}
			id := accesskey.OwnID(argv[0])
			secret, err := (&accesskey.Keys{Token: tenants.TokenOf(token, argv[0])}).Secret(id)
			if err != nil {
				return err
			}
			if err := a.KeepOutputPrivate(); err != nil {
				return err
			}
			return printAccessKey(a, map[string]any{}, id, secret)
		},
	}
}

// printAccessKey prints a key as two environment variables, or adds it to the fields for JSON.
func printAccessKey(a *cli.App, fields map[string]any, id, secret string) error {
	fields["access_key_id"], fields["secret_access_key"] = id, secret
	return a.Print(fields, func(w io.Writer) { fmt.Fprintf(w, "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", id, secret) })
}
