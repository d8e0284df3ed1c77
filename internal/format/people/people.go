// Package people defines the credentials that name people by what their ID token says, and the actor's name of a
// person who has access as a member of a group (docs/format.md §17). The server matches these credentials, and the
// engine uses them to tell whether an approver has lost a grant.
//
//	oidc-email:https://login.example ann@example.com
//	oidc-claim:https://login.example realm_access.roles=auditor
package people

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/record"
)

// These begin the credentials of an ID token. The issuer, a space and a name follow.
const (
	Subject = "oidc:"
	Email   = "oidc-email:"
	Claim   = "oidc-claim:"
)

// maxIssuer leaves space for a hashed subject in an actor's name.
const maxIssuer = record.MaxName - len("sha256:@") - 64

// Check refuses a credential of the kind [Email] or [Claim] that no token could prove. It accepts all other kinds.
func Check(credential string) error {
	kind, rest, _ := strings.Cut(credential, ":")
	kind += ":"
	if kind != Email && kind != Claim {
		return nil
	}
	issuer, name, _ := strings.Cut(rest, " ")
	if !IsIssuer(issuer) || len(issuer) > maxIssuer || name == "" {
		return fmt.Errorf("expected the issuer's URL of at most %d bytes, a space and a name", maxIssuer)
	}
	if kind == Email {
		if !strings.Contains(name, "@") || strings.Contains(name, " ") || name != FoldAddress(name) {
			return errors.New("expected an e-mail address in lower case after the issuer")
		}
		return nil
	}
	if path, value, _ := strings.Cut(name, "="); path == "" || value == "" || strings.TrimSpace(path) != path {
		return errors.New("expected CLAIM=VALUE after the issuer, such as groups=auditors")
	}
	return nil
}

// chosenClaims are the standard claims that users can set themselves at many providers. OpenID Connect Core 1.0, section
// 5.7, forbids their use as identifiers.
var chosenClaims = []string{"email", "phone_number", "name", "given_name", "family_name", "nickname", "preferred_username", "nonce"}

// CheckNew refuses a new grant's credential that matches nobody, or that anyone could make their own.
func CheckNew(credential string) error {
	const instead = "name a verified e-mail address with --oidc-email (in the API, oidc-email:)"
	kind, rest, _ := strings.Cut(credential, ":")
	issuer, name, _ := strings.Cut(rest, " ")
	switch claim, _, _ := strings.Cut(name, "="); {
	case kind+":" == Subject && (!IsIssuer(issuer) || name == ""):
		return errors.New("it matches nobody; give the issuer's URL, a space and the subject, or " + instead)
	case kind+":" == Claim && slices.Contains(chosenClaims, claim):
		return fmt.Errorf("users can choose their claim %s at many providers; name the subject or a group, or %s", claim, instead)
	}
	return nil
}

// IsIssuer reports whether a text can be the URL of a provider.
func IsIssuer(text string) bool {
	return strings.HasPrefix(text, "https://") || strings.HasPrefix(text, "http://")
}

// FoldAddress puts the ASCII letters of an address in lower case. Unicode's rules would make different addresses equal:
// they turn the Kelvin sign into k.
func FoldAddress(address string) string {
	return strings.Map(func(r rune) rune {
		if 'A' <= r && r <= 'Z' {
			return r + 'a' - 'A'
		}
		return r
	}, address)
}

// MemberName returns the actor's name of a person who has no grant of their own. Only the subject and the issuer are
// unique and stable (OpenID Connect Core 1.0, section 5.7). The subject is first, because SQL shortens long names.
func MemberName(issuer, subject string) string {
	if len(subject)+len("@")+len(issuer) > record.MaxName || strings.HasPrefix(subject, "sha256:") {
		subject = "sha256:" + record.IDOf([]byte(subject)).Hex()
	}
	return subject + "@" + issuer
}

// IsGroup reports whether several people can prove a credential.
func IsGroup(credential string) bool { return strings.HasPrefix(credential, Claim) }

// Covers reports whether an actor may be using the grant that gives a name to a credential. The ledger does not know
// who is in a group, so a group's grant covers every [MemberName] of its issuer.
func Covers(credential, name, actor string) bool {
	rest, isGroup := strings.CutPrefix(credential, Claim)
	if !isGroup {
		return name == actor
	}
	issuer, _, _ := strings.Cut(rest, " ")
	return strings.HasSuffix(actor, "@"+issuer)
}
