package server

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/server/access"
	"graven/internal/server/reads"
)

// ownRead is a line of what somebody hears of his own reads: an event, or a gap.
type ownRead struct {
	Seq   uint64       `json:"seq"`
	Time  time.Time    `json:"time,omitzero"`
	Event *reads.Event `json:"event,omitempty"`
	Gap   *reads.Gap   `json:"gap,omitempty"`
}

// getReads tells somebody what the read ledger of a vault has of himself. That is a read of the ledger, and recorded.
func (s *Server) getReads(w http.ResponseWriter, r *http.Request) {
	list, err := s.ownReads(r)
	var text []byte
	for i := 0; err == nil && i < len(list); i++ {
		var line []byte
		line, err = json.Marshal(list[i])
		text = append(append(text, line...), '\n')
	}
	if b := bodyOf(r.Context()); err == nil {
		if err = settle(r.Context(), int64(cap(text))); err == nil {
			err = b.showLines(r.URL.RequestURI(), text)
		}
	}
	if err != nil {
		fail(w, err)
		return
	}
	send(w, r, "application/jsonl", text)
}

func (s *Server) ownReads(r *http.Request) (list []ownRead, err error) {
	before := ^uint64(0)
	if text := r.URL.Query().Get("before"); text != "" {
		if before, err = strconv.ParseUint(text, 10, 64); err != nil {
			return nil, invalid("before %q: expected a record number", text)
		}
	}
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	if _, err := d.vault(look, nil); err != nil {
		return nil, err
	}
	if d.reader() == "" { // he may only look since everybody may
		return nil, errreason.NeedsGrant.Errorf("%w: you have no grant in vault %q", base.ErrDenied, d.About().Name())
	}
	own, err := s.find(r.Context(), d.About().Name()+reads.Suffix)
	if errors.Is(err, base.ErrNoVault) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	d.Desk = access.NewDesk(own, d.Rights)
	if err := d.owe(); err != nil {
		return nil, err
	}
	if err := reserve(r.Context(), pageMemory); err != nil {
		return nil, err
	}
	newest := own.View()
	earlier, err := newest.At(min(max(before, 1)-1, newest.Seq()))
	if err != nil {
		return nil, err
	}
	for x, err := range reads.By(reads.View(earlier), d.reader()) {
		if err != nil {
			return nil, err
		}
		if len(list) == maxPage {
			return list, nil
		}
		list = append(list, ownRead{Seq: x.Seq, Time: x.Time, Event: x.Event})
	}
	gaps, err := reads.Gaps(reads.View(newest))
	for _, g := range gaps {
		list = append(list, ownRead{Seq: g.Seq, Gap: &g})
	}
	return list, err
}
