package mirror

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"

	"graven/internal/format/merkle"
	"graven/internal/wire/tlog"
)

// Bounds on who asks, whom nobody knows.
const (
	patience   = time.Minute // for a package to come, and for an answer to go
	shortBytes = 256 << 10   // of a package or bundle, for which there is always room
	roomBytes  = 128 << 20   // of all that are longer
)

// Handler answers logs and readers. It may stand below a prefix that was stripped.
func (m *Mirror) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST "+tlog.AddCheckpointPath, m.pending.AddCheckpoint)
	mux.HandleFunc("POST "+tlog.SignSubtreePath, m.pending.SignSubtrees(m.cosigners))
	mux.HandleFunc("POST "+tlog.AddEntriesPath, m.addEntries)
	mux.HandleFunc("GET /{log}/{path...}", m.getFile)
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Accept-Encoding", "gzip")
		until(w, time.Now().Add(patience))
		mux.ServeHTTP(w, r)
	})
}

// Answers reports whether a path is one of Handler, for who has others at the same address.
func Answers(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return len(first) == 2*sha256.Size || path == tlog.AddCheckpointPath || path == tlog.AddEntriesPath || path == tlog.SignSubtreePath
}

// until bounds reading and writing. What cannot be bounded, such as a buffer, needs no bound.
func until(w http.ResponseWriter, t time.Time) {
	c := http.NewResponseController(w)
	_, _ = c.SetReadDeadline(t), c.SetWriteDeadline(t)
}

// body is that of add-entries. It may have any length: time and memory are bounded for each package.
type body struct {
	io.Reader
	w    http.ResponseWriter
	room *semaphore.Weighted
	read int64 // of this package; what is above shortBytes was taken from room
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if more := min(int64(n), b.read+int64(n)-shortBytes); more > 0 && !b.room.TryAcquire(more) {
		return 0, errRoom
	}
	b.read += int64(n)
	return n, err
}

// next begins a package.
func (b *body) next() {
	b.end()
	until(b.w, time.Now().Add(patience))
}

// end gives back what the last package took, and waits for no more.
func (b *body) end() {
	b.room.Release(max(0, b.read-shortBytes))
	b.read = 0
	until(b.w, time.Time{})
}

// unpacked is the body of add-entries as it was before it was sent.
func unpacked(r *http.Request) (io.Reader, error) {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	switch coding := strings.ToLower(r.Header.Get("Content-Encoding")); {
	case kind != tlog.EntriesType || coding != "" && coding != "identity" && coding != "gzip":
		return nil, refusal(http.StatusUnsupportedMediaType, "the body has type %q and encoding %q, expected %s, uncompressed or gzip", kind, coding, tlog.EntriesType)
	case coding != "gzip":
		return r.Body, nil
	}
	z, err := gzip.NewReader(r.Body)
	if err != nil {
		return nil, refusal(http.StatusBadRequest, "the request's body: %v", err)
	}
	return z, nil
}

func (m *Mirror) addEntries(w http.ResponseWriter, r *http.Request) {
	var lines []byte
	plain, err := unpacked(r)
	if err == nil {
		lines, err = m.upload(r.Context(), &body{Reader: bufio.NewReader(plain), w: w, room: m.room})
	}
	status := reply(w, cmp.Or(err, error(&answer{http.StatusOK, plainText, string(lines)})))
	m.requests.WithLabelValues(strconv.Itoa(status)).Inc()
}

// reply writes an answer. Of the mirror's own trouble strangers hear no more than that there is some.
func reply(w http.ResponseWriter, err error) (status int) {
	a := &answer{http.StatusInternalServerError, plainText, "the mirror cannot serve this log until its operator repairs it\n"}
	errors.As(err, &a)
	until(w, time.Now().Add(patience))
	w.Header().Set("Content-Type", a.kind)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(a.status)
	_, _ = io.WriteString(w, a.body) // who has gone asks again
	return a.status
}

// getFile answers with what C2SP tlog-tiles has under the cosigned checkpoint.
func (m *Mirror) getFile(w http.ResponseWriter, r *http.Request) {
	l, path := m.logs[r.PathValue("log")], r.PathValue("path")
	if l == nil || l.cosigned.Load() == nil {
		reply(w, refusal(http.StatusNotFound, "this mirror has no log whose origin has this SHA-256"))
		return
	}
	c := l.cosigned.Load()
	if path == checkpointFile {
		tlog.ServeFile(w, r, path, c.note, "no-store")
		return
	}
	id, width, entries, err := merkle.ParseTilePath(path)
	if err != nil || width > id.Width(c.Size) {
		reply(w, refusal(http.StatusNotFound, "a log of size %d has no %.100q", c.Size, path))
		return
	}
	var file []byte
	if entries {
		long := max(0, l.bundleBytes(id.Index)-shortBytes)
		if !m.room.TryAcquire(long) {
			reply(w, errRoom)
			return
		}
		defer m.room.Release(long)
		file, err = l.bundle(id.Index, width)
	} else {
		var hashes []merkle.Hash
		hashes, err = l.tile(id, width)
		file = merkle.TileBytes(hashes)
	}
	if err != nil {
		reply(w, l.refuse(err))
		return
	}
	tlog.ServeFile(w, r, path, file, tlog.CacheForever)
}

// bundleBytes is how long a bundle is, about.
func (l *logCopy) bundleBytes(index uint64) int64 {
	info, err := l.dir.Stat(bundleFile(index))
	if err != nil {
		info, _ = l.dir.Stat(tailFile)
	}
	return min(info.Size, tlog.MaxBundle)
}
