package anchors

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record/anchoring"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/retentiontest"
)

type fixture struct {
	*retentiontest.Fixture
	log *anchortest.Log
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{retentiontest.New(t, base.Options{}), anchortest.New(t)}
	_, err := f.anchorer().Set(t.Context(), &anchoring.Settings{Log: f.log.Log}, retentiontest.By)
	f.Must(err)
	return f
}

func (f *fixture) anchorer() *Anchorer { return New(f.Vault, Options{Now: f.Clock.Now}) }

func (f *fixture) anchor(force bool) *anchoring.Anchor {
	f.T.Helper()
	made, err := f.anchorer().Anchor(f.T.Context(), force)
	f.Must(err)
	return made
}

func (f *fixture) status() *anchoring.Status {
	f.T.Helper()
	status, err := f.anchorer().Status(f.T.Context())
	f.Must(err)
	return status
}

func TestAnchorsFollowWrites(t *testing.T) {
	f := newFixture(t)
	f.Put("a", []byte("one"), "", "")
	if f.Clock.Pass(3 * time.Hour); len(f.status().Warnings) != 1 {
		t.Errorf("no warning for overdue records: %+v", f.status())
	}
	size := f.Vault.View().Size()
	first := f.anchor(false)
	if first.Size != size || first.Index != 3 || first.Seq < size || first.Log != f.log.Log {
		t.Errorf("the anchor of size %d is %+v", size, first)
	}
	if made := f.anchor(false); made != nil || f.log.Submitted() != 1 {
		t.Errorf("an idle vault was anchored again: %+v", made)
	}
	if s := f.status(); *s.Newest != *first || !s.Waiting.IsZero() || len(s.Warnings) > 0 {
		t.Errorf("the status is %+v", s)
	}
	forced := f.anchor(true)
	seq := f.Put("a", []byte("two"), "", "")
	last := f.anchor(false)
	f.Reopen()
	for seq, want := range map[uint64]*anchoring.Anchor{0: first, size - 1: first, size: forced, seq: last} {
		if got, err := Covering(f.Vault.View(), seq); err != nil || got.Anchor != *want {
			t.Errorf("record %d is covered by %+v (%v), expected %+v", seq, got, err, want)
		}
	}
	_, err := f.anchorer().Set(t.Context(), nil, retentiontest.By)
	f.Must(err)
	if list, err := f.anchorer().List(t.Context(), first.Size); err != nil || len(list) != 2 || list[1] != *last {
		t.Errorf("the anchors after the first are %+v (%v)", list, err)
	}
	_, offAgain := f.anchorer().Set(t.Context(), nil, retentiontest.By)
	if _, err := f.anchorer().Anchor(t.Context(), true); !errors.Is(err, anchoring.ErrNoLog) || !errors.Is(offAgain, anchoring.ErrNoLog) {
		t.Errorf("without a log: %v, and %v", err, offAgain)
	}
}

func TestSetRefuses(t *testing.T) {
	f, stranger := newFixture(t), anchortest.New(t)
	size := f.Vault.View().Size()
	for want, l := range map[string]anchoring.Log{
		"own verifier key": {URL: f.log.URL, Key: f.Vault.VKeys()[0]},
		"cosigner's key":   {URL: f.log.URL, Key: f.Vault.VKeys()[1]},
		"no signature by":  {URL: f.log.URL, Key: stranger.Key},
		"--log-vault":      {URL: f.log.URL + "/elsewhere", Key: f.log.Key},
		"no user name":     {URL: strings.Replace(f.log.URL, "//", "//u:p@", 1), Key: f.log.Key},
		"not an http":      {URL: "log", Key: f.log.Key},
	} {
		if _, err := f.anchorer().Set(t.Context(), &anchoring.Settings{Log: l}, retentiontest.By); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, expected %q", l, err, want)
		}
	}
	if f.Vault.View().Size() != size {
		t.Error("refused settings were stored")
	}
}

func TestBadLogRecordsNothing(t *testing.T) {
	f, stranger := newFixture(t), anchortest.New(t)
	text := func(s string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, s) }
	}
	for _, tc := range []struct {
		path, want string
		answer     http.HandlerFunc
	}{
		{"/add", "status 503", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) }},
		{"/add", "status 307", func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, stranger.URL+"/add", http.StatusTemporaryRedirect)
		}},
		{"/add", "not with an index", text("thanks")},
		{"/add", "is not at index 1", text("1")},
		{"/add", "did not finish within", text("200")},
		{"/add", "did not finish within", func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}},
		{"/checkpoint", "no signature by", stranger.ServeHTTP},
		{"/tile/", "is not at index", func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(make([]byte, (3+f.log.Submitted())*merkle.HashSize))
		}},
	} {
		f.log.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if r.Header.Get("Authorization") != "" {
				t.Error("the token was sent to a log that is not a Graven server")
			}
			if strings.HasPrefix(r.URL.Path, tc.path) {
				tc.answer(w, r)
			}
			return strings.HasPrefix(r.URL.Path, tc.path)
		})
		o := Options{Token: func() (string, error) { return "secret", nil }}
		if strings.HasPrefix(tc.want, "did not") {
			o.Timeout = 50 * time.Millisecond
		}
		size := f.Vault.View().Size()
		_, err := New(f.Vault, o).Anchor(t.Context(), false)
		if !errors.Is(err, anchoring.ErrUnavailable) || !strings.Contains(err.Error(), tc.want) || f.Vault.View().Size() != size {
			t.Errorf("%s: %v, expected %q and no record", tc.path, err, tc.want)
		}
	}
	if f.log.Intercept(nil); f.anchor(false) == nil || stranger.Submitted() > 0 {
		t.Error("the honest log did not get the anchor")
	}
}

// The log fails once after it has taken the entry, publishes late, and has dropped the partial tile.
func TestPatienceWithALog(t *testing.T) {
	f := newFixture(t)
	old := httptest.NewRecorder()
	f.log.ServeHTTP(old, httptest.NewRequest(http.MethodGet, "/checkpoint", nil))
	var asked atomic.Int32
	f.log.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		switch {
		case r.URL.Path == "/checkpoint" && asked.Add(1) == 1, strings.Contains(r.URL.Path, ".p/"):
			http.NotFound(w, r)
		case r.URL.Path == "/checkpoint" && asked.Load() == 2:
			f.Put("meanwhile", nil, "", "") // a write does not wait for the anchor
			_, _ = w.Write(old.Body.Bytes())
		case r.URL.Path == "/tile/0/000":
			f.log.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/tile/0/000.p/4", nil))
			_, _ = w.Write(bytes.Repeat([]byte{9}, (merkle.TileWidth-4)*merkle.HashSize))
		default:
			return false
		}
		return true
	})
	if f.anchor(false); f.log.Submitted() != 1 || f.status().Waiting.IsZero() {
		t.Errorf("%d submissions, and the status %+v", f.log.Submitted(), f.status())
	}
}

// The process ends after the log has answered. Nothing is recorded, and the next run covers the same records.
func TestCrashBeforeTheRecord(t *testing.T) {
	f := newFixture(t)
	size, crash := f.Vault.View().Size(), errors.New("crash")
	_, err := Unlocked(func(_ bool, fn func(*vault.Vault) error) error {
		if f.log.Submitted() > 0 {
			return crash
		}
		return fn(f.Vault)
	}, Options{}).Anchor(t.Context(), false)
	if f.Reopen(); !errors.Is(err, crash) || f.status().Newest != nil {
		t.Fatalf("%v, and the status %+v", err, f.status())
	}
	if made := f.anchor(false); made.Size < size || made.Index != 4 {
		t.Errorf("the next anchor is %+v", made)
	}
}

func TestTwoAnchorersRecordOnce(t *testing.T) {
	f := newFixture(t)
	var first *anchoring.Anchor
	second, err := Unlocked(func(_ bool, fn func(*vault.Vault) error) error {
		if f.log.Submitted() == 1 {
			first = f.anchor(false)
		}
		return fn(f.Vault)
	}, Options{}).Anchor(t.Context(), false)
	if err != nil || *first != *second {
		t.Errorf("%+v, and then %+v (%v)", first, second, err)
	}
}

func TestServiceRemembersFailures(t *testing.T) {
	f, service := newFixture(t), NewService(Options{})
	job := service.Job()
	if every, revision, err := job.Plan(f.Vault.View()); every != anchoring.DefaultEvery || revision == 0 || err != nil {
		t.Errorf("the plan is %v, %d, %v", every, revision, err)
	}
	run := func(ctx context.Context) *anchoring.Status {
		_ = job.Run(ctx, f.Vault)
		status, err := service.Manager(f.Vault).Status(t.Context())
		f.Must(err)
		return status
	}
	ended, cancel := context.WithCancel(t.Context())
	if cancel(); run(ended).Failures != 0 {
		t.Error("a shutdown counts as a failure")
	}
	f.log.Intercept(func(w http.ResponseWriter, r *http.Request) bool { http.NotFound(w, r); return true })
	if s := run(t.Context()); s.Failures != 1 || !strings.Contains(s.Error, "status 404") {
		t.Errorf("after a failure: %+v", s)
	}
	f.log.Intercept(nil)
	if s := run(t.Context()); s.Failures != 1 || s.Error != "" || s.Newest == nil {
		t.Errorf("after a success: %+v", s)
	}
}
