package eventlibs

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/signedwire"
)

// share appends one event for each of eight users, which become one batch.
func (s *site) share(to calls, o events.AppendOptions) (lines []string) {
	s.t.Helper()
	var list []any
	for i := range 8 {
		lines = append(lines, fmt.Sprintf(`{"time":"2021-03-01T10:00:00Z","user":"u%d"}`, i))
		list = append(list, lines[i])
	}
	_, err := to.AppendEvents(s.t.Context(), "app", list, o)
	must(s.t, err)
	return lines
}

func (s *site) withSubjects() {
	s.bind("people", "events/app/", true, true)
	s.set(func(stream *events.Stream) { stream.SubjectField = "user" })
}

func (s *site) shredUser(user string) {
	_, err := retentionadmin.New(s.Vault).Shred(s.t.Context(), retention.ShredRequest{DataSubject: user, Change: retentiontest.By})
	must(s.t, err)
}

func TestPagesOfASharedBatchSurviveAnErasure(t *testing.T) {
	both(t, func(t *testing.T, s *site, start func() calls) {
		s.withSubjects()
		repeatable := events.AppendOptions{ID: "call", Time: time.Now()}
		lines := s.share(start(), repeatable)
		s.share(start(), repeatable)
		s.share(start(), events.AppendOptions{ID: "call"})
		var found []string
		page := events.SearchOptions{NewestFirst: true, Limit: 3}
		for _, erased := range []string{"u0", "u6", "u2"} { // before and after the cursor
			r, err := start().SearchEvents(t.Context(), events.Query{Stream: "app"}, page, func(m *events.Match) error {
				found = append(found, string(m.Line))
				return nil
			})
			if must(t, err); r.Batches != 1 {
				t.Fatalf("the events are in %d batches", r.Batches)
			}
			page.Cursor = r.NextCursor
			s.shredUser(erased)
		}
		if slices.Reverse(found); !slices.Equal(found, lines[1:]) {
			t.Errorf("the pages have %q", found)
		}
	})
}

// changeValues lets a server lie in each answer that has decrypted values.
func (s *site) changeValues(change func(*ledgerpb.ProveResponse)) {
	s.between.Store(new(intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if r.Header.Get(signedwire.EventsHeader) == "" || !strings.HasSuffix(r.URL.Path, "/Prove") {
			honest.ServeHTTP(w, r)
			return
		}
		r.Header.Del("Accept-Encoding")
		recorded, answer := httptest.NewRecorder(), &ledgerpb.ProveResponse{}
		honest.ServeHTTP(recorded, r)
		if err := proto.Unmarshal(recorded.Body.Bytes(), answer); err != nil {
			s.t.Error(err)
		}
		change(answer)
		body, _ := proto.Marshal(answer) // it has just been read
		w.Header().Set("Content-Type", recorded.Header().Get("Content-Type"))
		_, _ = w.Write(body)
	})))
}

func TestAServerCannotHideALineOfASharedBatch(t *testing.T) {
	s := newSite(t)
	s.withSubjects()
	s.share(s.dial(token), events.AppendOptions{})
	s.shredUser("u0")
	keyOf := func(a *ledgerpb.ProveResponse) encryption.ValueKey {
		key, _ := encryption.ParseValueKey(a.Decrypted[0].ValueKey) // the honest server wrote it
		return key
	}
	for name, c := range map[string]struct {
		change   func(*ledgerpb.ProveResponse)
		expected error
	}{
		"nothing":                {func(*ledgerpb.ProveResponse) {}, nil},
		"no proof of an erasure": {func(a *ledgerpb.ProveResponse) { a.Erasures = nil }, client.ErrUnproven},
		"a further sealed line": {func(a *ledgerpb.ProveResponse) {
			key := keyOf(a)
			hidden := slices.Collect(key.Lines())[3].DataKey
			a.Decrypted[0].Value, key = key.Only(a.Decrypted[0].Value, func(id encryption.KeyID) bool { return id != hidden })
			a.Decrypted[0].ValueKey = key.Text()
		}, client.ErrUnproven},
		"sealed lines as the plaintext": {func(a *ledgerpb.ProveResponse) {
			key := keyOf(a)
			short := encryption.ValueKey{KeyID: key.KeyID, Salt: key.Salt, Secret: key.Secret}
			a.Decrypted[0].Value, _ = short.Decrypt(key.Encrypt(a.Decrypted[0].Value))
			a.Decrypted[0].ValueKey = short.Text()
		}, client.ErrLie},
		"a changed line": {func(a *ledgerpb.ProveResponse) {
			a.Decrypted[0].Value = bytes.Replace(a.Decrypted[0].Value, []byte("u3"), []byte("u9"), 1)
		}, client.ErrLie},
	} {
		s.changeValues(c.change)
		for _, secret := range []string{token, s.grant("events/app/", "read", "prove")} {
			r, err := s.dial(secret).SearchEvents(t.Context(), events.Query{Stream: "app"}, events.SearchOptions{}, nil)
			if !errors.Is(err, c.expected) || err == nil && (r.Matches != 7 || r.Erased != 1) {
				t.Errorf("with %s: %+v, %v, expected %v", name, r, err, c.expected)
			}
		}
	}
}
