package web

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/wire/tlog"
)

const (
	// firstPiece is how much of a value the first request to the guest asks for. Most values fit.
	firstPiece = 256 << 10
	// transferTime is how long a client may take for an upload, or for one piece of a download.
	transferTime = 5 * time.Minute
)

// key returns the key that a request names, in its path or as ?key=.
func (r request) key() ([]byte, error) {
	inPath, inQuery := r.PathValue("key"), r.query.Get("key")
	if (inPath == "") == (inQuery == "") {
		return nil, invalid("name one key, either in the path or as ?key=KEY")
	}
	return []byte(inPath + inQuery), nil
}

// version returns the key of a read, and the record after which it is read.
func (r request) version() (key []byte, at uint64, err error) {
	if at = wire.Newest; r.query.Has("seq") {
		if at, err = strconv.ParseUint(r.query.Get("seq"), 10, 63); err != nil {
			return nil, 0, invalid("seq %.100q: expected a record number", r.query.Get("seq"))
		}
	}
	key, err = r.key()
	return key, at, err
}

func (s *server) getLog(w http.ResponseWriter, r request) error {
	path := r.PathValue("path")
	if path == "checkpoint" {
		return s.sendText(w, r, &wire.Checkpoint{})
	}
	tile, err := ask[*wire.Data](r.Context(), s.guest, &wire.Tile{Path: path})
	if err != nil {
		return err
	}
	h, body := w.Header(), tile.Bytes
	var vary []string
	h.Set("Cache-Control", tlog.CacheForever)
	if s.access.Public < Logs {
		h.Set("Cache-Control", "private, max-age=604800, immutable")
		vary = append(vary, "Authorization")
	}
	if strings.HasPrefix(path, "tile/entries/") {
		vary = append(vary, "Accept-Encoding")
		if tlog.TakesGzip(r.Header) {
			h.Set("Content-Encoding", "gzip")
			body = compress(body)
		}
	}
	if vary != nil {
		h.Set("Vary", strings.Join(vary, ", ")) // some caches read only one line
	}
	return send(w, r, "application/octet-stream", body)
}

func compress(plain []byte) []byte {
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, _ = z.Write(plain) // writing to memory does not fail
	_ = z.Close()
	return packed.Bytes()
}

func (s *server) sendText(w http.ResponseWriter, r request, m wire.Message) error {
	text, err := ask[*wire.Data](r.Context(), s.guest, m)
	if err != nil {
		return err
	}
	return send(w, r, "text/plain; charset=utf-8", text.Bytes)
}

func (s *server) getProof(w http.ResponseWriter, r request) error {
	key, at, err := r.version()
	if err != nil {
		return err
	}
	return s.sendText(w, r, &wire.Prove{Key: key, At: at})
}

func (s *server) getValue(w http.ResponseWriter, r request) error {
	key, at, err := r.version()
	if err != nil {
		return err
	}
	value, err := ask[*wire.Value](r.Context(), s.guest, &wire.Get{Key: key, At: at, Length: firstPiece})
	if err != nil {
		return err
	}
	if value.Size > uint64(len(value.Bytes)) {
		if err := s.memory.Acquire(r.Context(), wire.MaxPiece); err != nil {
			return fmt.Errorf("%w: %w", base.ErrBusy, err)
		}
		defer s.memory.Release(wire.MaxPiece)
	}
	h := w.Header()
	h.Set("Content-Type", "application/octet-stream")
	if value.Type != "" && !strings.ContainsFunc(value.Type, unicode.IsControl) {
		h.Set("Content-Type", value.Type)
	}
	h.Set("Content-Security-Policy", "sandbox") // a value is not a page of this server
	h.Set("Cache-Control", "private, no-cache")
	h.Set("Vary", "Authorization")
	h.Set("Graven-Seq", fmt.Sprint(value.Seq))
	defer func() { _ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) }()
	content := &download{piece: value.Bytes, fetch: func(offset int64) (*wire.Value, error) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTime)) // not every writer has one
		return ask[*wire.Value](r.Context(), s.guest, &wire.Get{Key: key, At: value.Seq, Offset: uint64(offset), Length: wire.MaxPiece})
	}}
	return respond(w, r, io.NewSectionReader(content, 0, int64(value.Size)), value.ID, time.Unix(0, int64(value.Time)))
}

// download reads one version of a value from the guest, and keeps one piece of it.
type download struct {
	fetch  func(offset int64) (*wire.Value, error)
	piece  []byte
	offset int64 // of piece
}

func (d *download) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		at := offset + int64(n)
		if at < d.offset || at >= d.offset+int64(len(d.piece)) {
			start := at - at%wire.MaxPiece
			value, err := d.fetch(start)
			if err != nil {
				return n, err
			}
			if d.piece, d.offset = value.Bytes, start; at >= start+int64(len(d.piece)) {
				return n, io.ErrUnexpectedEOF
			}
		}
		n += copy(p[n:], d.piece[at-d.offset:])
	}
	return n, nil
}
