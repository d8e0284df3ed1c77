package s3

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"unicode"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/server/s3/object"
)

// find returns the live version of a key that a query names: the one with its versionId, or else the current one. If
// that is a delete marker, it returns the marker with an error.
func find(b *object.Bucket, key []byte, query url.Values) (e ledger.Entry, err error) {
	if !query.Has("versionId") {
		if e, err = b.Current(key); err == nil && !e.Live {
			err = errNoKey
		}
		return e, err
	}
	seq, err := parseVersion(b.Vault(), query.Get("versionId"))
	if err != nil {
		return e, err
	}
	switch e, err = b.Version(key, seq); {
	case err != nil || e.Live:
		return e, err
	case e.Seq == 0:
		return e, errNoVersion
	}
	return e, errMarker
}

// version is a live version that the caller may read.
type version struct {
	*object.Info
	vault      *vault.Vault
	protection *object.Protection
}

// read finds a version for reading. The caller calls [request.show] before it answers.
func (q *request) read(bucket string, key []byte, query url.Values) (v version, err error) {
	if v.vault, _, err = q.caller.Open(bucket, Read, key); err != nil {
		return v, err
	}
	b := object.Open(v.vault)
	e, err := find(b, key, query)
	if e.Seq != 0 && !e.Live && q.r.Method != http.MethodPut {
		q.w.Header().Set("X-Amz-Delete-Marker", "true")
		q.w.Header().Set("X-Amz-Version-Id", versionID(v.vault, e.Seq))
	}
	if err != nil {
		return v, err
	}
	if err := v.describe(b, e); err != nil {
		return v, err
	}
	v.Tags, err = b.Tags(v.Info)
	return v, err
}

// describe fills in a live version. It fails for one whose value is gone.
func (v *version) describe(b *object.Bucket, e ledger.Entry) (err error) {
	if v.Info, err = b.Describe(e); err != nil {
		return err
	}
	if v.protection, err = b.Protection(e); err != nil {
		return err
	}
	return b.Present(e)
}

// show records that the caller sees a version, and so many bytes of its value if that is not negative.
func (q *request) show(v version, bytes int64) error {
	var items reads.Items
	items.Entry(v.Entry.Key, v.Entry.Seq, bytes >= 0, uint64(max(bytes, 0)))
	return q.caller.Show(reads.Event{How: q.name, Key: v.Entry.Key, Query: q.r.Header.Get("Range")}, &items)
}

// span is a range of an object's bytes.
type span struct {
	offset, size int64
	partial      bool // it was asked for, so the status is 206
}

// position reads a position in a range. One that is too large for any object becomes the largest int64.
func position(text string) (int64, bool) {
	n, err := strconv.ParseUint(text, 10, 63)
	if errors.Is(err, strconv.ErrRange) {
		return math.MaxInt64, true
	}
	return int64(n), err == nil
}

// parseRange reads a Range header. As S3 does, it ignores a malformed one and one with several ranges.
func parseRange(text string, size int64) (span, error) {
	spec, unit := strings.CutPrefix(text, "bytes=")
	from, to, dash := strings.Cut(strings.TrimSpace(spec), "-")
	first, hasFirst := position(from)
	last, hasLast := position(to)
	switch {
	case unit && dash && from == "" && hasLast:
		first, last = max(0, size-last), size-1
	case unit && dash && hasFirst && to == "":
		last = size - 1
	case !unit || !hasFirst || !hasLast || last < first:
		return span{size: size}, nil
	}
	if first >= size {
		return span{}, refuse(http.StatusRequestedRangeNotSatisfiable, "InvalidRange", "the range %.60q is outside the object's %d bytes", text, size)
	}
	return span{first, min(last, size-1) - first + 1, true}, nil
}

// selected returns the bytes that a request asks for, with a range or a part number.
func (q *request) selected(info *object.Info) (span, error) {
	text := q.r.Header.Get("Range")
	if !q.query.Has("partNumber") {
		if tag := q.r.Header.Get("If-Range"); tag != "" && tag != quoted(info.ETag) { // a date does not tell versions apart
			text = ""
		}
		s, err := parseRange(text, info.Size)
		if err != nil {
			q.w.Header().Set("Content-Range", fmt.Sprintf("bytes */%d", info.Size))
		}
		return s, err
	}
	number, err := q.partNumber()
	if err != nil {
		return span{}, err
	}
	if text != "" {
		return span{}, invalidRequest("a request cannot have both a Range header and a partNumber")
	}
	offset, size, ok := info.Part(number)
	if !ok {
		return span{}, refuse(http.StatusRequestedRangeNotSatisfiable, "InvalidPartNumber", "the object has no part %d", number)
	}
	if n := info.PartCount(); n > 0 {
		q.w.Header().Set("X-Amz-Mp-Parts-Count", strconv.Itoa(n))
	}
	return span{offset, size, size > 0}, nil
}

// getObject answers GetObject and HeadObject.
func (q *request) getObject() error {
	v, err := q.read(q.bucket, q.key, q.query)
	if err != nil {
		return err
	}
	switch status, header := conditionsOf(q.r.Header, "").Evaluate(q.r.Method, stateOf(v.Info)); status {
	case http.StatusPreconditionFailed:
		return preconditionFailed(header)
	case http.StatusNotModified:
		q.setValidators(v.Info)
		q.w.WriteHeader(status)
		return nil
	}
	s, err := q.selected(v.Info)
	if err != nil {
		return err
	}
	if q.r.Method == http.MethodHead {
		if err := q.show(v, -1); err != nil {
			return err
		}
		q.describe(v, s)
		return nil
	}
	value, err := q.caller.Value(v.vault, v.Entry)
	if err != nil {
		return err
	}
	defer value.Close()
	value.Expect(s.offset, s.size)
	// Once the answer has begun, an error can only cut it off. So the first bytes are read before.
	body, buf := io.NewSectionReader(value, s.offset, s.size), make([]byte, min(s.size, 256<<10))
	if _, err := io.ReadFull(body, buf); err != nil {
		return err
	}
	if err := q.show(v, s.size); err != nil {
		return err
	}
	q.describe(v, s)
	if _, err := q.w.Write(buf); err == nil && int64(len(buf)) < s.size {
		_, _ = io.CopyBuffer(struct{ io.Writer }{q.w}, body, buf) // a body that is shorter than its Content-Length closes the connection
	}
	return nil
}

func (q *request) setValidators(info *object.Info) {
	h := q.w.Header()
	setETag(h, info.ETag)
	h.Set("Last-Modified", info.Modified.UTC().Format(http.TimeFormat))
	h.Set("X-Amz-Version-Id", q.versionID(info.Entry.Seq))
}

// describe sends the status and the headers of an object.
func (q *request) describe(v version, s span) {
	h := q.w.Header()
	q.setValidators(v.Info)
	q.announceExpiration(v.vault, v.Entry.Key, v.Entry.Seq)
	h.Set("Content-Type", "binary/octet-stream")
	if v.Encrypted {
		h.Set("Cache-Control", "no-store") // a shred cannot reach a cache
	}
	for name, value := range v.Headers {
		if strings.HasPrefix(name, metaPrefix) {
			h[name] = []string{value} // clients show the name as it is sent
		}
	}
	for _, name := range standardHeaders {
		if value := cmp.Or(q.query.Get("response-"+name), v.Headers[name]); value != "" && !strings.ContainsFunc(value, isControl) {
			h.Set(name, value)
		}
	}
	if len(v.Tags) > 0 {
		h.Set("X-Amz-Tagging-Count", strconv.Itoa(len(v.Tags)))
	}
	part, _ := q.partNumber() // 0 if there is none
	switch sum := v.PartChecksum(part); {
	case !strings.EqualFold(q.r.Header.Get("X-Amz-Checksum-Mode"), "ENABLED"):
	case sum.Algorithm != "":
		setChecksum(h, sum)
		h.Set("X-Amz-Checksum-Type", checksumType(v.Checksum))
	case s.size == v.Size:
		setChecksum(h, v.Checksum)
	}
	setEncryption(h, v.Encrypted)
	setProtection(h, v.protection)
	h.Set("Graven-Seq", strconv.FormatUint(v.Entry.Seq, 10))
	h.Set("Graven-Value-Id", v.Entry.Value.String())
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Accept-Ranges", "bytes")
	h.Set("Content-Length", strconv.FormatInt(s.size, 10))
	if !s.partial {
		q.w.WriteHeader(http.StatusOK)
		return
	}
	h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", s.offset, s.offset+s.size-1, v.Size))
	q.w.WriteHeader(http.StatusPartialContent)
}

func isControl(r rune) bool { return r != '\t' && unicode.IsControl(r) }
