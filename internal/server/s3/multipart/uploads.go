// Package multipart keeps the multipart uploads of S3 until they are completed.
//
// # Model
//
// Parts arrive in any order and size, and may be replaced, whereas a vault stores a value once and for good. So each part
// is first a durable file of a [vault.Draft], and an upload survives a restart. While the parts arrive, an assembly
// stages them as one value. If the client then names other parts, the completion stages those.
//
// # Invariants
//
//   - The parts of an object that will be encrypted are encrypted, under the object's data key.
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

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/s3/object"
	"graven/internal/server/s3/sigv4"
	"graven/internal/wire/conditional"
)

const (
	// Idle is how long an upload is kept after its last request.
	Idle = 24 * time.Hour
	// maxUploads and maxParts bound the memory of all uploads. One actor in one vault may use a quarter of each.
	maxUploads, maxParts = 4096, 400_000
	// maxResults is how many completed uploads are remembered, for clients that repeat the request.
	maxResults = 1024
	sweepEvery = 10 * time.Minute
	// serialDigits is the length of the time at the start of an id.
	serialDigits = 16
)

// ErrNoUpload means that an upload does not exist, or has ended.
var ErrNoUpload = errors.New("the upload does not exist: it was completed or aborted, or was idle for 24 hours")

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
	// Conditions are those of the request that began the upload. Unlike Object.If, they survive a restart.
	Conditions conditional.Conditions
	// AbortAt, unless it is zero, is when the upload ends. It then does not end for being idle.
	AbortAt time.Time

	draft  *vault.Draft
	turn   chan struct{} // held while the upload is being completed or aborted
	result *Result       // guarded by turn

	// These are guarded by the mutex of the [Uploads].
	parts    map[int]*Part // nil once the upload has ended
	requests int           // that are using it
	last     time.Time     // when the last one ended

	assembly    *assembly // the early one; may be nil
	anticipated bool      // it gets no further early one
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

	removing sync.RWMutex // held for reading while the parts of a completed upload are removed

	loading sync.Mutex // held while the uploads of a vault are read
	loaded  sync.Map   // record.VaultID → the *vault.Vault from which they were read

	mu        sync.Mutex // guards the fields below; it is not held while files are written or removed
	byID      map[string]*Upload
	completed []string // ids, the oldest first
	total     usage
	owned     map[owner]usage
	serial    int64
	early     int         // assemblies that are running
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
	if uploads+parts > 0 && (total.uploads > maxUploads || total.parts > maxParts || own.uploads > maxUploads/4 || own.parts > maxParts/4) {
		return fmt.Errorf("%w: too many multipart uploads are in progress, and you have %d with %d parts; complete or abort some",
			base.ErrBusy, s.owned[who].uploads, s.owned[who].parts)
	}
	if s.total, s.owned[who] = total, own; own.uploads == 0 {
		delete(s.owned, who)
	}
	return nil
}

func (s *Uploads) nextSerial() int64 {
	s.serial = max(s.serial+1, s.now().UnixNano())
	return s.serial
}

// Begin registers an upload in the folder of a vault, and sets its ID and its start. The error is [base.ErrBusy] if
// there are too many.
func (s *Uploads) Begin(ctx context.Context, v *vault.Vault, u *Upload) error {
	if err := s.Load(v); err != nil {
		return err
	}
	if err := s.begin(u, v); err != nil {
		return err
	}
	err := u.save(ctx)
	if err != nil {
		_ = s.Abort(context.WithoutCancel(ctx), u) // nobody else knows it
	}
	return err
}

func (s *Uploads) begin(u *Upload, v *vault.Vault) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return base.ErrClosed
	}
	u.Started, u.parts = s.now(), map[int]*Part{}
	u.ID = fmt.Sprintf("%0*x%s%s", serialDigits, s.nextSerial(), rand.Text(), u.IDSuffix)
	if u.draft, err = v.Draft(u.ID); err == nil {
		err = s.count(u, 1, 0)
	}
	if err == nil {
		s.register(u)
	}
	return err
}

// register makes an upload known that is counted. The caller holds s.mu.
func (s *Uploads) register(u *Upload) {
	u.turn, u.last = make(chan struct{}, 1), s.now()
	if s.byID[u.ID] = u; s.sweep == nil {
		s.sweep = time.AfterFunc(sweepEvery, s.Expire)
	}
}

// replace makes some uploads the durable ones of a vault. They count even if they exceed the limits.
func (s *Uploads) replace(vault record.VaultID, found []*Upload) {
	var stopped []*assembly
	s.mu.Lock()
	for id, u := range s.byID {
		if u.Vault == vault && u.parts != nil {
			stopped = append(stopped, s.end(u).assembly)
			delete(s.byID, id)
		}
	}
	for _, u := range found {
		who := owner{vault, u.Actor}
		s.owned[who] = usage{s.owned[who].uploads + 1, s.owned[who].parts + len(u.parts)}
		s.total = usage{s.total.uploads + 1, s.total.parts + len(u.parts)}
		for _, p := range u.parts {
			s.serial = max(s.serial, p.serial)
		}
		s.register(u)
	}
	s.mu.Unlock()
	for _, a := range stopped {
		a.stop()
	}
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

func (s *Uploads) expired(u *Upload) bool {
	return u.requests == 0 && !s.now().Before(cmp.Or(u.AbortAt, u.last.Add(Idle)))
}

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
	if u.parts == nil {
		err = ErrNoUpload
	} else if u.parts[p.Number] == nil {
		err = s.count(u, 0, 1)
	}
	unused := p
	if err == nil {
		unused = u.place(p)
		u.assembly.notify()
	}
	s.mu.Unlock()
	if unused != nil {
		unused.file.discard()
	}
	return err
}

// place adds a part, and returns the earlier one of two with its number, or nil.
func (u *Upload) place(p *Part) (unused *Part) {
	if unused = u.parts[p.Number]; unused != nil && unused.serial > p.serial {
		return p
	}
	u.parts[p.Number] = p
	return unused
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
// parts, and removes many in the background.
func (s *Uploads) Complete(ctx context.Context, u *Upload, commit func([]*Part) (*Result, error), answer func(*Result) error) error {
	result, unused, err := s.complete(ctx, u, commit)
	if err != nil {
		return err
	}
	defer s.discardSoon(unused)
	return answer(result)
}

// manyParts is the number of parts from which their removal would delay the connection's next request.
const manyParts = 4

func (s *Uploads) discardSoon(r remains) {
	if r.parts < manyParts {
		r.discard()
		return
	}
	s.removing.RLock()
	go func() {
		defer s.removing.RUnlock()
		r.discard()
	}()
}

func (s *Uploads) complete(ctx context.Context, u *Upload, commit func([]*Part) (*Result, error)) (result *Result, unused remains, err error) {
	select {
	case u.turn <- struct{}{}:
		defer func() { <-u.turn }()
	case <-ctx.Done():
		return nil, unused, ctx.Err()
	}
	if u.result != nil {
		return u.result, unused, nil
	}
	parts, err := s.Parts(u)
	if err != nil {
		return nil, unused, err
	}
	if result, err = commit(parts); err != nil {
		return nil, unused, err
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
	unused := s.end(u)
	delete(s.byID, u.ID)
	s.mu.Unlock()
	unused.discard()
	return nil
}

// remains is what an upload leaves when it ends.
type remains struct {
	assembly *assembly
	draft    *vault.Draft // nil if the files stay
	parts    int
}

// end takes the parts from an upload. The caller holds s.mu, and discards the result after releasing it.
func (s *Uploads) end(u *Upload) (r remains) {
	if u.parts == nil {
		return r
	}
	r = remains{u.assembly, u.draft, len(u.parts)}
	_ = s.count(u, -1, -r.parts) // less usage exceeds no limit
	u.parts, u.assembly = nil, nil
	return r
}

func (r remains) discard() {
	if r.assembly.stop(); r.draft != nil {
		r.draft.Remove(uploadFile) // first, so that a crash leaves no upload that lacks parts
		_ = r.draft.Discard()      // what stays goes at the next [Uploads.Load]
	}
}

// Expire ends the uploads that have been idle for too long. A timer calls it while there are uploads.
func (s *Uploads) Expire() {
	var unused []remains
	s.mu.Lock()
	for id, u := range s.byID {
		if expired := s.expired(u); s.closed || expired {
			r := s.end(u)
			if !expired { // the next process continues it
				r = remains{assembly: r.assembly}
			}
			unused = append(unused, r)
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
	for _, r := range unused {
		r.discard()
	}
}

// Close refuses new uploads, and stops the work on those in progress.
func (s *Uploads) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.removing.Lock() // waits for the removals
	defer s.removing.Unlock()
	s.Expire()
}
