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

	"graven"
	"graven/internal/service/eventlog"
	"graven/record/events"
	"graven/server/internal/routes"
	"graven/server/otlp"
)

const (
	// A request is one transaction up to so many bytes or events. A larger one is several.
	eventTxBytes, eventTxEvents = 16 << 20, 50_000
	// batchMemory is about what a batch takes until it is committed, besides its events: its key, its op and its place in the state.
	batchMemory = 3 << 10
	// freeBatches are not charged, so that a transaction can always have so many.
	freeBatches = 128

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

// eventInput is the events of a request that was found well formed.
type eventInput struct {
	size int // of all events, in bytes
	each func(add func(line []byte) error) error
}

// postEvents takes JSON Lines, a JSON array, or a Kubernetes EventList.
func (s *Server) postEvents(w http.ResponseWriter, r *http.Request) {
	onlyLines, decode := false, eventlog.Decode
	switch mediaTypeOf(r) {
	case events.MediaType:
		onlyLines, decode = true, func(r io.Reader) (io.Reader, error) { return r, nil }
	case "multipart/form-data":
		failEvents(w, r, fmt.Errorf("%w: send the events as the body, not as a form; curl does so with --data-binary @FILE", errEventFormat))
		return
	case protobufType:
		failEvents(w, r, invalid("this route takes JSON and text; for OTLP, add /v1/logs to the path"))
		return
	}
	receipt, err := s.takeEvents(r, func(memory *eventMemory) (eventInput, error) {
		text, err := readEventBody(r, memory, decode)
		if err != nil {
			return eventInput{}, err
		}
		if onlyLines || eventlog.IsLines(text) {
			return eventInput{len(text), func(add func([]byte) error) error { return eventlog.AddLines(text, add) }}, nil
		}
		from := &untilCanceled{r.Context(), bytes.NewReader(text)}
		return eventInput{len(text), func(add func([]byte) error) error { return eventlog.Split(from, add) }}, memory.take(len(text))
	})
	if err != nil {
		failEvents(w, r, err)
		return
	}
	sendJSON(w, r, receipt)
}

// postLogs takes an export request of OTLP/HTTP.
func (s *Server) postLogs(w http.ResponseWriter, r *http.Request) {
	mediaType := mediaTypeOf(r)
	_, err := s.takeEvents(r, func(memory *eventMemory) (eventInput, error) { return readLogs(r, mediaType, memory) })
	switch {
	case err != nil:
		failEvents(w, r, err)
	case mediaType == protobufType:
		send(w, r, mediaType, nil)
	default:
		send(w, r, mediaType, []byte("{}"))
	}
}

func readLogs(r *http.Request, mediaType string, memory *eventMemory) (eventInput, error) {
	if mediaType != protobufType && mediaType != "application/json" {
		return eventInput{}, fmt.Errorf("%w: OTLP has the Content-Type %s or application/json, not %.80q", errEventFormat, protobufType, mediaType)
	}
	text, err := readEventBody(r, memory, eventlog.Decompress)
	if err != nil {
		return eventInput{}, err
	}
	request, err := otlp.Parse(r.Context(), text, otlp.Options{JSON: mediaType != protobufType, Limit: maxEventBody, Reserve: memory.take})
	if err != nil {
		return eventInput{}, err
	}
	return eventInput{request.Size, func(add func([]byte) error) error {
		return request.Each(r.Context(), func(line []byte) error { return eventlog.AddLines(line, add) })
	}}, nil
}

func mediaTypeOf(r *http.Request) string {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed one is like none
	return mediaType
}

var errEventFormat = fmt.Errorf("%w: unsupported format", graven.ErrInvalid)

// takeEvents makes the events of a request durable.
func (s *Server) takeEvents(r *http.Request, read func(*eventMemory) (eventInput, error)) (*eventReceipt, error) {
	if _, _, err := s.streamDesk(r, write); err != nil {
		return nil, err
	}
	memory := &eventMemory{body: bodyOf(r.Context())}
	input, err := read(memory)
	if err != nil {
		return nil, err
	}
	ctx := r.Context()
	v, d, err := s.streamDesk(r, write) // again: what was granted may have ended while the body came
	if err == nil && input.size > 0 && d.author(ctx).Sign != nil {
		err = invalid("a signed request can create a stream, but cannot have events; commit those as a transaction")
	}
	if err == nil {
		err = memory.take(min(input.size, 2*eventTxBytes))
	}
	if err != nil {
		return nil, err
	}
	in := &intake{s: s, vault: v, memory: memory, actor: d.actor(), id: r.Header.Get(routes.IdempotencyHeader)}
	if in.stream, err = s.openStream(ctx, v, d, r, nil); err != nil {
		return nil, err
	}
	in.filer = eventlog.NewFiler(in.stream, s.now())
	in.filer.Expected = input.size
	if err := input.each(func(line []byte) error { return in.add(ctx, line) }); err != nil {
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
	memory    *eventMemory
	paid      int // batches of a transaction that are charged
}

// add files an event, after it has committed the earlier ones if their transaction is full.
func (in *intake) add(ctx context.Context, line []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	full := in.filer.Size >= eventTxBytes || in.filer.Events >= eventTxEvents
	if !full && in.filer.Len() >= freeBatches+in.paid { // each event can begin a batch, by its hour or its data subject
		switch err := in.memory.take(batchMemory); {
		case err == nil:
			in.paid++
		case errors.Is(err, graven.ErrLimit): // it does not depend on other requests, so a repeated one is divided alike
			full = true
		default:
			return err
		}
	}
	if full {
		if err := in.commit(ctx); err != nil {
			return err
		}
	}
	in.filer.Add(line)
	return nil
}

// commit writes what the filer has, and replaces it.
func (in *intake) commit(ctx context.Context) error {
	tx := &graven.Tx{Actor: in.actor, ID: in.id}
	if in.parts++; in.parts > 1 && in.id != "" {
		tx.ID = fmt.Sprintf("%s#%d", in.id, in.parts)
	}
	batches := in.filer.Finish()
	seq, replayed, err := in.earlier(tx.ID, batches)
	if err == nil && !replayed {
		seq, err = in.write(ctx, tx, batches)
	}
	if errors.Is(err, graven.ErrConflict) && !errors.Is(err, errOtherEvents) { // a copy of the request was faster, or the settings have changed
		err = &postponedError{err}
	}
	in.receipt.Add(in.filer.Counts)
	in.receipt.Seq, in.receipt.Replayed = seq, replayed
	in.filer = in.filer.Next(in.s.now())
	return err
}

func (in *intake) write(ctx context.Context, tx *graven.Tx, batches []eventlog.Batch) (uint64, error) {
	if tx.ID == "" && in.s.Replicated() { // if the leader fails, the next one can say whether the transaction committed
		key := batches[0].Key
		tx.ID = events.Prefix + string(key[bytes.LastIndexByte(key, '/')+1:])
	}
	for _, b := range batches {
		content, err := in.vault.StageBytes(ctx, b.Value, "")
		if err != nil {
			return 0, &postponedError{err}
		}
		defer content.Discard() // it does nothing once the transaction has taken the value
		if b.Subject != "" {
			content = content.Encrypted("", b.Subject)
		}
		tx.Put(b.Key, content, graven.PutOptions{Type: b.Type})
	}
	receipt, err := in.s.transact(ctx, in.vault, tx)
	if err == nil {
		in.receipt.Warnings = receipt.Warnings
		return receipt.Seq, nil
	}
	if ctx.Err() != nil {
		return 0, err
	}
	if _, unfit := in.vault.CheckFiling(tx); unfit != nil { // until an administrator binds another class
		err = &postponedError{err}
	}
	return 0, err
}

var errOtherEvents = fmt.Errorf("%w: this %s was used for other events", graven.ErrConflict, routes.IdempotencyHeader)

// earlier returns the record that already has the filer's events under an idempotency id. The keys of a repeated request
// differ, so the vault cannot tell.
func (in *intake) earlier(id string, batches []eventlog.Batch) (seq uint64, found bool, err error) {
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
	sum := func(mediaType string, value []byte) (sum uint64) { // of the lines, in any order
		_, rules, _ := events.ParseRules(mediaType)
		lines, _ := (&events.Batch{Rules: rules}).Lines(value) // what is no batch has none
		for line := range bytes.Lines(lines) {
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
		difference += sum(ops[i].Type, text)
	}
	for _, b := range batches {
		difference -= sum(b.Type, b.Value)
	}
	if difference != 0 {
		return 0, false, errOtherEvents
	}
	return seq, true, nil
}
