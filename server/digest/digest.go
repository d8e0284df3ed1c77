// Package digest checks the body of an HTTP request against the digests that its sender declared.
//
// It reads Content-Digest and Repr-Digest (RFC 9530), Digest (RFC 3230) and Content-MD5
// (RFC 1864), as headers and as trailers. All four are compared with the bytes of the body. That
// is correct only for a body without Content-Encoding and Content-Range, so the caller must refuse
// those.
//
// Every digest with a supported algorithm must match. A field that is malformed, or that has no
// supported algorithm, is an error: its sender expects a check that would not happen.
//
//	body, err := digest.NewReader(r.Body, r.Header, r.Trailer)
//	if err == nil {
//		data, err = io.ReadAll(body) // use data only if err is nil
//	}
package digest

import (
	"bytes"
	"crypto/md5" //nolint:gosec // Content-MD5 detects accidents, not attacks
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"strings"
)

// Error says why a digest field was refused.
type Error struct {
	Field  string
	Reason string
}

func (e *Error) Error() string { return e.Field + ": " + e.Reason }

func errorf(field, format string, args ...any) error {
	return &Error{field, fmt.Sprintf(format, args...)}
}

const (
	legacyField = "Digest"
	md5Field    = "Content-MD5"
)

func fields() []string { return []string{"Content-Digest", "Repr-Digest", legacyField, md5Field} }

// newHash returns nil for an algorithm that is not supported.
func newHash(algorithm string) hash.Hash {
	switch algorithm {
	case "sha-256":
		return sha256.New()
	case "sha-512":
		return sha512.New()
	case "md5":
		return md5.New() //nolint:gosec // see the import
	}
	return nil
}

// claim is one digest that the sender declared.
type claim struct {
	field, algorithm string
	sum              []byte
}

// parse returns the digests of all fields in h that have a supported algorithm.
func parse(h http.Header) (claims []claim, err error) {
	for _, field := range fields() {
		lines := h.Values(field)
		if len(lines) == 0 {
			continue
		}
		before := len(claims)
		for member := range strings.SplitSeq(strings.Join(lines, ","), ",") {
			c, err := parseMember(field, strings.TrimSpace(member))
			if err != nil {
				return nil, err
			}
			if c.sum != nil {
				claims = append(claims, c)
			}
		}
		if len(claims) == before {
			return nil, errorf(field, "%.100q has no supported algorithm; use sha-256 or sha-512", strings.Join(lines, ", "))
		}
	}
	return claims, nil
}

// parseMember parses one element of a field. The sum is nil if its algorithm is not supported.
func parseMember(field, member string) (claim, error) {
	algorithm, text, ok := strings.Cut(member, "=")
	form := "sha-256=BASE64"
	switch field {
	case md5Field:
		algorithm, text, ok, form = "md5", member, true, "the MD5 of the body in base64"
	case legacyField:
	default: // a byte sequence in a dictionary, RFC 8941; parameters have no meaning here
		form = "sha-256=:BASE64:"
		text, _, _ = strings.Cut(text, ";")
		if ok = ok && len(text) >= 2 && text[0] == ':' && text[len(text)-1] == ':'; ok {
			text = text[1 : len(text)-1]
		}
	}
	if !ok || algorithm == "" || strings.ContainsAny(algorithm, " \t") {
		return claim{}, errorf(field, "%.100q is malformed; expected %s", member, form)
	}
	c := claim{field: field, algorithm: strings.ToLower(algorithm)}
	h := newHash(c.algorithm)
	if h == nil {
		return c, nil
	}
	sum, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil || len(sum) != h.Size() {
		return claim{}, errorf(field, "%.100q is not a %s digest; expected %d bytes in base64, not in hexadecimal", text, c.algorithm, h.Size())
	}
	c.sum = sum
	return c, nil
}

// Reader reads a body, and returns an [*Error] in place of [io.EOF] unless all digests match.
// Nothing that it returned may be acted on before the end. It is not safe for concurrent use.
type Reader struct {
	body      io.Reader
	trailer   http.Header
	announced []string // fields that the trailer must have
	claims    []claim
	hashes    map[string]hash.Hash
	err       error
}

// NewReader returns a reader of body that checks the digests in header and trailer. As in an
// [http.Request], trailer has the announced names now and receives its values when body ends.
// The error is an [*Error].
func NewReader(body io.Reader, header, trailer http.Header) (*Reader, error) {
	claims, err := parse(header)
	if err != nil {
		return nil, err
	}
	r := &Reader{body: body, trailer: trailer, claims: claims}
	var algorithms []string
	for _, c := range claims {
		algorithms = append(algorithms, c.algorithm)
	}
	for _, field := range fields() {
		if _, ok := trailer[http.CanonicalHeaderKey(field)]; ok { // its algorithm is not known yet
			r.announced = append(r.announced, field)
			algorithms = append(algorithms, "sha-256", "sha-512", "md5")
		}
	}
	if len(algorithms) > 0 {
		r.hashes = map[string]hash.Hash{}
	}
	for _, algorithm := range algorithms {
		r.hashes[algorithm] = newHash(algorithm)
	}
	return r, nil
}

// Declared reports whether the request has a digest in its header, or announces one as a trailer.
func (r *Reader) Declared() bool { return len(r.hashes) > 0 }

// Read implements [io.Reader].
func (r *Reader) Read(p []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.body.Read(p)
	for _, h := range r.hashes {
		h.Write(p[:n])
	}
	if errors.Is(err, io.EOF) {
		if wrong := r.verify(); wrong != nil {
			err = wrong
		}
	}
	r.err = err
	return n, err
}

func (r *Reader) verify() error {
	for _, field := range r.announced {
		if len(r.trailer.Values(field)) == 0 {
			return errorf(field, "the trailer was announced but did not arrive; a proxy may have dropped it, so send it as a header")
		}
	}
	late, err := parse(r.trailer)
	if err != nil {
		return err
	}
	for _, c := range append(r.claims, late...) {
		h := r.hashes[c.algorithm]
		if h == nil {
			return errorf(c.field, "the trailer was not announced; send the header Trailer: %s", c.field)
		}
		if got := h.Sum(nil); !bytes.Equal(got, c.sum) {
			b64 := base64.StdEncoding.EncodeToString
			return errorf(c.field, "the body has the %s digest %s, but %s was declared; check the digest and send the request again", c.algorithm, b64(got), b64(c.sum))
		}
	}
	return nil
}

// SHA256 formats a SHA-256 hash as the value of Content-Digest or Repr-Digest.
func SHA256(sum [sha256.Size]byte) string {
	return "sha-256=:" + base64.StdEncoding.EncodeToString(sum[:]) + ":"
}

// WantsSHA256 reports whether the lines of Want-Content-Digest or Want-Repr-Digest accept SHA-256.
func WantsSHA256(lines []string) bool {
	for member := range strings.SplitSeq(strings.Join(lines, ","), ",") {
		if algorithm, weight, _ := strings.Cut(strings.TrimSpace(member), "="); algorithm == "sha-256" {
			return weight != "0"
		}
	}
	return false
}
