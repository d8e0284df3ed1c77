package conditional

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/wire/digest"
)

// A Selection is what the preconditions and the Range header of a GET or HEAD select of a resource.
type Selection struct {
	state  State
	Size   int64
	Status int   // 304, 412 or 416; 0: content is sent
	reason error // for 412 and 416
	Ranges []Range
	// Digest returns the SHA-256 of the content, or nil if it is unknown. If Digest is nil, the entity tag is that hash.
	Digest func() *record.ID
}

// Select evaluates the headers of a request for a resource that exists. The error matches [base.ErrInvalid].
func Select(r *http.Request, state State, size int64) (*Selection, error) {
	c, err := Parse(r.Header)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	state.Exists = true
	s := &Selection{state: state, Size: size}
	var header string
	if s.Status, header = c.Evaluate(r.Method, state); s.Status != 0 {
		s.reason = NotMet(header)
	} else if s.Ranges, s.reason = Ranges(r.Method, r.Header, state, size); s.reason != nil {
		s.Status = http.StatusRequestedRangeNotSatisfiable
	}
	return s, nil
}

// Length returns how many bytes of the content are selected.
func (s *Selection) Length() (n uint64) {
	if s.Ranges == nil {
		return uint64(s.Size)
	}
	for _, part := range s.Ranges {
		n += uint64(part.Last - part.First + 1)
	}
	return n
}

// NotMet returns the error for a precondition that has failed. It matches [base.ErrConflict].
func NotMet(header string) error {
	return fmt.Errorf("%w: the condition in %s is not met", base.ErrConflict, header)
}

// Respond writes the response. The caller has set Content-Type and the headers for caches. For the statuses 412 and 416
// it only sets headers, and returns the reason, which the caller must send.
func (s *Selection) Respond(w http.ResponseWriter, r *http.Request, content io.ReaderAt) error {
	h := w.Header()
	if s.state.ETag != "" {
		h.Set("ETag", s.state.ETag)
	}
	switch s.Status {
	case http.StatusNotModified:
		h.Del("Content-Type")
		h.Del("Content-Encoding")
		w.WriteHeader(s.Status)
		return nil
	case http.StatusPreconditionFailed:
		return s.reason
	case http.StatusRequestedRangeNotSatisfiable:
		h.Del("Content-Encoding")
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Range", fmt.Sprint("bytes */", s.Size))
		return s.reason
	}
	if !s.state.Modified.IsZero() { // never later than Date, even if the clock was set back
		h.Set("Last-Modified", time.Unix(min(s.state.Modified.Unix(), time.Now().Unix()), 0).UTC().Format(http.TimeFormat))
	}
	s.addDigests(h, r)
	h.Set("Content-Length", strconv.FormatInt(s.Size, 10)) // ServeContent omits it for encoded content
	// ServeContent only frames the ranges, because its own reading of the headers departs from RFC 9110.
	plain := &http.Request{Method: r.Method, Header: http.Header{}}
	if s.Ranges != nil {
		plain.Header.Set("Range", Header(s.Ranges))
	}
	// After an error the body ends short of its declared length, which every client reports.
	http.ServeContent(w, plain, "", time.Time{}, io.NewSectionReader(content, 0, s.Size))
	return nil
}

// addDigests answers Want-Repr-Digest and Want-Content-Digest from the entity tag, which is a SHA-256 hash.
func (s *Selection) addDigests(h http.Header, r *http.Request) {
	for _, field := range []string{"Repr-Digest", "Content-Digest"} {
		if !digest.WantsSHA256(r.Header["Want-"+field]) || field == "Content-Digest" && (s.Ranges != nil || r.Method != http.MethodGet) {
			continue
		}
		if s.Digest != nil {
			if id := s.Digest(); id != nil {
				h.Set(field, digest.SHA256(*id))
			}
		} else if id, err := record.ParseID(strings.Trim(s.state.ETag, `"`)); err == nil {
			h.Set(field, digest.SHA256(id))
		}
	}
}
