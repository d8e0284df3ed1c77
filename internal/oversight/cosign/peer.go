package cosign

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// After each failure in a row a peer is left alone twice as long, from firstPause to longestPause.
const (
	firstPause   = 100 * time.Millisecond
	longestPause = 30 * time.Second
)

// longestUpload bounds one try to bring a mirror its records.
const longestUpload = time.Hour

// peer is an address that cosigns, with the keys of all lines that have it.
type peer struct {
	mirror bool // fixed

	// Of the request under way.
	line   tlog.Peer
	upload time.Duration // what the next upload gets, if that is more than the time limit

	cancel    func()                // ends the request under way; nil: there is none
	signed    time.Time             // when the last round began that it has cosigned
	size      uint64                // of that round
	sigs      []proof.NoteSignature // its answer
	err       error                 // of the last request
	disputes  error                 // how it has contradicted the log since it cosigned last
	ahead     uint64                // size of a checkpoint of this log that someone else has submitted to it
	failures  uint64
	pause     time.Duration
	notBefore time.Time
}

func peersOf(by *rules.Witnesses, client *http.Client) (peers []*peer) {
	for _, w := range by.Quorum.Witnesses() {
		if w.URL == "" {
			continue
		}
		p := peerAt(peers, w.URL)
		if p == nil {
			p = &peer{line: tlog.Peer{URL: strings.TrimSuffix(w.URL, "/"), HTTP: client}}
			peers = append(peers, p)
		}
		p.line.Keys = append(p.line.Keys, w.Key)
		p.mirror = p.mirror || slices.Contains(by.Document.Mirrors, w.Name)
	}
	return peers
}

func peerAt(peers []*peer, url string) *peer {
	for _, p := range peers {
		if p.line.URL == strings.TrimSuffix(url, "/") {
			return p
		}
	}
	return nil
}

// submit brings a checkpoint, and to a mirror its records. With an error there may be signatures of
// a mirror that is a witness too.
func (p *peer) submit(ctx context.Context, w *ledger.View, limit time.Duration) ([]proof.NoteSignature, error) {
	soon, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	log := tlog.Log(func(path string) ([]byte, error) {
		body, _, err := prove.Resource(w, path)
		return body, err
	})
	sigs, err := p.line.AddCheckpoint(soon, w.Head(), w.Checkpoint(), func(old uint64) ([]merkle.Hash, error) {
		return merkle.ConsistencyProof(old, w.Size(), log.Hashes(w.Size()))
	})
	if !p.mirror || err != nil && !errors.Is(err, tlog.ErrUnsigned) {
		return sigs, err
	}
	// An upload that is cut off goes on where it was, with twice the time: so a dead line is
	// noticed soon, and over a slow one a request still comes to its end.
	limit = max(limit, p.upload)
	later, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	more, err := p.line.AddEntries(later, w.Head(), log)
	switch {
	case err == nil:
		p.upload = 0
	case later.Err() != nil:
		p.upload = min(2*limit, longestUpload)
		err = fmt.Errorf("the upload of records did not finish in %v, and will resume: %w", limit, err)
	}
	return proof.JoinSignatures(sigs, more), err
}

// answered notes how a request has ended.
func (p *peer) answered(r *round, sigs []proof.NoteSignature, err error, log *slog.Logger) {
	if err == nil {
		if p.err != nil {
			log.Info("a witness is cosigning again", "size", r.head.Size)
		}
		p.signed, p.size, p.sigs, p.err, p.disputes, p.pause = r.began, r.head.Size, sigs, nil, nil, 0
		return
	}
	advice, disputes := p.explain(r.view, err)
	err = fmt.Errorf("%s: %.400s", advice, err.Error()) // much of it is the other side's
	switch {
	case disputes && p.disputes == nil:
		log.Error("a witness reports a different history of this log", "err", err)
	case p.err == nil:
		log.Warn("a witness is not cosigning", "err", err)
	}
	if p.err = err; disputes {
		p.disputes = err
	}
	p.failures++
	p.pause = min(max(firstPause, 2*p.pause), longestPause)
	p.notBefore = time.Now().Add(p.pause)
}

// explain says what an error means to an operator, and whether it contradicts the log.
func (p *peer) explain(w *ledger.View, err error) (advice string, disputes bool) {
	status := 0
	if refused, ok := errors.AsType[*tlog.RefusedError](err); ok {
		status = refused.Status
	}
	switch _, ahead := errors.AsType[*tlog.AheadError](err); {
	case ahead || status == http.StatusUnprocessableEntity:
		return "the witness reports a different history: this vault was rolled back, a copy of it is also being written, or the witness is lying", true
	case status == http.StatusForbidden || status == http.StatusNotFound:
		return fmt.Sprintf("the witness does not know the log %s by its current key; give the witness's operator the first line that graven key prints", w.Head().Origin), false
	case errors.Is(err, tlog.ErrUnsigned) && !p.mirror:
		return "the witness has a different key, or is a tlog mirror that is not listed as one", false
	}
	return "will retry", false
}
