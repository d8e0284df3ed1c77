package uploads

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
)

// headerValue joins the lines of a header, so that a repeated one cannot pass as a single value.
func headerValue(r *http.Request, name string) (value string, given bool) {
	lines := r.Header.Values(name)
	return strings.Join(lines, ","), len(lines) > 0
}

func byteCount(r *http.Request, name string) (int64, error) {
	text, _ := headerValue(r, name)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || strconv.FormatInt(n, 10) != text {
		return 0, invalid("%s %.40q: expected the length of the value in bytes", name, text)
	}
	return n, nil
}

func hasTusType(r *http.Request) bool {
	text, _ := headerValue(r, "Content-Type")
	kind, _, err := mime.ParseMediaType(text)
	return err == nil && kind == TusType
}

// checkUploadHeaders refuses the headers that ask for another kind of upload.
func checkUploadHeaders(r *http.Request) error {
	for name := range r.Header {
		switch name {
		case "Upload-Defer-Length":
			return invalid("Upload-Defer-Length is not supported: send Upload-Length when you create the upload, or stream the value with PUT /values/")
		case "Upload-Concat":
			return invalid("Upload-Concat is not supported: send the parts of one upload in order")
		case "Upload-Complete", "Upload-Incomplete": // of the IETF's resumable uploads
			return invalid("the header %.80q is not supported; this server implements tus %s with the extensions %s", name, tusVersion, tusExtensions)
		}
	}
	if _, announced := r.Trailer["Upload-Checksum"]; announced {
		return invalid("Upload-Checksum is not supported as a trailer; send it as a header")
	}
	return nil
}

// maxMetadata limits Upload-Metadata, in bytes. The response to HEAD repeats it, and must fit into
// nginx's default buffer of 4 KiB for response headers.
const maxMetadata = 3 << 10

// uploadMetadata returns Upload-Metadata, which the server only repeats to the client.
func uploadMetadata(r *http.Request) (string, error) {
	text, _ := headerValue(r, "Upload-Metadata")
	if len(text) > maxMetadata {
		return "", invalid("Upload-Metadata has %d bytes, but the limit is %d", len(text), maxMetadata)
	}
	return text, nil
}

const (
	// checksumNames lists the algorithms of [newChecksum]. tus requires sha1. They detect accidents
	// in transit; the log identifies a value by its SHA-256.
	checksumNames = "sha256,sha512,sha1,md5"
	// statusChecksumMismatch is defined by the checksum extension of tus.
	statusChecksumMismatch = 460
	// MaxChunk is what a value takes that streams into a vault.
	MaxChunk = 8 << 20
)

func newChecksum(name string) hash.Hash {
	switch name {
	case "sha256":
		return sha256.New()
	case "sha512":
		return sha512.New()
	case "sha1":
		return sha1.New()
	case "md5":
		return md5.New()
	}
	return nil
}

// checkedPart returns the bytes of body to append to an upload. With Upload-Checksum it reads and
// verifies all of them first, because an upload cannot take bytes back. Such a part may have up to
// MaxChunk bytes, which is the memory that a request's body is charged for.
func checkedPart(r *http.Request, body io.Reader) (io.Reader, error) {
	text, given := headerValue(r, "Upload-Checksum")
	if !given {
		return body, nil
	}
	name, encoded, _ := strings.Cut(text, " ")
	sum := newChecksum(name)
	want, err := base64.StdEncoding.DecodeString(encoded)
	if sum == nil || err != nil || len(want) != sum.Size() {
		return nil, invalid("Upload-Checksum %.120q: expected one of %s, a space, and the checksum in base64", text, checksumNames)
	}
	var part []byte
	if r.ContentLength <= MaxChunk {
		if part, err = io.ReadAll(io.LimitReader(body, MaxChunk+1)); err != nil {
			return nil, err
		}
	}
	if r.ContentLength > MaxChunk || len(part) > MaxChunk {
		return nil, &statusError{http.StatusRequestEntityTooLarge, invalid("a request with Upload-Checksum may have at most %d bytes; send the upload in smaller parts", MaxChunk)}
	}
	sum.Write(part)
	if got := sum.Sum(nil); !bytes.Equal(got, want) {
		return nil, &statusError{statusChecksumMismatch, invalid("Upload-Checksum is %q, but the %d bytes received have %s; they were discarded, so send them again",
			text, len(part), base64.StdEncoding.EncodeToString(got))}
	}
	return bytes.NewReader(part), nil
}
