package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/verdict"
	"graven/internal/wire/signedwire"
)

// EventActivities is [Client.EventStreams] with the last arrival of each stream.
func (c *Client) EventActivities(ctx context.Context) ([]events.Activity, error) {
	var answer struct{ Streams []events.Activity }
	err := c.callJSON(ctx, http.MethodGet, "/events/"+c.vault, nil, &answer)
	return answer.Streams, err
}

// OpenEventStream returns how the events of a stream must be filed, and creates the stream if it is new. The answer is
// unverified.
func (c *Client) OpenEventStream(ctx context.Context, name string) (*events.Stream, error) {
	return c.declareStream(ctx, name, nil, events.Settings{}, events.Rules{})
}

// SetEventStream is [Client.OpenEventStream], and also replaces the stream's settings, and its rules by ones of the newest
// version. It requires the role admin.
func (c *Client) SetEventStream(ctx context.Context, name string, settings events.Settings, rules events.Rules) (*events.Stream, error) {
	rules.Version = events.Version
	body := map[string]any{
		"time": settings.TimeField, "subject": settings.SubjectField, "version": rules.Version,
		"zone": rules.Zone, "layout": rules.Layout, "year": rules.Year, "list": rules.List, "compress": rules.Compress,
	}
	s, err := c.declareStream(ctx, name, body, settings, rules)
	if err == nil && s.Rules != rules {
		return nil, verdict.OldServer(c.line.url)
	}
	return s, err
}

// declareStream puts a body, or without one only creates the stream. It signs only a declaration with these settings and
// rules. The version of the rules is the server's choice.
func (c *Client) declareStream(ctx context.Context, name string, body any, settings events.Settings, rules events.Rules) (*events.Stream, error) {
	declares := signedwire.Writes(events.Prefix+name, []byte{})
	ctx = signedwire.ExpectOnly(ctx, func(op record.Op) bool {
		s, r, err := events.ParseRules(op.Type)
		expected := rules
		expected.Version = r.Version
		return declares(op) && err == nil && s == settings && r == expected
	})
	var answer struct{ Stream events.Stream }
	method, text, into := http.MethodPost, []byte(nil), any(&answer)
	if body != nil {
		method, into = http.MethodPut, &answer.Stream
		text, _ = json.Marshal(body) // it has only scalars
	}
	err := c.callJSON(ctx, method, "/events/"+c.vault+"/"+url.PathEscape(name), text, into, signedwire.EventsHeader, fmt.Sprint(events.StoredTimes))
	if err != nil {
		return nil, err
	}
	s := &answer.Stream
	if s.Version > events.Version {
		return nil, &finalError{verdict.Newer(fmt.Errorf("stream %q has version %d", name, s.Version))}
	}
	if s.Name != name || s.Validate(s.Settings) != nil {
		return nil, lie(fmt.Errorf("the answer does not describe the stream %q", name))
	}
	return s, nil
}
