package client_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"iter"
	"testing"
	"testing/iotest"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/tests/conformance"
	"graven/internal/wire/ledgerpb"
)

// verifying is what a question may ask of a client in any language. A lie about another operation
// does not compile until the Python and TypeScript clients offer it too, so none can be left out.
type verifying interface {
	Get(ctx context.Context, key []byte, at record.Moment) (*client.Found, error)
	Lookup(ctx context.Context, key []byte, at record.Moment) (*client.Found, error)
	Value(ctx context.Context, key []byte, v proof.Version) io.ReadCloser
	List(ctx context.Context, s record.RangeSubject, o client.ListOptions) iter.Seq2[client.Item, error]
	History(ctx context.Context, key []byte, at record.Moment) ([]proof.Version, error)
	Prove(ctx context.Context, subject string, o client.ProveOptions) (*client.Proof, error)
	Record(ctx context.Context, seq uint64) (*proof.RecordProven, error)
	Ops(ctx context.Context, seq uint64, tx *record.Tx) ([]record.Op, error)
	Follow(ctx context.Context, from uint64) iter.Seq2[*proof.RecordProven, error]
	Stage(ctx context.Context, r io.ReaderAt, size int64) (client.Content, error)
	Commit(ctx context.Context, t *client.Tx) (*client.Receipt, error)
	Update(ctx context.Context) error
	Checkpoint() (proof.Checkpoint, []byte)
	VKey() string
}

// dialer opens a client of one language. An empty state keeps the checkpoint in memory.
type dialer func(t *testing.T, url, vkey, state string) verifying

func dialGo(t *testing.T, url, vkey, state string) verifying { return dial(t, url, vkey, state) }

// language runs the driver of the Python or the TypeScript client.
type language struct {
	interpreter, script string
	variable            string              // NAME=VALUE, for the driver's environment
	stateHome           string              // its XDG_STATE_HOME
	driver              *conformance.Driver // nil until it is needed
	clients             int
}

// kill ends the process and its clients. The next request starts a new one.
func (l *language) kill() {
	if l.driver != nil {
		l.driver.Stop()
		l.driver = nil
	}
}

func (l *language) open(t *testing.T, url, vkey, state string) (*foreign, error) {
	l.clients++
	f := &foreign{language: l, t: t, handle: l.clients, url: url}
	return f, f.ask(conformance.Request{Op: "open", URL: url, Vault: "main", Token: token, LogKey: vkey, State: state, PatienceMS: 1000}, nil)
}

func (l *language) dial(t *testing.T, url, vkey, state string) verifying {
	t.Helper()
	f, err := l.open(t, url, vkey, state)
	if err != nil {
		t.Fatal(err)
	}
	driver := l.driver
	t.Cleanup(func() {
		if l.driver != driver {
			return
		}
		if err := f.ask(conformance.Request{Op: "close"}, nil); err != nil {
			t.Error(err)
		}
		if peak := driver.PeakMiB(); peak > 1000 {
			t.Errorf("the client used %d MiB of memory", peak)
			l.kill() // so that later tests are not blamed
		}
	})
	return f
}

// foreign gives a client in a driver the methods of the Go client. It only converts: whatever the
// client hands out reaches the test.
type foreign struct {
	*language
	t      *testing.T
	handle int
	url    string

	read    []byte // by the last Lookup
	readErr error
}

// ask returns the client's error as the Go client would have it.
func (f *foreign) ask(q conformance.Request, result any) (err error) {
	f.t.Helper()
	if f.driver == nil {
		if f.driver, err = conformance.StartDriver(f.interpreter, f.script, f.variable, "XDG_STATE_HOME="+f.stateHome); err != nil {
			f.t.Fatal(err)
		}
	}
	q.Client = f.handle
	refusal, err := f.driver.Ask(q, result)
	if err != nil {
		f.kill()
		f.t.Error(err)
		return err
	}
	if refusal == nil {
		return nil
	}
	switch refusal.Kind {
	case "lie":
		return fmt.Errorf("%w: %w", client.ErrLie, refusal)
	case "fork":
		return fmt.Errorf("%w: %w", &client.ForkError{Known: refusal.Known, Shown: refusal.Shown, Proof: refusal.Proof}, refusal)
	case "not_found":
		return fmt.Errorf("%w: %w", errvalue.ErrNotFound, refusal)
	case "erased":
		return fmt.Errorf("%w: %w", retention.ErrErased, refusal)
	case "conflict":
		return connect.NewError(connect.CodeFailedPrecondition, refusal)
	case "other":
	default:
		f.t.Errorf("%s raised an error that is none of the client's own: %v", q.Op, refusal)
	}
	return refusal
}

// entry is an item of any answer that lists keys, versions or ops.
type entry struct {
	Key        []byte
	Seq, N, Op uint64
	ID         string
}

func (f *foreign) id(e entry) record.ID {
	if e.ID == "" {
		return record.ID{}
	}
	id, err := record.ParseID(e.ID)
	if err != nil {
		f.t.Error(err)
	}
	return id
}

// thenError yields the items, and then err unless it is nil.
func thenError[T any](items []T, err error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
		if err != nil {
			yield(*new(T), err)
		}
	}
}

func (f *foreign) Get(_ context.Context, key []byte, at record.Moment) (*client.Found, error) {
	var r *struct {
		Seq, N uint64
		Type   string
		Value  []byte
	}
	err := f.ask(conformance.Request{Op: "get", Key: key, At: at.At, Time: at.Time}, &r)
	if r == nil {
		return nil, err
	}
	return &client.Found{Version: proof.Version{Seq: r.Seq, N: r.N, Live: true, Type: r.Type}, Content: r.Value}, err
}

// Lookup also reads the value, because a driver does both in one request. Value then replays it.
func (f *foreign) Lookup(_ context.Context, key []byte, _ record.Moment) (*client.Found, error) {
	var r *struct {
		Size  uint64
		Value []byte
	}
	f.readErr = f.ask(conformance.Request{Op: "read", Key: key}, &r)
	if r == nil {
		return nil, f.readErr
	}
	f.read = r.Value
	return &client.Found{Version: proof.Version{Live: true, Size: r.Size}}, nil
}

func (f *foreign) Value(context.Context, []byte, proof.Version) io.ReadCloser {
	if f.readErr != nil {
		return io.NopCloser(io.MultiReader(bytes.NewReader(f.read), iotest.ErrReader(f.readErr)))
	}
	return io.NopCloser(bytes.NewReader(f.read))
}

func (f *foreign) List(_ context.Context, s record.RangeSubject, _ client.ListOptions) iter.Seq2[client.Item, error] {
	var entries []entry
	err := f.ask(conformance.Request{Op: "list", Prefix: s.Prefix, Limit: s.Limit, Reverse: s.Reverse, At: s.At, Time: s.Time}, &entries)
	var items []client.Item
	for _, e := range entries {
		items = append(items, client.Item{Present: proof.Present{Key: e.Key, Seq: e.Seq, Value: f.id(e)}})
	}
	return thenError(items, err)
}

func (f *foreign) History(_ context.Context, key []byte, _ record.Moment) (versions []proof.Version, err error) {
	var entries []entry
	err = f.ask(conformance.Request{Op: "history", Key: key}, &entries)
	for _, e := range entries {
		versions = append(versions, proof.Version{Seq: e.Seq, N: e.N, Live: e.ID != "", Value: f.id(e)})
	}
	return versions, err
}

func (f *foreign) Prove(_ context.Context, subject string, _ client.ProveOptions) (*client.Proof, error) {
	var r *struct{ File []byte }
	err := f.ask(conformance.Request{Op: "prove", Subject: subject}, &r)
	if r == nil {
		return nil, err
	}
	v, invalid := proof.NewVerifier(f.VKey())
	p := &client.Proof{File: r.File}
	if invalid == nil {
		p.Result, invalid = v.Verify(r.File)
	}
	if invalid != nil {
		f.t.Errorf("the client accepted an invalid proof of %s: %v", subject, invalid)
		return nil, invalid
	}
	return p, err
}

func (f *foreign) Record(ctx context.Context, seq uint64) (*proof.RecordProven, error) {
	p, err := f.Prove(ctx, fmt.Sprint("record:", seq), client.ProveOptions{})
	if err != nil {
		return nil, err
	}
	r := p.Claim().(proof.RecordProven)
	return &r, nil
}

// Ops takes no record from its caller; see showSigned.
func (f *foreign) Ops(_ context.Context, seq uint64, _ *record.Tx) (ops []record.Op, err error) {
	var entries []entry
	err = f.ask(conformance.Request{Op: "ops", Seq: seq}, &entries)
	for _, e := range entries {
		ops = append(ops, record.Op{Key: e.Key, Value: f.id(e)})
	}
	return ops, err
}

// followedLines is how many lines Follow asks for. A driver cannot be interrupted during a request.
const followedLines = 6

func (f *foreign) Follow(_ context.Context, from uint64) iter.Seq2[*proof.RecordProven, error] {
	var texts []string
	err := f.ask(conformance.Request{Op: "follow", From: from, Count: followedLines}, &texts)
	var records []*proof.RecordProven
	for _, text := range texts {
		records = append(records, &proof.RecordProven{Line: []byte(text)})
	}
	return thenError(records, err)
}

// Stage only reads the value. These clients upload it when they commit.
func (f *foreign) Stage(_ context.Context, r io.ReaderAt, size int64) (client.Content, error) {
	value, err := io.ReadAll(io.NewSectionReader(r, 0, size))
	return client.Bytes(value), err
}

func (f *foreign) Commit(_ context.Context, tx *client.Tx) (*client.Receipt, error) {
	if tx.ID == "" {
		tx.ID = rand.Text()
	}
	q := conformance.Request{Op: "commit", ID: tx.ID}
	for _, op := range tx.Sent() {
		switch put, del := op.GetPut(), op.GetDelete(); {
		case put != nil:
			value := append([]byte{}, put.GetBytes()...)
			q.Ops = append(q.Ops, conformance.Op{Op: "put", Key: put.Key64, Value: value, Type: put.Type, Stream: len(value) > client.MaxInline, If: conditionOf(put.If)})
		case del != nil:
			q.Ops = append(q.Ops, conformance.Op{Op: "delete", Key: del.Key64, If: conditionOf(del.If)})
		default:
			f.t.Fatalf("the drivers have no such op: %v", op)
		}
	}
	var r *client.Receipt
	err := f.ask(q, &r)
	if refusal, is := errors.AsType[*conformance.Refusal](err); is && refusal.ID != "" {
		err = &client.UnconfirmedError{ID: refusal.ID, Err: err}
	}
	return r, err
}

func conditionOf(c *ledgerpb.Condition) map[string]any {
	switch {
	case c == nil:
		return nil
	case c.GetAbsent():
		return map[string]any{"absent": true}
	case c.GetPresent():
		return map[string]any{"present": true}
	case c.GetValue() != "":
		return map[string]any{"value": c.GetValue()}
	}
	return map[string]any{"seq": c.GetSeq()}
}

func (f *foreign) Update(context.Context) error {
	return f.ask(conformance.Request{Op: "update"}, nil)
}

func (f *foreign) trusted() (note []byte, vkey string) {
	var r struct {
		Note   []byte
		LogKey string `json:"log_key"`
	}
	if err := f.ask(conformance.Request{Op: "checkpoint"}, &r); err != nil {
		f.t.Error(err)
	}
	return r.Note, r.LogKey
}

func (f *foreign) Checkpoint() (proof.Checkpoint, []byte) {
	note, _ := f.trusted()
	if len(note) == 0 {
		return proof.Checkpoint{}, nil
	}
	return checkpointOf(f.t, note), note
}

func (f *foreign) VKey() string {
	_, vkey := f.trusted()
	return vkey
}

// checkpointOf parses a signed note without verifying it.
func checkpointOf(t *testing.T, note []byte) proof.Checkpoint {
	t.Helper()
	n, err := proof.ParseNote(note)
	if err != nil {
		t.Fatalf("the checkpoint %q: %v", note, err)
	}
	c, err := proof.ParseCheckpointText(n.Text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}
