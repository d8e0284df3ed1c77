package transport

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/server"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/proxytest"
)

// behindProxy offers a site through a proxy with a path prefix and a small body limit. Each request
// passes through change first.
func behindProxy(t *testing.T, s *site, change func(http.ResponseWriter, *http.Request) (answered bool)) *Remote {
	n := &proxytest.Nginx{Upstream: strings.TrimPrefix(s.serve(nil, server.Options{}).URL, "http://"), Prefix: "/ledger", MaxBody: 100_000}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if change == nil || !change(w, r) {
			n.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	return &Remote{URL: front.URL + n.Prefix, Vault: "main", Token: rootToken}
}

func TestSyncBehindProxy(t *testing.T) {
	edge := newEdge(t, fsx.NewMem())
	edge.write(20, 5000)
	edge.write(1, 400_000)
	t.Run("push and pull", func(t *testing.T) {
		centre, second := siteOn(t, fsx.NewMem()), siteOn(t, fsx.NewMem())
		remote := behindProxy(t, centre, nil)
		if r := must(Sync(t.Context(), delta.SourceOf(edge.main()), remote, Options{})); r.Breaks != 0 || r.Records != edge.main().View().Size() {
			t.Errorf("%+v", r)
		}
		must(Sync(t.Context(), remote, second.mirror(), Options{}))
		same(t, edge, centre)
		same(t, edge, second)
	})
	// failOnce answers the third part with 502, which leaves a transfer unfinished at the server.
	failOnce := func() func(http.ResponseWriter, *http.Request) bool {
		var once sync.Once
		return func(w http.ResponseWriter, r *http.Request) (answered bool) {
			if r.URL.Query().Get("offset") == "131072" {
				once.Do(func() { w.WriteHeader(http.StatusBadGateway); answered = true })
			}
			return answered
		}
	}
	t.Run("a lost part", func(t *testing.T) {
		centre := siteOn(t, fsx.NewMem())
		if r := must(Sync(t.Context(), delta.SourceOf(edge.main()), behindProxy(t, centre, failOnce()), Options{Patience: time.Minute})); r.Breaks != 1 {
			t.Errorf("%+v", r)
		}
		same(t, edge, centre)
	})
	t.Run("from a folder", func(t *testing.T) {
		centre, stick := siteOn(t, fsx.NewMem()), Folder{t.TempDir(), "main"}
		must(Sync(t.Context(), delta.SourceOf(edge.main()), stick, Options{}))
		if r := must(stick.DeliverWith(t.Context(), behindProxy(t, centre, failOnce()), Options{Patience: time.Minute})); r.Breaks != 1 {
			t.Errorf("%+v", r)
		}
		same(t, edge, centre)
	})
}

func TestPartsOutOfOrder(t *testing.T) {
	remote := siteOn(t, fsx.NewMem()).serve(nil, server.Options{})
	for _, c := range []struct {
		query string
		want  error
	}{
		{"transfer=a&offset=5", base.ErrInterrupted},
		{"transfer=a&offset=0", nil},
		{"transfer=b&offset=6", base.ErrInterrupted},
		{"transfer=a&offset=7", base.ErrInterrupted},
		{"transfer=a&offset=6", base.ErrInterrupted}, // the gap has ended it
		{"transfer=a", base.ErrInvalid},
		{"offset=0", base.ErrInvalid},
		{"transfer=a&offset=0&last=no", base.ErrInvalid},
	} {
		if _, err := remote.ask(t.Context(), request{path: "delta?" + c.query, body: strings.NewReader("graven"), answer: io.Discard}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, expected %v", c.query, err, c.want)
		}
	}
}

func TestRecordsProgress(t *testing.T) {
	edge, centre := newEdge(t, fsx.NewMem()), siteOn(t, fsx.NewMem())
	for range 2 { // a new mirror, then an update
		edge.write(5, 10)
		edge.write(1, 300_000)
		edge.write(5, 10)
		var counts, totals []uint64
		r := must(Sync(t.Context(), delta.SourceOf(edge.main()), centre.mirror(), Options{Records: func(done, total uint64) { counts, totals = append(counts, done), append(totals, total) }}))
		if len(counts) < 3 || counts[0] != 0 || counts[len(counts)-1] != r.Records || totals[0] != r.Records || totals[len(totals)-1] != r.Records {
			t.Errorf("%d records were moved, but the progress was %v of %v", r.Records, counts, totals)
		}
	}
}

func TestSavedPosition(t *testing.T) {
	edge, centre, stick := newEdge(t, fsx.NewMem()), siteOn(t, fsx.NewMem()), Folder{t.TempDir(), "main"}
	must(delta.Sync(t.Context(), delta.SourceOf(edge.main()), centre.mirror()))
	want := must(centre.mirror().Position(t.Context())).String()
	utf16 := "\xff\xfe" + strings.Join(strings.Split(want+"\r\n", ""), "\x00") + "\x00"
	for _, text := range []string{want, want + "\r\n\r\n", "\ufeff" + want + "\n", utf16} {
		noError(t, os.WriteFile(stick.path(positionSuffix), []byte(text), 0o600))
		if got, err := stick.Position(t.Context()); err != nil || got.String() != want {
			t.Errorf("%.20q: %v, %v", text, got, err)
		}
	}
	noError(t, os.WriteFile(stick.path(positionSuffix), []byte(want+strings.Repeat(" ", delta.MaxPosition)+"x"), 0o600))
	if _, err := stick.Position(t.Context()); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a file over the limit: %v", err)
	}
}
