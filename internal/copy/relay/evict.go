package relay

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"regexp"
	"sync"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

// A worker reads a block back from the archive before it evicts it. The server hashes those bytes on their way, and so
// knows without trusting the worker that the archive has the block. It then keeps the worker from destroying that copy,
// whose lock may be short or only a hold.

// Eviction says how a [Server] guards a tenant's evicted blocks. Hashes are in hexadecimal.
type Eviction struct {
	// Permit returns what lets the keeper remove a block. If it is nil, the tenant does not evict.
	Permit func(hash string) string
	// Unlocked also permits that for a copy without a lock or a legal hold.
	Unlocked bool
	// Now is the clock against which locks are compared. It is required with Permit.
	Now func() time.Time
	// HasStub reports whether the tenant may have evicted a block earlier. It is used if Permit is nil, and may be nil.
	HasStub func(hash string) bool
}

// blockKey matches the key of a sealed block. Its group is the hash.
var blockKey = regexp.MustCompile(`/blocks/sealed/[0-9a-f]{2}/([0-9a-f]{64})\.blk$`)

// maxReadBacks bounds the objects whose hashes a server keeps.
const maxReadBacks = 64

// guard is the part of a server that concerns evicted blocks.
type guard struct {
	Eviction

	mu    sync.Mutex
	reads map[archive.Object]*readBack // guarded by mu
	count uint64                       // guarded by mu: of all uses of reads
}

// readBack is the beginning of a version, as far as the worker has read it in order.
type readBack struct {
	block  string // the hash in its key
	sum    hash.Hash
	next   int64
	intact bool   // it begins with all of the block
	used   uint64 // guard.count at its last use
}

// GuardEviction must be called before the server is in use.
func (s *Server) GuardEviction(e Eviction) {
	s.guard.Eviction, s.guard.reads = e, map[archive.Object]*readBack{}
}

// protected returns the hash of a key's block, if the key may be its only copy.
func (g *guard) protected(key string) (hash string, is bool) {
	m := blockKey.FindStringSubmatch(key)
	if m == nil {
		return "", false
	}
	return m[1], g.Permit != nil || g.HasStub != nil && g.HasStub(m[1])
}

// mayDelete refuses to delete or hide a block that may be evicted, on this machine or on another node.
func (g *guard) mayDelete(key string) error {
	if _, is := g.protected(key); is {
		return fmt.Errorf("%w: the worker of a tenant that evicts cannot delete blocks from the archive", base.ErrDenied)
	}
	return nil
}

// upload returns a body that fails unless it is the block of its key. Without versioning, an upload replaces the object.
func (g *guard) upload(key string, body io.Reader) io.Reader {
	if hash, is := g.protected(key); is {
		return &verified{from: body, sum: sha256.New(), want: hash}
	}
	return body
}

// verified fails at its end unless it has a hash. A bucket stores nothing before it has seen that end.
type verified struct {
	from io.Reader
	sum  hash.Hash
	want string
}

func (v *verified) Read(p []byte) (int, error) {
	n, err := v.from.Read(p)
	v.sum.Write(p[:n])
	if errors.Is(err, io.EOF) && hex.EncodeToString(v.sum.Sum(nil)) != v.want {
		return 0, fmt.Errorf("%w: the upload is not block sha256:%s", base.ErrDamaged, v.want)
	}
	return n, err
}

// watch returns a writer for the bytes of a version from an offset on. Give it each piece before the worker gets that.
func (g *guard) watch(o archive.Object, offset int64) io.Writer {
	m := blockKey.FindStringSubmatch(o.Key)
	if m == nil || g.Permit == nil {
		return io.Discard
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if offset == 0 {
		g.makeSpace()
		g.reads[o] = &readBack{block: m[1], sum: sha256.New(), used: g.count}
	}
	if r := g.reads[o]; r != nil && r.next == offset {
		return &watcher{g, r, offset}
	}
	return io.Discard
}

// makeSpace forgets the read that was continued longest ago, if there are too many. The caller holds mu.
func (g *guard) makeSpace() {
	if len(g.reads) < maxReadBacks {
		return
	}
	var oldest archive.Object
	for o, r := range g.reads {
		if other := g.reads[oldest]; other == nil || r.used < other.used {
			oldest = o
		}
	}
	delete(g.reads, oldest)
}

type watcher struct {
	guard *guard
	read  *readBack
	at    int64
}

func (w *watcher) Write(p []byte) (int, error) {
	g, r := w.guard, w.read
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.next == w.at && !r.intact { // otherwise another request has brought these bytes
		r.sum.Write(p)
		g.count++
		r.next, r.used, r.intact = r.next+int64(len(p)), g.count, hex.EncodeToString(r.sum.Sum(nil)) == r.block
	}
	w.at += int64(len(p))
	return len(p), nil
}

// permit returns the permit for a block that was read back intact, if the bucket protects that version.
func (g *guard) permit(ctx context.Context, bucket archive.Bucket, block string) (string, error) {
	var copies []archive.Object
	g.mu.Lock()
	for o, r := range g.reads {
		if r.intact && r.block == block {
			copies = append(copies, o)
		}
	}
	g.mu.Unlock()
	why := errors.New("the supervisor has not seen this block in the archive")
	for _, o := range copies {
		switch lock, err := bucket.Lock(ctx, o); {
		case err != nil:
			why = err
		case g.Unlocked || lock.Hold || lock.Until.After(g.Now()):
			return g.Permit(block), nil
		case lock.Unread(o) != nil:
			why = lock.Unread(o)
		default:
			why = errors.New("no lock or legal hold protects the archive's copy")
		}
	}
	return "", fmt.Errorf("%w: %w", base.ErrDenied, why)
}

// Evicted is a worker's access to its evicted blocks. It is safe for concurrent use.
type Evicted struct {
	bucket bucket
	place  archive.Place
}

// NewEvicted returns the access through a [Server] whose bucket and prefix are those of place.
func NewEvicted(dial Dial, place archive.Place) *Evicted {
	return &Evicted{bucket{newClient(dial)}, place}
}

// ReadAt fills p with the bytes at an offset of the block at an [archive.Location].
func (e *Evicted) ReadAt(ctx context.Context, location string, p []byte, offset int64) error {
	l, err := archive.ParseLocation(location)
	if err != nil {
		return err
	}
	if l.Bucket != e.place.Bucket { // the server checks the prefix, and has no other bucket
		return fmt.Errorf("%w: it is not in this tenant's archive %v", base.ErrDenied, e.place)
	}
	return archive.ReadAt(ctx, e.bucket, l, p, offset)
}

// Permit returns the permit to remove a block, whose hash is in hexadecimal. Read all of it with ReadAt first, in order.
func (e *Evicted) Permit(ctx context.Context, hash string) (string, error) {
	a, err := e.bucket.do(ctx, request{Op: opPermit, Object: archive.Object{Key: e.place.Prefix + hash}}, nil)
	return a.Permit, err
}
