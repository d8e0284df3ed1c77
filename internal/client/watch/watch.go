package watch

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"graven/internal/events/eventsearch"
	"graven/internal/format/errvalue"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Proof is a verified result with its file.
type Proof struct {
	*proof.Result
	File []byte
}

// Source is a vault. All that it returns is verified, and is about what was asked.
type Source interface {
	Prove(ctx context.Context, subject string) (Proof, error)
	// HasHistory reports whether the caller may read history.
	HasHistory(ctx context.Context) (bool, error)
	// History returns the newest versions that a key had after a record: as many as the limit, or all.
	History(ctx context.Context, key []byte, at, limit uint64) ([]proof.Version, error)
	// Events returns the vault at its commit at, for reading batches.
	Events(at uint64) (eventsearch.Source, error)
}

// Round delivers what is new in a proof of [Watch.Subject], and reports whether anything was.
type Round func(ctx context.Context, from Source, count Proof) (found bool, err error)

// Change is a new version of a key. It is a deletion unless it is Live, and then it may lack its Op.
type Change struct {
	Key []byte
	proof.Version
	// Position resumes the watch after this change. It has at most 2,200 characters of ASCII.
	Position string
	// EveryVersion says that the watch delivers every version. Otherwise it delivers each changed key's newest version.
	EveryVersion bool
}

// Watch is the state of one watch. It is not safe for concurrent use.
type Watch struct {
	prefix []byte
	done   place // all up to here was delivered

	// after is the position at which the watch resumes, and size is what it names.
	after string
	size  uint64

	ofEvents, begun, everyVersion bool

	known    map[merkle.Hash]bool // subtrees without a change after done
	maxKnown int
}

const (
	// listedHeight is the height of the largest subtree that is listed whole. It has at most 256 keys.
	listedHeight = 8
	// spareHashes bounds the hashes of replaced subtrees that a watch of a small prefix keeps.
	spareHashes = 1 << 16
	// firstVersions is how many versions of a key are fetched before it is known that more are new.
	firstVersions = 4
)

// New starts a watch of the keys under a prefix: after a position, or if that is nil at the start of the log.
func New(prefix []byte, after *string) (*Watch, error) { return start(prefix, after, false) }

func start(prefix []byte, after *string, ofEvents bool) (w *Watch, err error) {
	if len(prefix) > record.MaxKey {
		return nil, fmt.Errorf("%w: the prefix has %d bytes, but the limit is %d", errvalue.ErrInvalid, len(prefix), record.MaxKey)
	}
	w = &Watch{prefix: bytes.Clone(prefix), ofEvents: ofEvents}
	if after != nil {
		w.after = *after
		w.done, w.size, err = parsePosition(w.after, prefix, ofEvents)
	}
	return w, err
}

// Subject is that of the count with which each round begins.
func (w *Watch) Subject() string {
	if len(w.prefix) == 0 {
		return w.dividing(span{from: []byte{0}}, 0) // a count of all keys has no tree
	}
	return w.subject("count:", span{}, 0)
}

// span is the keys in [from, to) under the prefix. An empty bound is none.
type span struct{ from, to []byte }

func (w *Watch) subject(kind string, s span, at uint64) string {
	return kind + record.RangeSubject{Space: record.SpaceUser, Prefix: w.prefix, From: s.from, To: s.to, At: at}.Format()
}

// dividing returns the subject of a count that opens the subtree of a span, because it leaves out the least key.
func (w *Watch) dividing(s span, at uint64) string {
	s.from, _ = record.KeyBehind(s.from) // there is one, because the span has many keys
	return w.subject("count:", s, at)
}

// Seq returns the last record that the watch has examined, or that of the position at which it resumes.
func (w *Watch) Seq() uint64 { return w.done.seq }

// EveryVersion is that of each [Change]. It is known after the first round.
func (w *Watch) EveryVersion() bool { return w.everyVersion }

// Next returns the changes up to the commit of count, which is a proof of [Watch.Subject]. After an error it can be called again.
func (w *Watch) Next(ctx context.Context, from Source, count Proof) ([]Change, error) {
	head := count.Checkpoint()
	if err := w.begin(ctx, from, head); err != nil {
		return nil, err
	}
	if len(w.known) > w.maxKnown {
		w.known = nil
	}
	r := round{Watch: w, from: from, at: head.Size - 1}
	if err := r.descend(ctx, count, span{}); err != nil {
		return nil, err
	}
	if w.known == nil {
		w.known, w.maxKnown = map[merkle.Hash]bool{}, 2*len(r.seen)+spareHashes
	}
	for _, hash := range r.seen {
		w.known[hash] = true
	}
	slices.SortFunc(r.changes, func(a, b Change) int { return a.place().compare(b.place()) })
	for i := range r.changes {
		c := &r.changes[i]
		c.Position, c.EveryVersion = c.place().spell(w.prefix, head.Size, head.Root), w.everyVersion
	}
	w.done = place{seq: r.at} // a commit writes no key
	return r.changes, nil
}

func (c *Change) place() place { return place{seq: c.Seq, key: c.Key} }

func (w *Watch) begin(ctx context.Context, from Source, head proof.Checkpoint) (err error) {
	if !w.begun && w.after != "" {
		err = w.checkPosition(ctx, from, head)
	}
	if !w.begun && err == nil && !w.ofEvents { // a batch has one version
		w.everyVersion, err = from.HasHistory(ctx)
	}
	w.begun = err == nil
	return err
}

// checkPosition refuses a position that was not made for this prefix in this log.
func (w *Watch) checkPosition(ctx context.Context, from Source, head proof.Checkpoint) error {
	if w.size > head.Size {
		return fmt.Errorf("%w: the position is of a log with %d records, but this one has %d; it is of another vault, or the vault has lost records", errvalue.ErrFuture, w.size, head.Size)
	}
	p, err := from.Prove(ctx, fmt.Sprint("size:", w.size))
	if err != nil {
		return err
	}
	if then, _ := p.Claim().(proof.Consistent); w.done.spell(w.prefix, w.size, then.Root) != w.after {
		return fmt.Errorf("%w: the position is of another prefix, stream or vault, or of records that the vault has lost", errvalue.ErrInvalid)
	}
	return nil
}

// round finds the changes up to one commit.
type round struct {
	*Watch
	from    Source
	at      uint64
	seen    []merkle.Hash
	changes []Change
}

// descend examines those parts of a count that are in a span, and are not known.
func (r *round) descend(ctx context.Context, count Proof, within span) error {
	parts, err := proof.PartsOfCount(count.File)
	if err != nil {
		return err
	}
	var small []span
	adjacent := -1 // the part that would continue the last small span
	for i, part := range parts {
		s := span{from: part.From[1:]}
		if part.To != nil {
			s.to = part.To[1:]
		}
		if r.known[part.Hash] || !bytes.HasPrefix(s.from, r.prefix) || !within.has(s.from) {
			continue
		}
		r.seen = append(r.seen, part.Hash)
		switch {
		case part.Height > listedHeight:
			divided, err := r.from.Prove(ctx, r.dividing(s, r.at))
			if err == nil {
				err = r.descend(ctx, divided, s)
			}
			if err != nil {
				return err
			}
		case i == adjacent:
			small[len(small)-1].to, adjacent = s.to, i+1
		default:
			small, adjacent = append(small, s), i+1
		}
	}
	for _, s := range small {
		if err := r.list(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (s span) has(key []byte) bool {
	return bytes.Compare(key, s.from) >= 0 && (len(s.to) == 0 || bytes.Compare(key, s.to) < 0)
}

// isNew reports whether a version, or the rest of its batch of events, is still to be delivered.
func (r *round) isNew(seq uint64, key []byte) bool {
	order := place{seq, key, r.done.line}.compare(r.done)
	return order > 0 || order == 0 && r.ofEvents
}

// list collects the changes of a small span.
func (r *round) list(ctx context.Context, s span) error {
	p, err := r.from.Prove(ctx, r.subject("list:", s, r.at))
	if err != nil {
		return err
	}
	listed, _ := p.Claim().(proof.Listed)
	live := listed.Entries
	for _, leaf := range listed.Leaves {
		c := Change{Key: leaf.Key[1:], Version: proof.Version{Seq: leaf.Seq, N: leaf.N}}
		if leaf.Live {
			e := &live[0]
			c.Live, c.Value, c.Size, c.Type, c.Enc, c.Op = true, e.Value, e.Size, e.Type, e.Enc, e.Op
			live = live[1:]
		}
		if !r.isNew(c.Seq, c.Key) {
			continue
		}
		r.changes = append(r.changes, c)
		if err := r.addEarlier(ctx, &c); err != nil {
			return err
		}
	}
	return nil
}

// addEarlier collects the new versions that precede the newest one of a key.
func (r *round) addEarlier(ctx context.Context, newest *Change) error {
	if op, err := record.ParseOp(newest.Op); !r.everyVersion || err == nil && !r.isNew(op.Prev, newest.Key) { // a deletion has no op
		return nil
	}
	for oldest, limit := newest.Version, uint64(firstVersions); oldest.N > 1; limit *= 4 {
		versions, err := r.from.History(ctx, newest.Key, oldest.Seq-1, limit)
		if err != nil {
			return err
		}
		if len(versions) == 0 || versions[0].N != oldest.N-1 {
			return fmt.Errorf("%w: the history of key %q does not continue with version %d", proof.ErrProof, newest.Key, oldest.N-1)
		}
		for _, oldest = range versions {
			if !r.isNew(oldest.Seq, newest.Key) {
				return nil
			}
			r.changes = append(r.changes, Change{Key: newest.Key, Version: oldest})
		}
	}
	return nil
}
