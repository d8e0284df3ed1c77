package device

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
	"unicode"

	"graven/internal/format/errreason"
	"graven/internal/util/private"
	"graven/internal/util/textfile"
)

// maxText bounds an answer, a token file and a file of certificates.
const maxText = 1 << 20

// transit is a client for one key of a Transit engine.
type transit struct {
	ref    Reference
	client *http.Client
}

//safeguard:writes because a signer without its device is not ready
func newTransit(r Reference) (*transit, error) {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: timeLimit}
	if r.CAFile != "" {
		pem, err := readFile(r.CAFile, false)
		if err != nil {
			return nil, invalid("%v", err)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		if !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(pem) {
			return nil, invalid("%s holds no PEM certificate", r.CAFile)
		}
	}
	// A redirect would carry the token to another host.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &transit{r, &http.Client{Transport: transport, CheckRedirect: stay}}, nil
}

// readFile lets a secret's group read it, because another user's process usually renews a token.
func readFile(name string, secret bool) ([]byte, error) {
	switch info, err := os.Stat(name); {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular(): // a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", name)
	case secret && private.Exposed(name, info)&0o007 != 0:
		return nil, errreason.ExposedFile.Errorf("every user has access to %s; restrict it with chmod 600", name)
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := textfile.Read(f, maxText)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return bytes.TrimSpace(text), nil
}

// call decodes the member "data" of the answer into data.
func (t *transit) call(ctx context.Context, method, url string, body []byte, data any) error {
	token, err := readFile(t.ref.TokenFile, true)
	if err != nil {
		return err
	}
	if len(token) == 0 || bytes.ContainsFunc(token, unicode.IsSpace) {
		return fmt.Errorf("%s must hold one token and nothing else", t.ref.TokenFile)
	}
	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	r.Header.Set("X-Vault-Token", string(token))
	r.Header.Set("X-Vault-Request", "true") // for a listener with require_request_header
	r.Header["Idempotency-Key"] = nil       // not sent; net/http then repeats the request if an idle connection has died
	if t.ref.Namespace != "" {
		r.Header.Set("X-Vault-Namespace", t.ref.Namespace)
	}
	got, err := t.client.Do(r)
	if err != nil {
		return errors.Unwrap(err) // a *url.Error repeats the URL
	}
	defer got.Body.Close()
	text, err := io.ReadAll(io.LimitReader(got.Body, maxText))
	if err != nil {
		return err
	}
	answer := struct {
		Data   any
		Errors []string
	}{Data: data}
	switch err := json.Unmarshal(text, &answer); {
	case got.StatusCode/100 == 3:
		return fmt.Errorf("status %d: redirects are not followed; use the address of the active server", got.StatusCode)
	case got.StatusCode != http.StatusOK:
		why := strings.Join(strings.Fields(strings.Join(answer.Errors, "; ")), " ")
		return fmt.Errorf("status %d: %.200q", got.StatusCode, strings.ReplaceAll(cmp.Or(why, http.StatusText(got.StatusCode)), string(token), "TOKEN"))
	case err != nil:
		return fmt.Errorf("unexpected answer: %w", err)
	}
	return nil
}

func (t *transit) sign(ctx context.Context, message []byte) ([]byte, error) {
	body := fmt.Appendf(nil, `{"input":%q,"key_version":%d}`, base64.StdEncoding.EncodeToString(message), t.ref.Version)
	var data struct{ Signature string }
	if err := t.call(ctx, http.MethodPost, transitURL.ReplaceAllString(t.ref.Transit, "$1/sign/$2"), body, &data); err != nil {
		return nil, err
	}
	return base64.StdEncoding.DecodeString(data.Signature[strings.LastIndex(data.Signature, ":")+1:]) // vault:v1:BASE64
}

func (r Reference) findInTransit(ctx context.Context) (public ed25519.PublicKey, version uint64, err error) {
	t, err := newTransit(r)
	if err != nil {
		return nil, 0, err
	}
	defer t.client.CloseIdleConnections()
	var data struct {
		Type    string
		Derived bool
		Latest  uint64                     `json:"latest_version"`
		Keys    map[uint64]json.RawMessage // their form depends on the type
	}
	if err := t.call(ctx, http.MethodGet, r.Transit, nil, &data); err != nil {
		return nil, 0, r.unavailable(err)
	}
	if data.Type != "ed25519" || data.Derived {
		return nil, 0, invalid("%s has type=%.40q and derived=%v; expected ed25519 without derivation", r.Transit, data.Type, data.Derived)
	}
	var key struct {
		Public []byte `json:"public_key"`
	}
	if version = cmp.Or(r.Version, data.Latest); json.Unmarshal(data.Keys[version], &key) != nil {
		return nil, 0, invalid("%s has no version %d; its newest is %d", r.Transit, version, data.Latest)
	}
	return key.Public, version, nil
}
