package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"mime"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/server/otlp"
	"graven/internal/server/routes"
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
	eventfiling.Counts
	eventRefusals
	Seq      uint64         `json:"seq,omitempty"` // of the last transaction
	Replayed bool           `json:"replayed"`
	Warnings []string       `json:"warnings,omitempty"`
	Stream   *events.Stream `json:"stream,omitempty"` // only for a request without events
}

// eventInput is the events of a request that was found well formed.
type eventInput struct {
	size int // of all events, in bytes
	each func(by *eventfiling.Splitter, add func(line []byte) error) error
	// separate says that each line is a message of its own, which takes no time from the line before it.
	separate bool
}

// mayBeText matches the media types of text, and those that say nothing about the content: none, those that tools send by default,
// and those of compression.
var mayBeText = regexp.MustCompile(`^$|^text/|\b(?:(?:nd)?json(?:l|lines)?|ldjson|xml|yaml|csv|text|plain|log|syslog|logfmt|logplex|cef|gelf)\b|` +
	`/(?:octet-stream|x-www-form-urlencoded|(?:x-)?(?:gzip|zstd|bzip2))$`)

// postEvents takes what an [eventfiling.Splitter] reads.
func (s *Server) postEvents(w http.ResponseWriter, r *http.Request) {
	onlyLines, decode := false, eventlog.Decode
	switch mediaType := mediaTypeOf(r); mediaType {
	case events.MediaType:
		onlyLines, decode = true, eventlog.RequireText
	case "multipart/form-data":
		failEvents(w, r, fmt.Errorf("%w: send the events as the body, not as a form; curl does so with --data-binary @FILE", errEventFormat))
		return
	case protobufType:
		failEvents(w, r, invalid("this route takes JSON and text; for OTLP, add /v1/logs to the path"))
		return
	default:
		if !mayBeText.MatchString(mediaType) {
			failEvents(w, r, fmt.Errorf("%w: the Content-Type %.80q is not text; set the shipper's format to JSON, and send it as application/json", errEventFormat, mediaType))
			return
		}
	}
	receipt, err := s.takeEvents(r, func(memory *eventMemory) (eventInput, error) {
		text, err := readEventBody(r, memory, decode)
		if err != nil {
			return eventInput{}, err
		}
		split := (*eventfiling.Splitter).Text
		if onlyLines {
			split = (*eventfiling.Splitter).Lines
		} else if eventfiling.MaySpanLines(text) {
			err = memory.take(len(text))
		}
		each := func(by *eventfiling.Splitter, add func([]byte) error) error { return split(by, text, add) }
		_, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed one is like none
		return eventInput{size: len(text), each: each, separate: parameters["lines"] == "separate"}, err
	})
	if err != nil {
		failEvents(w, r, err)
		return
	}
	if receipt.Refused > 0 {
		sendPartlyRefused(w, receipt)
		return
	}
	sendJSON(w, r, receipt)
}

// postLogs takes an export request of OTLP/HTTP.
func (s *Server) postLogs(w http.ResponseWriter, r *http.Request) {
	mediaType := mediaTypeOf(r)
	receipt, err := s.takeEvents(r, func(memory *eventMemory) (eventInput, error) { return readLogs(r, mediaType, memory) })
	if err != nil {
		failEvents(w, r, err)
		return
	}
	send(w, r, mediaType, otlp.Response(receipt.Refused, strings.Join(receipt.Warnings, ". "), mediaType != protobufType))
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
	return eventInput{size: request.Size, separate: true, each: func(by *eventfiling.Splitter, add func([]byte) error) error {
		return request.Each(r.Context(), func(line []byte) error { return by.Lines(line, add) })
	}}, nil
}

func mediaTypeOf(r *http.Request) string {
	mediaType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // a malformed one is like none
	return mediaType
}

var errEventFormat = fmt.Errorf("%w: unsupported format", base.ErrInvalid)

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
	in := &intake{s: s, vault: v, input: input, memory: memory, actor: d.actor(), id: r.Header.Get(routes.IdempotencyHeader)}
	if in.stream, err = s.openStream(ctx, v, d, r, nil); err != nil {
		return nil, err
	}
	if field := in.stream.SubjectField; field != "" {
		in.input = in.receipt.filter(input, field)
	}
	if err := in.store(ctx); err != nil {
		return nil, err
	}
	if in.stream.SubjectField != "" && !in.receipt.Replayed {
		s.intake.warnings.refused(s.now(), v.Name(), in.actor, in.stream.Name, &in.receipt)
	}
	if in.receipt.Refused > 0 {
		in.receipt.Warnings = slices.Concat([]string{in.receipt.refusal()}, in.receipt.Warnings)
		if in.receipt.Events == 0 {
			return &in.receipt, nil
		}
	}
	if in.receipt.Events == 0 {
		described := []events.Stream{*in.stream}
		return &eventReceipt{Stream: &described[0]}, eventlog.AddClasses(ctx, v, described)
	}
	in.receipt.Warnings = slices.Concat(in.receipt.Warnings, notice.Texts(in.receipt.Counts.Warnings(in.stream)))
	_, err = s.Witnessed(ctx, v, in.receipt.Seq, 0)
	return &in.receipt, err
}

// intake commits the events of one request.
type intake struct {
	s         *Server
	vault     *vault.Vault
	stream    *events.Stream
	actor, id string
	input     eventInput
	filer     *eventfiling.Filer
	parts     int // transactions so far
	receipt   eventReceipt
	memory    *eventMemory
	paid      int // batches of a transaction that are charged
	grown     int // bytes of a transaction that are charged beyond the input's size
}

// store makes all events of the input durable.
func (in *intake) store(ctx context.Context) error {
	if small := in.asSharer(); small != nil {
		return in.share(ctx, small)
	}
	in.filer = eventfiling.NewFiler(in.stream, in.s.now())
	in.filer.Expected = in.input.size
	err := in.input.each(eventfiling.SplitterFor(in.stream), func(line []byte) error { return in.add(ctx, line) })
	if err != nil || in.filer.Events == 0 {
		return err
	}
	return in.commit(ctx)
}

// add files an event, after it has committed the earlier ones if their transaction is full.
func (in *intake) add(ctx context.Context, line []byte) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	full := in.filer.Size >= eventTxBytes || in.filer.Events >= eventTxEvents
	if !full && in.filer.Events > 0 {
		err := in.charge(len(line))
		full = errors.Is(err, base.ErrLimit) // it does not depend on other requests, so a repeated one is divided alike
		if err != nil && !full {
			return err
		}
	}
	if full {
		if err := in.commit(ctx); err != nil {
			return err
		}
	}
	fileEvent(in.filer, line, in.input.separate)
	return nil
}

// charge takes the memory for another event. It can begin a batch, by its hour or its data subject. With the members of their
// wrapper, events can also be larger than the input.
func (in *intake) charge(size int) error {
	batches := max(in.filer.Len()+1-freeBatches-in.paid, 0)
	growth := max(in.filer.Size+size-in.input.size-in.grown, 0)
	err := in.memory.take(batches*batchMemory + growth)
	if err == nil {
		in.paid, in.grown = in.paid+batches, in.grown+growth
	}
	return err
}

func fileEvent(filer *eventfiling.Filer, line []byte, beginsInput bool) {
	if beginsInput {
		_ = filer.Continue("") // only a lead can be malformed
	}
	filer.Add(line)
}

// commit writes what the filer has, and replaces it.
func (in *intake) commit(ctx context.Context) error {
	in.parts++
	id := in.id
	if in.parts > 1 && id != "" {
		id = fmt.Sprintf("%s#%d", id, in.parts)
	}
	batches, counts := in.filer.Finish(), in.filer.Counts
	in.filer = in.filer.Next(in.s.now())
	seq, replayed, err := in.earlier(id, batches)
	if err != nil || replayed {
		in.receipt.Add(counts)
		in.receipt.Seq, in.receipt.Replayed = seq, replayed
		return err
	}
	return in.s.write(ctx, in.vault, dataWrite, func() error {
		receipt, err := in.put(ctx, id, batches)
		if err == nil {
			in.stored(receipt, &counts)
		}
		return err
	})
}

// stored notes the request's events in a transaction that has committed.
func (in *intake) stored(receipt *vault.Receipt, counts *eventfiling.Counts) {
	in.receipt.Add(*counts)
	in.receipt.Seq, in.receipt.Replayed, in.receipt.Warnings = receipt.Seq, false, receipt.Warnings
	in.s.intake.warnings.report(in.s.now(), in.vault.Name(), in.actor, in.stream, counts)
}

// put commits batches that [Server.write] has admitted.
func (in *intake) put(ctx context.Context, id string, batches []eventfiling.Batch) (*vault.Receipt, error) {
	tx := &vault.Tx{Actor: in.actor, ID: id}
	if tx.ID == "" && in.s.Replicated() { // if the leader fails, the next one can say whether the transaction committed
		key := batches[0].Key
		tx.ID = events.Prefix + string(key[bytes.LastIndexByte(key, '/')+1:])
	}
	for _, b := range batches {
		content, err := in.vault.StageBytes(ctx, b.Value, "")
		if err != nil {
			return nil, &postponedError{err}
		}
		defer content.Discard() // it does nothing once the transaction has taken the value
		if b.Subject != "" {
			content = content.Encrypted("", b.Subject)
		}
		tx.Put(b.Key, content, vault.PutOptions{Type: b.Type})
	}
	receipt, err := in.vault.Commit(ctx, tx)
	if err == nil || ctx.Err() != nil {
		return receipt, err
	}
	if errors.Is(err, base.ErrConflict) { // a copy of the request was faster, or the settings have changed
		return nil, &postponedError{err}
	}
	if _, unfit := in.vault.CheckFiling(tx); unfit != nil { // until an administrator binds another class
		return nil, &postponedError{err}
	}
	return nil, err
}

var errOtherEvents = fmt.Errorf("%w: this %s was used for other events", base.ErrConflict, routes.IdempotencyHeader)

// earlier returns the record that already has the filer's events under an idempotency id. The keys of a repeated request
// differ, so the vault cannot tell.
func (in *intake) earlier(id string, batches []eventfiling.Batch) (seq uint64, found bool, err error) {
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
		b := events.Batch{Rules: rules}
		lines, _ := b.Lines(value) // what is no batch has none
		for line := range bytes.Lines(lines) {
			sum += maphash.Bytes(seed, b.EventOf(line))
		}
		return sum
	}
	for i := range ops {
		if events.StreamOf(ops[i].Key) != in.stream.Name || !ops[i].HasValue() {
			return 0, false, errOtherEvents
		}
		value, err := w.ValueAt(seq, &ops[i])
		if errors.Is(err, retention.ErrErased) { // there is nothing to compare with, and the events must not return
			return seq, true, nil
		}
		var text []byte
		if err == nil {
			text, err = value.Bytes()
		}
		if err != nil {
			return 0, false, err
		}
		if events.IsShared(ops[i].Type) && bytes.Contains(append([]byte("\n"), text...), []byte("\n\n")) { // likewise
			return seq, true, nil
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
