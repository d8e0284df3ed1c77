package sigv4

import (
	"cmp"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"graven/internal/util/slicex"
)

// maxKeys bounds the signing keys that a [Verifier] caches.
const maxKeys = 4096

// maxCachedScope bounds the name of a cached key in bytes, because a client may name any region.
const maxCachedScope = 256

// Verifier checks signatures. It caches signing keys, which take four HMACs to derive. The zero value
// is ready, and it is safe for concurrent use.
type Verifier struct {
	mu   sync.RWMutex
	keys map[keyName][]byte // only keys that have verified a request, so that strangers cannot fill it
}

type keyName struct{ secret, scope string }

// Verify checks that s, which [Parse] found in r, was made with secret and is valid now. It accepts
// any region. The error is an [*Error].
func (v *Verifier) Verify(r *http.Request, s *Signature, secret string, now time.Time) error {
	if err := s.checkTime(now); err != nil {
		return err
	}
	v.mu.RLock()
	key, cached := v.keys[keyName{secret, s.scope}]
	v.mu.RUnlock()
	if !cached {
		key = signingKey(secret, s.scope)
	}
	if !s.matches(r, key) {
		return forbidden("SignatureDoesNotMatch", "the signature does not match the request; check the secret access key, and that no proxy changes the host, the path or a signed header")
	}
	for name := range r.Header {
		// The payload hash is part of the signed text in any case.
		if hasPrefixFold(name, "x-amz-") && name != payloadHeader && !s.signs(name) && s.form == nil {
			return forbidden("AccessDenied", "the header %.100s is not signed; every x-amz header must be", strings.ToLower(name))
		}
	}
	s.key = key
	if !cached && len(s.scope) <= maxCachedScope {
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.keys == nil || len(v.keys) >= maxKeys {
			v.keys = map[keyName][]byte{}
		}
		v.keys[keyName{secret, strings.Clone(s.scope)}] = key
	}
	return nil
}

// matches tries the canonical form of the request's target, and then the form in which it was sent.
// Some clients, such as curl, sign the latter. Both decode to the same path and parameters.
func (s *Signature) matches(r *http.Request, key []byte) bool {
	if s.form != nil {
		return s.matchesForm(key)
	}
	path, query := escape(cmp.Or(r.URL.Path, "/"), true), canonicalQuery(s.query)
	if hmac.Equal(s.sign(r, key, path, query), s.Sum[:]) {
		return true
	}
	sentPath, sentQuery := cmp.Or(r.URL.RawPath, r.URL.EscapedPath()), r.URL.RawQuery
	if sentPath != path && hmac.Equal(s.sign(r, key, sentPath, query), s.Sum[:]) {
		return true
	}
	return !s.Presigned && sentQuery != query && hmac.Equal(s.sign(r, key, sentPath, sentQuery), s.Sum[:])
}

// sign computes the signature of a request with the given encodings of its path and query.
func (s *Signature) sign(r *http.Request, key []byte, path, query string) []byte {
	text := appendLines(make([]byte, 0, 1024), r.Method, path, query)
	for _, name := range s.headers {
		text = append(append(text, name...), ':')
		for i, value := range headerValues(r, name) {
			if i > 0 {
				text = append(text, ',')
			}
			text = appendCollapsed(text, value)
		}
		text = append(text, '\n')
	}
	text = appendLines(text, "", strings.Join(s.headers, ";"))
	sum := sha256.Sum256(append(text, s.payload...))
	return mac(key, hex.AppendEncode(appendLines(text[:0], algorithm, s.stamp, s.scope), sum[:]))
}

// headerValues returns a header as the client sent it. Package net/http takes some out of r.Header.
func headerValues(r *http.Request, name string) []string {
	values := r.Header.Values(name)
	switch {
	case name == "host":
		return []string{cmp.Or(r.Host, r.URL.Host)}
	case values != nil:
	case name == "content-length":
		return []string{strconv.FormatInt(r.ContentLength, 10)}
	case name == "transfer-encoding":
		return r.TransferEncoding
	case name == "expect":
		return []string{"100-continue"}
	}
	return values
}

func appendLines(dst []byte, lines ...string) []byte {
	for _, line := range lines {
		dst = append(append(dst, line...), '\n')
	}
	return dst
}

// appendCollapsed appends a value without outer white space, and with one space for each inner run of it.
func appendCollapsed(dst []byte, value string) []byte {
	start := len(dst)
	for word := range strings.FieldsFuncSeq(value, func(r rune) bool { return r == ' ' || r == '\t' }) {
		if len(dst) > start {
			dst = append(dst, ' ')
		}
		dst = append(dst, word...)
	}
	return dst
}

// canonicalQuery returns all parameters but the signature, sorted by encoded name and then by value.
func canonicalQuery(query url.Values) string {
	var pairs [][2]string
	for name, values := range query {
		for _, value := range values {
			if name != signatureName {
				pairs = append(pairs, [2]string{escape(name, false), escape(value, false)})
			}
		}
	}
	slices.SortFunc(pairs, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	texts := slicex.Map(pairs, func(p [2]string) string { return p[0] + "=" + p[1] })
	return strings.Join(texts, "&")
}

// escape percent-encodes all but the unreserved characters of RFC 3986, and the slashes of a path.
func escape(s string, path bool) string {
	const digits = "0123456789ABCDEF"
	out := make([]byte, 0, 128)
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '.', c == '_', c == '~', c == '/' && path:
			out = append(out, c)
		default:
			out = append(out, '%', digits[c>>4], digits[c&15])
		}
	}
	return string(out)
}

func signingKey(secret, scope string) []byte {
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, []byte(part))
	}
	return key
}

func mac(key, text []byte) []byte {
	m := hmac.New(sha256.New, key)
	m.Write(text)
	return m.Sum(nil)
}

// InvocationHeader is where the AWS SDKs put a random id for each call.
const InvocationHeader = "Amz-Sdk-Invocation-Id"

// Sign signs a client's request and all of its headers, for the region us-east-1. The payload is
// unsigned unless the request has the header x-amz-content-sha256. Like an SDK, Sign adds an
// [InvocationHeader] if there is none, so that no two requests have the same signature.
func Sign(r *http.Request, accessKey, secret string, now time.Time) {
	s := &Signature{stamp: now.UTC().Format(timeLayout), payload: cmp.Or(r.Header.Get(payloadHeader), unsignedPayload), headers: []string{"host"}}
	s.scope = now.UTC().Format("20060102") + "/us-east-1/s3/aws4_request"
	r.Header.Del("Authorization")
	r.Header.Set(dateHeader, s.stamp)
	r.Header.Set(payloadHeader, s.payload)
	r.Header.Set(InvocationHeader, cmp.Or(r.Header.Get(InvocationHeader), rand.Text()))
	for name := range r.Header {
		s.headers = append(s.headers, strings.ToLower(name))
	}
	slices.Sort(s.headers)
	sum := s.sign(r, signingKey(secret, s.scope), escape(cmp.Or(r.URL.Path, "/"), true), canonicalQuery(r.URL.Query()))
	r.Header.Set("Authorization", fmt.Sprintf("%s Credential=%s/%s, SignedHeaders=%s, Signature=%x", algorithm, accessKey, s.scope, strings.Join(s.headers, ";"), sum))
}
