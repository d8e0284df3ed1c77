package console

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
)

// Provider signs people in through OpenID Connect. The browser keeps the state and the PKCE verifier, and afterwards
// the ID token, which it shows like any other access token.
type Provider interface {
	// Address returns the provider's page for a sign-in that returns to redirect.
	Address(ctx context.Context, redirect, state, challenge string) (string, error)
	// Redeem returns the verified ID token for the code with which the browser has returned.
	Redeem(ctx context.Context, redirect, code, verifier string) (string, error)
}

// isSignIn reports whether a request is the only POST that the console takes.
func (c *console) isSignIn(r *http.Request) bool {
	return c.provider != nil && r.Method == http.MethodPost && r.URL.Path == Path+"signin"
}

// maxSignIn bounds a request in bytes.
const maxSignIn = 16 << 10

// signIn answers {redirect, state, challenge} with {address}, and {redirect, code, verifier} with {token}.
func (c *console) signIn(w http.ResponseWriter, r *http.Request) {
	var asked struct{ Redirect, State, Challenge, Code, Verifier string }
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSignIn)).Decode(&asked)
	status, answer := http.StatusOK, map[string]string{}
	switch {
	case r.Header.Get("X-Requested-With") == "": // a page of another site cannot send it
		status, answer["message"] = http.StatusForbidden, "only the console's own page can sign in"
	case err != nil || !strings.HasSuffix(asked.Redirect, Path+"login") || (asked.Challenge == "") == (asked.Verifier == ""):
		status, answer["message"] = http.StatusBadRequest, "expected the address of the login page, and either a challenge or a verifier"
	case asked.Challenge != "":
		answer["address"], err = c.provider.Address(r.Context(), asked.Redirect, asked.State, asked.Challenge)
	default:
		answer["token"], err = c.provider.Redeem(r.Context(), asked.Redirect, asked.Code, asked.Verifier)
	}
	if err != nil && status == http.StatusOK {
		status, answer = http.StatusBadGateway, map[string]string{"message": err.Error()}
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(answer) // the browser may have left
}
