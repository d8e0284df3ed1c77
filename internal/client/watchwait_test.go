package client_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/paging"
)

// directServer answers without a network, so that it can run on the clock of synctest.
type directServer struct {
	tb      testing.TB
	handler http.Handler
	vault   *vault.Vault

	mu      sync.Mutex
	answers [][]byte
}

func newDirectServer(tb testing.TB) *directServer {
	store, err := local.Create(tb.Context(), filepath.Join(tb.TempDir(), "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = store.Close() }) // the test has what it needs
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(h.Close)
	v, err := store.Vault(tb.Context(), "main")
	if err != nil {
		tb.Fatal(err)
	}
	return &directServer{tb: tb, handler: h, vault: v}
}

func (s *directServer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	r.Header.Del("Accept-Encoding")
	s.handler.ServeHTTP(w, r)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answers = append(s.answers, w.Body.Bytes())
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

// taken returns the answers since the last call.
func (s *directServer) taken() (answers [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answers, s.answers = s.answers, nil
	return answers
}

func (s *directServer) put(keys ...string) {
	tx := &vault.Tx{}
	for _, key := range keys {
		tx.Put([]byte(key), vault.Bytes([]byte("v")), vault.PutOptions{})
	}
	if _, err := s.vault.Commit(s.tb.Context(), tx); err != nil {
		s.tb.Error(err)
	}
}

func (s *directServer) admin() ledgerpbconnect.AdminServiceClient {
	return ledgerpbconnect.NewAdminServiceClient(&http.Client{Transport: s}, "http://localhost")
}

// watcher returns a client that may read and prove the prefix b/.
func (s *directServer) watcher() (c *client.Client, credential string) {
	g, err := call(s.tb.Context(), s.admin().CreateGrant, &ledgerpb.CreateGrantRequest{Vault: "main", Grant: &ledgerpb.Grant{Actor: "watcher", Roles: []string{"read", "prove"}, Prefix: "b/"}})
	if err == nil {
		c, err = client.New(client.Options{URL: "http://localhost", Vault: "main", VKey: s.vault.VKeys()[0], Token: g.Token, State: client.NoState, HTTP: &http.Client{Transport: s}})
	}
	if err != nil {
		s.tb.Fatal(err)
	}
	return c, g.Grant.Credential
}

func TestAWaitEndsOnlyForItsPrefix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newDirectServer(t)
		c, credential := s.watcher()
		// await does something after three seconds, and returns the whole seconds until the answer.
		await := func(do func()) (time.Duration, error) {
			began := time.Now()
			time.AfterFunc(3*time.Second, do)
			_, err := c.AwaitChange(t.Context(), `count:{"prefix":"b/"}`, s.vault.View().Seq())
			return time.Since(began).Truncate(time.Second), err
		}
		for key, want := range map[string]time.Duration{"b": paging.MaxWait, "b0": paging.MaxWait, "b/": 3 * time.Second, "b/\xff": 3 * time.Second} {
			if took, err := await(func() { s.put(key) }); took != want || err != nil {
				t.Errorf("a write of %q: answered after %v, expected %v: %v", key, took, want, err)
			}
		}
		took, err := await(func() {
			if _, err := call(t.Context(), s.admin().RevokeGrant, &ledgerpb.RevokeGrantRequest{Vault: "main", Credential: credential}); err != nil {
				t.Error(err)
			}
		})
		if took != 3*time.Second || err == nil || !strings.Contains(err.Error(), "revoked") {
			t.Errorf("a revocation: answered after %v: %v", took, err)
		}

		ledger := ledgerpbconnect.NewLedgerServiceClient(&http.Client{Transport: s}, "http://localhost")
		for ask, refusal := range map[[2]string]string{
			{"count:{}", "1 0"}: "", {"count:{}", "99 4294967295"}: "", {"count:{}", "1"}: "milliseconds", {"count:{}", "-1 5"}: "milliseconds",
			{"list:{}", "1 0"}: "must be a count", {`count:{"at":1}`, "1 0"}: "must be a count", {`count:{"space":"00"}`, "1 0"}: "must be a count",
		} {
			q := connect.NewRequest(&ledgerpb.ProveRequest{Vault: "main", Subject: ask[0]})
			q.Header().Set("Authorization", "Bearer "+token)
			q.Header().Set(paging.WaitHeader, ask[1])
			began := time.Now()
			if _, err := ledger.Prove(t.Context(), q); (err == nil) != (refusal == "") || !strings.Contains(fmt.Sprint(err), refusal) || time.Since(began) > paging.MaxWait {
				t.Errorf("%q: %v after %v", ask, err, time.Since(began))
			}
		}
	})
}

// The tree of a list has routing keys of other prefixes.
func TestAWatchDisclosesNoMoreThanAList(t *testing.T) {
	s := newDirectServer(t)
	var keys []string
	for i := range 1200 {
		keys = append(keys, fmt.Sprintf("%s%04d", []string{"a-secret/", "b/", "b/", "c-secret/"}[i%4], i))
	}
	s.put(keys...)
	s.put("b/0001", "c-secret/together")
	c, _ := s.watcher()
	outside := func() (shown []string) {
		for _, answer := range s.taken() {
			var a ledgerpb.ProveResponse
			if proto.Unmarshal(answer, &a) != nil { // the refusal of a history
				a.Proof = string(answer)
			}
			for line := range strings.Lines(a.Proof) {
				word, text, _ := strings.Cut(strings.TrimSpace(line), " ")
				decoded, _ := base64.StdEncoding.DecodeString(text)
				if word != "leaf" && word != "tree" {
					decoded = []byte(line)
				}
				shown = append(shown, regexp.MustCompile(`.-secret/(together|\d*)`).FindAllString(string(decoded), -1)...)
			}
		}
		slices.Sort(shown)
		return slices.Compact(shown)
	}
	s.taken()
	if _, err := c.Prove(t.Context(), `list:{"prefix":"b/"}`, client.ProveOptions{}); err != nil {
		t.Fatal(err)
	}
	byList, left := outside(), 600
	for _, err := range c.Watch(t.Context(), []byte("b/"), client.WatchOptions{}) {
		if left--; err != nil {
			t.Fatal(err)
		} else if left == 0 {
			break
		}
	}
	byWatch := outside()
	if len(byList) == 0 || slices.ContainsFunc(byWatch, func(name string) bool { return !slices.Contains(byList, name) }) {
		t.Errorf("the watch shows %q, and a list %q", byWatch, byList)
	}
}

// BenchmarkQuietWatch compares what a prefix of 2,000 keys without changes costs its watcher while the rest of the vault
// takes 10 and 100 commits a second. It takes a minute and a half.
func BenchmarkQuietWatch(b *testing.B) {
	cost := func(pause time.Duration) (requests, size float64) {
		s := newDirectServer(b)
		keys := make([]string, 2000)
		for i := range keys {
			keys[i] = fmt.Sprint("b/", i)
		}
		s.put(keys...)
		c, _ := s.watcher()
		ctx, cancel := context.WithTimeout(b.Context(), 2*paging.MaxWait+5*time.Second)
		defer cancel()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			for i, tick := 0, time.Tick(pause); ctx.Err() == nil; i++ {
				s.put(fmt.Sprintf("%c/%d", "ac"[i%2], i))
				<-tick
			}
		})
		for _, err := range c.Watch(ctx, []byte("b/"), client.WatchOptions{}) {
			if err != nil && ctx.Err() == nil {
				b.Fatal(err)
			} else if err == nil {
				s.taken() // the first round does not count
			}
		}
		answers := s.taken()
		return float64(len(answers)), float64(len(bytes.Join(answers, nil)))
	}
	for b.Loop() {
		requests, size := cost(100 * time.Millisecond)
		busyRequests, busySize := cost(10 * time.Millisecond)
		b.ReportMetric(size, "calm-bytes")
		b.ReportMetric(busyRequests/requests, "requests-ratio")
		b.ReportMetric(busySize/size, "bytes-ratio")
		if busyRequests > 2*requests || busySize > 2*size {
			b.Errorf("a ten times busier vault costs %v requests and %v bytes, instead of %v and %v", busyRequests, busySize, requests, size)
		}
	}
}
