package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"io"
	"mime"
	"net/http"
	"strings"

	"graven"
	"graven/internal/service/eventlog"
	"graven/record/events"
	"graven/server/internal/routes"
	"graven/server/otlp"
)

const (
	// maxEventBody bounds a request in bytes, before and after decompression.
	maxEventBody = 64 << 20
	// A request is one transaction up to so many bytes or events. A larger one is several.
	eventTxBytes, eventTxEvents = 16 << 20, 50_000

	protobufType = "application/x-protobuf"
)

// eventReceipt is the answer to a request with events.
type eventReceipt struct {
	eventlog.Counts
	Seq      uint64         `json:"seq,omitempty"` // of the last transaction
	Replayed bool           `json:"replayed"`
	Warnings []string       `json:"warnings,omitempty"`
	Stream   *events.Stream `json:"stream,omitempty"` // only for a request without events
}

// postEvents takes JSON Lines, a JSON array, or a Kubernetes EventList.
func (s *Server) postEvents(w http.ResponseWriter, r *http.Request) {
	split, decode := eventlog.SplitText, eventlog.Decode
	switch mediaTypeOf(r) {
	case events.MediaType:
		split, decode = eventlog.AddLines, func(r io.Reader) (io.Reader, error) { return r, nil }
	case "multipart/form-data":
		failEvents(w, r, fmt.Errorf("%w: send the events as the body, not as a form; curl does so with --data-binary @FILE", errEventFormat))
		return
	case protobufType:
		failEvents(w, r, invalid("this route takes JSON and text; for OTLP, add /v1/logs to the path"))
		return
	}
	receipt, err := s.takeEvents(r, split, func() ([]byte, error) { return readEventBody(r, decode) })
	if err != nil {
		failEvents(w, r, err)
		return
	}
	sendJSON(w, r, receipt)
}

// postLogs takes an export request of OTLP/HTTP.
func (s *Server) postLogs(w http.ResponseWriter, r *http.Request) {
	mediaType := mediaTypeOf(r)
	_, err := s.takeEvents(r, eventlog.AddLines, func() ([]byte, error) {
		if mediaType != protobufType && mediaType != "application/json" {
			return nil, fmt.Errorf("%w: OTLP has the Content-Type %s or application/json, not %.80q", errEventFormat, protobufType, mediaType)
		}
		request, err := readEventBody(r, eventlog.Decompress)
		if err != nil {
			return nil, err
		}
		return otlp.Lines(request, otlp.Options{JSON: mediaType != protobufType, Limit: maxEventBody, Reserve: bodyOf(r.Context()).keep})
	})
	switch {
	case err != nil:
		failEvents(w, r, err)
	case mediaType == protobufType:
		send(w, r, mediaType, nil)
	default:
		send(w, r, mediaType, []byte("{}"))
	}
}

func mediaTypeOf(r *http.Request) string {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed one is like none
	return mediaType
}

var errEventFormat = fmt.Errorf("%w: unsupported format", graven.ErrInvalid)

// eventEncodings has the first bytes of a body for each Content-Encoding.
var eventEncodings = map[string]string{"": "", "gzip": "\x1f\x8b", "x-gzip": "\x1f\x8b", "zstd": "\x28\xb5\x2f\xfd"}

// readEventBody returns the decoded body, and counts it against the caller's memory. Its first bytes tell the compression.
func readEventBody(r *http.Request, decode func(io.Reader) (io.Reader, error)) ([]byte, error) {
	encoding := strings.ToLower(r.Header.Get("Content-Encoding"))
	magic, known := eventEncodings[encoding]
	if !known {
		return nil, fmt.Errorf("%w: Content-Encoding %.40q; use gzip, zstd or none", errEventFormat, encoding)
	}
	pieces, err := readPieces(r, maxEventBody, "request")
	if err != nil {
		return nil, err
	}
	size := 0
	for _, piece := range pieces {
		size += len(piece)
	}
	if size > 0 && len(pieces[0]) >= len(magic) && string(pieces[0][:len(magic)]) != magic {
		return nil, invalid("the body is not compressed as Content-Encoding says")
	}
	from, err := decode(&pieces)
	if err != nil {
		return nil, err
	}
	var text []byte
	for {
		if len(text) == cap(text) {
			grown := make([]byte, len(text), min(max(size+1, 2*len(text)), maxEventBody+1))
			if err := bodyOf(r.Context()).keep(cap(grown) - cap(text)); err != nil {
				return nil, err
			}
			copy(grown, text)
			text = grown
		}
		n, err := from.Read(text[len(text):cap(text)])
		switch text = text[:len(text)+n]; {
		case len(text) > maxEventBody:
			return nil, &graven.LimitError{Field: "request after decompression", Value: uint64(len(text)), Limit: maxEventBody}
		case errors.Is(err, io.EOF):
			return text, nil
		case err != nil:
			return nil, err
		}
	}
}

// takeEvents makes the events of a request durable.
func (s *Server) takeEvents(r *http.Request, split func([]byte, func([]byte) error) error, read func() ([]byte, error)) (*eventReceipt, error) {
	if _, _, err := s.streamDesk(r, write); err != nil {
		return nil, err
	}
	text, err := read()
	if err != nil {
		return nil, err
	}
	ctx := r.Context()
	v, d, err := s.streamDesk(r, write) // again: what was granted may have ended while the body came
	if err == nil && len(text) > 0 && d.author(ctx).Sign != nil {
		err = invalid("a signed request can create a stream, but cannot have events; commit those as a transaction")
	}
	if err == nil {
		err = d.body.keep(min(len(text), 2*eventTxBytes))
	}
	if err != nil {
		return nil, err
	}
	in := &intake{s: s, vault: v, actor: d.actor(), id: r.Header.Get(routes.IdempotencyHeader)}
	if in.stream, err = s.openStream(ctx, v, d, r.PathValue("stream"), nil); err != nil {
		return nil, err
	}
	in.filer = eventlog.NewFiler(in.stream, s.now())
	in.filer.Expected = len(text)
	err = split(text, func(line []byte) error {
		if in.filer.Size >= eventTxBytes || in.filer.Events >= eventTxEvents {
			if err := in.commit(ctx); err != nil {
				return err
			}
		}
		in.filer.Add(line)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if in.filer.Events == 0 {
		described := []events.Stream{*in.stream}
		return &eventReceipt{Stream: &described[0]}, eventlog.AddClasses(ctx, v, described)
	}
	if err := in.commit(ctx); err != nil {
		return nil, err
	}
	in.receipt.Warnings = append(in.receipt.Warnings, in.receipt.Counts.Warnings(in.stream)...)
	_, err = s.Witnessed(ctx, v, in.receipt.Seq, 0)
	return &in.receipt, err
}

// intake commits the events of one request.
type intake struct {
	s         *Server
	vault     *graven.Vault
	stream    *events.Stream
	actor, id string
	filer     *eventlog.Filer
	parts     int // transactions so far
	receipt   eventReceipt
}

// commit writes what the filer has, and replaces it.
func (in *intake) commit(ctx context.Context) error {
	tx := &graven.Tx{Actor: in.actor, ID: in.id}
	if in.parts++; in.parts > 1 && in.id != "" {
		tx.ID = fmt.Sprintf("%s#%d", in.id, in.parts)
	}
	seq, replayed, err := in.earlier(tx.ID)
	if err == nil && !replayed {
		seq, err = in.write(ctx, tx)
	}
	if errors.Is(err, graven.ErrConflict) && !errors.Is(err, errOtherEvents) { // a copy of the request was faster, or the settings have changed
		err = &postponedError{err}
	}
	in.receipt.Add(in.filer.Counts)
	in.receipt.Seq, in.receipt.Replayed = seq, replayed
	in.filer = eventlog.NewFiler(in.stream, in.s.now())
	return err
}

func (in *intake) write(ctx context.Context, tx *graven.Tx) (uint64, error) {
	if tx.ID == "" && in.s.Replicated() { // if the leader fails, the next one can say whether the transaction committed
		key := in.filer.Batches[0].Key
		tx.ID = events.Prefix + string(key[bytes.LastIndexByte(key, '/')+1:])
	}
	mediaType := in.stream.Type()
	for _, b := range in.filer.Batches {
		content, err := in.vault.StageBytes(ctx, b.Value, "")
		if err != nil {
			return 0, &postponedError{err}
		}
		defer content.Discard() // it does nothing once the transaction has taken the value
		if b.Subject != "" {
			content = content.Encrypted("", b.Subject)
		}
		tx.Put(b.Key, content, graven.PutOptions{Type: mediaType})
	}
	receipt, err := in.s.transact(ctx, in.vault, tx)
	if err == nil {
		in.receipt.Warnings = receipt.Warnings
		return receipt.Seq, nil
	}
	if _, unfit := in.vault.CheckFiling(tx); unfit != nil { // until an administrator binds another class
		err = &postponedError{err}
	}
	return 0, err
}

var errOtherEvents = fmt.Errorf("%w: this %s was used for other events", graven.ErrConflict, routes.IdempotencyHeader)

// earlier returns the record that already has the filer's events under an idempotency id. The keys of a repeated request
// differ, so the vault cannot tell.
func (in *intake) earlier(id string) (seq uint64, found bool, err error) {
	if id == "" {
		return 0, false, nil
	}
	if seq, found, err = in.vault.Used(in.actor, id); err != nil || !found {
		return 0, false, err
	}
	w := in.vault.View()
	ops, err := w.Ops(seq)
	if err != nil {
		return 0, false, err
	}
	seed, difference := maphash.MakeSeed(), uint64(0)
	sum := func(value []byte) (sum uint64) { // of the lines, in any order
		for line := range bytes.Lines(value) {
			sum += maphash.Bytes(seed, line)
		}
		return sum
	}
	for i := range ops {
		if events.StreamOf(ops[i].Key) != in.stream.Name || !ops[i].HasValue() {
			return 0, false, errOtherEvents
		}
		value, err := w.ValueAt(seq, &ops[i])
		if errors.Is(err, graven.ErrErased) { // there is nothing to compare with, and the events must not return
			return seq, true, nil
		}
		var text []byte
		if err == nil {
			text, err = value.Bytes()
		}
		if err != nil {
			return 0, false, err
		}
		difference += sum(text)
	}
	for _, b := range in.filer.Batches {
		difference -= sum(b.Value)
	}
	if difference != 0 {
		return 0, false, errOtherEvents
	}
	return seq, true, nil
}
