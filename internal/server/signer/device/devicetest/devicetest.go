// Package devicetest has a Transit engine for tests. It runs in the test's process, on loopback.
package devicetest

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"graven/internal/server/signer/device"
)

// Transit has a key under every name. It requires TLS, a namespace and the token "dummy".
type Transit struct {
	Latest atomic.Uint64 // the newest version of every key

	ref  device.Reference
	hook atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
}

// NewTransit starts an engine that stops when the test ends.
func NewTransit(t testing.TB) *Transit {
	f, mux, dir := &Transit{}, http.NewServeMux(), t.TempDir()
	f.Latest.Store(1)
	mux.HandleFunc("/v1/transit/{verb}/{key}", f.serve)
	server := httptest.NewUnstartedServer(mux)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	f.ref = device.Reference{Transit: server.URL + "/v1/transit/keys/", Namespace: "bank", TokenFile: filepath.Join(dir, "token"), CAFile: filepath.Join(dir, "ca")}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := errors.Join(os.WriteFile(f.ref.TokenFile, []byte("dummy\n"), 0o600), os.WriteFile(f.ref.CAFile, ca, 0o600)); err != nil {
		t.Fatal(err)
	}
	return f
}

// Reference refers to the newest version of a key, and gives its verifier key a name.
func (f *Transit) Reference(t testing.TB, name, key string) device.Reference {
	t.Helper()
	ref := f.ref
	ref.Transit += key
	ref, err := device.Find(t.Context(), ref, name, "")
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

// Intercept lets hook see every request first. It reports whether it has answered.
func (f *Transit) Intercept(hook func(http.ResponseWriter, *http.Request) bool) { f.hook.Store(&hook) }

// Fail makes one key fail, and all others work. The name may be empty.
func (f *Transit) Fail(key string) {
	f.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.PathValue("key") == key {
			http.Error(w, `{"errors":["sealed"]}`, http.StatusServiceUnavailable)
		}
		return r.PathValue("key") == key
	})
}

func (f *Transit) serve(w http.ResponseWriter, r *http.Request) {
	request := struct {
		Input   []byte
		Version uint64 `json:"key_version"`
	}{Version: f.Latest.Load()}
	body, _ := io.ReadAll(r.Body)
	_ = json.Unmarshal(body, &request) // a GET has no body
	if hook := f.hook.Load(); hook != nil && (*hook)(w, r) {
		return
	}
	seed := sha256.Sum256(fmt.Append(nil, r.PathValue("key"), "/", request.Version))
	key, encode := ed25519.NewKeyFromSeed(seed[:]), base64.StdEncoding.EncodeToString
	switch {
	case r.Header.Get("X-Vault-Request") != "true":
		http.Error(w, `{"errors":["no request header"]}`, http.StatusPreconditionFailed)
	case r.Header.Get("X-Vault-Token") != "dummy" || r.Header.Get("X-Vault-Namespace") != "bank":
		http.Error(w, `{"errors":["permission denied"]}`, http.StatusForbidden)
	case r.PathValue("verb") == "sign":
		fmt.Fprintf(w, `{"data":{"signature":"vault:v%d:%s"}}`, request.Version, encode(ed25519.Sign(key, request.Input)))
	default:
		fmt.Fprintf(w, `{"data":{"type":"ed25519","latest_version":%d,"keys":{"%[1]d":{"public_key":%q}}}}`, request.Version, encode(key[32:]))
	}
}
