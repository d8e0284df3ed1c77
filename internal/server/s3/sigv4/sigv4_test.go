package sigv4

import (
	"bufio"
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"
)

// The key, the time and the signatures of the examples in Amazon's S3 API reference.
const (
	exampleKey    = "AKIAIOSFODNN7EXAMPLE"
	exampleSecret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"
)

var exampleTime = time.Date(2013, 5, 24, 0, 0, 0, 0, time.UTC)

// example returns a request as it is sent. All of its headers are signed, but for the unsigned ones.
func example(line, signature, body, unsigned string, headers ...string) string {
	headers = append(headers, "x-amz-date: 20130524T000000Z")
	slices.Sort(headers)
	var names []string
	for _, h := range headers {
		name, _, _ := strings.Cut(h, ":")
		names = append(names, name)
	}
	return fmt.Sprintf("%s HTTP/1.1\r\n%s\r\n%sAuthorization: AWS4-HMAC-SHA256 Credential=%s/20130524/us-east-1/s3/aws4_request,SignedHeaders=%s,Signature=%s\r\n\r\n%s",
		line, strings.Join(headers, "\r\n"), unsigned, exampleKey, strings.Join(names, ";"), signature, body)
}

func exampleChunks(first, second, last, trailer string) string {
	return "10000;chunk-signature=" + first + "\r\n" + strings.Repeat("a", 65536) + "\r\n400;chunk-signature=" + second + "\r\n" +
		strings.Repeat("a", 1024) + "\r\n0;chunk-signature=" + last + "\r\n" + trailer + "\r\n"
}

const exampleHost = "host: examplebucket.s3.amazonaws.com"

var (
	exampleGet = example("GET /test.txt", "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41", "", "",
		exampleHost, "range: bytes=0-9", "x-amz-content-sha256: "+emptyHash)
	exampleList = example("GET /?prefix=J&max-keys=2", "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7", "", "",
		exampleHost, "x-amz-content-sha256: "+emptyHash)
	examplePut = example("PUT /test$file.text", "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd", "Welcome to Amazon S3.", "Content-Length: 21\r\n",
		exampleHost, "date: Fri, 24 May 2013 00:00:00 GMT", "x-amz-storage-class: REDUCED_REDUNDANCY",
		"x-amz-content-sha256: 44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072")
	exampleURL = "GET /test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + exampleKey + "%2F20130524%2Fus-east-1%2Fs3%2Faws4_request" +
		"&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host" +
		"&X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404 HTTP/1.1\r\n" + exampleHost + "\r\n\r\n"
	exampleChunked = example("PUT /examplebucket/chunkObject.txt", "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
		exampleChunks("ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648", "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
			"b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9", ""), "",
		"host: s3.amazonaws.com", "content-encoding: aws-chunked", "content-length: 66824", "x-amz-content-sha256: "+signedChunks,
		"x-amz-decoded-content-length: 66560", "x-amz-storage-class: REDUCED_REDUNDANCY")
	exampleTrailer = example("PUT /examplebucket/chunkObject.txt", "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
		exampleChunks("b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2", "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
			"2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
			"x-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n"), "Content-Length: 66946\r\n",
		"host: s3.amazonaws.com", "content-encoding: aws-chunked", "x-amz-content-sha256: "+signedTrailer,
		"x-amz-decoded-content-length: 66560", "x-amz-storage-class: REDUCED_REDUNDANCY", "x-amz-trailer: x-amz-checksum-crc32c")
)

func parse(t testing.TB, text string) *http.Request {
	t.Helper()
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func admit(r *http.Request, now time.Time) (*Body, error) {
	s, err := Parse(r)
	if err == nil {
		err = new(Verifier).Verify(r, s, exampleSecret, now)
	}
	if err != nil {
		return nil, err
	}
	return s.Open(r)
}

// receive does all that a server does with a request.
func receive(r *http.Request, now time.Time) ([]byte, error) {
	b, err := admit(r, now)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(b)
}

func codeOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return fmt.Sprint(err)
}

func TestAmazonExamples(t *testing.T) {
	many := strings.Repeat("a", 66560)
	for text, want := range map[string]string{exampleGet: "", exampleList: "", exampleURL: "", examplePut: "Welcome to Amazon S3.", exampleChunked: many, exampleTrailer: many} {
		r := parse(t, text)
		r.Body = io.NopCloser(iotest.HalfReader(r.Body))
		got, err := receive(r, exampleTime)
		if err != nil || string(got) != want || r.ContentLength != int64(len(want)) || r.Header["Content-Encoding"] != nil || BodyOf(r).MD5() != md5.Sum(got) {
			t.Errorf("%.60q: %d bytes, length %d: %v", text, len(got), r.ContentLength, err)
		}
	}
}

func TestChangedRequestsAreRefused(t *testing.T) {
	const mismatch, malformed, badQuery = "SignatureDoesNotMatch", "AuthorizationHeaderMalformed", "AuthorizationQueryParametersError"
	for _, c := range []struct{ text, old, new, code string }{
		{exampleGet, "GET", "DELETE", mismatch},
		{exampleGet, "/test.txt", "/other.txt", mismatch},
		{exampleGet, "/test.txt", "//test.txt", mismatch},
		{exampleGet, "/test.txt", "/test.txt?versionId=1", mismatch},
		{exampleGet, "/test.txt", "/test.txt?a;b", "InvalidArgument"},
		{exampleGet, "0-9", "0-8", mismatch},
		{exampleGet, "examplebucket", "other", mismatch},
		{exampleGet, "us-east-1", "eu-west-1", mismatch},
		{exampleGet, "T000000Z", "T000001Z", mismatch},
		{exampleGet, "bdb41", "bdb40", mismatch},
		{exampleGet, "bdb41", "bdb", mismatch},
		{exampleGet, emptyHash, unsignedPayload, mismatch},
		{exampleGet, "range:", "x-amz-bypass-governance-retention: true\r\nrange:", "AccessDenied"},
		{exampleGet, "x-amz-date: 2", "x-amz-date: x", "AccessDenied"},
		{exampleGet, "Authorization", "Other", "AccessDenied"},
		{exampleGet, "AWS4-HMAC-SHA256", "AWS", "InvalidRequest"},
		{exampleGet, "AWS4-HMAC-SHA256", "Bearer", "InvalidArgument"},
		{exampleGet, "/20130524/", "/20130523/", malformed},
		{exampleGet, "/s3/", "/sts/", malformed},
		{exampleGet, "=host;", "=", malformed},
		{exampleGet, ",Signature=", ",Other=", malformed},
		{exampleList, "prefix=J", "prefix=K", mismatch},
		{examplePut, "Welcome", "welcome", "XAmzContentSHA256Mismatch"},
		{examplePut, "Length: 21", "Length: 20", "XAmzContentSHA256Mismatch"},
		{examplePut, " S3.", "", "IncompleteBody"},
		{examplePut, "x-amz-content-sha256: ", "other: ", "InvalidRequest"},
		{exampleURL, "86400", "86401", mismatch},
		{exampleURL, "GET", "PUT", mismatch},
		{exampleURL, "?", "?x-amz-meta-a=b&", mismatch},
		{exampleURL, "86400", "604801", badQuery},
		{exampleURL, "&X-Amz-Expires=86400", "", badQuery},
		{exampleURL, "?", "?X-Amz-Expires=1&", badQuery},
		{exampleURL, "host:", "x-amz-copy-source: b/secret\r\nhost:", "AccessDenied"},
		{exampleURL, "host:", "Authorization: x\r\nhost:", "InvalidArgument"},
		{exampleChunked, "aaaa", "aaab", mismatch},
		{exampleChunked, "=0055", "=0056", mismatch},
		{exampleChunked, "=b6c6", "=b6c7", mismatch},
		{exampleTrailer, "sOO8", "sOO9", mismatch},
		{exampleTrailer, ":d81f", ":d81e", mismatch},
		{exampleTrailer, "crc32c:", "crc32x:", "MalformedTrailerError"},
	} {
		if _, err := receive(parse(t, strings.Replace(c.text, c.old, c.new, 1)), exampleTime); codeOf(err) != c.code {
			t.Errorf("%.30q with %q for %q: %s (%v), expected %s", c.text, c.new, c.old, codeOf(err), err, c.code)
		}
	}
}

func TestSignaturesExpire(t *testing.T) {
	for _, c := range []struct {
		text  string
		after time.Duration
		code  string
	}{
		{exampleGet, MaxSkew, "<nil>"},
		{exampleGet, -MaxSkew, "<nil>"},
		{exampleGet, MaxSkew + time.Second, "RequestTimeTooSkewed"},
		{exampleGet, -MaxSkew - time.Second, "RequestTimeTooSkewed"},
		{exampleURL, 24 * time.Hour, "<nil>"},
		{exampleURL, 24*time.Hour + time.Second, "AccessDenied"},
		{exampleURL, -MaxSkew - time.Second, "AccessDenied"},
	} {
		if _, err := receive(parse(t, c.text), exampleTime.Add(c.after)); codeOf(err) != c.code {
			t.Errorf("%.30q after %v: %v, expected %s", c.text, c.after, err, c.code)
		}
	}
}

func TestCachedKeyIsForOneSecret(t *testing.T) {
	var v Verifier
	r := parse(t, exampleGet)
	for _, secret := range []string{exampleSecret, "another", exampleSecret} {
		s, _ := Parse(r)
		if err := v.Verify(r, s, secret, exampleTime); (err == nil) != (secret == exampleSecret) {
			t.Errorf("secret %q: %v", secret, err)
		}
		if _, err := s.Open(r); (err == nil) != (secret == exampleSecret) {
			t.Errorf("opening with secret %q: %v", secret, err)
		}
	}
}

func TestTargetMayBeSignedAsSent(t *testing.T) {
	r := httptest.NewRequest("GET", "/b/a(1)%2fb?versions&prefix=a/b", nil)
	s := &Signature{stamp: "20130524T000000Z", scope: "20130524/x/s3/aws4_request", headers: []string{"host", "x-amz-date"}, payload: emptyHash}
	r.Header.Set(dateHeader, s.stamp)
	for _, form := range [][2]string{{"/b/a%281%29/b", "prefix=a%2Fb&versions="}, {"/b/a(1)%2fb", "prefix=a%2Fb&versions="}, {"/b/a(1)%2fb", "versions&prefix=a/b"}} {
		sum := s.sign(r, signingKey(exampleSecret, s.scope), form[0], form[1])
		r.Header.Set("Authorization", fmt.Sprintf("%s Credential=K/%s, SignedHeaders=host;x-amz-date, Signature=%x", algorithm, s.scope, sum))
		if _, err := admit(r, exampleTime); err != nil {
			t.Errorf("%q: %v", form, err)
		}
	}
}

func TestPresignedParametersBecomeHeaders(t *testing.T) {
	for value, code := range map[string]string{"blue": "<nil>", "a%0D%0Ab": "InvalidArgument"} {
		r := parse(t, strings.Replace(exampleURL, "?", "?versionId=7&x-amz-meta-color="+value+"&", 1))
		s, _ := Parse(r)
		s.Sum = [32]byte(s.sign(r, signingKey(exampleSecret, s.scope), r.URL.Path, canonicalQuery(s.query)))
		err := new(Verifier).Verify(r, s, exampleSecret, exampleTime)
		if err == nil {
			_, err = s.Open(r)
		}
		if codeOf(err) != code || err == nil && (r.URL.RawQuery != "versionId=7" || r.Header.Get("X-Amz-Meta-Color") != value) {
			t.Errorf("%s: %v, query %q, header %v", value, err, r.URL.RawQuery, r.Header)
		}
	}
}

// put returns a signed request with a body as it is on the wire.
func put(body string, headers ...string) *http.Request {
	r := httptest.NewRequest("PUT", "/b/k", strings.NewReader(body))
	r.Header.Set(InvocationHeader, "the same in every process of a fuzz run")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	Sign(r, exampleKey, exampleSecret, exampleTime)
	return r
}

// chunked returns a request in one of the streaming forms, and its encoded body.
func chunked(form string, chunks ...string) (*http.Request, string) {
	payload := strings.Join(chunks, "")
	headers := []string{payloadHeader, form, "X-Amz-Decoded-Content-Length", fmt.Sprint(len(payload))}
	if form != signedChunks {
		headers = append(headers, "X-Amz-Trailer", SHA256.Header())
	}
	r := put("", headers...)
	s, _ := Parse(r)
	previous := hex.EncodeToString(s.Sum[:])
	sign := func(kind, between, data string) string {
		text := fmt.Sprintf("%s-%s\n%s\n%s\n%s\n%s%x", algorithm, kind, s.stamp, s.scope, previous, between, sha256.Sum256([]byte(data)))
		previous = hex.EncodeToString(mac(signingKey(exampleSecret, s.scope), []byte(text)))
		return previous
	}
	var wire strings.Builder
	for _, chunk := range append(chunks, "") {
		if fmt.Fprintf(&wire, "%x", len(chunk)); form != unsignedTrailer {
			wire.WriteString(";chunk-signature=" + sign("PAYLOAD", emptyHash+"\n", chunk))
		}
		if wire.WriteString("\r\n"); chunk != "" {
			wire.WriteString(chunk + "\r\n")
		}
	}
	sum := sha256.Sum256([]byte(payload))
	trailer := SHA256.Header() + ":" + Checksum{Sum: sum[:]}.String()
	if form != signedChunks {
		wire.WriteString(trailer + "\r\n")
	}
	if form == signedTrailer {
		wire.WriteString("x-amz-trailer-signature:" + sign("TRAILER", "", trailer+"\n") + "\r\n")
	}
	return r, wire.String() + "\r\n"
}

func withBody(r *http.Request, wire string) *http.Request {
	r = r.Clone(r.Context())
	r.Body, r.ContentLength = io.NopCloser(strings.NewReader(wire)), int64(len(wire))
	return r
}

var streamingForms = []string{signedChunks, signedTrailer, unsignedTrailer}

// TestDamagedChunksAreRefused cuts each streaming form at every byte, and changes every byte. A reader
// that asks for exactly the declared size must get an error too.
func TestDamagedChunksAreRefused(t *testing.T) {
	for _, form := range streamingForms {
		r, wire := chunked(form, "first", "again", "!")
		if got, err := receive(withBody(r, wire), exampleTime); err != nil || string(got) != "firstagain!" {
			t.Fatalf("%s: %q, %v", form, got, err)
		}
		lines := strings.SplitAfter(wire, "\r\n")
		damaged := []string{
			wire + "x", wire + wire, wire + strings.Repeat("\r\n", maxTrailer),
			strings.Join(slices.Concat(lines[2:4], lines[:2], lines[4:]), ""), // swapped
			strings.Join(slices.Concat(lines[:2], lines[:2], lines[4:]), ""),  // repeated
			strings.Join(slices.Concat(lines[:4], lines[6:]), ""),             // dropped
			strings.Join(lines[:7], "") + "x-amz-meta-a:b\r\n\r\n",
		}
		for i := range len(wire) {
			damaged = append(damaged, wire[:i], wire[:i]+"#"+wire[i+1:])
		}
		for _, text := range damaged {
			b, err := admit(withBody(r, text), exampleTime)
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.ReadFull(b, make([]byte, b.Size()))
			if _, again := b.Read(make([]byte, 1)); !errors.As(err, new(*Error)) || !errors.Is(again, err) {
				t.Errorf("%s: %q: %v, then %v", form, text, err, again)
			}
		}
	}
}

func TestChecksums(t *testing.T) {
	// The check values of these algorithms, for the text 123456789.
	for a, digits := range map[Algorithm]string{
		CRC32: "cbf43926", CRC32C: "e3069283", CRC64NVME: "ae8b14860a799888", SHA1: "f7c3bc1d808e04732adf679965ccc34ca7ae3441",
		SHA256: "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225",
	} {
		sum, _ := hex.DecodeString(digits)
		text := Checksum{a, sum}.String()
		for payload, code := range map[string]string{"123456789": "<nil>", "123456780": "BadDigest"} {
			for _, r := range []*http.Request{
				put(payload, a.Header(), text),
				put("9\r\n"+payload+"\r\n0\r\n"+a.Header()+":"+text+"\n\r\n\r\n", payloadHeader, unsignedTrailer, "X-Amz-Trailer", a.Header()),
			} {
				_, err := receive(r, exampleTime)
				if b := BodyOf(r); codeOf(err) != code || b.Algorithm() != a || !b.HasDigest() || err == nil && b.Checksum().String() != text {
					t.Errorf("%s of %s: %v, checksum %v", a, payload, err, b.Checksum())
				}
			}
		}
	}
}

func TestDigestHeaders(t *testing.T) {
	const crc = "x-amz-checksum-crc32"
	for _, c := range []struct {
		code    string
		headers []string
	}{
		{"<nil>", []string{"Content-MD5", "JfnnlDI7RTiF9RgfG2JNCw=="}},
		{"<nil>", []string{"x-amz-checksum-mode", "ENABLED", "x-amz-meta-a", "  two   words "}},
		{"BadDigest", []string{"Content-MD5", "1B2M2Y8AsgTpgAmY7PhCfg=="}},
		{"InvalidDigest", []string{"Content-MD5", "AAAA"}},
		{"InvalidDigest", []string{"Content-MD5", ""}},
		{"InvalidRequest", []string{crc, "AAAA"}},
		{"InvalidRequest", []string{"x-amz-checksum-crc16", "AAA="}},
		{"InvalidRequest", []string{crc, "y/Q5Jg==", "x-amz-checksum-crc32c", "4waSgw=="}},
		{"InvalidRequest", []string{crc, "y/Q5Jg==", "x-amz-sdk-checksum-algorithm", "SHA1"}},
		{"InvalidRequest", []string{"x-amz-trailer", crc}},
		{"InvalidArgument", []string{payloadHeader, "abc"}},
		{"InvalidArgument", []string{payloadHeader, signedChunks, "x-amz-decoded-content-length", "-1"}},
		{"NotImplemented", []string{payloadHeader, "STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"}},
	} {
		if _, err := receive(put("123456789", c.headers...), exampleTime); codeOf(err) != c.code {
			t.Errorf("%q: %s (%v), expected %s", c.headers, codeOf(err), err, c.code)
		}
	}
	complete := httptest.NewRequest("POST", "/b/k?uploadId=1", strings.NewReader("<xml/>"))
	complete.Header.Set(crc, "y/Q5Jg==-2")
	sum, err := HeaderChecksum(complete.Header)
	if _, failed := io.ReadAll(BodyOf(complete)); err != nil || failed != nil || sum.String() != "y/Q5Jg==" {
		t.Errorf("the checksum of a multipart object: %v, %v, %v", sum, err, failed)
	}
}

func TestChunkedIsNoContentEncoding(t *testing.T) {
	for sent, want := range map[string]string{"gzip, aws-chunked": "gzip", "aws-chunked,gzip": "gzip", "deflate, gzip": "deflate, gzip", "aws-chunked": ""} {
		r := put("", "Content-Encoding", sent)
		if _, err := admit(r, exampleTime); err != nil || r.Header.Get("Content-Encoding") != want {
			t.Errorf("%q became %q: %v", sent, r.Header.Get("Content-Encoding"), err)
		}
	}
}

// TestLargeChunk reads one chunk of several megabytes with large and small buffers.
func TestLargeChunk(t *testing.T) {
	payload := strings.Repeat("0123456789abcde", 300_000)
	r, wire := chunked(signedTrailer, payload)
	for _, size := range []int{32 << 10, 1<<20 + 1} {
		b, err := admit(withBody(r, wire), exampleTime)
		if err != nil {
			t.Fatal(err)
		}
		buffer, got := make([]byte, size), md5.New()
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err = io.CopyBuffer(got, b, buffer)
		runtime.ReadMemStats(&after)
		if want := md5.Sum([]byte(payload)); err != nil || b.MD5() != want || !bytes.Equal(got.Sum(nil), want[:]) {
			t.Errorf("buffer of %d bytes: %v", size, err)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > 1<<20 {
			t.Errorf("reading %d bytes allocated %d", len(payload), used)
		}
	}
}

func FuzzRequest(f *testing.F) {
	for _, text := range []string{exampleGet, exampleList, examplePut, exampleURL} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
		if err != nil {
			return
		}
		if _, err := admit(r, exampleTime); err != nil && !errors.As(err, new(*Error)) {
			t.Errorf("an error without a code: %v", err)
		}
	})
}

// FuzzChunks requires that a body with an intact signature or checksum is the payload that was sent.
func FuzzChunks(f *testing.F) {
	var requests []*http.Request
	for i, form := range streamingForms {
		r, wire := chunked(form, "first", "again")
		requests = append(requests, r)
		f.Add(uint8(i), wire)
	}
	f.Fuzz(func(t *testing.T, i uint8, wire string) {
		r := requests[int(i)%len(requests)]
		got, err := receive(withBody(r, wire), exampleTime)
		if err == nil && string(got) != "firstagain" && r.Header.Get(payloadHeader) != unsignedTrailer || err == nil && len(got) != 10 {
			t.Errorf("accepted %q", got)
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	var v Verifier
	payload := strings.Repeat("a", 4096)
	r := put(payload, payloadHeader, fmt.Sprintf("%x", sha256.Sum256([]byte(payload))))
	buffer := make([]byte, 8192)
	b.ReportAllocs()
	for b.Loop() {
		r.Body = io.NopCloser(strings.NewReader(payload))
		s, _ := Parse(r)
		if err := v.Verify(r, s, exampleSecret, exampleTime); err != nil {
			b.Fatal(err)
		}
		body, _ := s.Open(r)
		if n, err := body.Read(buffer); n != len(payload) {
			b.Fatal(err)
		}
	}
}

// Algorithm returns the algorithm of the request's checksum, or "" if it has none.
func (b *Body) Algorithm() Algorithm { return b.want.Algorithm }

// HasDigest reports whether the request has a Content-MD5 or a checksum, in a header or a trailer.
func (b *Body) HasDigest() bool {
	return b.wantMD5 != nil || b.want.Sum != nil || b.chunks != nil && b.chunks.trailer != ""
}
