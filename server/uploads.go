package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven"
)

// uploads are values on their way in that can go on after the line was cut: tus 1.0
// (https://tus.io/protocols/resumable-upload) with the extensions creation and termination.
// What has arrived is in the vault's folder already; which uploads there are is in memory, so
// they end with the server.
type uploads struct {
	mu     sync.Mutex
	list   map[string]*upload
	idle   time.Duration // uploadIdle, and less in tests
	sweep  *time.Timer   // runs as long as there are any
	closed bool
}

const (
	tusVersion = "1.0.0"
	// maxUploads is how many there may be at a time; each takes up to a chunk of memory.
	maxUploads = 64
	// maxOwn is how many of them a caller may have, so that he leaves some to others.
	maxOwn = 32
	// uploadIdle is how long one waits for its next byte, or for the transaction that wants it.
	uploadIdle = time.Hour
)

// upload is a value on its way in.
type upload struct {
	vault  *graven.Vault
	owner  caller
	length int64
	to     *io.PipeWriter

	sending sync.Mutex    // held by the request that sends
	staged  chan struct{} // closed when content and err are there
	content graven.Content
	err     error

	mu     sync.Mutex
	offset int64 // bytes that have arrived
	last   time.Time
	used   bool // a durable transaction has the value; it stays for who sends that again
}

// uploader is a vault into which the caller may send values. The keys are held against his
// prefix when they are written.
func (s *Server) uploader(r *http.Request) (*graven.Vault, caller, error) {
	if v := r.Header.Get("Tus-Resumable"); v != "" && v != tusVersion {
		return nil, caller{}, fmt.Errorf("%w: Tus-Resumable %q: expected %s", graven.ErrConflict, v, tusVersion)
	}
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, caller{}, err
	}
	v, err := d.vault(write, []byte(d.grant.Prefix))
	return v, d.who, err
}

func (s *Server) createUpload(w http.ResponseWriter, r *http.Request) {
	v, who, err := s.uploader(r)
	if err != nil {
		fail(w, err)
		return
	}
	said := strings.Join(r.Header["Upload-Length"], ", ")
	length, err := strconv.ParseInt(said, 10, 64)
	if err != nil || length < 0 || strconv.FormatInt(length, 10) != said {
		fail(w, invalid("Upload-Length %q: expected the length of the value in bytes", said))
		return
	}
	if n, _ := r.Body.Read(make([]byte, 1)); n > 0 {
		fail(w, invalid("this request must have no body: send the value afterwards with PATCH"))
		return
	}
	id, err := s.uploads.begin(v, who, length, s.now())
	if err != nil {
		fail(w, err)
		return
	}
	w.Header().Set("Tus-Resumable", tusVersion)
	w.Header().Set("Location", "/uploads/"+r.PathValue("vault")+"/"+id)
	w.WriteHeader(http.StatusCreated)
}

// begin begins an upload.
func (u *uploads) begin(v *graven.Vault, owner caller, length int64, now time.Time) (id string, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return "", errEnding
	}
	u.forgetIdle(now)
	own, first, since := 0, "", now
	for id, up := range u.list {
		up.mu.Lock()
		last, used := up.last, up.used
		up.mu.Unlock()
		switch {
		case used && !last.After(since):
			first, since = id, last
		case !used && up.owner == owner:
			own++
		}
	}
	if len(u.list) >= maxUploads && first != "" {
		u.forget(first)
	}
	if len(u.list) >= maxUploads || own >= maxOwn {
		return "", fmt.Errorf("%w: %d uploads are in progress, %d of them yours", graven.ErrBusy, len(u.list), own)
	}
	from, to := io.Pipe()
	up := &upload{vault: v, owner: owner, length: length, to: to, staged: make(chan struct{}), last: now}
	go func() {
		defer close(up.staged)
		up.content, up.err = v.Stage(context.Background(), from)   // until the pipe ends
		from.CloseWithError(errors.Join(up.err, io.ErrClosedPipe)) // whoever still sends hears why
	}()
	if length == 0 {
		to.Close()
	}
	id = rand.Text()
	if u.list == nil {
		u.list = map[string]*upload{}
	}
	u.list[id] = up
	if u.sweep == nil {
		u.sweep = time.AfterFunc(u.idle, u.sweepIdle)
	}
	return id, nil
}

// forgetIdle ends the uploads that nobody goes on with.
func (u *uploads) forgetIdle(now time.Time) {
	for id, up := range u.list {
		up.mu.Lock()
		idle := now.Sub(up.last) >= u.idle
		up.mu.Unlock()
		if idle {
			u.forget(id)
		}
	}
}

// sweepIdle does so also when no other upload begins: each holds memory, and a file.
func (u *uploads) sweepIdle() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.forgetIdle(time.Now())
	if u.sweep = nil; len(u.list) > 0 {
		u.sweep = time.AfterFunc(u.idle/4, u.sweepIdle)
	}
}

// errEnded: an upload is no more.
var errEnded = fmt.Errorf("%w: the upload has ended, or the server was restarted; start a new upload", graven.ErrNotFound)

// forget ends an upload that nobody needs.
func (u *uploads) forget(id string) {
	go u.list[id].discard()
	delete(u.list, id)
}

func (u *uploads) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	if u.sweep != nil {
		u.sweep.Stop()
	}
	for _, up := range u.list {
		up.discard()
	}
	u.list = nil
}

// discard ends an upload. A value that a transaction has taken stays.
func (up *upload) discard() {
	up.to.CloseWithError(errEnded)
	if <-up.staged; up.err == nil {
		up.content.Discard()
	}
}

// find finds an upload of a caller.
func (u *uploads) find(v *graven.Vault, who caller, id string) (*upload, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	up := u.list[id]
	if up == nil || up.owner != who || up.vault != v {
		return nil, fmt.Errorf("upload %q: %w", id, errEnded)
	}
	return up, nil
}

// whole finds an upload of a caller that is all there.
func (u *uploads) whole(ctx context.Context, v *graven.Vault, who caller, id string) (*upload, error) {
	up, err := u.find(v, who, id)
	if err != nil {
		return nil, err
	}
	if at := up.at(); at < up.length {
		return nil, invalid("upload %q: %d of %d bytes have arrived", id, at, up.length)
	}
	select {
	case <-up.staged:
		return up, up.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// taken says that the value is in a durable transaction.
func (up *upload) taken() {
	up.mu.Lock()
	defer up.mu.Unlock()
	up.used = true
}

func (up *upload) at() int64 {
	up.mu.Lock()
	defer up.mu.Unlock()
	return up.offset
}

// Write passes on what has arrived.
func (up *upload) Write(b []byte) (int, error) {
	n, err := up.to.Write(b)
	up.mu.Lock()
	defer up.mu.Unlock()
	up.offset += int64(n)
	up.last = time.Now()
	return n, err
}

func (s *Server) asksForUpload(w http.ResponseWriter, r *http.Request) *upload {
	v, who, err := s.uploader(r) // what he might do when he began may be over
	var up *upload
	if err == nil {
		up, err = s.uploads.find(v, who, r.PathValue("id"))
	}
	if err != nil {
		fail(w, err)
		return nil
	}
	w.Header().Set("Tus-Resumable", tusVersion)
	return up
}

// sayChunks names the list of chunks of a value that is all there. The digest of a request has
// it, so who verifies that needs it.
func (up *upload) sayChunks(w http.ResponseWriter) {
	if up.at() < up.length {
		return
	}
	if <-up.staged; up.err == nil && up.content.Chunks() != nil {
		w.Header().Set("Graven-Chunks", up.content.Chunks().String())
	}
}

func (s *Server) headUpload(w http.ResponseWriter, r *http.Request) {
	if up := s.asksForUpload(w, r); up != nil {
		up.sayChunks(w)
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Upload-Length", strconv.FormatInt(up.length, 10))
		w.Header().Set("Upload-Offset", strconv.FormatInt(up.at(), 10))
	}
}

func (s *Server) deleteUpload(w http.ResponseWriter, r *http.Request) {
	up := s.asksForUpload(w, r)
	if up == nil {
		return
	}
	s.uploads.mu.Lock()
	delete(s.uploads.list, r.PathValue("id"))
	s.uploads.mu.Unlock()
	up.discard()
	w.WriteHeader(http.StatusNoContent)
}

func (s *Server) patchUpload(w http.ResponseWriter, r *http.Request) {
	up := s.asksForUpload(w, r)
	if up == nil {
		return
	}
	up.sending.Lock() // a line that was cut may not have ended here yet
	defer up.sending.Unlock()
	at := up.at()
	if from := r.Header.Get("Upload-Offset"); from != strconv.FormatInt(at, 10) {
		w.Header().Set("Upload-Offset", strconv.FormatInt(at, 10))
		refuse(w, http.StatusConflict, connect.CodeFailedPrecondition, fmt.Errorf("Upload-Offset %q: %d bytes have arrived", from, at))
		return
	}
	_, err := io.Copy(up, io.LimitReader(r.Body, up.length-at))
	if at = up.at(); at == up.length {
		up.to.Close()
	}
	if at == up.length || errors.Is(err, io.ErrClosedPipe) { // nobody takes more
		<-up.staged
		err = up.err
	}
	if err == nil {
		if n, _ := r.Body.Read(make([]byte, 1)); n > 0 {
			err = invalid("the body is longer than Upload-Length, %d bytes; the excess was ignored", up.length)
		}
	}
	if err != nil {
		fail(w, cutOff(err))
		return
	}
	up.sayChunks(w)
	w.Header().Set("Upload-Offset", strconv.FormatInt(up.at(), 10))
	w.WriteHeader(http.StatusNoContent)
}
