package client_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
	"graven/internal/wire/ledgerpb"
)

// retaining is a server with the encrypted class "people". A test can set lie to change what passes.
type retaining struct {
	*retentiontest.Fixture
	t   *testing.T
	url string
	c   *client.Client
	lie atomic.Pointer[func(w http.ResponseWriter, r *http.Request, honest http.Handler)]
}

func serveRetention(t *testing.T) *retaining {
	t.Helper()
	t.Parallel()
	return newRetaining(t)
}

func newRetaining(t *testing.T) *retaining {
	t.Helper()
	s := &retaining{Fixture: retentiontest.New(t, base.Options{}), t: t}
	s.Class("people", "none", retention.Governance, true)
	h, err := server.New(s.Store, server.Options{Token: token})
	s.Must(err)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if lie := s.lie.Load(); lie != nil {
			(*lie)(w, r, h)
			return
		}
		h.ServeHTTP(w, r)
	}))
	t.Cleanup(h.Close)
	t.Cleanup(web.Close)
	s.url, s.c = web.URL, dial(t, web.URL, s.Vault.VKeys()[0], "")
	return s
}

// as returns a client with a grant of its own.
func (s *retaining) as(prefix string, roles ...string) *client.Client {
	secret := server.NewToken()
	_, err := server.Grant{Credential: server.TokenCredential(secret), Actor: "ann", Roles: roles, Prefix: prefix}.Put(s.t.Context(), s.Vault, retention.Change{Actor: "a test"})
	s.Must(err)
	c, err := client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: s.Vault.VKeys()[0], Token: secret, Patience: time.Second})
	s.Must(err)
	return c
}

func (s *retaining) tx(c *client.Client, key string, from io.ReaderAt, size int, subject string) *client.Tx {
	v, err := c.StageFor(s.t.Context(), from, int64(size), "people")
	s.Must(err)
	return (&client.Tx{Class: "people", DataSubject: subject}).Put([]byte(key), v, client.PutOptions{})
}

// download reads the newest value of a key as a stream.
func (s *retaining) download(c *client.Client, key string) ([]byte, error) {
	f, err := c.Lookup(s.t.Context(), []byte(key), record.Moment{})
	s.Must(err)
	value := c.Value(s.t.Context(), []byte(key), f.Version)
	defer value.Close()
	return io.ReadAll(value)
}

func plaintext(size int) []byte { return bytes.Repeat([]byte("top secret "), size/11+1)[:size] }

// closable is a source that can no longer be read after its value was staged.
type closable struct {
	io.ReaderAt
	closed bool
}

func (c *closable) ReadAt(p []byte, off int64) (int, error) {
	if c.closed {
		return 0, io.ErrClosedPipe
	}
	return c.ReaderAt.ReadAt(p, off)
}

func TestEncryptedValues(t *testing.T) {
	s := serveRetention(t)
	ctx, writer := t.Context(), s.as("", "append")
	for _, size := range []int{0, 1, encryption.Overhead, client.MaxInline - 1, client.MaxInline + 1} {
		key, want := fmt.Sprint("k/", size), plaintext(size)
		source := &closable{ReaderAt: bytes.NewReader(want)}
		tx := s.tx(writer, key, source, size, "c-1")
		source.closed = true
		first := mustCommit(t, writer, tx)
		retry := s.tx(writer, key, bytes.NewReader(want), size, "c-1")
		if retry.ID = tx.ID; mustCommit(t, writer, retry).Seq != first.Seq {
			t.Errorf("%d bytes: the retry is another record", size)
		}
		f, err := s.c.Get(ctx, []byte(key), record.Moment{})
		if err != nil || !bytes.Equal(f.Content, want) || f.Size != uint64(size+encryption.Overhead) || record.IDOf(f.Key.Encrypt(want)) != f.Value {
			t.Fatalf("Get of %d bytes: %v", size, err)
		}
		if got, err := s.download(s.c, key); err != nil || !bytes.Equal(got, want) {
			t.Errorf("Value of %d bytes: %d bytes, %v", size, len(got), err)
		}
	}
	listed := 0
	for it, err := range s.c.List(ctx, record.RangeSubject{Prefix: []byte("k/")}, client.ListOptions{Values: true}) {
		if listed++; err != nil || it.Content == nil || !bytes.Equal(it.Content, plaintext(int(it.Size)-encryption.Overhead)) {
			t.Errorf("List has %q with %d bytes, %v", it.Key, len(it.Content), err)
		}
	}
	if listed != 5 {
		t.Errorf("List has %d keys", listed)
	}

	// A replayed upload whose source is gone is compared with the stored value.
	large := plaintext(client.MaxInline + 9)
	tx := s.tx(s.c, "again", bytes.NewReader(large), len(large), "")
	mustCommit(t, s.c, tx)
	source := &closable{ReaderAt: bytes.NewReader(large)}
	retry := s.tx(s.c, "again", source, len(large), "")
	if source.closed, retry.ID = true, tx.ID; !mustCommit(t, s.c, retry).Replayed {
		t.Error("the retry is not replayed")
	}

	wide := &client.Tx{Class: "people"}
	wide.Require([]byte("none"), record.Cond{Kind: record.Absent})
	for i := range 60 {
		wide.Put(fmt.Append(nil, "w/", i), client.Bytes(plaintext(20)).About(fmt.Sprint("c-", i%2+1)), client.PutOptions{})
	}
	mustCommit(t, s.c, wide.Append(client.Bytes(plaintext(30)), "").Put([]byte("edge"), client.Bytes(plaintext(client.MaxInline)), client.PutOptions{}))
	named := put("named", "v")
	named.Class = "main"
	mustCommit(t, writer, named)
	s.Must(s.Vault.Publish())
	for name, content := range retentiontest.Files(t, s.Disk) {
		if bytes.Contains(content, []byte("top secret")) {
			t.Errorf("%s has plaintext", name)
		}
	}

	report, err := s.c.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "c-1"})
	s.Must(err)
	for _, key := range []string{"k/0", "w/0", fmt.Sprint("k/", client.MaxInline+1)} {
		_, err := s.c.Get(ctx, []byte(key), record.Moment{})
		_, streamed := s.download(s.c, key)
		for _, err := range []error{err, streamed} {
			if e, ok := errors.AsType[*retention.ErasedError](err); !ok || e.Seq != report.Shredded[0].Seq || errors.Is(err, client.ErrUnproven) {
				t.Errorf("%s after the shred: %v", key, err)
			}
		}
		f, err := s.c.Lookup(ctx, []byte(key), record.Moment{})
		s.Must(err)
		if stored, err := io.ReadAll(s.c.StoredValue(ctx, []byte(key), f.Version)); err != nil || record.IDOf(stored) != f.Value {
			t.Errorf("the stored bytes of %s: %v", key, err)
		}
	}
	if _, err := s.as("k/", "read", "prove").Get(ctx, []byte("k/1"), record.Moment{}); !errors.Is(err, retention.ErrErased) || errors.Is(err, client.ErrUnproven) {
		t.Errorf("with a prefix: %v", err)
	}
	for it, err := range s.c.List(ctx, record.RangeSubject{Prefix: []byte("w/"), Limit: 2}, client.ListOptions{Prefetch: true}) {
		if err != nil || (it.Content == nil) != (string(it.Key) == "w/0") {
			t.Errorf("List has %q with %q, %v", it.Key, it.Content, err)
		}
	}
}

func sameJSON(a, b any) bool {
	x, _ := json.Marshal(a)
	y, err := json.Marshal(b)
	return err == nil && bytes.Equal(x, y)
}

func TestRetentionManager(t *testing.T) {
	s := serveRetention(t)
	ctx, by := t.Context(), retention.Change{Reason: "a test"}
	admin, officer, reader, local := s.as("", "admin").Retention(), s.as("", "admin", "governance").Retention(), s.as("", "audit").Retention(), disposal.RetentionOf(s.Vault)
	done := func(seq uint64, err error) uint64 { t.Helper(); s.Must(err); return seq }
	class := retention.Class{Name: "people", Keep: retention.Period{Months: 72}, FromEvent: true, Mode: retention.Governance, Encrypt: true, Officers: []string{"bob", "ann"}}
	done(admin.SetClass(ctx, class, by))
	s.Put("p/1", plaintext(5), "people", "c-1")
	subject := retention.Scope{Kind: retention.OfDataSubject, Value: "c-1"}
	done(admin.Event(ctx, subject, by))
	done(admin.Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "p/1"}, s.Clock.Now().Add(time.Hour), by))
	done(admin.PlaceHold(ctx, "case-1", retention.Scope{Kind: retention.OfPrefix, Value: "p/"}, by))
	placed := done(admin.PlaceHold(ctx, "case-1", subject, by))

	same := func(what string, ask func(retention.Manager) (any, error)) {
		t.Helper()
		want, _ := ask(local)
		if got, err := ask(reader); err != nil || !sameJSON(got, want) {
			t.Errorf("%s is %+v, %v; expected %+v", what, got, err, want)
		}
	}
	same("Overview", func(m retention.Manager) (any, error) { return m.Overview(ctx) })
	same("Show", func(m retention.Manager) (any, error) { return m.Show(ctx, []byte("p/1")) })
	request := retention.ShredRequest{DataSubject: "c-1"}
	want, _ := local.Shred(ctx, request)
	if got, err := admin.Shred(ctx, request); !errors.Is(err, retention.ErrRetained) || connect.CodeOf(err) != connect.CodePermissionDenied || !sameJSON(got, want) {
		t.Errorf("a refused shred gives %+v, %v; expected %+v", got, err, want)
	}
	for matter, want := range map[string]int{"case-1": 2, "case": 0} {
		if holds, err := reader.HoldsOf(ctx, matter); err != nil || len(holds) != want {
			t.Errorf("the holds of %s are %+v, %v", matter, holds, err)
		}
	}
	done(admin.ReleaseHold(ctx, "case-1", &subject, by))
	done(admin.ReleaseHold(ctx, "case-1", nil, by))
	for _, at := range []uint64{0, placed - 1, placed} {
		same(fmt.Sprint("Holds at ", at), func(m retention.Manager) (any, error) { return m.Holds(ctx, at) })
	}
	if holds, err := reader.Holds(ctx, placed); err != nil || len(holds) != 2 || holds[0].Actor != "ann" {
		t.Errorf("the holds are %+v, %v", holds, err)
	}

	class.Keep, by.Override = retention.Period{}, false
	if _, err := officer.SetClass(ctx, class, by); !errors.Is(err, client.ErrRule) {
		t.Errorf("shortening without an override: %v", err)
	}
	by.Override = true
	if _, err := admin.SetClass(ctx, class, by); connect.CodeOf(err) != connect.CodePermissionDenied || errors.Is(err, client.ErrRule) {
		t.Errorf("an override without the role: %v", err)
	}
	done(officer.SetClass(ctx, class, by))

	s.Clock.SetWrong(50 * 365 * 24 * time.Hour)
	if _, err := s.c.Commit(ctx, put("a", "1")); !errors.Is(err, retention.ErrClock) {
		t.Errorf("a write after a leap of the clock: %v", err)
	}
	done(admin.ConfirmClock(ctx, retention.Change{}))
	mustCommit(t, s.c, put("a", "1"))
}

func TestDisposedValues(t *testing.T) {
	s := serveRetention(t)
	ctx := t.Context()
	s.Class("logs", "1d", retention.Compliance, false)
	s.Put("small", plaintext(50), "logs", "")
	s.Put("large", plaintext(client.MaxInline+1), "logs", "")
	s.Put("kept", plaintext(60), "", "")
	s.Put("repeated", plaintext(50), "logs", "")
	_, err := retentionadmin.New(s.Vault).SetClass(ctx, retention.Class{Name: "logs", Keep: retention.Period{Seconds: 86400}, Mode: retention.Compliance, Closed: true}, retentiontest.By)
	s.Must(err)
	s.Clock.Pass(48 * time.Hour)
	_, err = disposal.RetentionOf(s.Vault).Dispose(ctx, retention.DisposeRequest{})
	s.Must(err)
	for _, key := range []string{"small", "large", "repeated"} {
		if _, err := s.c.Get(ctx, []byte(key), record.Moment{}); !errors.Is(err, retention.ErrErased) || errors.Is(err, client.ErrUnproven) {
			t.Errorf("%s after the disposal: %v", key, err)
		}
	}
	s.tamper("/values/", func(r *http.Request) { r.URL.Path, r.URL.RawQuery = "/values/main/small", "" }, nil)
	if _, err := s.download(s.c, "kept"); !errors.Is(err, client.ErrLie) {
		t.Errorf("the disposal of another class: %v", err)
	}
}

// tamper lets change edit each request for a path, or its honest answer.
func (s *retaining) tamper(path string, before func(*http.Request), after func(*httptest.ResponseRecorder)) {
	s.lie.Store(new(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if !bytes.Contains([]byte(r.URL.Path+"$"), []byte(path)) {
			honest.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		if before != nil {
			before(r)
		}
		if honest.ServeHTTP(answer, r); after != nil {
			after(answer)
		}
		for name, values := range answer.Header() {
			if name != "Content-Length" {
				w.Header()[name] = values
			}
		}
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Bytes())
	}))
}

func edited[M any, P interface {
	*M
	proto.Message
}](b []byte, change func(P)) []byte {
	m := P(new(M))
	_ = proto.Unmarshal(b, m)
	change(m)
	b, _ = proto.Marshal(m)
	return b
}

func inAnswer[M any, P interface {
	*M
	proto.Message
}](change func(P)) func(*httptest.ResponseRecorder) {
	return func(a *httptest.ResponseRecorder) { a.Body = bytes.NewBuffer(edited(a.Body.Bytes(), change)) }
}

func inRequest[M any, P interface {
	*M
	proto.Message
}](change func(P)) func(*http.Request) {
	return func(r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		b = edited(b, change)
		r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(b)), int64(len(b))
	}
}

func TestLiesAboutEncryption(t *testing.T) {
	s := serveRetention(t)
	ctx := t.Context()
	s.Class("other", "none", retention.Governance, true)
	s.Put("k", plaintext(100), "people", "c-1")
	s.Put("gone", plaintext(100), "people", "c-2")
	report, err := retentionadmin.New(s.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "c-2"})
	s.Must(err)
	shred := report.Shredded[0]
	f, err := s.c.Get(ctx, []byte("k"), record.Moment{})
	s.Must(err)
	ciphertext, wrong := f.Key.Encrypt(f.Content), *f.Key
	wrong.Secret[0]++
	misread := bytes.Clone(ciphertext[encryption.Overhead:])
	wrong.Stream(0).XORKeyStream(misread, misread)
	everything := retention.Scope{Kind: retention.OfPrefix}
	old, err := s.c.Retention().PlaceHold(ctx, "m", everything, retentiontest.By)
	s.Must(err)

	get := func() error { _, err := s.c.Get(ctx, []byte("k"), record.Moment{}); return err }
	download := func() error { _, err := s.download(s.c, "k"); return err }
	commit := func() error {
		_, err := s.c.Commit(ctx, s.tx(s.c, "new", bytes.NewReader(plaintext(9)), 9, "c-3"))
		return err
	}
	hold := func() error {
		_, err := s.c.Retention().PlaceHold(ctx, "m", everything, retentiontest.By)
		return err
	}
	erased := func(seq uint64, key string) func(*httptest.ResponseRecorder) {
		return func(a *httptest.ResponseRecorder) {
			a.Code, a.Body = http.StatusGone, bytes.NewBufferString(fmt.Sprintf(`{"code":"failed_precondition","message":"x","reason":"erased","erased":{"seq":%d,"time":"2030-01-15T12:00:00Z","dataKey":%q}}`, seq, key))
			a.Header().Set("Content-Type", "application/json")
		}
	}
	sends := func(body []byte, key string) func(*httptest.ResponseRecorder) {
		return func(a *httptest.ResponseRecorder) {
			a.Body = bytes.NewBuffer(body)
			a.Header().Set("Graven-Value-Key", key)
		}
	}
	for _, c := range []struct {
		name, path string
		before     func(*http.Request)
		after      func(*httptest.ResponseRecorder)
		ask        func() error
	}{
		{"other plaintext", "/Get$", nil, inAnswer(func(m *ledgerpb.GetResponse) { m.Value[0]++ }), get},
		{"another key", "/Get$", nil, inAnswer(func(m *ledgerpb.GetResponse) { m.Value, m.ValueKey = misread, wrong.Text() }), get},
		{"ciphertext as plaintext", "/Get$", nil, inAnswer(func(m *ledgerpb.GetResponse) { m.Value, m.ValueKey = ciphertext, "" }), get},
		{"a stream with another key", "/values/", nil, sends(misread, wrong.Text()), download},
		{"a stream of ciphertext", "/values/", nil, sends(ciphertext, ""), download},
		{"a shred that never was", "/values/", nil, erased(shred.Seq, f.Key.KeyID.String()), download},
		{"the shred of another key", "/values/", nil, erased(shred.Seq, shred.DataKey), download},
		{"a disposal that never was", "/values/", nil, erased(shred.Seq, ""), download},
		{"other plaintext is written", "/Commit$", inRequest(func(m *ledgerpb.CommitRequest) { m.Ops[0].GetPut().GetBytes()[0]++ }), nil, commit},
		{"another class", "/Commit$", inRequest(func(m *ledgerpb.CommitRequest) { m.Class = "other" }), nil, commit},
		{"clear text", "/Commit$", inRequest(func(m *ledgerpb.CommitRequest) { m.Class, m.DataSubject = "main", "" }), nil, commit},
		{"no keys in the receipt", "/Commit$", nil, inAnswer(func(m *ledgerpb.CommitResponse) { m.Encrypted = nil }), commit},
		{"a narrower hold", "/PlaceHold$", inRequest(func(m *ledgerpb.PlaceHoldRequest) { m.Scope.Value = "x" }), nil, hold},
		{
			"an earlier hold", "/PlaceHold$", inRequest(func(m *ledgerpb.PlaceHoldRequest) { m.Matter = "n" }),
			inAnswer(func(m *ledgerpb.RetentionReceipt) { m.Seq = old }), hold,
		},
		{
			"a shred that is only reported", "/Shred$", inRequest(func(m *ledgerpb.ShredRequest) { m.DryRun = true }),
			inAnswer(func(m *ledgerpb.ShredReport) {
				m.Shredded = []*ledgerpb.DataKeyReport{{DataKey: f.Key.KeyID.String(), Seq: shred.Seq}}
			}),
			func() error {
				_, err := s.c.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "c-1"})
				return err
			},
		},
	} {
		s.tamper(c.path, c.before, c.after)
		if err := c.ask(); !errors.Is(err, client.ErrLie) || errors.Is(err, retention.ErrErased) {
			t.Errorf("%s: %v", c.name, err)
		}
	}

	s.tamper("/Prove$", nil, inAnswer(func(m *ledgerpb.ProveResponse) { m.Values, m.Decrypted = [][]byte{ciphertext}, nil }))
	for it, err := range s.c.List(ctx, record.RangeSubject{Prefix: []byte("k")}, client.ListOptions{Prefetch: true}) {
		if err != nil || it.Content != nil {
			t.Errorf("a list passes ciphertext on: %v", err)
		}
	}
	s.tamper("/values/", nil, func(a *httptest.ResponseRecorder) { a.Body.Truncate(min(a.Body.Len(), 61)) })
	if got, err := s.download(s.c, "k"); err != nil || !bytes.Equal(got, f.Content) {
		t.Errorf("a download that is cut off is not resumed: %v", err)
	}
}
