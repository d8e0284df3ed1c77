package client_test

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/client"
	"graven/internal/client/watch"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/tests/conformance"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/paging"
)

// delivery is a change or an event, in any language.
type delivery struct {
	Key, Line    []byte
	N            uint64
	Deleted      bool
	Position     string
	EveryVersion bool `json:"every_version"`
}

func (d delivery) String() string {
	switch {
	case d.Line != nil:
		return string(d.Line)
	case d.Deleted:
		return fmt.Sprintf("-%s#%d", d.Key, d.N)
	}
	return fmt.Sprintf("%s#%d", d.Key, d.N)
}

// watcher is a running watch. next returns so many deliveries, or fewer and an error.
type watcher struct {
	next func(count int) ([]delivery, error)
	kill func()
}

// watchStarter starts a watch of q.Stream, or else of q.Prefix.
type watchStarter func(t *testing.T, q conformance.Request) watcher

func watchInGo(t *testing.T, q conformance.Request) watcher {
	c, err := client.New(client.Options{URL: q.URL, Vault: "main", VKey: q.LogKey, Token: q.Token, State: client.NoState})
	if err != nil {
		t.Fatal(err)
	}
	pull, stop := iter.Pull2(func(yield func(delivery, error) bool) {
		o := client.WatchOptions{After: q.After}
		if q.Stream != "" {
			c.WatchEvents(t.Context(), events.Query{Stream: q.Stream, Where: q.Where}, o)(func(e *watch.Event, err error) bool {
				e = cmp.Or(e, &watch.Event{})
				return yield(delivery{Line: e.Line, Position: e.Position}, err)
			})
			return
		}
		c.Watch(t.Context(), q.Prefix, o)(func(e *watch.Change, err error) bool {
			e = cmp.Or(e, &watch.Change{})
			return yield(delivery{Key: e.Key, N: e.N, Deleted: !e.Live, Position: e.Position, EveryVersion: e.EveryVersion}, err)
		})
	})
	t.Cleanup(stop)
	return watcher{kill: stop, next: func(count int) (got []delivery, _ error) {
		for range count {
			d, err, _ := pull()
			if err != nil {
				return got, err
			}
			got = append(got, d)
		}
		return got, nil
	}}
}

func (l *language) watch(t *testing.T, q conformance.Request) watcher {
	l.clients++
	f := &foreign{language: l, t: t, handle: l.clients}
	q.Op, q.Vault, q.PatienceMS = "open", "main", 15000
	if err := f.ask(q, nil); err != nil {
		t.Fatal(err)
	}
	return watcher{kill: l.kill, next: func(count int) (got []delivery, err error) {
		q.Op, q.Count = "watch", count
		err = f.ask(q, &got)
		return got, err
	}}
}

// watchedVault is a server that can be restarted at its address.
type watchedVault struct {
	*scene
	start   watchStarter
	dir     string
	handler atomic.Pointer[server.Server]
	stop    func()
	onWait  atomic.Pointer[func()] // runs once, when the next waiting request arrives
	sent    atomic.Int64           // bytes of proofs
}

type countingWriter struct {
	http.ResponseWriter
	sent *atomic.Int64
}

func (w countingWriter) Write(p []byte) (int, error) {
	w.sent.Add(int64(len(p)))
	return w.ResponseWriter.Write(p)
}

func (w countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func newWatchedVault(t *testing.T, start watchStarter) *watchedVault {
	v := &watchedVault{scene: &scene{t: t}, start: start, dir: filepath.Join(t.TempDir(), "store")}
	create(t, v.dir)
	v.vkey = v.serve()
	t.Cleanup(func() { v.stop() })
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get(paging.WaitHeader) != "" {
			if do := v.onWait.Swap(nil); do != nil {
				(*do)()
			}
		}
		if strings.HasSuffix(r.URL.Path, "/Prove") {
			w = countingWriter{w, &v.sent}
		}
		v.handler.Load().ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
	})
	v.url, v.real = front.URL, api(front.URL)
	v.honest = dial(t, v.url, v.vkey, "")
	return v
}

func (v *watchedVault) serve() (vkey string) {
	store, err := local.Open(v.t.Context(), v.dir, base.Options{})
	if err != nil {
		panic(err) // it may run in a handler
	}
	h, err := server.New(store, server.Options{Token: token})
	main, missing := store.Vault(v.t.Context(), "main")
	if err := cmp.Or(err, missing); err != nil {
		panic(err)
	}
	v.handler.Store(h)
	v.stop = func() {
		h.Close()
		if err := store.Close(); err != nil {
			v.t.Error(err)
		}
	}
	return main.VKeys()[0]
}

// restartDuringWait restarts the server under the next waiting request, and writes before the watcher is back.
func (v *watchedVault) restartDuringWait(write func()) {
	v.onWait.Store(new(func() {
		v.stop()
		v.serve()
		write()
		panic(http.ErrAbortHandler)
	}))
}

// write commits one transaction, which deletes the keys that begin with a minus, and puts the others.
func (v *watchedVault) write(keys ...string) {
	tx := &client.Tx{}
	for _, key := range keys {
		if name, deletes := strings.CutPrefix(key, "-"); deletes {
			tx.Delete([]byte(name), client.DeleteOptions{AllowAbsent: true})
		} else {
			tx.Put([]byte(key), client.Bytes([]byte("v")), client.PutOptions{})
		}
	}
	if _, err := v.honest.Commit(v.t.Context(), tx); err != nil {
		v.t.Error(err)
	}
}

// log appends events of an hour to the stream app, and returns their lines.
func (v *watchedVault) log(hour int, users ...string) (lines []string) {
	var list []any
	for _, user := range users {
		lines = append(lines, fmt.Sprintf(`{"time":"2021-03-01T%02d:00:00Z","user":%q}`, hour, user))
		list = append(list, lines[len(lines)-1])
	}
	if _, err := v.honest.AppendEvents(v.t.Context(), "app", list, events.AppendOptions{}); err != nil {
		v.t.Error(err)
	}
	return lines
}

func (v *watchedVault) admin() ledgerpbconnect.AdminServiceClient {
	return ledgerpbconnect.NewAdminServiceClient(http.DefaultClient, v.url)
}

func (v *watchedVault) grant(prefix string) *ledgerpb.CreateGrantResponse {
	return must(v.scene, v.admin().CreateGrant, &ledgerpb.CreateGrantRequest{Vault: "main", Grant: &ledgerpb.Grant{Actor: "watcher", Roles: []string{"read", "prove"}, Prefix: prefix}})
}

func (v *watchedVault) watch(q conformance.Request) watcher {
	q.URL, q.LogKey, q.Token = cmp.Or(q.URL, v.url), v.vkey, cmp.Or(q.Token, token)
	return v.start(v.t, q)
}

// expect requires the next deliveries, and returns the last.
func (w watcher) expect(t *testing.T, want ...string) delivery {
	t.Helper()
	got, err := w.next(len(want))
	if fmt.Sprint(got) != fmt.Sprint(want) || err != nil {
		t.Fatalf("got %.400q, %v; expected %.400q", fmt.Sprint(got), err, fmt.Sprint(want))
	}
	return got[len(got)-1]
}

func (w watcher) refusal(t *testing.T, part string) error {
	t.Helper()
	got, err := w.next(1)
	if len(got) > 0 || err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, %v; expected an error with %q", got, err, part)
	}
	return err
}

func TestWatch(t *testing.T) { watchScenarios(t, watchInGo) }

func watchScenarios(t *testing.T, start watchStarter) {
	for name, scenario := range map[string]func(*testing.T, *watchedVault){
		"every version": watchEveryVersion, "a prefix": watchWithGrant, "events": watchEvents, "positions": watchPositions,
		"omissions": watchOmissions, "many keys": watchManyKeys, "erased events": watchErasedEvents,
	} {
		t.Run(name, func(t *testing.T) { scenario(t, newWatchedVault(t, start)) })
	}
}

func watchEveryVersion(t *testing.T, v *watchedVault) {
	v.write("b/2", "a", "b/\xff", "b/1", "b0", "b/")
	want := []string{"b/#1", "b/1#1", "b/2#1", "b/\xff#1"}
	for n := 2; n < 8; n++ { // more than the first page of a history
		v.write("b/1")
		want = append(want, fmt.Sprint("b/1#", n))
	}
	v.write("-b/2", "b/1")
	q := conformance.Request{Prefix: []byte("b/")}
	w := v.watch(q)
	q.After = new(w.expect(t, want[:2]...).Position) // in the middle of a transaction
	w.kill()
	w = v.watch(q)
	q.After = new(w.expect(t, want[2:5]...).Position) // in the middle of a history
	w.kill()
	w = v.watch(q)
	w.expect(t, append(want[5:], "b/1#8", "-b/2#2")...)
	v.restartDuringWait(func() {
		v.write("b/2")
		v.write("-b/2", "c")
	})
	if !w.expect(t, "b/2#3", "-b/2#4").EveryVersion {
		t.Error("the watch does not say that it has every version")
	}
}

func watchWithGrant(t *testing.T, v *watchedVault) {
	grant := v.grant("b/")
	v.write("b/1", "b/2", "b/3", "secret")
	v.write("b/1")
	q := conformance.Request{Prefix: []byte("b/"), Token: grant.Token}
	w := v.watch(q)
	q.After = new(w.expect(t, "b/2#1").Position)
	w.kill()
	v.write("-b/3")
	w = v.watch(q)
	if w.expect(t, "b/1#2", "-b/3#2").EveryVersion {
		t.Error("the watch says that it has every version")
	}
	q.Prefix, q.After = []byte("b"), nil
	v.watch(q).refusal(t, `only to keys that begin with "b/"`)
	v.onWait.Store(new(func() {
		must(v.scene, v.admin().RevokeGrant, &ledgerpb.RevokeGrantRequest{Vault: "main", Credential: grant.Grant.Credential})
		v.write("b/4")
	}))
	w.refusal(t, "revoked")
}

func watchEvents(t *testing.T, v *watchedVault) {
	q := conformance.Request{Stream: "app", Where: []string{"user!=x"}, Token: v.grant("events/app/").Token}
	w := v.watch(q)
	v.onWait.Store(new(func() { v.log(10, "a", "x", "b", "c") })) // the stream does not exist before
	first, err := w.next(2)
	if err != nil || !strings.Contains(first[1].String(), `"b"`) {
		t.Fatal(first, err)
	}
	w.kill()
	want := slices.Concat([]string{strings.Replace(first[1].String(), `"b"`, `"c"`, 1)}, v.log(11, "d"), v.log(3, "late"), v.log(11, "e"))
	q.After = &first[1].Position // in the middle of a batch
	w = v.watch(q)
	w.expect(t, want...)
	v.restartDuringWait(func() { v.log(2, "later") })
	w.expect(t, `{"time":"2021-03-01T02:00:00Z","user":"later"}`)
}

func watchErasedEvents(t *testing.T, v *watchedVault) {
	rules, ctx := v.honest.Retention(), t.Context()
	_, err := rules.SetClass(ctx, retention.Class{Name: "personal", Mode: retention.Governance, Encrypt: true}, retention.Change{})
	if err == nil {
		_, err = rules.Bind(ctx, retention.Binding{Class: "personal", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}}, retention.Change{})
	}
	if err == nil {
		_, err = v.honest.SetEventStream(ctx, "app", events.Settings{SubjectField: "user"}, events.Rules{})
	}
	if err != nil {
		t.Fatal(err)
	}
	shared := v.log(10, "ann", "bob", "cid", "dan")
	v.log(10, "bob")
	last := v.log(11, "eve")
	q := conformance.Request{Stream: "app"}
	q.After = new(v.watch(q).expect(t, shared[:3]...).Position)
	if _, err := rules.Shred(ctx, retention.ShredRequest{DataSubject: "bob", Change: retention.Change{Reason: "on request"}}); err != nil {
		t.Fatal(err)
	}
	v.watch(q).expect(t, shared[3], last[0]) // an erased line keeps its place
	q.After = nil
	v.watch(q).expect(t, shared[0], shared[2], shared[3], last[0])
}

func watchPositions(t *testing.T, v *watchedVault) {
	v.write("b/1", "b/2", "c/1", "c/2")
	logged := v.log(10, "a")
	inGo := func(v *watchedVault, prefix string) string {
		got, err := watchInGo(t, conformance.Request{URL: v.url, LogKey: v.vkey, Token: token, Prefix: []byte(prefix)}).next(1)
		if err != nil {
			t.Fatal(err)
		}
		return got[0].Position
	}
	position := inGo(v, "b/")
	v.watch(conformance.Request{Prefix: []byte("b/"), After: &position}).expect(t, "b/2#1")

	other := newWatchedVault(t, nil)
	other.write("b/1")
	ofOther := inGo(other, "b/")
	for range 5 {
		other.write("b/1")
	}
	for after, part := range map[string]string{
		inGo(v, "c/"): "another prefix", ofOther: "another prefix", "4" + position[1:]: "another prefix",
		inGo(other, "b/"): "but this one has", "2": "not a position", position + "\n": "not a position",
		"": "not a position", position[:len(position)-1]: "not a position",
	} {
		v.watch(conformance.Request{Prefix: []byte("b/"), After: &after}).refusal(t, part)
	}
	ofEvent := v.watch(conformance.Request{Stream: "app"}).expect(t, logged...).Position
	for after, part := range map[string]string{inGo(v, "events/app/"): "not a position", "": "not a position", ofEvent: "another prefix, stream"} {
		v.watch(conformance.Request{Stream: "other", After: &after}).refusal(t, part)
	}
}

func watchOmissions(t *testing.T, v *watchedVault) {
	url := v.open()
	// in changes only the answers to one kind of subject.
	in := func(kind string, change func(q, a any)) *lie {
		return &lie{after: func(q, a any) {
			if asked, is := q.(*ledgerpb.ProveRequest); is && strings.HasPrefix(asked.Subject, kind) {
				change(q, a)
			}
		}}
	}
	dropLast := func(word string) func(q, a any) {
		return v.lines(func(l []string) []string {
			for i, line := range slices.Backward(l) {
				if strings.HasPrefix(line, word) {
					return without(i)(l)
				}
			}
			return l
		})
	}
	edit := func(change func(*record.RangeSubject)) *lie {
		return &lie{before: func(q any) {
			if asked, is := q.(*ledgerpb.ProveRequest); is && strings.HasPrefix(asked.Subject, "list:") {
				s, _ := record.ParseRangeSubject(asked.Subject[len("list:"):])
				change(&s)
				asked.Subject = "list:" + s.Format()
			}
		}}
	}
	v.write("b/1", "b/2")
	stale := must(v.scene, v.real.Prove, &ledgerpb.ProveRequest{Vault: "main", Subject: `count:{"prefix":"b/"}`}).Proof
	v.write("b/1")
	v.write("b/1", "-b/2")
	v.write("b/3")
	v.log(10, "a")
	v.log(10, "b")
	keys, stream := conformance.Request{URL: url, Prefix: []byte("b/")}, conformance.Request{URL: url, Stream: "app"}
	for what, c := range map[string]struct {
		conformance.Request
		*lie
	}{
		"a new key":      {keys, in("list:", dropLast("op "))},
		"a deletion":     {keys, edit(func(s *record.RangeSubject) { s.Compact = true })},
		"later changes":  {keys, edit(func(s *record.RangeSubject) { s.At = 3 })},
		"a version":      {keys, in(`history:{"key":"b/1"`, v.instead(`history:{"key":"b/1","at":3}`))},
		"a subtree":      {keys, in("count:", v.instead(`count:{"prefix":"b/1"}`))},
		"a batch":        {stream, in("list:", dropLast("op "))},
		"a recent batch": {stream, edit(func(s *record.RangeSubject) { s.Limit = 1 })},
	} {
		v.now.Store(c.lie)
		if got, err := v.watch(c.Request).next(1); len(got) > 0 || !errors.Is(err, client.ErrLie) {
			t.Errorf("without %s: got %v, %v", what, got, err)
		}
	}
	v.now.Store(nil)
	w := v.watch(keys)
	w.expect(t, "b/1#1", "b/2#1", "b/1#2", "b/1#3", "-b/2#2", "b/3#1")
	v.now.Store(in("count:", on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Proof, a.Consistency = stale, "" })))
	if got, err := w.next(1); len(got) > 0 || !errors.Is(err, client.ErrLie) {
		t.Errorf("under an older checkpoint: got %v, %v", got, err)
	}
}

// watchManyKeys changes random keys in and around a large prefix, so that its subtrees are divided and rotated.
func watchManyKeys(t *testing.T, v *watchedVault) {
	random, versions := rand.New(rand.NewSource(int64(tally.Seed(1)))), map[string]int{}
	watchers := map[string]watcher{"b/": v.watch(conformance.Request{Prefix: []byte("b/")}), "": v.watch(conformance.Request{})}
	round := func(keys ...string) (sent int64) {
		slices.Sort(keys)
		keys = slices.Compact(keys)
		var ops, want []string
		for _, key := range keys {
			versions[key]++
			ops = append(ops, strings.Repeat("-", random.Intn(5)/4)+key)
			want = append(want, fmt.Sprint(ops[len(ops)-1], "#", versions[key]))
		}
		v.write(ops...)
		watchers[""].expect(t, want...)
		v.sent.Store(0)
		watchers["b/"].expect(t, slices.DeleteFunc(want, func(change string) bool { return !strings.Contains(change, "b/") })...)
		return v.sent.Load()
	}
	someKeys := func(count int) []string {
		keys := []string{fmt.Sprint("b/", random.Intn(20_000))}
		for range count {
			keys = append(keys, fmt.Sprintf("%c/%d", "abbbc"[random.Intn(5)], random.Intn(20_000)))
		}
		return keys
	}
	whole := round(append(someKeys(5000), "\x00", "b/", "b/"+strings.Repeat("\xff", record.MaxKey-2))...)
	for range tally.Cases(4, 20, 200) {
		round(append(someKeys(random.Intn(30)), "\x00")...)
	}
	if one := round("b/10000"); one > whole/4 {
		t.Errorf("one change took %d bytes, and all keys %d", one, whole)
	}
}
