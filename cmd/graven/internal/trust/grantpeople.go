package trust

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/people"
)

// peopleFlags name people by what their ID token says. Each takes the issuer, a space and a name.
var peopleFlags = []struct{ name, kind, claim, example, help string }{
	{"oidc-email", people.Email, "", "alice@example.com", `grant to the person with a verified e-mail address: "ISSUER ADDRESS"`},
	{"oidc-group", people.Claim, "groups=", "auditors", `grant to everyone whose ID token lists a group in the claim groups: "ISSUER GROUP"`},
	{"oidc-role", people.Claim, "roles=", "auditor", `grant to everyone whose ID token lists a role in the claim roles: "ISSUER ROLE"`},
	{"oidc-claim", people.Claim, "", "realm_access.roles=auditor", `grant to everyone whose ID token has a claim, which may be nested: "ISSUER CLAIM[.CLAIM…]=VALUE"`},
}

// peopleCredential returns the credential that one of peopleFlags names, or "" if none is given.
func peopleCredential(flags *pflag.FlagSet) (credential string, err error) {
	others := []string{"cert", "oidc", "s3", "access-key"}
	for _, f := range peopleFlags {
		if !flags.Changed(f.name) {
			continue
		}
		if i := slices.IndexFunc(others, flags.Changed); i >= 0 {
			return "", cli.Usage("--%s and --%s cannot be used together", others[i], f.name)
		}
		others = append(others, f.name)
		text := flags.Lookup(f.name).Value.String()
		issuer, name, _ := strings.Cut(strings.TrimSpace(text), " ")
		name = strings.TrimSpace(name)
		if f.kind == people.Email {
			name = people.FoldAddress(name)
		}
		credential = f.kind + issuer + " " + f.claim + name
		if err := people.Check(credential); err != nil {
			return "", cli.WithHint(cli.Usage("--%s %q: %w", f.name, text, err), "For example: --"+f.name+` "https://login.example.com `+f.example+`"`)
		}
	}
	return credential, nil
}

// explainCredential says what a person needs to be matched by a grant.
func explainCredential(a *cli.App, credential string) {
	if _, name, _ := strings.Cut(credential, " "); strings.HasPrefix(credential, people.Subject) && strings.Contains(name, "@") {
		a.Talk(`warning: --oidc is compared with the claim sub, which is rarely an address; for a verified e-mail address, use --oidc-email "ISSUER ADDRESS"`)
	} else if strings.HasPrefix(credential, people.Email) {
		a.Talk("note: the console's sign-in asks for addresses if the server runs with --oidc-scopes email")
	}
}

var shutOutAdvice = notice.Of("To shut a member of a group out, give them a grant of their own that covers no key: ", notice.Run(`graven grant NAME --role read --prefix none/ --oidc "ISSUER SUBJECT"`))

// warnOfRemaining says if a person whose own grant was revoked may now get access through another.
func warnOfRemaining(a *cli.App, v target.Ledger, revoked string) {
	kind, rest, _ := strings.Cut(revoked, ":")
	issuer, _, _ := strings.Cut(rest, " ")
	fallbacks := map[string][]string{people.Subject: {people.Email, people.Claim}, people.Email: {people.Claim}}[kind+":"]
	if fallbacks == nil {
		return
	}
	grants, err := v.Grants()
	if err != nil {
		a.Talk("warning: other grants may apply to this person; they cannot be listed: %s", cli.OneLine(err.Error()))
	}
	for _, g := range grants {
		if slices.ContainsFunc(fallbacks, func(kind string) bool { return strings.HasPrefix(g.Credential, kind+issuer+" ") }) {
			a.Talk("warning: this person keeps access if another grant matches their ID token, such as %s\n%s", cli.OneLine(g.Credential), shutOutAdvice)
			return
		}
	}
}
