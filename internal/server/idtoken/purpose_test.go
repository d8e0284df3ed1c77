package idtoken

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

func TestTokensForOtherPurposes(t *testing.T) {
	withProvider(t, func(t *testing.T, _ *fakeProvider, v *Verifier) {
		for _, c := range []struct {
			kind, claims, parties string
			valid                 bool
		}{
			{"JWT", `"aud":"graven","azp":"robot"`, "", true},
			{"JWT", `"aud":["graven"],"azp":"robot"`, "cli", false},
			{"JWT", `"aud":["graven","shop"]`, "", true},
			{"JWT", `"aud":["graven","shop"],"azp":"graven"`, "cli", true},
			{"JWT", `"aud":["graven","shop"],"azp":"shop"`, "", false},
			{"JWT", `"aud":["graven","shop"],"azp":"shop"`, "cli shop", true},
			{"JWT", `"aud":"shop","azp":"graven"`, "shop", false},
			{"JWT", `"aud":"graven","events":["concert"]`, "", true},
			{"JWT", `"aud":"graven","events":{"http:\/\/schemas.openid.net/event/backchannel-logout":{}}`, "", false},
			{"logout+jwt", `"aud":"graven"`, "", false},
			{"application/Logout+JWT", `"aud":"graven"`, "", false},
		} {
			signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf("a")}, new(jose.SignerOptions).WithType(jose.ContentType(c.kind)))
			if err != nil {
				t.Fatal(err)
			}
			signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"sub":"ann","exp":%d,%s}`, issuer, time.Now().Add(time.Hour).Unix(), c.claims))
			if err != nil {
				t.Fatal(err)
			}
			token, _ := signed.CompactSerialize() // it has one signature
			v.opts.Parties = c.parties
			if _, err := v.Verify(t.Context(), token); (err == nil) != c.valid {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

func TestScopes(t *testing.T) {
	for o, want := range map[Options]string{
		{Issuer: issuer}: "openid",
		{Issuer: issuer, Scopes: "groups openid email"}: "openid groups email",
		{Issuer: "https://accounts.google.com"}:         "openid email",
	} {
		if got := strings.Join(o.scopes(), " "); got != want {
			t.Errorf("%+v: %s", o, got)
		}
	}
}
