package tlog

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// ErrUnsigned: a witness has taken a checkpoint, and none of its known keys has cosigned it. A mirror
// answers so until it has the records.
var ErrUnsigned = errors.New("tlog: no cosignature")

// RefusedError is an answer that says no, or one that the protocol does not have.
type RefusedError struct {
	Status int    // of HTTP
	Text   string // the beginning of what was said
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("tlog: refused with status %d, %s: %q", e.Status, http.StatusText(e.Status), e.Text)
}

// AheadError means that the peer has accepted a larger checkpoint than the one it was sent. Anyone may
// submit a log's checkpoints, so this is normal if the log has reached Size by now: submit a newer
// checkpoint. Only if the log was never that long has one side lost data, or lied.
type AheadError struct{ Size, Shown uint64 }

func (e *AheadError) Error() string {
	return fmt.Sprintf("tlog: the witness reports that it has cosigned size %d of this log, but it was sent size %d", e.Size, e.Shown)
}

// Peer is a witness or a mirror, as a log has it before it. It is for one goroutine at a time.
type Peer struct {
	// URL is its submission prefix: the paths of the protocol follow it.
	URL string
	// Keys are its verifier keys, whose cosignatures count.
	Keys []proof.VKey
	// HTTP sends the requests. How long they may take says the context of each.
	HTTP *http.Client
	// Size is that of the newest checkpoint of the log that it has, as far as is known here.
	Size uint64

	next uint64 // the first entry that a mirror lacks; 0: that is not known
}

// addTries is how often a checkpoint is submitted: with what is remembered, with what the answer says,
// and once more if another submission came between the two.
const addTries = 3

// AddCheckpoint submits a checkpoint that its log has signed, and returns the cosignatures of known
// keys, each verified. Of a peer that has another checkpoint than Size says it learns so, and goes on from
// there: prove returns the consistency proof from a smaller size, above 0, to the checkpoint.
//
// Errors are those of HTTP, [*RefusedError], [*AheadError], [ErrUnsigned], ErrFormat of this package,
// and [proof.ErrSignature] if a signature of a known key is not good; then none of them counts.
func (p *Peer) AddCheckpoint(ctx context.Context, head proof.Checkpoint, note []byte, prove func(old uint64) ([]merkle.Hash, error)) ([]proof.NoteSignature, error) {
	if p.Size > head.Size {
		p.Size = 0 // it says itself what it has
	}
	for range addTries {
		s := Submission{Old: p.Size, Note: note}
		if 0 < p.Size && p.Size < head.Size {
			var err error
			if s.Path, err = prove(p.Size); err != nil {
				return nil, err
			}
		}
		a, err := p.post(ctx, AddCheckpointPath, "text/plain; charset=utf-8", s.Encode())
		if err != nil {
			return nil, err
		}
		if a.status == http.StatusOK {
			p.Size = head.Size
			return p.cosignatures(head, a.body)
		}
		if a.status != http.StatusConflict || a.kind != SizeType {
			return nil, a.refused()
		}
		size, err := ParseSize(bytes.TrimSuffix(a.body, []byte{'\n'}))
		if err != nil {
			return nil, err
		}
		if size > head.Size {
			p.Size = 0 // next time it is asked anew: this may have been a slip
			return nil, &AheadError{Size: size, Shown: head.Size}
		}
		if size == s.Old {
			return nil, a.refused()
		}
		p.Size = size
	}
	return nil, fmt.Errorf("tlog: the witness's size changed %d times during the submission; another process is also submitting this log", addTries)
}

// cosignatures are those of known keys in an answer.
func (p *Peer) cosignatures(head proof.Checkpoint, lines []byte) (good []proof.NoteSignature, err error) {
	sigs, err := proof.ParseSignatures(lines)
	if err != nil {
		return nil, err
	}
	for _, key := range p.Keys {
		for _, sig := range sigs {
			if sig.Name != key.Name() || sig.ID != key.ID() {
				continue
			}
			if err := key.CheckCosignature(head, sig); err != nil {
				return nil, err
			}
			good = append(good, sig)
			break // a second one says nothing more
		}
	}
	if len(good) == 0 {
		return nil, fmt.Errorf("%w from any of its %d known keys, among %d signatures", ErrUnsigned, len(p.Keys), len(sigs))
	}
	return good, nil
}

// answer is what came back.
type answer struct {
	status int
	kind   string // media type, without its parameters
	body   []byte
}

func (a *answer) refused() error {
	const most = 200
	text := strings.TrimSpace(string(a.body[:min(len(a.body), most)]))
	return &RefusedError{Status: a.status, Text: text}
}

// post sends a request. Entries go compressed, which every mirror takes.
func (p *Peer) post(ctx context.Context, path, kind string, body []byte) (*answer, error) {
	if kind == EntriesType {
		var packed bytes.Buffer
		z, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // there is such a level, and room in a buffer
		_, _ = z.Write(body)
		_ = z.Close()
		body = packed.Bytes()
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimSuffix(p.URL, "/")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if r.Header.Set("Content-Type", kind); kind == EntriesType {
		r.Header.Set("Content-Encoding", "gzip")
	}
	got, err := p.HTTP.Do(r)
	if err != nil {
		return nil, err
	}
	defer got.Body.Close()
	a := &answer{status: got.StatusCode}
	a.kind, _, _ = mime.ParseMediaType(got.Header.Get("Content-Type")) // another one than is wanted, if it cannot be read
	if a.body, err = io.ReadAll(io.LimitReader(got.Body, proof.MaxNote)); err != nil {
		return nil, err
	}
	return a, nil
}
