package idtoken

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

const issuer = "https://login.example"

// fakeProvider answers in place of the network. Its fields are changed while no fetch is starting.
type fakeProvider struct {
	mu      sync.Mutex
	issuer  string
	keys    []string
	header  http.Header
	down    bool
	delay   time.Duration // of the next answer with keys
	body    io.Reader     // replaces the next answer with keys
	fetches int           // of keys
}

func (p *fakeProvider) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

func (p *fakeProvider) count() (n int) {
	p.set(func() { n = p.fetches })
	return n
}

func keyOf(id string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte(id))
	return ed25519.NewKeyFromSeed(seed[:])
}

func (p *fakeProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	response, delay := p.answer(r)
	select {
	case <-time.After(delay):
		return response, nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func (p *fakeProvider) answer(r *http.Request) (_ *http.Response, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := httptest.NewRecorder()
	switch {
	case p.down:
		p.fetches++
		w.WriteHeader(http.StatusBadGateway)
		return w.Result(), 0
	case r.URL.Path != "/keys":
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":"%s/keys","id_token_signing_alg_values_supported":["EdDSA"]}`, p.issuer, issuer)
		return w.Result(), 0
	}
	p.fetches++
	keys := []any{map[string]string{"kty": "of the future"}}
	for _, id := range p.keys {
		keys = append(keys, jose.JSONWebKey{Key: keyOf(id).Public(), KeyID: id})
	}
	maps.Copy(w.Header(), p.header)
	_ = json.NewEncoder(w).Encode(map[string]any{"keys": keys})
	response := w.Result()
	if p.body != nil {
		response.Body = io.NopCloser(p.body)
	}
	delay, p.delay, p.body = p.delay, 0, nil
	return response, delay
}

// withProvider runs a test in fake time, with a provider that has the key "a" for a minute.
func withProvider(t *testing.T, test func(t *testing.T, p *fakeProvider, v *Verifier)) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{issuer: issuer, keys: []string{"a"}, header: http.Header{"Cache-Control": {"max-age=60"}}}
		v, err := New(oidc.ClientContext(t.Context(), &http.Client{Transport: p}), Options{Issuer: issuer, Audience: "graven"})
		if err != nil {
			t.Fatal(err)
		}
		defer v.Close()
		test(t, p, v)
	})
}

type outcome string

const (
	accepted outcome = "accepted"
	refused  outcome = "refused"
	unknown  outcome = "unavailable"
)

// expect verifies a new token that is signed with a key.
func expect(t *testing.T, v *Verifier, key string, want outcome) {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: jose.JSONWebKey{Key: keyOf(key), KeyID: key}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	expires := time.Now().Add(time.Hour).Truncate(time.Second)
	signed, err := signer.Sign(fmt.Appendf(nil, `{"iss":%q,"aud":"graven","sub":"ann","exp":%d}`, issuer, expires.Unix()))
	if err != nil {
		t.Fatal(err)
	}
	token, _ := signed.CompactSerialize() // it has one signature
	claims, err := v.Verify(t.Context(), token)
	got := refused
	if errors.Is(err, ErrUnavailable) {
		got = unknown
	} else if err == nil && claims.Subject == "ann" && claims.Expires.Equal(expires) {
		got = accepted
	}
	if got != want {
		t.Errorf("a token signed with key %q is %s, expected %s: %v", key, got, want, err)
	}
}

func TestWithdrawnKeyIsTrustedOnlyForItsLifetime(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		expect(t, v, "a", accepted)
		p.set(func() { p.keys = []string{"b"} })
		time.Sleep(40 * time.Second)
		if expect(t, v, "a", accepted); p.count() != 1 {
			t.Errorf("%d fetches within the lifetime", p.count())
		}
		time.Sleep(20 * time.Second)
		expect(t, v, "a", refused)
		expect(t, v, "b", accepted)
		p.set(func() { p.keys = nil })
		time.Sleep(time.Minute)
		expect(t, v, "b", refused)
	})
}

func TestKeysAreRefreshedBeforeTheyExpire(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		expect(t, v, "a", accepted)
		time.Sleep(50 * time.Second)
		expect(t, v, "a", accepted)
		time.Sleep(time.Second)
		p.set(func() { p.down = true })
		time.Sleep(20 * time.Second)
		expect(t, v, "a", accepted)
	})
}

func TestUnknownKeysCauseFewFetches(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		expect(t, v, "a", accepted)
		time.Sleep(time.Millisecond)
		p.set(func() { p.keys = []string{"a", "b"} })
		expect(t, v, "b", accepted)
		for i := range 50 {
			time.Sleep(time.Millisecond)
			expect(t, v, fmt.Sprint(i), refused)
		}
		if p.count() > 1+unknownBurst {
			t.Errorf("%d fetches", p.count())
		}
		p.set(func() { p.keys = []string{"c"} })
		time.Sleep(unknownEvery)
		expect(t, v, "c", accepted)
	})
}

func TestOutage(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		p.set(func() { p.down = true })
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() { expect(t, v, "a", unknown) })
		}
		if all.Wait(); p.count() > 2 {
			t.Errorf("%d fetches", p.count())
		}
		p.set(func() { p.down = false })
		expect(t, v, "a", accepted)
		p.set(func() { p.down = true })
		time.Sleep(59 * time.Second)
		expect(t, v, "a", accepted)
		time.Sleep(time.Second)
		expect(t, v, "a", unknown)
		p.set(func() { p.down = false })
		expect(t, v, "a", accepted)
	})
}

func TestSlowFetchIsOvertaken(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		p.set(func() { p.delay = fetchTimeout - time.Second })
		time.AfterFunc(time.Second, func() { p.set(func() { p.keys = []string{"b"} }) })
		expect(t, v, "b", accepted)
		time.Sleep(fetchTimeout) // the first answer arrives, with the withdrawn key
		expect(t, v, "a", refused)
	})
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestBadKeySets(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		for _, body := range []io.Reader{endless{}, strings.NewReader("<html>"), strings.NewReader("{}")} {
			p.set(func() { p.body = body })
			expect(t, v, "a", unknown)
		}
		expect(t, v, "a", accepted)
	})
}

func TestWrongIssuer(t *testing.T) {
	withProvider(t, func(t *testing.T, p *fakeProvider, v *Verifier) {
		p.set(func() { p.issuer += "/" })
		if err := v.Prefetch(t.Context()); !errors.Is(err, ErrOptions) {
			t.Error(err)
		}
	})
}

func TestLifetime(t *testing.T) {
	now := time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Duration{
		"":                                  defaultLifetime,
		"Cache-Control: public":             defaultLifetime,
		"Cache-Control: public, MAX-AGE=90": 90 * time.Second,
		`Cache-Control: max-age="90"`:       90 * time.Second,
		"Cache-Control: max-age=90|Cache-Control: max-age=30": 30 * time.Second,
		"Cache-Control: max-age=90|Age: 60":                   30 * time.Second,
		"Cache-Control: max-age=90|Age: 600":                  minLifetime,
		"Cache-Control: max-age=90|Age: soon":                 90 * time.Second,
		"Cache-Control: max-age=90, s-maxage=9|Expires: 0":    90 * time.Second,
		"Cache-Control: max-age=90, no-cache":                 minLifetime,
		`Cache-Control: max-age=90, no-cache="Set-Cookie"`:    90 * time.Second,
		"Cache-Control: no-store":                             minLifetime,
		"Cache-Control: max-age=-1":                           minLifetime,
		"Cache-Control: max-age=99999999999999999999999":      maxLifetime,
		"Expires: 0":                             minLifetime,
		"Expires: Tue, 01 Jan 2030 12:02:00 GMT": 2 * time.Minute,
		"Expires: Tue, 01 Jan 2030 12:02:00 GMT|Date: Tue, 01 Jan 2030 12:01:00 GMT": time.Minute,
	} {
		h := http.Header{}
		for line := range strings.SplitSeq(text, "|") {
			name, value, _ := strings.Cut(line, ": ")
			h.Add(name, value)
		}
		if got := lifetime(h, now); got != want {
			t.Errorf("%s: %v, expected %v", text, got, want)
		}
	}
}
