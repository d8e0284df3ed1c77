// Package digest checks the body of an HTTP request against the digests that its sender declared.
//
// It reads Content-Digest and Repr-Digest (RFC 9530), Digest (RFC 3230) and Content-MD5
// (RFC 1864), as headers and as trailers. All four are compared with the bytes of the body. That
// is correct only for a body without Content-Encoding and Content-Range, so the caller must refuse
// those.
//
// Every digest with a supported algorithm must match. Other algorithms are ignored, as both RFCs
// allow, and so are empty fields. A malformed field is an error.
//
//	body, err := digest.NewReader(r.Body, r.Header, r.Trailer)
//	if err == nil {
//		data, err = io.ReadAll(body) // use data only if err is nil
//	}
package digest

import (
	"bytes"
	"cmp"
	"crypto/md5"  //nolint:gosec // Content-MD5 detects accidents, not attacks
	"crypto/sha1" //nolint:gosec // likewise
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"hash/adler32"
	"hash/crc32"
	"io"
	"maps"
	"net/http"
	"slices"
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

// supported has the algorithms by their names in lower case and without hyphens.
var supported = map[string]func() hash.Hash{
	"sha256":  sha256.New,
	"sha384":  sha512.New384,
	"sha512":  sha512.New,
	"sha1":    sha1.New,
	"md5":     md5.New,
	"crc32c":  func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"adler32": func() hash.Hash { return adler32.New() },
}

// aliases are other registered names of these algorithms.
var aliases = map[string]string{"sha": "sha1", "adler": "adler32", "idsha256": "sha256", "idsha512": "sha512"}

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
		for member := range strings.SplitSeq(strings.Join(lines, ","), ",") {
			c, err := parseMember(field, strings.TrimSpace(member))
			if err != nil {
				return nil, err
			}
			if c.sum != nil {
				claims = append(claims, c)
			}
		}
	}
	return claims, nil
}

// parseMember parses one element of a field. The sum is nil if its algorithm is not supported.
func parseMember(field, member string) (claim, error) {
	if member == "" {
		return claim{}, nil
	}
	if field == md5Field {
		member = "md5=" + member
	}
	algorithm, text, ok := strings.Cut(member, "=")
	if !ok || algorithm == "" || strings.ContainsAny(algorithm, " \t") {
		return claim{}, errorf(field, "%.100q is malformed; expected a digest such as sha-256=:BASE64:", member)
	}
	name := strings.ReplaceAll(strings.ToLower(algorithm), "-", "")
	c := claim{field: field, algorithm: cmp.Or(aliases[name], name)}
	if supported[c.algorithm] == nil {
		return c, nil
	}
	// RFC 9530 has a byte sequence of RFC 8941 here, whose parameters have no meaning.
	text, _, _ = strings.Cut(text, ";")
	text = strings.Trim(text, `:"`)
	size := supported[c.algorithm]().Size()
	if field == legacyField && size == 4 && !strings.HasSuffix(text, "=") { // hexadecimal, with optional leading zeros
		text = fmt.Sprintf("%08s", text)
	}
	sum, err := hex.DecodeString(text)
	if err != nil || len(sum) != size {
		sum, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	}
	if err != nil || len(sum) != size {
		return claim{}, errorf(field, "%.100q is not a %s digest; expected %d bytes in base64", text, algorithm, size)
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
			algorithms = slices.AppendSeq(algorithms, maps.Keys(supported))
		}
	}
	if len(algorithms) > 0 {
		r.hashes = map[string]hash.Hash{}
	}
	for _, algorithm := range algorithms {
		r.hashes[algorithm] = supported[algorithm]()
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
