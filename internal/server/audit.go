package server

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/server/access"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
	"graven/internal/wire/errkind"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// Where the policy of a vault wants its reads recorded, no byte of an answer leaves before the record is durable. Who was let
// in to read owes a record ([desk.vault]), and while he does, [reader] lets nothing out but errors. So a way to read that
// records nothing is an error, and no leak.

const (
	readHeader    = "Graven-Read" // the record of the read ledger that has the read
	receiptHeader = "Graven-Read-Checkpoint"
)

// errUnrecorded: somebody was let in to read, and nothing says what he would see.
var errUnrecorded = errors.New("reads of this vault are recorded, and this server cannot record this kind of response")

// audited reports whether reads of a vault are recorded now. Those of a read ledger always are.
func audited(v access.Facts) bool {
	how, _ := v.Reads()
	_, self := reads.Of(v.Name())
	return self || how != ""
}

// owe notes that an answer to the caller must be recorded first.
func (d *desk) owe() error {
	if !audited(d.About()) || !d.who.root && d.grant.Actor == "" {
		return nil
	}
	if d.tells {
		return nil
	}
	if d.body == nil {
		return fmt.Errorf("%w: %w", base.ErrDenied, errUnrecorded)
	}
	d.body.checking.Lock()
	d.body.owes = d
	d.body.checking.Unlock()
	if _, purpose := d.About().Reads(); purpose && d.body.request.Header.Get(routes.PurposeHeader) == "" {
		return invalid("vault %q requires a purpose for each read; send the header %s: …, or use graven --read-for", d.About().Name(), routes.PurposeHeader)
	}
	return nil
}

// readLedger is that of a vault, which is founded when it is read first.
func (s *Server) readLedger(ctx context.Context, name string) (*reads.Ledger, error) {
	if of, self := reads.Of(name); self {
		name = of
	}
	if l, ok := s.ledgers.Load(name); ok {
		return l.(*reads.Ledger), nil
	}
	turn, _ := s.founding.LoadOrStore(name, make(chan struct{}, 1))
	select { // one at a time for each vault
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if l, ok := s.ledgers.Load(name); ok {
		return l.(*reads.Ledger), nil
	}
	l, err := s.openReadLedger(ctx, name)
	if err != nil {
		return nil, err
	}
	s.ledgers.Store(name, l)
	return l, nil
}

func (s *Server) openReadLedger(ctx context.Context, name string) (*reads.Ledger, error) {
	create := func(ctx context.Context, name string) (*vault.Vault, error) {
		return s.create(ctx, base.CreateOptions{Vault: name})
	}
	if c := s.opts.Cluster; c != nil {
		node := reads.Node{Name: c.Name(), Vault: s.store.Vault, Barrier: c.Barrier, Create: create, Now: s.now, After: time.After, Run: rand.Text()[:16]}
		return reads.OpenOnNode(ctx, name, node)
	}
	of, err := s.find(ctx, name)
	if err != nil {
		return nil, err
	}
	return reads.Open(ctx, of, s.now,
		func(name string) (*vault.Vault, error) { return s.find(ctx, name) },
		func(name string) (*vault.Vault, error) { return create(ctx, name) })
}

// record makes a read durable that is owed, if one is. The request's headers supply a missing purpose or case.
func (b *body) record(e reads.Event, items *reads.Items) error {
	d := b.owes
	if d == nil {
		return nil
	}
	b.addReasons(&e)
	concealSQL(d, b.request, &e, items)
	r, err := b.s.record(b.request.Context(), d, e, items)
	if err != nil {
		return err
	}
	b.owes, b.recorded = nil, true
	if r == nil { // its record follows
		return nil
	}
	h := b.reader.Header()
	h.Set(readHeader, strconv.FormatUint(r.Seq, 10))
	h.Set(receiptHeader, base64.StdEncoding.EncodeToString(r.Checkpoint))
	return nil
}

func (b *body) addReasons(e *reads.Event) {
	e.Purpose = cmp.Or(e.Purpose, b.request.Header.Get(routes.PurposeHeader))
	e.Case = cmp.Or(e.Case, b.request.Header.Get(routes.CaseHeader))
}

// record makes a read durable, or lets its record follow where the policy allows that: then there is no receipt.
func (s *Server) record(ctx context.Context, d *desk, e reads.Event, items *reads.Items) (*vault.Receipt, error) {
	write := (*reads.Ledger).Record
	if how, _ := d.About().Reads(); how == "bounded" {
		write = (*reads.Ledger).RecordAhead
	}
	return s.recordWith(ctx, d, e, items, write)
}

// readWriter is a method of [reads.Ledger] that records an event.
type readWriter func(*reads.Ledger, context.Context, string, *reads.Event) (*vault.Receipt, error)

func (s *Server) recordWith(ctx context.Context, d *desk, e reads.Event, items *reads.Items, write readWriter) (*vault.Receipt, error) {
	l, err := s.readLedger(ctx, d.About().Name())
	if err != nil {
		return nil, err
	}
	head := d.Head()
	_, e.Self = reads.Of(d.About().Name())
	e.Size, e.Root, e.Auth = head.Size, head.Root, admin
	if !d.who.root {
		e.Auth, _, _ = strings.Cut(d.who.credential, ":")
	}
	e.Show(items)
	r, err := write(l, ctx, d.reader(), &e)
	if errors.Is(err, base.ErrRemoved) || errors.Is(err, base.ErrClosed) && s.opts.Cluster == nil { // the store may have opened the vault again
		s.ledgers.CompareAndDelete(l.Name(), l)
		if l, err = s.readLedger(ctx, d.About().Name()); err == nil {
			r, err = write(l, ctx, d.reader(), &e)
		}
	}
	if err == nil {
		s.anchorSoon(context.WithoutCancel(ctx), l)
	}
	return r, err
}

// anchorSoon lets a vault know in a while how long its read ledger is, unless that is to happen already.
func (s *Server) anchorSoon(ctx context.Context, l *reads.Ledger) {
	if !l.Due() {
		return
	}
	time.AfterFunc(reads.AnchorWithin, func() {
		err := l.Anchor(ctx)
		if errors.Is(err, base.ErrClosed) && s.opts.Cluster == nil {
			s.ledgers.CompareAndDelete(l.Name(), l) // the next read finds the vaults anew
		} else if err != nil && s.drained.Err() == nil {
			s.anchorSoon(ctx, l) // nobody may read again
		}
	})
}

// WriteHeader implements [http.ResponseWriter]. Of a type that it does not speak the typed API says nothing else. An error
// shows something too: that a key is absent, or that somebody tried.
func (r *reader) WriteHeader(status int) {
	if r.b.owes != nil {
		q := r.b.request
		err := errUnrecorded
		if status >= http.StatusBadRequest || status == http.StatusNotModified {
			err = r.b.record(reads.Event{How: q.Method, Key: keyIn(q), Query: q.URL.RequestURI(), Outcome: cmp.Or(http.StatusText(status), "Ended")}, &reads.Items{})
		}
		if r.b.owes = nil; err != nil {
			r.muted = true // what comes is of the answer that was not recorded
			fail(r.ResponseWriter, err)
			return
		}
	}
	if status == http.StatusBadRequest && r.Header().Get(errkind.Header) == errkind.Elsewhere { // Connect has no code for 421
		status = http.StatusMisdirectedRequest
	}
	if status == http.StatusUnsupportedMediaType && r.Header().Get("Content-Type") == "" {
		fail(r.ResponseWriter, errType)
		return
	}
	r.ResponseWriter.WriteHeader(status)
}

// told records what an answer of the typed API shows, or the error.
func (b *body) told(ask, answer any, failed error) error {
	if b.owes == nil {
		return nil
	}
	var items reads.Items
	e, shows, err := shown(ask, answer, &items)
	if err != nil || !shows {
		if err == nil {
			b.owes = nil
		}
		return err
	}
	if b.streamed != nil && answer != nil {
		items = *b.streamed
	}
	if failed != nil {
		e.Outcome = codeOf(failed).String()
	} else if b.feed != nil {
		return b.recordFeed(e, &items)
	}
	return b.record(e, &items)
}

// shown says what an answer of the typed API shows of a vault; false: nothing of what is in it.
func shown(ask, answer any, items *reads.Items) (e reads.Event, shows bool, err error) {
	m, ok := ask.(proto.Message)
	if !ok {
		return e, false, errUnrecorded
	}
	e.How = strings.TrimSuffix(string(m.ProtoReflect().Descriptor().Name()), "Request")
	entry := func(x *ledgerpb.Entry, given bool) {
		if x != nil {
			items.Entry(append([]byte(x.Key), x.Key64...), x.Seq, given, x.Size)
		}
	}
	switch q := ask.(type) {
	case *ledgerpb.GetRequest:
		e.Key = append([]byte(q.Key), q.Key64...)
		if a, ok := answer.(*ledgerpb.GetResponse); ok && a != nil {
			entry(a.Entry, a.Value != nil || a.ValueKey != "")
		}
	case *ledgerpb.ListRequest:
		e.Key, e.Range = append([]byte(q.Prefix), q.Prefix64...), true
		if a, ok := answer.(*ledgerpb.ListResponse); ok && a != nil {
			for _, x := range a.Entries {
				entry(x, false)
			}
		}
	case *ledgerpb.ListVersionsRequest:
		e.Key = append([]byte(q.Key), q.Key64...)
		if a, ok := answer.(*ledgerpb.ListVersionsResponse); ok && a != nil {
			for _, x := range a.Versions {
				entry(x, false)
			}
		}
	case *ledgerpb.DiffRequest:
		e.Key, e.Range = append([]byte(q.Prefix), q.Prefix64...), true
		if a, ok := answer.(*ledgerpb.DiffResponse); ok && a != nil {
			for _, x := range a.Changes {
				entry(x.Before, false)
				entry(x.After, false)
			}
		}
	case *ledgerpb.ListRecordsRequest:
		if a, ok := answer.(*ledgerpb.ListRecordsResponse); ok && a != nil {
			lines(items, a.Records)
		}
	case *ledgerpb.FollowRequest:
		if a, ok := answer.(*ledgerpb.FollowResponse); ok && a != nil {
			showMessage(items, a)
		}
	case *ledgerpb.FindRequest:
		if a, ok := answer.(*ledgerpb.FindResponse); ok && a != nil {
			items.Entry(append([]byte(a.Key), a.Key64...), a.Seq, false, 0)
		}
	case *ledgerpb.ProveRequest:
		e.Key, e.Range = keysOf(q.Subject)
		if a, ok := answer.(*ledgerpb.ProveResponse); ok && a != nil {
			items.Line([]byte(a.Proof))
			lines(items, a.Versions)
			for _, x := range a.Values {
				items.Line(x)
			}
			for _, x := range a.Decrypted {
				items.Line(storedForm(x))
			}
		}
	case *ledgerpb.ShowRetentionRequest:
		e.Key = append([]byte(q.Key), q.Key64...)
		if a, ok := answer.(*ledgerpb.ShowRetentionResponse); ok && a != nil {
			for _, x := range a.Versions {
				items.Entry(e.Key, x.Seq, false, 0)
			}
		}
	case *ledgerpb.ListHoldsRequest:
		if a, ok := answer.(*ledgerpb.ListHoldsResponse); ok && a != nil {
			for _, x := range a.Holds {
				items.Entry([]byte(retain.HoldKey(x.Matter, retentionwire.FromScope(x.Scope))), x.Seq, false, 0)
			}
		}
	case *ledgerpb.DisposeRequest:
		if a, ok := answer.(*ledgerpb.DisposeReport); ok {
			for _, x := range slices.Concat(a.GetShred().GetShredded(), a.GetShred().GetBlocked()) {
				lines(items, x.Keys)
			}
		}
	case *ledgerpb.ShredRequest:
		nameless := proto.CloneOf(q) // the read ledger cannot forget a name
		nameless.DataSubject, m = "", nameless
		if a, ok := answer.(*ledgerpb.ShredReport); ok && a != nil {
			for _, x := range slices.Concat(a.Shredded, a.Blocked, a.Waiting, a.Earlier) {
				lines(items, x.Keys)
			}
		}
	case *ledgerpb.GetRetentionRequest, *ledgerpb.GetStatusRequest, *ledgerpb.ListSnapshotsRequest, *ledgerpb.ListVaultsRequest:
		return e, false, nil
	default:
		return e, false, errUnrecorded
	}
	if e.Key == nil || e.Range {
		text, err := protojson.Marshal(m)
		if err != nil {
			return e, false, err
		}
		var compact bytes.Buffer
		if err := json.Compact(&compact, text); err != nil { // it has spaces at random
			return e, false, err
		}
		e.Query = compact.String()
	}
	return e, true, nil
}

// keysOf are the users' keys that a proof is about: one, or with more what they all begin with; nil: it is about something
// else.
func keysOf(subject string) (key []byte, more bool) {
	a, prefix := scopeOf(subject)
	word, _, _ := strings.Cut(subject, ":")
	if a != proveRight || prefix == nil {
		return nil, false
	}
	return prefix, word == "list" || word == "count"
}

// showsOnlySettings reports whether a proof is about keys of the system space, such as grants, and has no other record.
// A proof as of a time has the two records around that time, whatever they write.
func showsOnlySettings(subject string) bool {
	switch word, rest, _ := strings.Cut(subject, ":"); word {
	case "list", "count":
		s, err := record.ParseRangeSubject(rest)
		return err == nil && s.Space == record.SpaceSystem && s.Time.IsZero()
	case "history", "past":
		space, _, at, err := record.ParseSubjectAt(rest)
		return err == nil && space == record.SpaceSystem && at.Time.IsZero()
	}
	return strings.HasPrefix(subject, "space:00:")
}

func lines(items *reads.Items, list []string) {
	for _, line := range list {
		items.Line([]byte(line))
	}
}

// recorded is a stream each message of which is recorded before it leaves.
type recorded struct {
	connect.StreamingHandlerConn
	b   *body
	d   *desk
	ask any
}

// Receive implements [connect.StreamingHandlerConn].
func (c *recorded) Receive(m any) error {
	err := c.StreamingHandlerConn.Receive(m)
	c.ask = m
	return err
}

// Send implements [connect.StreamingHandlerConn]. Of who follows the read ledger there is one event: it will be told of
// itself.
func (c *recorded) Send(m any) error {
	first := c.d == nil
	if c.b.owes != nil {
		c.d = c.b.owes
	}
	if c.b.owes = c.d; c.d != nil && !first {
		if _, self := reads.Of(c.d.About().Name()); self {
			c.b.owes = nil
		}
	}
	if err := c.b.told(c.ask, m, nil); err != nil {
		return err
	}
	return c.StreamingHandlerConn.Send(m)
}

// showValue records that somebody gets a value, or a part of it.
func (b *body) showValue(r *http.Request, id record.ID, size uint64) error {
	if b.owes == nil {
		return nil
	}
	var items reads.Items
	items.Value(id, size)
	e := reads.Event{How: r.Method, Key: keyIn(r)}
	if e.Key == nil || r.URL.RawQuery != "" {
		e.Query = r.URL.RequestURI()
	}
	if part := r.Header.Get("Range"); part != "" {
		e.Query = strings.TrimSpace(e.Query + " " + part)
	}
	return b.record(e, &items)
}

// keyIn is the key that a request to /values/ is about; nil: it is about none.
func keyIn(r *http.Request) []byte {
	if !strings.HasPrefix(r.URL.Path, "/values/") {
		return nil
	}
	key, _ := namedKey(r) // nil if the request names none
	return key
}

// showLines records that somebody gets lines: ops, or the rows of a query.
func (b *body) showLines(query string, text []byte) error {
	if b.owes == nil {
		return nil
	}
	var items reads.Items
	for line := range bytes.Lines(text) {
		items.Line(bytes.TrimSuffix(line, []byte("\n")))
	}
	return b.record(reads.Event{How: b.request.Method, Query: query}, &items)
}

// showBundle records that somebody gets whole records, as C2SP tlog-tiles has them: each behind its length.
func (b *body) showBundle(text []byte) error {
	if b.owes == nil {
		return nil
	}
	var items reads.Items
	for len(text) > 1 {
		n := 2 + int(text[0])<<8 + int(text[1])
		items.Line(text[2:n])
		text = text[n:]
	}
	return b.record(reads.Event{How: b.request.Method, Query: b.request.URL.RequestURI()}, &items)
}
