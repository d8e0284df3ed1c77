package serve

import (
	"log/slog"
	"strings"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/console"
	"graven/internal/server"
	"graven/internal/server/idtoken"
)

// signInOptions adapt the server to its OpenID Connect provider.
type signInOptions struct{ scopes, parties []string }

func (o *signInOptions) addFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.scopes, "oidc-scopes", nil, "scopes that the console's sign-in asks for besides openid, such as email,groups")
	f.StringSliceVar(&o.parties, "oidc-authorized-parties", nil, "client ids besides the audience that an ID token's azp claim may name (default: any if the token has one audience, otherwise none)")
}

// providerOptions describes the provider of --oidc-issuer.
func (o *serveOptions) providerOptions(log *slog.Logger) idtoken.Options {
	return idtoken.Options{
		Issuer: o.issuer, Audience: o.audience, Logger: log,
		Scopes: strings.Join(o.signIn.scopes, " "), Parties: strings.Join(o.signIn.parties, " "),
	}
}

// readClientSecret returns the empty string for a public client.
func (o *serveOptions) readClientSecret() (string, error) {
	if o.clientSecret == "" {
		return "", nil
	}
	secret, err := cli.ReadSecret("--oidc-client-secret-file", o.clientSecret)
	if err == nil && secret == "" {
		err = cli.Usage("--oidc-client-secret-file %s is empty; leave the flag out for a public client", o.clientSecret)
	}
	return secret, err
}

// signIn returns the console's way to a provider, or nil if there is none.
func signIn(provider *server.OIDC, secret string) console.Provider {
	if provider == nil {
		return nil
	}
	return provider.SignIn(secret)
}
