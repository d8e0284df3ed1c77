// Package multipart keeps the multipart uploads of S3 until they are completed.
//
// # Model
//
// Parts arrive in any order and size, and may be replaced, whereas a vault stores a value once and for good. So each part
// is spooled to a temporary file in the vault's folder. Completing an upload reads the parts back as one value. The list
// of uploads is in memory: an upload belongs to one process, and ends with it.
//
// # Invariants
//
//   - No plaintext reaches a temporary file. Each part is encrypted under a random key that is only in memory.
//   - A part that is read back is compared with the checksum that it had when it arrived.
//   - The file of a part is removed when the part is replaced, and when its upload ends.
package multipart

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"graven"
	"graven/record"
	"graven/server/s3/object"
	"graven/server/s3/sigv4"
)

const (
	// Idle is how long an upload is kept after its last request.
	Idle = 24 * time.Hour
	// maxUploads and maxParts bound the memory of all uploads. One actor in one vault may use a quarter of each.
	maxUploads, maxParts = 4096, 400_000
	// maxResults is how many completed uploads are remembered, for clients that repeat the request.
	maxResults = 1024
	sweepEvery = 10 * time.Minute
)

// ErrNoUpload means that an upload does not exist, or has ended.
var ErrNoUpload = errors.New("the upload does not exist: it was completed or aborted, was idle for 24 hours, " +
	"or the server was restarted")

// Upload is a multipart upload. Its exported fields do not change once it has begun.
type Upload struct {
	ID       string // the ids of later uploads sort after it
	IDSuffix string // what ID ends with
	Vault    record.VaultID
	Actor    string
	Started  time.Time
	// Object has the key, the headers, the lock, the hold and any precondition.
	Object object.Put
	// Algorithm is that of the object's checksum, or empty. FullObject says that it covers the bytes, not the parts' checksums.
	Algorithm  sigv4.Algorithm
	FullObject bool

	turn   chan struct{} // held while the upload is being completed or aborted
	result *Result       // guarded by turn

	// These are guarded by the mutex of the [Uploads].
	parts    map[int]*Part // nil once the upload has ended
	requests int           // that are using it
	last     time.Time     // when the last one ended
}

// Result is the object that an upload became.
type Result struct {
	Seq      uint64
	ETag     string
	Checksum object.Checksum
}

type owner struct {
	vault record.VaultID
	actor string
}

type usage struct{ uploads, parts int }

// Uploads are the uploads of one server. It is safe for concurrent use.
type Uploads struct {
	now func() time.Time

	mu        sync.Mutex // guards the fields below; it is not held while files are written or removed
	byID      map[string]*Upload
	completed []string // ids, the oldest first
	total     usage
	owned     map[owner]usage
	serial    int64
	sweep     *time.Timer // nil while there are no uploads
	closed    bool
}

// New returns an empty list of uploads, which expire by the given clock.
func New(now func() time.Time) *Uploads {
	return &Uploads{now: now, byID: map[string]*Upload{}, owned: map[owner]usage{}}
}

// count changes the usage, unless that would exceed a limit.
func (s *Uploads) count(u *Upload, uploads, parts int) error {
	who := owner{u.Vault, u.Actor}
	own := usage{s.owned[who].uploads + uploads, s.owned[who].parts + parts}
	total := usage{s.total.uploads + uploads, s.total.parts + parts}
	if total.uploads > maxUploads || total.parts > maxParts || own.uploads > maxUploads/4 || own.parts > maxParts/4 {
		return fmt.Errorf("%w: too many multipart uploads are in progress, and you have %d with %d parts; complete or abort some",
			graven.ErrBusy, s.owned[who].uploads, s.owned[who].parts)
	}
	if s.total, s.owned[who] = total, own; own.uploads == 0 {
		delete(s.owned, who)
	}
	return nil
}

// Begin registers an upload, and sets its ID and its start. The error is [graven.ErrBusy] if there are too many.
func (s *Uploads) Begin(u *Upload) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return graven.ErrClosed
	}
	if err := s.count(u, 1, 0); err != nil {
		return err
	}
	u.Started = s.now()
	s.serial = max(s.serial+1, u.Started.UnixNano())
	u.ID = fmt.Sprintf("%016x%s%s", s.serial, rand.Text(), u.IDSuffix)
	u.turn, u.parts, u.last = make(chan struct{}, 1), map[int]*Part{}, u.Started
	if s.byID[u.ID] = u; s.sweep == nil {
		s.sweep = time.AfterFunc(sweepEvery, s.Expire)
	}
	return nil
}

// Use finds an upload of a key, which may have been completed. It does not expire until release is called.
func (s *Uploads) Use(vault record.VaultID, key []byte, id string) (u *Upload, release func(), err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u = s.byID[id]; u == nil || u.Vault != vault || !slices.Equal(u.Object.Key, key) || s.expired(u) {
		return nil, nil, ErrNoUpload
	}
	u.requests++
	return u, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		u.requests, u.last = u.requests-1, s.now()
	}, nil
}

func (s *Uploads) expired(u *Upload) bool { return u.requests == 0 && s.now().Sub(u.last) >= Idle }

// List returns the uploads in progress whose keys have a prefix, by key and then by age.
func (s *Uploads) List(vault record.VaultID, prefix string) (list []*Upload) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.byID {
		if u.Vault == vault && u.parts != nil && !s.expired(u) && strings.HasPrefix(string(u.Object.Key), prefix) {
			list = append(list, u)
		}
	}
	slices.SortFunc(list, func(a, b *Upload) int {
		return cmp.Or(slices.Compare(a.Object.Key, b.Object.Key), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// Add makes a part belong to an upload, in place of one with the same number. After an error the part is discarded.
func (s *Uploads) Add(u *Upload, p *Part) (err error) {
	s.mu.Lock()
	unused := u.parts[p.Number]
	if u.parts == nil {
		err = ErrNoUpload
	} else if unused == nil {
		err = s.count(u, 0, 1)
	}
	if err == nil {
		p.Modified, u.parts[p.Number] = s.now(), p
	} else {
		unused = p
	}
	s.mu.Unlock()
	if unused != nil {
		unused.file.Discard()
	}
	return err
}

// Parts returns the parts of an upload in progress, by number.
func (s *Uploads) Parts(u *Upload) ([]*Part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u.parts == nil {
		return nil, ErrNoUpload
	}
	return slices.SortedFunc(maps.Values(u.parts), func(a, b *Part) int { return a.Number - b.Number }), nil
}

// Complete calls commit with the upload's parts, and ends the upload unless that fails. If the upload was completed
// before, or is being completed, it uses that result instead. It passes the result to answer before it removes the
// parts, which takes a while for large ones.
func (s *Uploads) Complete(ctx context.Context, u *Upload, commit func([]*Part) (*Result, error), answer func(*Result) error) error {
	result, unused, err := s.complete(ctx, u, commit)
	if err != nil {
		return err
	}
	defer discard(unused)
	return answer(result)
}

func (s *Uploads) complete(ctx context.Context, u *Upload, commit func([]*Part) (*Result, error)) (result *Result, unused []*Part, err error) {
	select {
	case u.turn <- struct{}{}:
		defer func() { <-u.turn }()
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	if u.result != nil {
		return u.result, nil, nil
	}
	parts, err := s.Parts(u)
	if err != nil {
		return nil, nil, err
	}
	if result, err = commit(parts); err != nil {
		return nil, nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	unused, u.result = s.end(u), result
	if s.completed = append(s.completed, u.ID); len(s.completed) > maxResults {
		delete(s.byID, s.completed[0])
		s.completed = s.completed[1:]
	}
	return result, unused, nil
}

// Abort ends an upload in progress. If it is being completed, Abort waits for the outcome.
func (s *Uploads) Abort(ctx context.Context, u *Upload) error {
	select {
	case u.turn <- struct{}{}:
		defer func() { <-u.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	s.mu.Lock()
	if u.parts == nil {
		s.mu.Unlock()
		return ErrNoUpload
	}
	parts := s.end(u)
	delete(s.byID, u.ID)
	s.mu.Unlock()
	discard(parts)
	return nil
}

// end takes the parts from an upload. The caller holds s.mu, and discards them after releasing it.
func (s *Uploads) end(u *Upload) []*Part {
	if u.parts == nil {
		return nil
	}
	parts := slices.Collect(maps.Values(u.parts))
	_ = s.count(u, -1, -len(parts)) // less usage exceeds no limit
	u.parts = nil
	return parts
}

func discard(parts []*Part) {
	for _, p := range parts {
		p.file.Discard()
	}
}

// Expire ends the uploads that have been idle for too long. A timer calls it while there are uploads.
func (s *Uploads) Expire() {
	var parts []*Part
	s.mu.Lock()
	for id, u := range s.byID {
		if s.closed || s.expired(u) {
			parts = append(parts, s.end(u)...)
			delete(s.byID, id)
		}
	}
	if len(s.byID) > 0 {
		s.sweep.Reset(sweepEvery)
	} else if s.sweep != nil {
		s.sweep.Stop()
		s.sweep = nil
	}
	s.mu.Unlock()
	discard(parts)
}

// Close ends all uploads, and refuses new ones.
func (s *Uploads) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.Expire()
}
