package uploads

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Set holds values on their way in that can go on after the line was cut: tus 1.0
// (https://tus.io/protocols/resumable-upload), whose requests http.go handles.
// What has arrived is in the vault's folder already; which uploads there are is in memory, so
// they end with the server.
type Set struct {
	host Host

	mu     sync.Mutex
	list   map[string]*Upload
	Idle   time.Duration // uploadIdle, and less in tests
	sweep  *time.Timer   // runs as long as there are any
	closed bool

	sessions map[<-chan struct{}]bool // those whose end is awaited
	ended    chan struct{}            // closed by Close; nil until there is a session
}

const (
	// maxUploads is how many there may be at a time; each takes up to a chunk of memory.
	maxUploads = 64
	// maxOwn is how many of them a caller may have, so that he leaves some to others.
	maxOwn = 32
	// maxFinished and maxOwnFinished limit the finished uploads that wait for a transaction. A large
	// value is on disk by then, so one transaction can have many.
	maxFinished, maxOwnFinished = 4096, 1024
	// maxFinishedMemory limits the bytes of finished values that are small enough to stay in memory.
	// One caller may use half of it.
	maxFinishedMemory = 128 << 20
	// uploadIdle is how long one waits for its next byte, or for the transaction that wants it.
	uploadIdle = time.Hour
)

// Upload is a value on its way in.
type Upload struct {
	vault  *vault.Vault
	owner  Owner
	length int64
	to     *io.PipeWriter
	idle   time.Duration // how long it is kept after its last byte

	class    string // that the value is staged for; empty: the vault's default
	metadata string // Upload-Metadata, as the client sent it
	request  []byte // the buffer of an uploaded request body; nil for a value
	release  func() // returns the memory that was reserved for request; may be called twice
	end      func() // of [vault.Vault.BeginUpload]

	session <-chan struct{} // see [Host.Session]

	sending sync.Mutex    // held by the request that sends
	staged  chan struct{} // closed when content and err are there
	content vault.Content
	err     error

	mu     sync.Mutex
	offset int64 // bytes that have arrived
	last   time.Time
	used   bool // a durable transaction has the value; it stays for who sends that again
}

// begin registers up, whose description the caller has filled in, and starts to store its bytes.
func (u *Set) begin(up *Upload, now time.Time) (id string, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return "", u.host.ErrClosed
	}
	if up.session != nil {
		u.await(up.session)
	} else if err := u.makeRoom(up.owner, now); err != nil {
		return "", err
	}
	up.end = up.vault.BeginUpload()
	from, to := io.Pipe()
	up.to, up.staged, up.last, up.idle = to, make(chan struct{}), now, u.Idle
	if up.request != nil {
		up.idle = min(u.Idle, requestIdle)
	}
	go func() {
		defer close(up.staged)
		if up.request != nil {
			_, up.err = io.ReadFull(from, up.request)
		} else {
			up.content, up.err = up.vault.StageFor(context.Background(), from, up.class) // until the pipe ends
		}
		from.CloseWithError(errors.Join(up.err, io.ErrClosedPipe)) // whoever still sends hears why
	}()
	if up.length == 0 {
		to.Close()
	}
	id = rand.Text() + u.host.IDSuffix
	if u.list == nil {
		u.list = map[string]*Upload{}
	}
	u.list[id] = up
	if u.sweep == nil {
		u.sweep = time.AfterFunc(u.sweepInterval(), u.sweepIdle)
	}
	return id, nil
}

func (u *Set) sweepInterval() time.Duration { return min(u.Idle/4, time.Minute) }

// uploadUsage is what a set of uploads counts against the limits.
type uploadUsage struct {
	active, finished int
	memory           int64 // bytes of finished values
}

func (t *uploadUsage) add(up *Upload) {
	select {
	case <-up.staged:
		t.finished++
		if up.content.Chunks() == nil {
			t.memory += int64(up.content.Size())
		}
	default:
		t.active++
	}
}

// makeRoom refuses a new upload for owner if a limit is reached. Uploads that a transaction has used
// do not count. They are kept only for a repeated commit, and the oldest gives way.
func (u *Set) makeRoom(owner Owner, now time.Time) error {
	u.forgetIdle(now)
	var all, own, used uploadUsage
	var oldest string
	var since time.Time
	for id, up := range u.list {
		up.mu.Lock()
		last, isUsed := up.last, up.used
		up.mu.Unlock()
		if up.session != nil {
			continue
		}
		if isUsed {
			if used.add(up); oldest == "" || last.Before(since) {
				oldest, since = id, last
			}
			continue
		}
		if all.add(up); up.owner == owner {
			own.add(up)
		}
	}
	if used.finished >= maxUploads {
		u.forget(oldest)
	}
	switch {
	case all.active >= maxUploads || own.active >= maxOwn:
		return fmt.Errorf("%w: %d uploads are in progress, %d of them yours", base.ErrBusy, all.active, own.active)
	case all.finished >= maxFinished || own.finished >= maxOwnFinished || all.memory >= maxFinishedMemory || own.memory >= maxFinishedMemory/2:
		return fmt.Errorf("%w: %d finished uploads are waiting for a transaction, %d of them yours; commit or delete some, or put fewer large values in one transaction",
			base.ErrBusy, all.finished, own.finished)
	}
	return nil
}

// forgetIdle ends the uploads that nobody goes on with.
func (u *Set) forgetIdle(now time.Time) {
	for id, up := range u.list {
		up.mu.Lock()
		idle := now.Sub(up.last) >= up.idle
		up.mu.Unlock()
		if idle {
			u.forget(id)
		}
	}
}

// sweepIdle does so also when no other upload begins: each holds memory, and a file.
func (u *Set) sweepIdle() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.forgetIdle(time.Now())
	if u.sweep = nil; len(u.list) > 0 {
		u.sweep = time.AfterFunc(u.sweepInterval(), u.sweepIdle)
	}
}

// ErrEnded: an upload is no more.
var ErrEnded = fmt.Errorf("%w: the upload has ended, or the server was restarted; start a new upload", base.ErrNotFound)

// forget ends an upload that nobody needs.
func (u *Set) forget(id string) {
	u.list[id].end()
	go u.list[id].discard()
	delete(u.list, id)
}

// Len is the number of uploads.
func (u *Set) Len() int {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.list)
}

// Close discards all uploads.
func (u *Set) Close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.closed = true
	if u.sweep != nil {
		u.sweep.Stop()
	}
	if u.sessions != nil {
		close(u.ended)
		u.sessions = nil
	}
	for _, up := range u.list {
		up.discard()
	}
	u.list = nil
}

// discard ends an upload. A value that a transaction has taken stays.
func (up *Upload) discard() {
	up.end()
	up.to.CloseWithError(ErrEnded)
	if <-up.staged; up.request != nil {
		up.release()
	} else if up.err == nil {
		up.content.Discard()
	}
}

// find finds an upload of a caller.
func (u *Set) find(v *vault.Vault, who Owner, id string) (*Upload, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	up := u.list[id]
	if up == nil || up.owner != who || up.vault != v {
		return nil, fmt.Errorf("upload %q: %w", id, ErrEnded)
	}
	return up, nil
}

// Whole finds a value of a caller that is all there.
func (u *Set) Whole(ctx context.Context, v *vault.Vault, who Owner, id string) (*Upload, error) {
	up, err := u.finished(ctx, v, who, id)
	if err == nil && up.request != nil {
		return nil, invalid("upload %q holds a request body, not a value; upload the value without the header %s", id, uploadKindHeader)
	}
	return up, err
}

// finished finds an upload of either kind whose last byte has arrived.
func (u *Set) finished(ctx context.Context, v *vault.Vault, who Owner, id string) (*Upload, error) {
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

// Content returns the value. It refuses a transaction of another class than the upload was created for. The vault checks that only for
// large values, and would store a small one in clear text.
func (up *Upload) Content(class string) (vault.Content, error) {
	if up.class == "" {
		return up.content, nil
	}
	name, err := className(up.vault, class)
	if err == nil && name != up.class {
		err = invalid("the upload is for class %q, but the transaction has class %q; set the field class", up.class, name)
	}
	return up.content, err
}

// className returns the name of a class, which is the vault's default if it is empty.
func className(v *vault.Vault, class string) (string, error) {
	if class != "" {
		return class, nil
	}
	line, err := v.View().Record(0)
	if err != nil {
		return "", err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return "", err
	}
	return rec.Body.(*record.Genesis).Class, nil // the vault would not have opened otherwise
}

// Taken says that the value is in a durable transaction.
func (up *Upload) Taken() {
	up.mu.Lock()
	defer up.mu.Unlock()
	up.used = true
	up.end()
}

func (up *Upload) at() int64 {
	up.mu.Lock()
	defer up.mu.Unlock()
	return up.offset
}

// Write passes on what has arrived.
func (up *Upload) Write(b []byte) (int, error) {
	n, err := up.to.Write(b)
	up.mu.Lock()
	defer up.mu.Unlock()
	up.offset += int64(n)
	up.last = time.Now()
	return n, err
}

// expires is when the upload is forgotten unless more bytes arrive.
func (up *Upload) expires() time.Time {
	up.mu.Lock()
	defer up.mu.Unlock()
	return up.last.Add(up.idle)
}

// receive appends body to the upload. The caller holds up.sending. Bytes that arrived before an error
// are kept.
func (up *Upload) receive(body io.Reader) error {
	_, err := io.Copy(up, io.LimitReader(body, up.length-up.at()))
	at := up.at()
	if at == up.length {
		up.to.Close()
	}
	if at == up.length || errors.Is(err, io.ErrClosedPipe) { // nobody takes more
		<-up.staged
		err = up.err
	}
	if err == nil {
		if n, _ := body.Read(make([]byte, 1)); n > 0 {
			err = invalid("the body is longer than Upload-Length, %d bytes; the excess was ignored", up.length)
		}
	}
	return err
}

// remove ends an upload at its owner's request.
func (u *Set) remove(id string, up *Upload) {
	u.mu.Lock()
	delete(u.list, id)
	u.mu.Unlock()
	up.discard()
}
