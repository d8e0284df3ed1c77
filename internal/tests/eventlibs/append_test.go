package eventlibs

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"graven"
	"graven/eventlog"
	"graven/internal/client"
	"graven/internal/engine/vault"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

type object = map[string]any

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const stamp = `"2026-03-01T12:00:00.000000Z"`

func TestLinesStayAndValuesGetATime(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		done, err := start().AppendEvents(t.Context(), "app", []any{
			"2025-01-01 00:00:00 text\r", []byte("\tat \xff"), `{"Records":[{"a":1}]}`,
			object{"a": "<\n>"},
			struct{}{},
			object{"ts": 1700000000},
			object{"time": "soon"},
			json.RawMessage("{\n \"b\": 1}"),
		}, events.AppendOptions{Time: noon})
		must(t, err)
		s.expect("2025-01-01 00:00:00 text\r", "\tat \xff", `{"Records":[{"a":1}]}`,
			`{"time":`+stamp+`,"a":"<\n>"}`, `{"time":`+stamp+`}`, `{"ts":1700000000}`, `{"time":"soon"}`, `{"time":`+stamp+`,"b":1}`)
		if !strings.Contains(strings.Join(done.Warnings, "\n"), "1 of 8 events are possible matches for 14 hours") || done.Replayed || done.ID == "" {
			t.Errorf("got %+v", done)
		}
		if ops, err := s.Vault.View().Ops(done.Seq); err != nil || len(ops) != 4 {
			t.Errorf("record %d has %d ops, expected one for each hour and a pointer: %v", done.Seq, len(ops), err)
		}
	})
}

func TestBadCallsStoreNothing(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		to, size := start(), s.Vault.View().Size()
		half := strings.Repeat("x", events.MaxAppendBytes/2)
		for problem, list := range map[string][]any{
			"event 1: invalid events: the line has a line feed": {"good", "a\nb"},
			"empty or blank":       {"good", ""},
			"a JSON object":        {"good", 7},
			"unsupported value":    {object{"a": math.NaN()}},
			"but has 0":            {},
			"but has 50001":        slices.Repeat([]any{"x"}, 50_001),
			"the first 2 events":   {half, half},
			"the limit is 1677721": {half + half},
		} {
			if _, err := to.AppendEvents(t.Context(), "app", list, events.AppendOptions{}); !errors.Is(err, events.ErrInvalid) || !strings.Contains(err.Error(), problem) {
				t.Errorf("expected %q, got %v", problem, err)
			}
		}
		if s.Vault.View().Size() != size {
			t.Error("the log has grown")
		}
	})
}

func TestLargestCalls(t *testing.T) {
	tally.FromCI(t)
	both(t, func(t *testing.T, s *site, start func() calls) {
		s.bind("secret", "events/app/", true, false)
		line := strings.Repeat("x", events.MaxEvent)
		for range 2 {
			_, err := start().AppendEvents(t.Context(), "app", []any{line}, events.AppendOptions{ID: "large"})
			must(t, err)
		}
		s.expect(line)
		hours := make([]any, events.MaxAppendEvents)
		for i := range hours {
			hours[i] = object{"time": noon.Add(-time.Duration(i) * time.Hour)}
		}
		_, err := start().AppendEvents(t.Context(), "hours", hours, events.AppendOptions{})
		must(t, err)
	})
}

func TestAnIDStoresOnce(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		s.bind("people", "events/app/", true, true)
		s.set(func(stream *events.Stream) { stream.SubjectField, stream.Compress = "user", true })
		list, o := []any{object{"user": "ann"}, object{"user": "bob"}, "no subject"}, events.AppendOptions{ID: "order-7"}
		first, err := start().AppendEvents(t.Context(), "app", list, o)
		must(t, err)
		lines := stored(t, s.Vault)
		s.set(func(stream *events.Stream) { stream.TimeField = "at" })
		if again, err := start().AppendEvents(t.Context(), "app", list, o); err != nil || !again.Replayed || again.Seq != first.Seq {
			t.Fatalf("the repeated call gave %+v, %v", again, err)
		}
		for _, other := range [][]any{list[:2], append(list, list[0]), {list[0], object{"user": "bop"}, list[2]}} {
			_, err = start().AppendEvents(t.Context(), "app", other, o)
			if used, is := errors.AsType[*events.UsedIDError](err); !is || !used.Different || used.Seq != first.Seq {
				t.Errorf("other events gave %v", err)
			}
		}
		if _, err = start().AppendEvents(t.Context(), "other", list, o); !errors.As(err, new(*events.UsedIDError)) {
			t.Errorf("another stream gave %v", err)
		}
		s.expect(lines...)

		_, err = retentionadmin.New(s.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: retentiontest.By})
		must(t, err)
		_, err = start().AppendEvents(t.Context(), "app", list, o)
		if used, is := errors.AsType[*events.UsedIDError](err); !is || used.Different {
			t.Errorf("erased events gave %v", err)
		}
		r, err := start().SearchEvents(t.Context(), events.Query{Stream: "app"}, events.SearchOptions{}, nil)
		if err != nil || r.Matches != 2 || r.Erased != 1 || !strings.HasPrefix(r.Verdict[1], "ERASED") {
			t.Errorf("after the shred, the search gave %+v, %v", r, err)
		}
	})
}

// Another actor stands for a vault that has forgotten the id.
func TestAForgottenIDWithItsTimeStoresNothing(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		o := events.AppendOptions{ID: "order-7", Time: noon}
		_, err := (&eventlog.Log{Vault: (*graven.Vault)(s.Vault), Actor: "earlier"}).AppendEvents(t.Context(), "app", []any{"a"}, o)
		must(t, err)
		if _, err = start().AppendEvents(t.Context(), "app", []any{"a"}, o); !errors.As(err, new(*events.UsedIDError)) {
			t.Errorf("got %v", err)
		}
		s.expect("a")
	})
}

func TestKeysDoNotDependOnTheContent(t *testing.T) {
	s := newSite(t)
	var keys []string
	for _, stream := range []string{"ann", "bob"} {
		done, err := (&eventlog.Log{Vault: (*graven.Vault)(s.Vault), Actor: stream}).AppendEvents(t.Context(), stream, []any{object{"user": stream}}, events.AppendOptions{ID: "1", Time: noon})
		must(t, err)
		op, err := s.Vault.View().Op(done.Seq, 0)
		must(t, err)
		keys = append(keys, strings.TrimPrefix(string(op.Key), events.KeyPrefix(stream)))
	}
	if keys[0] != keys[1] {
		t.Errorf("the keys end with %q", keys)
	}
}

func TestTheRoleAppendSuffices(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		t.Run(fmt.Sprint("encrypted=", encrypted), func(t *testing.T) {
			s := newSite(t)
			s.bind("audit", "events/app/", encrypted, false)
			secret := s.grant("events/app/", "append")
			c, list := s.dial(secret), []any{object{"n": 1}, strings.Repeat(rand.Text(), 20_000)}
			s.onCommit(loseAnswer)
			_, err := c.AppendEvents(t.Context(), "app", list, events.AppendOptions{})
			open, is := errors.AsType[*client.UnconfirmedError](err)
			if !is {
				t.Fatalf("a lost answer gave %v", err)
			}
			s.between.Store(nil)
			done, err := c.AppendEvents(t.Context(), "app", list, events.AppendOptions{ID: open.ID})
			if err != nil || !done.Replayed {
				t.Fatalf("the retry gave %+v, %v", done, err)
			}
			_, err = s.dial(secret).AppendEvents(t.Context(), "app", list, events.AppendOptions{ID: open.ID})
			if used, is := errors.AsType[*events.UsedIDError](err); !is || used.Different || used.Seq != done.Seq {
				t.Errorf("a new program without the time got %v", err)
			}

			o := events.AppendOptions{ID: "with a time", Time: noon}
			for i := range 2 {
				if done, err := s.dial(secret).AppendEvents(t.Context(), "app", list, o); err != nil || done.Replayed != (i == 1) {
					t.Errorf("call %d gave %+v, %v", i, done, err)
				}
			}
			if _, err := s.dial(secret).AppendEvents(t.Context(), "app", []any{object{"n": 2}, list[1]}, o); !errors.As(err, new(*events.UsedIDError)) {
				t.Errorf("other events gave %v", err)
			}
			if n := len(stored(t, s.Vault)); n != 4 {
				t.Errorf("the stream has %d events, expected 4", n)
			}
		})
	}
}

func TestSettingsChangeBetweenCalls(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		to := start()
		add := func(event any) {
			_, err := to.AppendEvents(t.Context(), "app", []any{event}, events.AppendOptions{Time: noon})
			must(t, err)
		}
		add(object{"n": 1})
		s.set(func(stream *events.Stream) { stream.TimeField = "meta.at" })
		add(object{"n": 2})
		s.bind("audit", "events/app/", true, false)
		s.bind("old", "events/app/2020", true, false)
		add(object{"meta": object{"at": "2020-01-01T00:00:00Z"}})
		s.expect(`{"time":`+stamp+`,"n":1}`, `{"meta.at":`+stamp+`,"n":2}`, `{"meta":{"at":"2020-01-01T00:00:00Z"}}`)
	})
}

func TestSignedActor(t *testing.T) {
	s := newSite(t)
	s.bind("audit", "events/app/", false, false)
	signer, vkey := vaulttest.ActorKey(t, "shop", proof.TypeEd25519)
	policy, number := s.Vault.Policy()
	policy.Actors = []record.PolicyActor{{Actor: "shop", Keys: []string{vkey}}}
	_, err := s.Vault.SetPolicy(t.Context(), policy, number)
	must(t, err)
	log := &eventlog.Log{Vault: (*graven.Vault)(s.Vault), Actor: "shop", Sign: signer.SignRequest}
	done, err := log.AppendEvents(t.Context(), "app", []any{"a"}, events.AppendOptions{})
	must(t, err)
	line, err := s.Vault.View().Record(done.Seq)
	must(t, err)
	r, err := record.Parse(line)
	must(t, err)
	if tx := r.Body.(*record.Tx); tx.Sig == nil || tx.Class != "audit" {
		t.Errorf("the record is %s", line)
	}
}

// A server that claims a used id must not make the call succeed.
func TestAFalseReplayIsNoSuccess(t *testing.T) {
	s := newSite(t)
	c := s.dial(token)
	var receipt []byte
	s.onCommit(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if receipt == nil {
			receipt = answerOf(r, honest)
		}
		sendProto(w, receipt)
	})
	o := events.AppendOptions{ID: "1", Time: noon}
	_, err := c.AppendEvents(t.Context(), "app", []any{"a"}, o)
	must(t, err)
	if _, err := c.AppendEvents(t.Context(), "app", []any{"b"}, o); !errors.Is(err, client.ErrLie) {
		t.Errorf("got %v", err)
	}
}

func TestAuthorship(t *testing.T) {
	s := newSite(t)
	s.Class("people", "none", retention.Governance, true)
	commit := func(tx *vault.Tx, keys int) *vault.Receipt {
		for range keys {
			tx.Put([]byte(rand.Text()), vault.Bytes([]byte("v")), vault.PutOptions{})
		}
		r, err := s.Vault.Commit(t.Context(), tx)
		must(t, err)
		return r
	}
	expected := map[*vault.Receipt]record.Authorship{
		commit(&vault.Tx{}, 200):                             {},
		commit(&vault.Tx{}, 1):                               {},
		commit(&vault.Tx{Actor: "ann", Reason: "wide"}, 200): {Actor: "ann", Reason: "wide"},
		commit(&vault.Tx{Actor: "bob", Reason: "r", Class: "people", DataSubject: "a"}, 1): {Actor: "bob", Reason: "r"},
		commit(&vault.Tx{Actor: "cat", Reason: "r", Class: "people", DataSubject: "b"}, 1): {Actor: "cat", ReasonMissing: "erased"},
	}
	_, err := retentionadmin.New(s.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "b", Change: retentiontest.By})
	must(t, err)
	c, prover := s.dial(token), s.dial(s.grant("", "prove"))
	for r, want := range expected {
		check := func(who string, got record.Authorship, err error) {
			if want.Time = got.Time; err != nil || got != want || !got.Time.Equal(r.Time) {
				t.Errorf("%s, record %d: got %+v, %v; expected %+v", who, r.Seq, got, err, want)
			}
		}
		got, err := s.Vault.View().Authorship(r.Seq)
		check("embedded", got, err)
		got, err = c.Authorship(t.Context(), r.Seq)
		check("client", got, err)
		if want.Actor != "" {
			want.Reason, want.ReasonMissing = "", "unreadable"
		}
		if want.Actor == "ann" { // the ops of a wide record are unreadable too, so it may have a claim
			want.ClaimedActorMissing = "unreadable"
		}
		got, err = prover.Authorship(t.Context(), r.Seq)
		check("the role prove", got, err)
	}
	if _, err := c.Authorship(t.Context(), 1); !errors.Is(err, errvalue.ErrNotFound) {
		t.Errorf("a commit line gave %v", err)
	}
	s.between.Store(new(intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/200") {
			_, _ = w.Write([]byte("lies"))
			return
		}
		honest.ServeHTTP(w, r)
	})))
	for r, want := range expected {
		if _, err := c.Authorship(t.Context(), r.Seq); want.Actor == "ann" && !errors.Is(err, client.ErrLie) {
			t.Errorf("another reason gave %v", err)
		}
	}
}
