package server

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/server/routes"
	"graven/internal/wire/conditional"
	"graven/internal/wire/digest"
)

// vary adds request headers to Vary. It keeps them in one line, since some caches read only one.
func vary(h http.Header, names ...string) {
	h.Set("Vary", strings.Join(slices.Concat(h["Vary"], names), ", "))
}

// private lets only the caller's own cache store a response, under a policy such as no-cache. A
// read that is recorded must reach the server each time.
func private(w http.ResponseWriter, r *http.Request, policy string) {
	if bodyOf(r.Context()).recorded {
		policy = "no-store"
	}
	w.Header().Set("Cache-Control", "private, "+policy)
	vary(w.Header(), "Authorization", routes.ConsistencyHeader, routes.AfterHeader)
}

// selection is what the preconditions and the Range header of a GET or HEAD select of a resource.
type selection struct {
	state  conditional.State
	size   int64
	status int   // 304, 412 or 416; 0: content is sent
	reason error // for 412 and 416
	ranges []conditional.Range
	// digest returns the SHA-256 of the content, or nil if it is unknown. If digest is nil, the entity tag is that hash.
	digest func() *record.ID
}

func selectFrom(r *http.Request, state conditional.State, size int64) (*selection, error) {
	c, err := conditional.Parse(r.Header)
	if err != nil {
		return nil, invalid("%v", err)
	}
	state.Exists = true
	s := &selection{state: state, size: size}
	var header string
	if s.status, header = c.Evaluate(r.Method, state); s.status != 0 {
		s.reason = errPrecondition(header)
	} else if s.ranges, s.reason = conditional.Ranges(r.Method, r.Header, state, size); s.reason != nil {
		s.status = http.StatusRequestedRangeNotSatisfiable
	}
	return s, nil
}

// length returns how many bytes of the content are selected.
func (s *selection) length() (n uint64) {
	if s.ranges == nil {
		return uint64(s.size)
	}
	for _, part := range s.ranges {
		n += uint64(part.Last - part.First + 1)
	}
	return n
}

func errPrecondition(header string) error {
	return fmt.Errorf("%w: the condition in %s is not met", base.ErrConflict, header)
}

// respond writes the response. The caller has set Content-Type and the headers for caches.
func (s *selection) respond(w http.ResponseWriter, r *http.Request, content io.ReaderAt) {
	h := w.Header()
	if s.state.ETag != "" {
		h.Set("ETag", s.state.ETag)
	}
	switch s.status {
	case http.StatusNotModified:
		h.Del("Content-Type")
		h.Del("Content-Encoding")
		w.WriteHeader(s.status)
		return
	case http.StatusPreconditionFailed:
		fail(w, s.reason)
		return
	case http.StatusRequestedRangeNotSatisfiable:
		h.Del("Content-Encoding")
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Range", fmt.Sprint("bytes */", s.size))
		refuse(w, s.status, connect.CodeOutOfRange, s.reason)
		return
	}
	if !s.state.Modified.IsZero() { // never later than Date, even if the clock was set back
		h.Set("Last-Modified", time.Unix(min(s.state.Modified.Unix(), time.Now().Unix()), 0).UTC().Format(http.TimeFormat))
	}
	s.addDigests(h, r)
	h.Set("Content-Length", strconv.FormatInt(s.size, 10)) // ServeContent omits it for encoded content
	// ServeContent only frames the ranges: it is given a request without preconditions.
	plain := &http.Request{Method: r.Method, Header: http.Header{}}
	if s.ranges != nil {
		plain.Header.Set("Range", conditional.Header(s.ranges))
	}
	http.ServeContent(w, plain, "", time.Time{}, io.NewSectionReader(content, 0, s.size))
}

// addDigests answers Want-Repr-Digest and Want-Content-Digest from the entity tag, which is a SHA-256 hash.
func (s *selection) addDigests(h http.Header, r *http.Request) {
	for _, field := range []string{"Repr-Digest", "Content-Digest"} {
		if !digest.WantsSHA256(r.Header["Want-"+field]) || field == "Content-Digest" && (s.ranges != nil || r.Method != http.MethodGet) {
			continue
		}
		if s.digest != nil {
			if id := s.digest(); id != nil {
				h.Set(field, digest.SHA256(*id))
			}
		} else if id, err := record.ParseID(strings.Trim(s.state.ETag, `"`)); err == nil {
			h.Set(field, digest.SHA256(id))
		}
	}
}

// send answers with content that is in memory. For GET and HEAD it evaluates preconditions and ranges.
func send(w http.ResponseWriter, r *http.Request, contentType string, content []byte) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		_, _ = w.Write(content) // the client may have gone
		return
	}
	s, err := selectFrom(r, conditional.State{ETag: etag(sha256.Sum256(content))}, int64(len(content)))
	if err != nil {
		fail(w, err)
		return
	}
	s.respond(w, r, bytes.NewReader(content))
}

// sendJSON is send for a value that becomes one line of JSON.
func sendJSON(w http.ResponseWriter, r *http.Request, v any) {
	text, err := json.Marshal(v)
	if err != nil {
		fail(w, err)
		return
	}
	send(w, r, "application/json", append(text, '\n'))
}

const plainUTF8 = "text/plain; charset=utf-8"
