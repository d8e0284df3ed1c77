package readertest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"strings"
	"testing"
)

// startProxy returns the URL of a proxy in front of a server. Nothing that passes it is compressed.
// The function request may choose another server.
func startProxy(t *testing.T, server string, request func(*http.Request), response func(*http.Response) error) string {
	to, err := url.Parse(server)
	must(t, err)
	transport := &http.Transport{DisableCompression: true}
	proxy := httptest.NewServer(&httputil.ReverseProxy{
		Transport:      transport,
		ModifyResponse: response,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, err.Error(), http.StatusBadGateway)
		},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // the server compares it with the origin of the console
			r.Out.Header.Del("Accept-Encoding")
			r.Out.Header.Del("Connect-Accept-Encoding")
			// A server closes a request's body once it answers, and the transport might still be reading that.
			body, _ := io.ReadAll(r.In.Body) // the server refuses a part
			if r.Out.Body != nil {
				r.Out.Body = io.NopCloser(bytes.NewReader(body))
			}
			request(r.Out)
		},
	})
	t.Cleanup(func() {
		proxy.CloseClientConnections()
		proxy.Close()
		transport.CloseIdleConnections()
	})
	return proxy.URL
}

// InAnswers returns the URL of a server that gives the answers of another, edited.
func (e Edit) InAnswers(t *testing.T, server string) string {
	return startProxy(t, server, func(*http.Request) {}, func(r *http.Response) error {
		isAsset := strings.HasPrefix(r.Request.URL.Path, "/console/")
		if isAsset || strings.Contains(r.Header.Get("Content-Type"), "connect+") { // a stream does not end
			return nil
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		edited := e.Apply(string(body))
		r.Body, r.ContentLength = io.NopCloser(strings.NewReader(edited)), int64(len(edited))
		r.Header.Set("Content-Length", fmt.Sprint(len(edited)))
		return err
	})
}

// Withhold returns the URL of a server that says of a key's value what another server says of an erased version.
func Withhold(t *testing.T, server, key, erasedKey string, erasedSeq uint64) string {
	return startProxy(t, server, func(r *http.Request) {
		if rest, isValue := strings.CutPrefix(r.URL.Path, "/values/"); isValue {
			vault, inPath, _ := strings.Cut(rest, "/")
			if cmp.Or(inPath, r.URL.Query().Get("key")) == key {
				r.URL.Path, r.URL.RawQuery = path.Join("/values", vault, erasedKey), fmt.Sprint("seq=", erasedSeq)
			}
		}
		if path.Base(r.URL.Path) != "Get" || r.Header.Get("Content-Type") != "application/json" {
			return
		}
		body, _ := io.ReadAll(r.Body) // it is in memory
		var get struct {
			Vault        string
			Key64        []byte
			WithoutValue bool
		}
		if json.Unmarshal(body, &get) == nil && string(get.Key64) == key && !get.WithoutValue {
			body = fmt.Appendf(nil, `{"vault":%q,"key":%q,"at":{"seq":%d}}`, get.Vault, erasedKey, erasedSeq)
		}
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	}, nil)
}
