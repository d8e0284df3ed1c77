package retentionwire

import (
	"context"
	"net/http"
	"sync"

	"connectrpc.com/connect"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/wire/ledgerpb"
)

// Notes collects what a server says about the versions in its answers. Nothing in it is proven.
// The zero value is empty and safe for concurrent use.
type Notes struct {
	mu        sync.Mutex
	versions  map[notedVersion]*ledgerpb.VersionNote
	anyHidden bool
}

type notedVersion struct {
	seq   uint64
	value string
}

// Add keeps the notes that are not nil.
func (n *Notes) Add(notes ...*ledgerpb.VersionNote) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.versions == nil {
		n.versions = map[notedVersion]*ledgerpb.VersionNote{}
	}
	for _, m := range notes {
		if m != nil {
			n.versions[notedVersion{m.Seq, m.Value}] = m
			n.anyHidden = n.anyHidden || m.Hidden
		}
	}
}

// Of returns where a value of record seq is, and whether it was deleted through S3. One without a note is readable.
func (n *Notes) Of(seq uint64, value record.ID) (where retention.Whereabouts, hidden bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	m := n.versions[notedVersion{seq, value.String()}]
	if m == nil {
		return retention.Whereabouts{State: retention.Readable}, false
	}
	return retention.Whereabouts{State: retention.State(m.State), By: FromErased(m.Erased), Cause: m.Cause}, m.Hidden
}

// AnyHidden reports whether some version or delete marker was noted as deleted through S3.
func (n *Notes) AnyHidden() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.anyHidden
}

// notesHeader asks Get and Prove for notes. It is not a field of the request, because older servers refuse unknown fields.
const notesHeader = "Graven-Notes"

// WantsNotes reports whether the header of a request asks for notes.
func WantsNotes(h http.Header) bool { return h.Get(notesHeader) == "true" }

type notesKey struct{}

// Collecting returns a context whose calls through [CollectNotes] add their notes to n.
func (n *Notes) Collecting(ctx context.Context) context.Context {
	return context.WithValue(ctx, notesKey{}, n)
}

// CollectNotes is a client's interceptor for [Notes.Collecting]. The notes come with the proofs, so they cost no request.
func CollectNotes(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		notes, asked := ctx.Value(notesKey{}).(*Notes)
		if !asked {
			return next(ctx, r)
		}
		r.Header().Set(notesHeader, "true")
		answer, err := next(ctx, r)
		if err != nil {
			return nil, err
		}
		switch m := answer.Any().(type) {
		case *ledgerpb.GetResponse:
			notes.Add(m.Note)
		case *ledgerpb.ProveResponse:
			notes.Add(m.Notes...)
		}
		return answer, nil
	}
}
