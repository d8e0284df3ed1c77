package idtoken

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
)

// The provider ignores PKCE, and answers each code in another way.
func TestSignInTakesOnlyItsOwnToken(t *testing.T) {
	const verifier = "of the browser that began the sign-in"
	var address string
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		audience, key := "graven", "a"
		switch code := r.FormValue("code"); {
		case r.URL.Path == "/keys":
			text, _ := jose.JSONWebKey{Key: keyOf("a").Public()}.MarshalJSON()
			fmt.Fprintf(w, `{"keys":[%s]}`, text)
			return
		case r.URL.Path != "/token":
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":"%[1]s/keys","authorization_endpoint":"%[1]s/in?p=1","token_endpoint":"%[1]s/token",
				"token_endpoint_auth_methods_supported":["client_secret_post"],"id_token_signing_alg_values_supported":["EdDSA"]}`, address)
			return
		case code == "used" || r.FormValue("client_secret") != "secret":
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error":"invalid_grant"}`)
			return
		case code == "down":
			w.WriteHeader(http.StatusBadGateway)
			return
		case code == "no token":
			fmt.Fprint(w, `{"access_token":"x"}`)
			return
		case code == "for another client":
			audience = "other"
		case code == "forged":
			key = "b"
		}
		signer, _ := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: keyOf(key)}, nil)
		signed, _ := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"aud":%q,"sub":"ann","exp":%d,"nonce":%q}`,
			address, audience, time.Now().Add(time.Hour).Unix(), oauth2.S256ChallengeFromVerifier(verifier)))
		token, _ := signed.CompactSerialize()
		fmt.Fprintf(w, `{"access_token":"x","id_token":%q}`, token)
	}))
	defer provider.Close()
	address = provider.URL
	v, err := New(t.Context(), Options{Issuer: address, Audience: "graven"})
	if err != nil {
		t.Fatal(err)
	}
	defer v.Close()
	s := v.SignIn("secret")
	if page, err := s.Address(t.Context(), "http://localhost/console/login", "st", "ch"); err != nil ||
		!strings.HasPrefix(page, address+"/in?p=1&") || !strings.Contains(page, "nonce=ch") || strings.Contains(page, "secret") {
		t.Errorf("the page is %q: %v", page, err)
	}
	for _, c := range []struct{ code, verifier, want string }{
		{"good", verifier, ""},
		{"stolen", "of another browser", "another sign-in"},
		{"used", verifier, "invalid_grant"},
		{"down", verifier, "status 502"},
		{"no token", verifier, "no ID token"},
		{"for another client", verifier, "audience"},
		{"forged", verifier, "signature"},
	} {
		token, err := s.Redeem(t.Context(), "http://localhost/console/login", c.code, c.verifier)
		if (token != "") != (c.want == "") || (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) || errors.Is(err, ErrUnavailable) != (c.code == "down") {
			t.Errorf("the code %q gives a token of %d bytes and %v", c.code, len(token), err)
		}
	}
}
