package s3

import (
	"crypto/md5"
	"hash"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/conditional"
)

// unsupportedHeaders begin the names of headers that must not be ignored.
var unsupportedHeaders = []string{
	encryptionHeader + "-", "X-Amz-Copy-Source-Server-Side-Encryption", "X-Amz-Grant-", "X-Amz-Website-Redirect-Location",
	"X-Amz-Write-Offset-Bytes", "X-Amz-If-Match-", "X-Amz-Rename-Source", "X-Amz-Mfa",
}

// checkHeaders refuses the headers of features that Graven lacks.
func checkHeaders(h http.Header) error {
	for name, values := range h {
		value := strings.Join(values, ",")
		switch {
		case name == "X-Amz-Acl" && !slices.Contains([]string{"", "private", "bucket-owner-full-control"}, value):
			return notImplemented("the ACL %.40q; grants decide who has access", value)
		case name == encryptionHeader && strings.HasPrefix(value, "aws:kms"):
			return notImplemented("keys of AWS KMS; ask for %s, which uses the vault's keyring", encryptionAlgorithm)
		case name == encryptionHeader && value != encryptionAlgorithm:
			return invalidArgument("x-amz-server-side-encryption must be %s, but is %.40q", encryptionAlgorithm, value)
		case name == encryptionHeader+"-Bucket-Key-Enabled": // it only saves requests to KMS
		case name == "X-Amz-Object-Ownership" && value != "BucketOwnerEnforced":
			return notImplemented("the object ownership %.40q", value)
		case name == "X-Amz-Storage-Class" && value != "" && value != storageClass:
			return refuse(http.StatusBadRequest, "InvalidStorageClass", "the storage class %.40q does not exist; use %s", value, storageClass)
		case slices.ContainsFunc(unsupportedHeaders, func(prefix string) bool { return strings.HasPrefix(name, prefix) }):
			return notImplemented("the header %.80s", strings.ToLower(name))
		}
	}
	return nil
}

const (
	encryptionHeader, encryptionAlgorithm = "X-Amz-Server-Side-Encryption", "AES256"

	storageClass = "STANDARD"
	metaPrefix   = "x-amz-meta-"
	// maxUserMetadata and maxHeaders are S3's limits, in bytes of names and values.
	maxUserMetadata, maxHeaders = 2 << 10, 8 << 10
)

// standardHeaders are stored with an object. A parameter "response-" + name overrides one in an answer.
var standardHeaders = []string{"cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"}

// storedHeaders returns the headers that are stored with an object.
func storedHeaders(h http.Header) (map[string]string, error) {
	stored := map[string]string{}
	var user, all int
	for name, values := range h {
		name = strings.ToLower(name)
		own, isUsers := strings.CutPrefix(name, metaPrefix)
		value := strings.Join(values, ",")
		if !isUsers && (value == "" || !slices.Contains(standardHeaders, name)) {
			continue
		}
		if !utf8.ValidString(value) {
			return nil, invalidArgument("the header %.80s is not UTF-8", name)
		}
		if stored[name], all = value, all+len(name)+len(value); isUsers {
			user += len(own) + len(value)
		}
	}
	if user > maxUserMetadata || all > maxHeaders {
		return nil, refuse(http.StatusBadRequest, "MetadataTooLarge",
			"an object can have %d bytes of user metadata, and %d bytes of headers in all", maxUserMetadata, maxHeaders)
	}
	return stored, nil
}

func quoted(etag string) string { return `"` + etag + `"` }

// entityTags reads a list of entity tags. S3's clients often leave out the quotes.
func entityTags(text string) (tags conditional.Tags) {
	for tag := range strings.SplitSeq(text, ",") {
		switch tag = strings.TrimSpace(tag); {
		case tag == "":
		case tag == "*" || strings.HasSuffix(tag, `"`):
			tags = append(tags, tag)
		default:
			tags = append(tags, quoted(tag))
		}
	}
	return tags
}

// conditionsOf reads the preconditions whose headers have a prefix. RFC 9110 ignores a date that is not valid, and one
// next to the corresponding list of tags.
func conditionsOf(h http.Header, prefix string) (c conditional.Conditions) {
	if c.Match = entityTags(h.Get(prefix + "If-Match")); c.Match == nil {
		c.UnmodifiedSince, _ = http.ParseTime(h.Get(prefix + "If-Unmodified-Since"))
	}
	if c.NoneMatch = entityTags(h.Get(prefix + "If-None-Match")); c.NoneMatch == nil {
		c.ModifiedSince, _ = http.ParseTime(h.Get(prefix + "If-Modified-Since"))
	}
	return c
}

func stateOf(info *object.Info) conditional.State {
	if info == nil {
		return conditional.State{}
	}
	return conditional.State{Exists: true, ETag: quoted(info.ETag), Modified: info.Modified}
}

// precondition returns the conditions of a write, or nil if it has none.
func precondition(c conditional.Conditions) object.Precondition {
	if c.Match == nil && c.NoneMatch == nil && c.UnmodifiedSince.IsZero() {
		return nil
	}
	return func(current *object.Info) error {
		if current == nil && c.Match != nil {
			return errNoKey
		}
		if status, header := c.Evaluate(http.MethodPut, stateOf(current)); status != 0 {
			return preconditionFailed(header)
		}
		return nil
	}
}

// number reads a parameter that is not negative. If it is absent or greater than limit, the result is limit.
func (q *request) number(name string, limit int) (int, error) {
	return parseNumber(name, q.query.Get(name), limit)
}

func parseNumber(name, text string, limit int) (int, error) {
	if text == "" {
		return limit, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, invalidArgument("%s must be a whole number from 0 to 2147483647, but is %.40q", name, text)
	}
	return min(int(n), limit), nil
}

func (q *request) partNumber() (int, error) {
	n, err := q.number("partNumber", object.MaxParts+1)
	if err != nil || n < 1 || n > object.MaxParts {
		return 0, invalidArgument("partNumber must be a whole number from 1 to %d", object.MaxParts)
	}
	return n, nil
}

func storedChecksum(c sigv4.Checksum) object.Checksum {
	return object.Checksum{Algorithm: string(c.Algorithm), Value: c.String()}
}

// The types of checksums.
const fullObject, composite = "FULL_OBJECT", "COMPOSITE"

func checksumType(c object.Checksum) string {
	switch {
	case c.Algorithm == "":
		return ""
	case strings.Contains(c.Value, "-"):
		return composite
	}
	return fullObject
}

func setChecksum(h http.Header, c object.Checksum) {
	if c.Algorithm != "" {
		h.Set(sigv4.Algorithm(c.Algorithm).Header(), c.Value)
		h.Set("X-Amz-Checksum-Type", checksumType(c))
	}
}

// wantedAlgorithm reads the header x-amz-checksum-algorithm, which may be absent.
func wantedAlgorithm(h http.Header) (sigv4.Algorithm, error) {
	if name := h.Get("X-Amz-Checksum-Algorithm"); name != "" {
		return sigv4.ParseAlgorithm(name)
	}
	return "", nil
}

// digester computes the digests of bytes that do not come from a request's body.
type digester struct {
	io.Reader
	md5, sum  hash.Hash
	algorithm sigv4.Algorithm // may be empty
}

func newDigester(r io.Reader, a sigv4.Algorithm) *digester {
	d := &digester{md5: md5.New(), sum: a.New(), algorithm: a}
	if d.Reader = io.TeeReader(r, d.md5); d.sum != nil {
		d.Reader = io.TeeReader(d.Reader, d.sum)
	}
	return d
}

func (d *digester) MD5() [md5.Size]byte { return [md5.Size]byte(d.md5.Sum(nil)) }

func (d *digester) Checksum() sigv4.Checksum {
	if d.sum == nil {
		return sigv4.Checksum{}
	}
	return sigv4.Checksum{Algorithm: d.algorithm, Sum: d.sum.Sum(nil)}
}

func setEncryption(h http.Header, encrypted bool) {
	if encrypted {
		h.Set(encryptionHeader, encryptionAlgorithm)
	}
}

// setETag spells the header as S3 does, for clients that compare names exactly.
func setETag(h http.Header, etag string) { h["ETag"] = []string{quoted(etag)} }
