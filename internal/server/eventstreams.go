package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/server/routes"
	"graven/internal/wire/signedwire"
)

// eventRoutes are those of event streams. A search needs none of its own: it is a list of keys, and their values.
func (s *Server) eventRoutes() []routes.Route {
	const durable = " The stream is created if it is new. Responds when the events are durable. Every failure that can end is 503 with Retry-After."
	takes := []string{
		requestID, "header Content-Encoding: gzip or zstd; the body may have 64 MiB after decompression",
		"query timeout: ignored; Kubernetes sends it",
	}
	return []routes.Route{
		{
			Pattern: "GET /events/{vault}", Handler: answerJSON(s.listStreams), Does: "Returns {streams}: the event streams that the caller may read, with their settings and last arrivals.",
			Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "PUT /events/{vault}/{stream}", Handler: answerJSON(s.putStream), Does: "Replaces the settings of a stream, and returns it. The body is {time, subject}: the fields that have an event's time and its data subject. It may also have zone, layout, year, list, compress and version (2), as in graven events set; those that it lacks are kept. Requires the admin role.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"time", "subject", "version", "zone", "layout", "year", "list", "compress"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "POST /events/{vault}/{stream}", Handler: s.postEvents, Does: "Adds the events in the body: lines, a JSON array of objects, or a wrapper such as CloudTrail's or a Kubernetes EventList. If the Content-Type has lines=separate, no line takes the time of an earlier one. Returns {events, seq, warnings}, or for an empty body {stream}. Events that name several data subjects are left out; the status is then 422, and {refused, refused_numbers} says which." + durable,
			Shipped: true, Takes: takes, Body: anyBytes, Use: routes.ReadToEnd, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "POST /events/{vault}/{stream}/v1/logs", Handler: s.postLogs, Does: "Adds the log records of an OTLP/HTTP request, in protobuf or JSON." + durable,
			Shipped: true, Takes: takes, Body: object{protobufType: object{}, "application/json": object{}}, Use: routes.ReadToEnd, Status: "200", Gives: anyBytes,
		},
	}
}

// streamDesk admits a request about the stream in its path.
func (s *Server) streamDesk(r *http.Request, a action) (*vault.Vault, *desk, error) {
	name := r.PathValue("stream")
	if err := events.CheckName(name); err != nil {
		return nil, nil, invalid("%v", err)
	}
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, nil, err
	}
	v, err := d.vault(a, []byte(events.KeyPrefix(name)))
	return v, d, err
}

// openStream is [eventlog.Open] under the rules of every write. change may be nil.
func (s *Server) openStream(ctx context.Context, v *vault.Vault, d *desk, r *http.Request, change func(*events.Stream)) (*events.Stream, error) {
	name := r.PathValue("stream")
	stream, err := eventlog.Find(v, name)
	if change != nil || errors.Is(err, base.ErrNotFound) {
		knows := r.Header.Get(signedwire.EventsHeader)
		// A client that files events itself opens its stream with an empty request. Before 0.6.0 it writes no pointers.
		lacksPointers := knows == "2" || knows == "" && r.Method == http.MethodPost && r.ContentLength == 0
		edit := func(stream *events.Stream, isNew bool) {
			if eventlog.Create(stream, isNew); isNew && lacksPointers {
				stream.Pointers = false
			}
			if change != nil {
				change(stream)
			}
		}
		err = s.write(ctx, v, documentWrite, func() (err error) {
			stream, err = eventlog.Open(ctx, v, name, edit, d.author(ctx))
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	return stream, eventfiling.CheckZone(stream.Zone)
}

// readStreamChange reads a body that replaces a stream's settings, and those of its rules that it names.
func readStreamChange(r *http.Request) (func(*events.Stream), error) {
	var body json.RawMessage
	var asked events.Stream
	err := json.NewDecoder(r.Body).Decode(&body) // see prepareBody
	if err == nil {
		err = json.Unmarshal(body, &asked)
	}
	if err != nil {
		return nil, invalid("expected {time, subject}: %v", err)
	}
	return func(s *events.Stream) {
		before := s.Version
		_ = json.Unmarshal(body, &s.Rules) // it was read above
		s.Settings, s.Version = asked.Settings, cmp.Or(asked.Version, before)
		if s.Rules != (events.Rules{}) {
			s.Version = cmp.Or(s.Version, events.Version)
		}
	}, nil
}

func (s *Server) putStream(r *http.Request) (any, error) {
	v, err := s.administer(r)
	if err != nil {
		return nil, err
	}
	_, d, err := s.streamDesk(r, manage)
	if err != nil {
		return nil, err
	}
	change, err := readStreamChange(r)
	if err != nil {
		return nil, err
	}
	stream, err := s.openStream(r.Context(), v, d, r, change)
	if err != nil {
		return nil, err
	}
	if _, err := s.Witnessed(r.Context(), v, v.View().Seq(), 0); err != nil {
		return nil, err
	}
	described := []events.Stream{*stream}
	return &described[0], eventlog.AddClasses(r.Context(), v, described)
}
