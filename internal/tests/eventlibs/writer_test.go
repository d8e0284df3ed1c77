package eventlibs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/slogtest"
	"time"

	"graven"
	"graven/eventlog"
	"graven/internal/format/record/events"
)

func write(t *testing.T, w writer, lines ...string) {
	t.Helper()
	for _, line := range lines {
		must(t, w.Write(t.Context(), line))
	}
}

func TestWriterBatchesBySizeAndDelay(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		s.set(func(*events.Stream) {})
		for _, o := range []events.WriterOptions{{MaxDelay: time.Millisecond}, {MaxDelay: time.Hour, BatchBytes: 100}} {
			o.WhenFull = events.Block
			size := s.Vault.View().Size()
			w := newWriter(t, start(), o)
			must(t, w.Write(t.Context(), object{"a": strings.Repeat("x", 100)}))
			_, err := s.Vault.Await(t.Context(), size)
			must(t, errors.Join(err, w.Close(t.Context())))
		}
	})
}

func TestConcurrentWritersWithASmallBuffer(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		var r reports
		o := r.options(events.Block)
		o.BufferBytes = 8000
		w := newWriter(t, start(), o)
		var group sync.WaitGroup
		lines := make([]string, 400)
		for first := range 8 {
			group.Go(func() {
				for i := first; i < len(lines); i += 8 {
					lines[i] = fmt.Sprint("2026-03-01 12:00:00 event ", i)
					if err := w.Write(t.Context(), lines[i]); err != nil {
						t.Error(err)
					}
				}
				if err := w.Flush(t.Context()); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		s.expect(lines...)
		must(t, w.Close(t.Context()))
		if len(r.warnings) != 1 {
			t.Errorf("got %d warnings, expected one for missing zones", len(r.warnings))
		}
		if err := w.Write(t.Context(), "late"); !errors.Is(err, events.ErrWriterClosed) {
			t.Errorf("after Close: %v", err)
		}
		r.expect(t, []string{"late"}, nil)
	})
}

func TestAFullBuffer(t *testing.T) {
	for _, whenFull := range []events.WhenFull{events.Block, events.Drop} {
		t.Run(fmt.Sprint(whenFull), func(t *testing.T) {
			s, release := newSite(t), make(chan struct{})
			s.onCommit(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
				select {
				case <-release:
					honest.ServeHTTP(w, r)
				case <-t.Context().Done():
				}
			})
			var r reports
			o := r.options(whenFull)
			o.BufferBytes = 150
			w := newWriter(t, s.dial(token), o)
			write(t, w, "a", "b")
			short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			if err := w.Write(short, "c"); !errors.Is(err, events.ErrBufferFull) || errors.Is(err, context.DeadlineExceeded) != (whenFull == events.Block) {
				t.Errorf("Write gave %v", err)
			}
			if err := w.Flush(short); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("Flush gave %v", err)
			}
			close(release)
			must(t, w.Flush(t.Context()))
			if err := w.Close(t.Context()); !errors.Is(err, events.ErrUndelivered) {
				t.Errorf("Close gave %v", err)
			}
			s.expect("a", "b")
			r.expect(t, []string{"c"}, nil)
		})
	}
	if _, err := new(eventlog.Log).NewEventWriter("app", events.WriterOptions{}); err == nil {
		t.Error("a writer needs no choice for a full buffer")
	}
}

// refuse2020 makes the vault refuse the events of that year, for which a binding requires a data subject.
func (s *site) refuse2020() { s.bind("people", "events/app/2020", true, true) }

const bad = "2020-01-01T00:00:00Z bad"

func TestABadEventSparesItsNeighbours(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		s.refuse2020()
		var r reports
		w := newWriter(t, start(), r.options(events.Block))
		write(t, w, "a", "b", bad, "c")
		if err := w.Write(t.Context(), "two\nlines"); !errors.Is(err, events.ErrInvalid) {
			t.Errorf("Write gave %v", err)
		}
		write(t, w, "d")
		for range 2 {
			if err := w.Flush(t.Context()); !errors.Is(err, events.ErrUndelivered) {
				t.Errorf("Flush gave %v", err)
			}
		}
		s.expect("a", "b", "c", "d")
		r.expect(t, []string{"two\nlines", bad}, nil)
	})
}

func deny(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusForbidden)
	_, _ = w.Write([]byte(`{"code":"permission_denied","message":"denied"}`))
}

func TestALostAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		lines        []string
		meanwhile    func(*site)
		stored, lost []string
		unknown      []string
	}{
		"is retried":              {lines: []string{"a", "b"}, stored: []string{"a", "b"}},
		"hides a refusal":         {lines: []string{bad, "a", "b"}, stored: []string{"a", "b"}, lost: []string{bad}},
		"and then other settings": {lines: []string{"a"}, stored: []string{"a"}, unknown: []string{"a"}, meanwhile: func(s *site) { s.set(func(s *events.Stream) { s.TimeField = "at" }) }},
		"and then refusals":       {lines: []string{"a", "b"}, stored: []string{"a", "b"}, unknown: []string{"a", "b"}, meanwhile: func(s *site) { s.onCommit(deny) }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.refuse2020()
			var attempts atomic.Int32
			s.onCommit(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
				if attempts.Add(1) > 1 {
					honest.ServeHTTP(w, r)
					return
				}
				loseAnswer(w, r, honest)
				if c.meanwhile != nil {
					c.meanwhile(s)
				}
			})
			var r reports
			w := newWriter(t, s.dial(s.grant("events/app/", "append")), r.options(events.Block))
			write(t, w, c.lines...)
			if err := w.Close(t.Context()); (err != nil) != (c.lost != nil || c.unknown != nil) {
				t.Errorf("Close gave %v", err)
			}
			s.expect(c.stored...)
			r.expect(t, c.lost, c.unknown)
			if warning := <-r.warnings; !strings.Contains(warning, "will be sent again") {
				t.Errorf("the warning is %q", warning)
			}
		})
	}
}

func TestCloseReportsWhatRemains(t *testing.T) {
	s := newSite(t)
	s.onCommit(loseAnswer)
	var r reports
	o := r.options(events.Block)
	o.BatchBytes = 1
	w := newWriter(t, s.dial(token), o)
	write(t, w, "sent", "queued")
	<-r.warnings
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := w.Close(ended); !errors.Is(err, events.ErrUndelivered) {
		t.Errorf("Close gave %v", err)
	}
	s.expect("sent")
	r.expect(t, []string{"queued"}, []string{"sent"})
}

func TestAGeneralRefusalIsNotBisected(t *testing.T) {
	s := newSite(t)
	c := s.dial(token)
	_, err := c.AppendEvents(t.Context(), "app", []any{"a"}, events.AppendOptions{})
	must(t, err)
	_, err = s.Vault.ClosePermanently(t.Context(), "")
	must(t, err)
	var commits atomic.Int32
	s.onCommit(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		commits.Add(1)
		honest.ServeHTTP(w, r)
	})
	var r reports
	w := newWriter(t, c, r.options(events.Drop))
	write(t, w, "b", "c", "d")
	if err := w.Close(t.Context()); err == nil || commits.Load() != 1 {
		t.Errorf("after %d commits, Close gave %v", commits.Load(), err)
	}
	r.expect(t, []string{"b", "c", "d"}, nil)
}

func TestSlogtest(t *testing.T) {
	s := newSite(t)
	w := newWriter(t, &eventlog.Log{Vault: (*graven.Vault)(s.Vault)}, events.WriterOptions{WhenFull: events.Block})
	slogtest.Run(t, func(*testing.T) slog.Handler { return w.Handler(nil) }, func(t *testing.T) (event map[string]any) {
		must(t, w.Flush(t.Context()))
		lines := stored(t, s.Vault)
		must(t, json.Unmarshal([]byte(lines[len(lines)-1]), &event))
		return event
	})
}

func TestAnAttributeDoesNotDateARecord(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		to := start()
		w := newWriter(t, to, new(reports).options(events.Block))
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for _, attribute := range []slog.Attr{slog.Duration("time", 1500*time.Millisecond), slog.Time("timestamp", noon.AddDate(-1, 0, 0)), slog.Any("f", func() {}), slog.Time("created_at", noon.AddDate(-1, 0, 0))} {
			r := slog.NewRecord(noon, slog.LevelInfo, "two\nlines", 0)
			r.AddAttrs(attribute)
			must(t, w.Handler(nil).Handle(ended, r))
		}
		must(t, w.Close(t.Context()))
		r, err := to.SearchEvents(t.Context(), events.Query{Stream: "app", From: noon, Before: noon.Add(time.Second)}, events.SearchOptions{}, nil)
		if err != nil || r.Matches != 4 || r.Possible > 0 {
			t.Errorf("found %+v, %v in %q", r, err, stored(t, s.Vault))
		}
	})
}
