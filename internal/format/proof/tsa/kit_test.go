package tsa

import (
	"context"
	"crypto"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"graven/internal/format/proof/tsa/tsatest"
)

var (
	start  = time.Date(2030, 1, 15, 12, 0, 0, 0, time.UTC)
	digest = sha256.Sum256([]byte("a document"))
	query  = Query{Hash: crypto.SHA256, Digest: digest[:], Policy: asn1.ObjectIdentifier{1, 2, 3, 4}}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// direct answers requests without a network.
type direct struct{ http.Handler }

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	d.ServeHTTP(w, r)
	return w.Result(), nil
}

func clientOf(h http.Handler) *http.Client {
	return &http.Client{Transport: direct{h}, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

func ask(h http.Handler) (*Token, error) {
	return Request(context.Background(), clientOf(h), "http://tsa.test", query)
}

// edited changes the answers of a handler.
func edited(h http.Handler, edit func([]byte) []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		honest := httptest.NewRecorder()
		h.ServeHTTP(honest, r)
		_, _ = w.Write(edit(honest.Body.Bytes()))
	}
}

func newAuthority(legacy bool) *tsatest.Authority {
	a := tsatest.New(func() time.Time { return start })
	a.SetLegacy(legacy)
	return a
}

// onBothPaths runs a test with tokens that the library verifies, and with those that legacy.go verifies.
func onBothPaths(t *testing.T, test func(t *testing.T, a *tsatest.Authority)) {
	for name, legacy := range map[string]bool{"library": false, "legacy": true} {
		t.Run(name, func(t *testing.T) {
			a := newAuthority(legacy)
			if must(ask(a)).isLegacy() != legacy {
				t.Fatal("the token takes the other path")
			}
			test(t, a)
		})
	}
}

func verify(der []byte, roots ...*x509.Certificate) (*Token, error) {
	token, err := Parse(der)
	if err == nil {
		_, err = token.Verify(roots, start)
	}
	return token, err
}

func refused(t *testing.T, err error, why string) {
	t.Helper()
	if !errors.Is(err, ErrToken) || !strings.Contains(err.Error(), why) {
		t.Errorf("got %v, want an invalid token with %q", err, why)
	}
}
