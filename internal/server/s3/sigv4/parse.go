package sigv4

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// MaxSkew is how far the time of a signature in a header may be from the server's clock.
	MaxSkew = 15 * time.Minute
	// MaxExpiry is the longest life of a presigned URL.
	MaxExpiry = 7 * 24 * time.Hour

	algorithm  = "AWS4-HMAC-SHA256"
	timeLayout = "20060102T150405Z"
	maxRegion  = 64

	payloadHeader = "X-Amz-Content-Sha256"
	dateHeader    = "X-Amz-Date"
	signatureName = "X-Amz-Signature"
)

// The values of x-amz-content-sha256, other than the hash of a payload.
const (
	unsignedPayload = "UNSIGNED-PAYLOAD"
	signedChunks    = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	signedTrailer   = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
	unsignedTrailer = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"

	emptyHash = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
)

// Signature is what a request says about its own signature. None of it can be trusted before
// [Verifier.Verify] has accepted it.
type Signature struct {
	AccessKey string
	Time      time.Time // when the request was signed
	Presigned bool      // the signature is in the query
	Sum       [sha256.Size]byte

	stamp   string        // Time as it was signed
	scope   string        // DATE/REGION/s3/aws4_request
	headers []string      // the signed ones, in lower case
	payload string        // the value of x-amz-content-sha256
	expiry  time.Duration // of a presigned URL
	query   url.Values
	form    *Form  // of a form upload
	key     []byte // the signing key, set by Verify
}

// Parse finds the signature of a request, in its Authorization header, its query or its form. For a form it reads the
// start of the body, and replaces r.Body by one that has all of it. The error is an [*Error].
func Parse(r *http.Request) (*Signature, error) {
	s := &Signature{}
	if r.URL.RawQuery != "" {
		var err error
		if s.query, err = url.ParseQuery(r.URL.RawQuery); err != nil {
			return nil, badRequest("InvalidArgument", "the query is malformed: %.200v", err)
		}
	}
	header := r.Header.Get("Authorization")
	s.Presigned = s.query.Has("X-Amz-Algorithm") || s.query.Has(signatureName)
	var err error
	switch {
	case header != "" && s.Presigned:
		err = badRequest("InvalidArgument", "the request has a signature in both the Authorization header and the query; send only one")
	case s.Presigned:
		err = s.parseQuery(r)
	case strings.HasPrefix(header, "AWS "), s.query.Has("AWSAccessKeyId"):
		err = errVersion2()
	case header != "":
		err = s.parseHeader(r, header)
	case formBoundary(r) != "":
		err = s.parseForm(r, formBoundary(r))
	default:
		err = forbidden("AccessDenied", "the request is not signed; get an access key with graven grant NAME --role ROLE --s3")
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Signature) parseHeader(r *http.Request, header string) error {
	const code = "AuthorizationHeaderMalformed"
	scheme, rest, _ := strings.Cut(header, " ")
	if scheme != algorithm {
		return badRequest("InvalidArgument", "the Authorization header must begin with %s", algorithm)
	}
	names := [...]string{"Credential", "SignedHeaders", "Signature"}
	var fields [len(names)]string
	for field := range strings.SplitSeq(rest, ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
		i := slices.Index(names[:], name)
		if i < 0 || fields[i] != "" {
			return badRequest(code, "the Authorization header has the unknown or repeated field %.40q", name)
		}
		fields[i] = value
	}
	var err error
	if s.stamp = r.Header.Get(dateHeader); s.stamp != "" {
		s.Time, err = parseStamp(s.stamp)
	} else if s.Time, err = parseDate(r.Header.Get("Date")); err == nil {
		s.stamp = s.Time.UTC().Format(timeLayout)
	}
	if err != nil {
		return forbidden("AccessDenied", "the request needs a valid X-Amz-Date or Date header")
	}
	if err := s.parseFields(code, fields[0], fields[1], fields[2]); err != nil {
		return err
	}
	if s.payload = r.Header.Get(payloadHeader); s.payload == "" {
		if r.ContentLength != 0 {
			return badRequest("InvalidRequest", "a request with a body needs the header x-amz-content-sha256, with the body's SHA-256 or %s", unsignedPayload)
		}
		s.payload = emptyHash
	}
	return nil
}

// errVersion2 has a second sentence that some SDKs look for. They then switch to version 4.
func errVersion2() error {
	return badRequest("InvalidRequest", "Signature Version 2 is not supported. Please use AWS4-HMAC-SHA256. In boto3, set Config(signature_version='s3v4').")
}

func parseStamp(text string) (time.Time, error) { return time.Parse(timeLayout, text) }

// parseDate reads a Date header. Clients write it in HTTP's form, with a numeric zone, or like X-Amz-Date.
func parseDate(text string) (t time.Time, err error) {
	for _, layout := range []string{http.TimeFormat, time.RFC1123Z, timeLayout} {
		if t, err = time.Parse(layout, text); err == nil {
			break
		}
	}
	return t, err
}

func (s *Signature) parseQuery(r *http.Request) (err error) {
	const code = "AuthorizationQueryParametersError"
	for _, name := range signatureParameters {
		if len(s.query[name]) != 1 {
			return badRequest(code, "a presigned URL needs the parameter %s exactly once", name)
		}
	}
	if got := s.query.Get("X-Amz-Algorithm"); got != algorithm {
		return badRequest(code, "X-Amz-Algorithm %.40q: expected %s", got, algorithm)
	}
	s.stamp = s.query.Get(dateHeader)
	if s.Time, err = parseStamp(s.stamp); err != nil {
		return badRequest(code, "X-Amz-Date %.40q: expected a time such as 20261121T120000Z", s.stamp)
	}
	seconds, err := strconv.ParseUint(s.query.Get("X-Amz-Expires"), 10, 32)
	if s.expiry = time.Duration(seconds) * time.Second; err != nil || s.expiry > MaxExpiry {
		return badRequest(code, "X-Amz-Expires %.40q: expected at most %d seconds", s.query.Get("X-Amz-Expires"), MaxExpiry/time.Second)
	}
	if err := s.parseFields(code, s.query.Get("X-Amz-Credential"), s.query.Get("X-Amz-SignedHeaders"), s.query.Get(signatureName)); err != nil {
		return err
	}
	if s.payload = s.query.Get(payloadHeader); s.payload == "" && s.signs(payloadHeader) {
		s.payload = r.Header.Get(payloadHeader)
	}
	if s.payload == "" {
		s.payload = unsignedPayload
	}
	return nil
}

// signatureParameters are those that make a URL a presigned one.
var signatureParameters = []string{"X-Amz-Algorithm", "X-Amz-Credential", dateHeader, "X-Amz-Expires", "X-Amz-SignedHeaders", signatureName}

// parseFields reads what headers and presigned URLs have in common. Errors get the given code.
func (s *Signature) parseFields(code, credential, headers, sum string) error {
	s.AccessKey, s.scope, _ = strings.Cut(credential, "/")
	day, rest, _ := strings.Cut(s.scope, "/")
	region, service, _ := strings.Cut(rest, "/")
	switch {
	case s.AccessKey == "" || len(region) > maxRegion || service != "s3/aws4_request":
		return badRequest(code, "credential %.200q: expected KEY/DATE/REGION/s3/aws4_request", credential)
	case day != s.stamp[:len("20060102")]:
		return badRequest(code, "the credential is for the date %.20q, but the request was signed at %s", day, s.stamp)
	case sum == "":
		return badRequest(code, "the signature is missing")
	}
	s.headers = strings.Split(headers, ";")
	for i, name := range s.headers {
		if name == "" || name != strings.ToLower(name) || i > 0 && name <= s.headers[i-1] {
			return badRequest(code, "signed headers %.200q: expected distinct names in lower case and in order", headers)
		}
	}
	if !s.signs("Host") {
		return badRequest(code, "signed headers %.200q: the header host must be signed", headers)
	}
	var ok bool
	if s.Sum, ok = parseSum(sum); !ok {
		return forbidden("SignatureDoesNotMatch", "the signature has %d characters: expected 64 hex digits", len(sum))
	}
	return nil
}

func parseSum(text string) (sum [sha256.Size]byte, ok bool) {
	if len(text) != hex.EncodedLen(len(sum)) {
		return sum, false
	}
	_, err := hex.Decode(sum[:], []byte(text))
	return sum, err == nil
}

// signs reports whether a header is among the signed ones.
func (s *Signature) signs(header string) bool {
	_, found := slices.BinarySearch(s.headers, strings.ToLower(header))
	return found
}

// checkTime refuses a signature that is not valid now.
func (s *Signature) checkTime(now time.Time) error {
	switch age := now.Sub(s.Time); {
	case s.form != nil: // its policy says when it expires
	case s.Presigned && age > s.expiry:
		return forbidden("AccessDenied", "Request has expired: the URL was valid until %s", s.Time.Add(s.expiry).Format(time.RFC3339))
	case s.Presigned && age < -MaxSkew:
		return forbidden("AccessDenied", "Request is not valid yet: the URL was signed for %s", s.Time.Format(time.RFC3339))
	case !s.Presigned && age.Abs() > MaxSkew:
		return forbidden("RequestTimeTooSkewed", "the request was signed at %s, but the server's time is %s; they may differ by at most %v",
			s.Time.Format(time.RFC3339), now.UTC().Format(time.RFC3339), MaxSkew)
	}
	return nil
}
