package interop

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// An s3Reply is a server's complete response.
type s3Reply struct {
	status int
	header http.Header
	body   string
}

// code returns the S3 error code, or "" if the reply has none.
func (r s3Reply) code() string {
	var e struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	_ = xml.Unmarshal([]byte(r.body), &e)
	return e.Code
}

// version returns the version id that the reply names.
func (r s3Reply) version() string { return r.header.Get("X-Amz-Version-Id") }

// call sends one signed request. The target is a path with a query, and header has pairs of names
// and values. Unlike an SDK, it adds no checksum, validates nothing and never retries.
func (e s3Endpoint) call(t *testing.T, method, target, body string, header ...string) s3Reply {
	t.Helper()
	r := e.request(t, method, target, body, header...)
	e.sign(r, time.Now())
	return sendS3(t, r)
}

// createBucket creates a bucket with versioning and Object Lock.
func (e s3Endpoint) createBucket(t *testing.T, name string) {
	t.Helper()
	if r := e.call(t, "PUT", "/"+name, "", "X-Amz-Bucket-Object-Lock-Enabled", "true"); r.status != http.StatusOK {
		t.Fatalf("creating bucket %s: status %d: %s", name, r.status, r.body)
	}
}

// request returns the unsigned request for the arguments of call.
func (e s3Endpoint) request(t *testing.T, method, target, body string, header ...string) *http.Request {
	r := sure(http.NewRequestWithContext(t.Context(), method, e.url+target, strings.NewReader(body)))
	r.Header.Set("X-Amz-Content-Sha256", sha256Hex(body))
	r.Header.Set("Amz-Sdk-Invocation-Id", rand.Text()) // as an SDK does; equal calls are then no replays
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	return r
}

// sign adds a Signature V4 over all headers. It shares no code with Graven's verifier.
func (e s3Endpoint) sign(r *http.Request, at time.Time) {
	escape := strings.NewReplacer("+", "%20").Replace
	r.URL.RawPath = strings.ReplaceAll(escape(url.QueryEscape(r.URL.Path)), "%2F", "/")
	r.URL.RawQuery = escape(r.URL.Query().Encode())
	stamp := at.UTC().Format("20060102T150405Z")
	r.Header.Set("X-Amz-Date", stamp)

	values := map[string]string{"host": r.URL.Host}
	for name := range r.Header {
		values[strings.ToLower(name)] = strings.Join(strings.Fields(r.Header.Get(name)), " ")
	}
	names := slices.Sorted(maps.Keys(values))
	canonical := []string{r.Method, r.URL.RawPath, r.URL.RawQuery}
	for _, name := range names {
		canonical = append(canonical, name+":"+values[name])
	}
	signed := strings.Join(names, ";")
	canonical = append(canonical, "", signed, r.Header.Get("X-Amz-Content-Sha256"))

	parts := []string{stamp[:8], s3Region, "s3", "aws4_request"}
	scope := strings.Join(parts, "/")
	text := strings.Join([]string{"AWS4-HMAC-SHA256", stamp, scope, sha256Hex(strings.Join(canonical, "\n"))}, "\n")
	key := []byte("AWS4" + e.secretKey)
	for _, part := range append(parts, text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	r.Header.Set("Authorization",
		fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", e.accessKey, scope, signed, key))
}

// sendS3 sends a request on a connection of its own, so that one call cannot affect the next.
func sendS3(t *testing.T, r *http.Request) s3Reply {
	t.Helper()
	return sendS3Trusting(t, r, "")
}

// sendS3Trusting is sendS3 for a server whose certificate is in a file. The name is empty without TLS.
func sendS3Trusting(t *testing.T, r *http.Request, cert string) s3Reply {
	t.Helper()
	transport := http.Transport{DisableKeepAlives: true, DisableCompression: true}
	if cert != "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(sure(os.ReadFile(cert)))
	}
	reply, err := transport.RoundTrip(r)
	if err != nil {
		t.Fatalf("%s %s: %v", r.Method, r.URL, err)
	}
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatalf("%s %s: reading the reply: %v", r.Method, r.URL, err)
	}
	return s3Reply{reply.StatusCode, reply.Header, string(body)}
}

func sha256Hex(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])
}
