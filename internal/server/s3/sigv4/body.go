package sigv4

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"hash"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Body is the payload of a request. It is for one goroutine at a time.
type Body struct {
	raw    io.ReadCloser
	in     io.Reader    // raw or chunks
	chunks *chunkReader // nil unless the body is aws-chunked
	size   int64        // -1 if unknown
	read   int64
	err    error // once set, Read returns nothing else
	form   *Form // nil unless the payload is the file of a form

	md5, sha, check hash.Hash // the last two are nil unless needed
	wantMD5         []byte    // nil if none was sent
	wantSHA         [sha256.Size]byte
	want            Checksum // Sum is nil if none was sent, or it is still to come in the trailer
}

// Open prepares a verified request for its handler. It replaces r.Body with a [Body], and makes
// r.ContentLength and Content-Encoding describe the payload. From a presigned URL it removes the
// signature, and moves the other x-amz parameters to the header. The error is an [*Error].
func (s *Signature) Open(r *http.Request) (*Body, error) {
	if s.key == nil {
		return nil, forbidden("AccessDenied", "the request's signature was not verified")
	}
	if s.form != nil {
		return s.openForm(r)
	}
	if s.Presigned {
		s.dropEmptyChecksum()
		if err := s.moveParameters(r); err != nil {
			return nil, err
		}
	}
	return open(r, s.payload, s)
}

// dropEmptyChecksum removes the checksum of an empty body from a presigned URL. The AWS SDK for JavaScript adds it by
// itself, together with the name of its algorithm, before the body is known.
func (s *Signature) dropEmptyChecksum() {
	const named = "x-amz-sdk-checksum-algorithm"
	if a, err := ParseAlgorithm(s.query.Get(named)); err == nil && s.query.Get(a.Header()) == (Checksum{a, a.New().Sum(nil)}).String() {
		s.query.Del(named)
		s.query.Del(a.Header())
	}
}

func (s *Signature) moveParameters(r *http.Request) error {
	for name, values := range s.query {
		if !hasPrefixFold(name, "x-amz-") {
			continue
		}
		delete(s.query, name)
		if slices.Contains(signatureParameters, name) {
			continue
		}
		if strings.ContainsFunc(name, func(c rune) bool { return c <= ' ' || c > '~' || c == ':' }) ||
			strings.ContainsFunc(strings.Join(values, ""), func(c rune) bool { return c < ' ' && c != '\t' || c == 0x7f }) {
			return badRequest("InvalidArgument", "the parameter %.100q is not a valid header", name)
		}
		r.Header[http.CanonicalHeaderKey(name)] = values
	}
	u := *r.URL
	u.RawQuery = s.query.Encode()
	r.URL, r.RequestURI = &u, u.RequestURI()
	return nil
}

// NewBody is [Signature.Open] for a request that has no signature. It cannot read signed chunks.
func NewBody(r *http.Request) (*Body, error) {
	return open(r, cmp.Or(r.Header.Get(payloadHeader), unsignedPayload), nil)
}

// BodyOf returns the body of a request that was opened. For any other request it calls [NewBody], and
// an error of that is returned by Read.
func BodyOf(r *http.Request) *Body {
	b, ok := r.Body.(*Body)
	if ok {
		return b
	}
	b, err := NewBody(r)
	if err != nil {
		return &Body{raw: http.NoBody, size: r.ContentLength, md5: md5.New(), err: err}
	}
	return b
}

func open(r *http.Request, payload string, s *Signature) (*Body, error) {
	b := &Body{raw: r.Body, size: r.ContentLength, md5: md5.New()}
	if b.raw == nil {
		b.raw = http.NoBody
	}
	b.in = b.raw
	if err := b.setForm(r, payload, s); err != nil {
		return nil, err
	}
	if err := b.setDigests(r, payload == signedTrailer || payload == unsignedTrailer); err != nil {
		return nil, err
	}
	dropChunkedCoding(r.Header)
	r.Body, r.ContentLength = b, b.size
	return b, nil
}

// setForm selects the decoding of the body.
func (b *Body) setForm(r *http.Request, payload string, s *Signature) error {
	var hashed bool
	switch b.wantSHA, hashed = parseSum(payload); {
	case hashed:
		b.sha = sha256.New()
		return nil
	case payload == unsignedPayload:
		return nil
	case payload == unsignedTrailer:
		b.chunks = &chunkReader{in: bufio.NewReader(b.raw)}
	case s != nil && (payload == signedChunks || payload == signedTrailer):
		b.chunks = &chunkReader{in: bufio.NewReader(b.raw), chain: newChain(s)}
	case strings.HasPrefix(payload, "STREAMING-"):
		return notImplemented("the body form %.100q is not supported", payload)
	default:
		return badRequest("InvalidArgument", "x-amz-content-sha256 %.100q: expected a SHA-256 in hex digits, %s or a STREAMING form", payload, unsignedPayload)
	}
	b.in, b.size = b.chunks, -1
	if text := r.Header.Get("X-Amz-Decoded-Content-Length"); text != "" {
		size, err := strconv.ParseUint(text, 10, 63)
		if err != nil {
			return badRequest("InvalidArgument", "x-amz-decoded-content-length %.40q: expected a number of bytes", text)
		}
		b.size = int64(size)
	}
	return nil
}

// dropChunkedCoding removes aws-chunked from Content-Encoding. It describes the transfer, not the object.
func dropChunkedCoding(h http.Header) {
	codings := strings.Split(strings.Join(h.Values("Content-Encoding"), ","), ",")
	isChunked := func(c string) bool { return strings.EqualFold(strings.TrimSpace(c), "aws-chunked") }
	if !slices.ContainsFunc(codings, isChunked) {
		return
	}
	h.Del("Content-Encoding")
	if rest := strings.Trim(strings.Join(slices.DeleteFunc(codings, isChunked), ","), ", "); rest != "" {
		h.Set("Content-Encoding", rest)
	}
}

// setDigests finds what the payload will be compared with.
func (b *Body) setDigests(r *http.Request, mayHaveTrailer bool) (err error) {
	if values := r.Header.Values("Content-Md5"); values != nil {
		if b.wantMD5, err = base64.StdEncoding.DecodeString(values[0]); err != nil || len(b.wantMD5) != md5.Size || len(values) > 1 {
			return badRequest("InvalidDigest", "Content-MD5 %.100q: expected one value of 16 bytes in base64", values[0])
		}
	}
	// In CompleteMultipartUpload, the header is the checksum of the object and not of the body.
	if r.Method != http.MethodPost || !r.URL.Query().Has("uploadId") {
		if b.want, err = HeaderChecksum(r.Header); err != nil {
			return err
		}
	}
	if names := r.Header.Values("X-Amz-Trailer"); names != nil {
		switch {
		case b.want.Algorithm != "" || len(names) > 1:
			return errTwoChecksums()
		case !mayHaveTrailer:
			return badRequest("InvalidRequest", "x-amz-trailer requires x-amz-content-sha256 to be %s or %s", unsignedTrailer, signedTrailer)
		case !hasPrefixFold(names[0], checksumPrefix):
			return badRequest("InvalidRequest", "x-amz-trailer %.100q: expected the name of an x-amz-checksum header", names[0])
		}
		if b.want.Algorithm, err = ParseAlgorithm(names[0][len(checksumPrefix):]); err != nil {
			return err
		}
		b.chunks.trailer = b.want.Algorithm
	}
	b.check = b.want.Algorithm.New()
	if name := r.Header.Get("X-Amz-Sdk-Checksum-Algorithm"); name != "" {
		a, err := ParseAlgorithm(name)
		if err != nil {
			return err
		}
		return b.Require(a)
	}
	return nil
}

// Size returns the declared size of the payload in bytes, or -1 if it is unknown.
func (b *Body) Size() int64 { return b.size }

// Require makes the body compute a checksum even if the client sends none, and returns an error if the
// client uses another algorithm. Call it before Read. An empty algorithm requires nothing.
func (b *Body) Require(a Algorithm) error {
	switch b.want.Algorithm {
	case "":
		b.want.Algorithm, b.check = a, a.New()
	case a:
	default:
		if a != "" {
			return badRequest("InvalidRequest", "the request has a %s checksum, but %s is required", b.want.Algorithm, a)
		}
	}
	return nil
}

// DeferHash leaves the comparison of the payload's SHA-256 to a caller that computes it anyway. Call it before Read, and
// pass the SHA-256 to the result before anything relies on the payload.
func (b *Body) DeferHash() (compare func(sum [sha256.Size]byte) error) {
	if b.sha == nil {
		return func([sha256.Size]byte) error { return nil }
	}
	b.sha = nil
	return b.compareHash
}

func (b *Body) compareHash(sum [sha256.Size]byte) error {
	if sum != b.wantSHA {
		return badRequest("XAmzContentSHA256Mismatch", "x-amz-content-sha256 is %x, but the payload has the SHA-256 %x", b.wantSHA, sum)
	}
	return nil
}

// MD5 returns the MD5 of the payload, once it has been read.
func (b *Body) MD5() (sum [md5.Size]byte) { return [md5.Size]byte(b.md5.Sum(nil)) }

// Checksum returns the checksum of the payload once it has been read, or zero if there is no algorithm.
func (b *Body) Checksum() Checksum {
	if b.check == nil {
		return Checksum{}
	}
	return Checksum{b.want.Algorithm, b.check.Sum(nil)}
}

// Close closes the request's own body.
func (b *Body) Close() error { return b.raw.Close() }

// Read implements [io.Reader]. It returns an [*Error] instead of [io.EOF] if the payload fails a check.
// Errors of the connection are passed on. After any error, Read keeps returning it.
func (b *Body) Read(p []byte) (n int, err error) {
	if b.err != nil || len(p) == 0 {
		return 0, b.err
	}
	if b.size >= 0 {
		p = p[:min(int64(len(p)), b.size-b.read)]
	}
	switch {
	case len(p) >= 2*pipelinePiece:
		n, err = b.fill(p)
	case len(p) > 0:
		n, err = b.next(p)
		b.md5.Write(p[:n])
	}
	if err == nil && b.read == b.size {
		err = b.expectEnd()
	}
	if err == io.EOF { //nolint:errorlint // a wrapped EOF is a broken connection
		b.err = cmp.Or(b.verify(), io.EOF)
		if errors.Is(b.err, io.EOF) {
			return n, io.EOF
		}
	} else if b.err = truncated(err); b.err == nil {
		return n, nil
	}
	return 0, b.err
}

// next reads some of the payload, and adds it to all hashes but MD5.
func (b *Body) next(p []byte) (int, error) {
	n, err := b.in.Read(p)
	b.read += int64(n)
	for _, h := range [...]hash.Hash{b.sha, b.check} {
		if h != nil {
			h.Write(p[:n])
		}
	}
	return n, err
}

// pipelinePiece is how much [Body.fill] reads at a time.
const pipelinePiece = 256 << 10

// fill reads all of a large buffer. MD5 is slower than everything else together, so another
// goroutine computes it meanwhile.
func (b *Body) fill(p []byte) (n int, err error) {
	pieces := make(chan []byte, len(p)/pipelinePiece+1)
	var hashing sync.WaitGroup
	hashing.Go(func() {
		for piece := range pieces {
			b.md5.Write(piece)
		}
	})
	defer hashing.Wait()
	defer close(pieces)
	for n < len(p) && err == nil {
		start, end := n, min(len(p), n+pipelinePiece)
		for n < end && err == nil {
			var m int
			m, err = b.next(p[n:end])
			n += m
		}
		pieces <- p[start:n]
	}
	return n, err
}

// expectEnd reads on after the declared size. It returns io.EOF if no more payload follows.
func (b *Body) expectEnd() error {
	var extra [1]byte
	for {
		if n, err := b.in.Read(extra[:]); n > 0 {
			return badRequest("IncompleteBody", "the payload is longer than its declared size of %d bytes", b.size)
		} else if err != nil {
			return err
		}
	}
}

// verify checks the payload after its end.
func (b *Body) verify() error {
	if b.chunks != nil && b.chunks.trailer != "" {
		b.want = b.chunks.checksum
	}
	switch {
	case b.read < b.size:
		return badRequest("IncompleteBody", "the payload has %d bytes, but its declared size is %d", b.read, b.size)
	case b.sha != nil && !bytes.Equal(b.sha.Sum(nil), b.wantSHA[:]):
		return b.compareHash([sha256.Size]byte(b.sha.Sum(nil)))
	case b.wantMD5 != nil && !bytes.Equal(b.md5.Sum(nil), b.wantMD5):
		return badRequest("BadDigest", "Content-MD5 is %s, but the payload has the MD5 %s", Checksum{Sum: b.wantMD5}, Checksum{Sum: b.md5.Sum(nil)})
	case b.want.Sum != nil && !bytes.Equal(b.check.Sum(nil), b.want.Sum):
		return badRequest("BadDigest", "%s is %s, but the payload has the checksum %s", b.want.Algorithm.Header(), b.want, b.Checksum())
	}
	return nil
}
