package target

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/client/logwindow"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
	"graven/internal/util/iox"
	encrypted "graven/internal/util/spool"
)

// remoteView is a vault of a server at one position, of which everything that it says is
// proven. It keeps to the position: what is written meanwhile is not seen.
type remoteView struct {
	*Remote
	head     proof.Checkpoint
	note     []byte
	pos      uint64 // the newest record that is visible
	cosigned bool
	window   *window
}

// window is what was fetched ahead.
type window struct {
	logwindow.Window
	last uint64 // the record that was asked for last

	version  client.KeyVersion // the one that a history has yielded last
	download *download         // of the entry that WithValuesAhead is yielding
}

func (r *Remote) newWindow() *window {
	_, isReadLedger := reads.Of(r.Name())
	return &window{Window: logwindow.Window{Grows: isReadLedger}}
}

// FetchValuesAhead makes a view of a server's read ledger, and the views derived from it, fetch the values of records
// and histories together with them. The server would otherwise record one more read for each value.
func FetchValuesAhead(v View) {
	if w, remote := v.(*remoteView); remote {
		w.window.Values = true
	}
}

// value returns a value of a record that was fetched ahead.
func (f *window) value(seq uint64, id record.ID) (Value, bool) {
	content, ok := f.Value(seq, id)
	if v := &f.version; v.Content != nil && v.Seq == seq && v.Value == id && v.Enc == "" {
		content, ok = v.Content, true
	}
	return fetched{bytes.NewReader(content), uint64(len(content)), nil}, ok
}

// ViewWithLine returns the newest view. line is record seq, already verified, so the view does not fetch it again.
func (r *Remote) ViewWithLine(seq uint64, line []byte) View {
	w := r.View().(*remoteView)
	w.window.Set(seq, line)
	return w
}

func (w *remoteView) Seq() uint64            { return w.pos }
func (w *remoteView) Size() uint64           { return w.head.Size }
func (w *remoteView) Head() proof.Checkpoint { return w.head }
func (w *remoteView) Checkpoint() []byte     { return w.note }

func (w *remoteView) at() record.Moment { return record.Moment{At: w.pos} }

// At implements [View].
func (w *remoteView) At(seq uint64) (View, error) {
	if seq > w.pos {
		return nil, fmt.Errorf("seq %d: %w: the newest record is %d", seq, base.ErrFuture, w.pos)
	}
	past := *w
	past.pos = seq
	return &past, nil
}

// AtTime implements [View].
func (w *remoteView) AtTime(t time.Time) (View, error) {
	seq, err := w.Client.SeqAt(w.ctx, t)
	if err = Answered(err); errors.Is(err, base.ErrDenied) {
		return nil, cli.WithHint(err, "A grant that is limited to a key prefix cannot look up a position by time. Pass a seq to --at instead.")
	}
	if err != nil {
		return nil, err
	}
	return w.At(min(seq, w.pos))
}

// Cosigned implements [View].
func (w *remoteView) Cosigned() (View, error) {
	p, err := w.Client.Prove(w.ctx, fmt.Sprint("size:", w.head.Size), client.ProveOptions{Cosigned: true})
	if err != nil {
		return nil, Answered(err)
	}
	both := *w
	both.head, both.note, both.cosigned = p.Checkpoint(), p.Note(), true
	return &both, nil
}

// Prove implements [View].
func (w *remoteView) Prove(subject string) ([]byte, error) {
	p, err := w.Client.Prove(w.ctx, subject, client.ProveOptions{Cosigned: w.cosigned})
	if size, ok := strings.CutPrefix(subject, "size:"); ok && errors.Is(err, client.ErrLie) {
		if n, bad := cli.ParseSeq(size); bad == nil && n > w.head.Size {
			return nil, cli.WithHint(err, fmt.Sprintf("The server's log has only %d records. Check the size that you gave. If you hold a checkpoint of size %d, the log has been rolled back.", w.head.Size, n))
		}
	}
	if err != nil {
		return nil, Answered(err)
	}
	return p.File, nil
}

// entryOf also remembers how the value is encrypted, for [remoteView.Value].
func (r *Remote) entryOf(key []byte, v *proof.Version) ledger.Entry {
	if v.Enc != "" {
		r.encrypted.Store(v.Value, v.Enc)
	}
	return entryOf(key, v)
}

func entryOf(key []byte, v *proof.Version) ledger.Entry {
	return ledger.Entry{Key: key, Seq: v.Seq, N: v.N, Live: v.Live, Value: v.Value, Size: v.Size, Type: v.Type}
}

// Get implements [View].
func (w *remoteView) Get(key []byte) (ledger.Entry, error) {
	if w.pos == 0 {
		return ledger.Entry{}, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	f, err := w.Client.Lookup(w.notes.Collecting(w.ctx), key, w.at())
	if w.pos == w.head.Size-1 && errors.Is(Answered(err), base.ErrDenied) {
		// Who may see some keys only may see them as they are now; something was written since.
		f, err = w.Client.Lookup(w.notes.Collecting(w.ctx), key, record.Moment{})
	}
	if err != nil {
		return ledger.Entry{}, Answered(err)
	}
	return w.entryOf(key, &f.Version), nil
}

// History implements [View].
func (w *remoteView) History(key []byte) iter.Seq2[ledger.Entry, error] { return w.history(key, 0) }

// NewestVersions is [View.History] for a caller that stops after limit versions, so that a server sends no more. 0 is
// no limit.
func NewestVersions(v View, key []byte, limit int) iter.Seq2[ledger.Entry, error] {
	if w, remote := v.(*remoteView); remote {
		return w.history(key, uint64(limit))
	}
	return v.History(key)
}

func (w *remoteView) history(key []byte, limit uint64) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		if w.pos == 0 {
			yield(ledger.Entry{}, fmt.Errorf("key %q: %w", key, base.ErrNotFound))
			return
		}
		o := client.VersionsOptions{At: w.at(), Limit: limit, Prefetch: w.window.Values}
		for v, err := range w.Client.Versions(w.notes.Collecting(w.ctx), key, o) {
			if err != nil {
				yield(ledger.Entry{}, Answered(err))
				return
			}
			w.window.version = v
			if !yield(w.entryOf(key, &v.Version), nil) {
				return
			}
		}
	}
}

// List implements [View].
func (w *remoteView) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		if w.pos == 0 {
			return
		}
		s := record.RangeSubject{Prefix: q.Prefix, From: q.From, To: q.To, Reverse: q.Reverse, At: w.pos, Limit: uint64(q.Limit)}
		for it, err := range w.Client.List(w.notes.Collecting(w.ctx), s, client.ListOptions{Deleted: q.Deleted}) {
			if err != nil {
				yield(ledger.Entry{}, Answered(err))
				return
			}
			v := client.VersionOf(it.Present)
			v.Live = !it.Deleted
			if !yield(w.entryOf(it.Key, &v), nil) {
				return
			}
		}
	}
}

// Record implements [View]. Who asks for neighbours gets the next ones from what was fetched
// together with them.
func (w *remoteView) Record(seq uint64) ([]byte, error) {
	if seq >= w.head.Size {
		return nil, fmt.Errorf("record %d: %w: the newest is %d", seq, base.ErrNotFound, w.head.Size-1)
	}
	f := w.window
	last := f.last
	f.last = seq
	line, ahead := f.Line(seq)
	var err error
	switch {
	case ahead:
	case seq == f.version.Seq && f.version.Record != nil:
		line = f.version.Record
	case seq == last+1:
		line, err = f.Forward(w.ctx, w.Client, seq, w.head.Size)
	case seq+1 == last:
		line, err = f.Backward(w.ctx, w.Client, seq, 0)
	default:
		return OneRecord(w, seq)
	}
	return line, Answered(err)
}

// Ops implements [View].
func (w *remoteView) Ops(seq uint64) ([]record.Op, error) {
	line, err := w.Record(seq)
	if err != nil {
		return nil, err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, err
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil, fmt.Errorf("%w: record %d is a %s, not a transaction", base.ErrNotFound, seq, rec.Kind)
	}
	ops, err := w.Client.Ops(w.ctx, seq, tx)
	return ops, Answered(err)
}

// Value implements [View].
func (w *remoteView) Value(e ledger.Entry) (Value, error) {
	if !e.Live {
		return nil, fmt.Errorf("key %q: %w: record %d deletes it", e.Key, base.ErrNotFound, e.Seq)
	}
	if d := w.window.download; d != nil && d.done && d.Seq == e.Seq && bytes.Equal(d.Key, e.Key) {
		return d.value, d.err
	}
	if _, encrypted := w.encrypted.Load(e.Value); !encrypted {
		if value, ahead := w.window.value(e.Seq, e.Value); ahead {
			return value, nil
		}
	}
	return w.download(w.ctx, e)
}

// download fetches the value of an entry. It is safe for concurrent use.
func (r *Remote) download(ctx context.Context, e ledger.Entry) (Value, error) {
	v := proof.Version{Seq: e.Seq, Value: e.Value, Size: e.Size, Type: e.Type}
	if enc, ok := r.encrypted.Load(e.Value); ok {
		v.Enc = enc.(string)
	}
	value, err := fetch(ctx, r.Client.Value(ctx, e.Key, v))
	if errors.Is(err, retention.ErrErased) {
		err = fmt.Errorf("key %q: %w", e.Key, err)
	}
	return value, err
}

// ValueOf implements [View].
func (w *remoteView) ValueOf(seq uint64, number int, op *record.Op) (Value, error) {
	if !op.HasValue() {
		return nil, fmt.Errorf("op %s: %w: it carries no value", op.Kind, base.ErrNotFound)
	}
	if value, ahead := w.window.value(seq, op.Value); ahead && op.Enc == "" {
		return value, nil
	}
	return fetch(w.ctx, w.Client.ValueOf(w.ctx, seq, number, op))
}

// LocateEntry implements [View].
func (w *remoteView) LocateEntry(e ledger.Entry) (retention.Whereabouts, error) {
	where, _ := w.notes.Of(e.Seq, e.Value)
	return where, nil
}

// LocateOp implements [View].
func (w *remoteView) LocateOp(seq uint64, op *record.Op) (retention.Whereabouts, error) {
	return w.LocateEntry(ledger.Entry{Seq: seq, Value: op.Value})
}

// fetched is a value that has come as a whole.
type fetched struct {
	io.ReaderAt
	size uint64
	key  *encryption.ValueKey
}

func (v fetched) Size() uint64 { return v.size }

func (v fetched) Key() *encryption.ValueKey { return v.key }

func (v fetched) WriteTo(w io.Writer) (int64, error) {
	return io.Copy(w, io.NewSectionReader(v.ReaderAt, 0, int64(v.size)))
}

// fetch reads a value to its end. Whether it is the right one shows its last byte, and none is
// to come out before: so a long one waits in a file without a name.
func fetch(ctx context.Context, from io.ReadCloser) (Value, error) {
	defer from.Close()
	r, size, err := spool(ctx, from)
	return fetched{r, uint64(size), client.KeyOf(from)}, Answered(err)
}

// spool reads r to its end: into memory, or if that is too much into an encrypted file without a name.
func spool(ctx context.Context, r io.Reader) (all io.ReaderAt, size int64, err error) {
	const inMemory = 1 << 20
	head, err := io.ReadAll(io.LimitReader(r, inMemory))
	if err != nil || len(head) < inMemory {
		return bytes.NewReader(head), int64(len(head)), err
	}
	f, err := cli.MakeTempFile("graven-")
	if err != nil {
		return nil, 0, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	s := encrypted.New(f)
	if size, err = io.Copy(iox.ContextWriter(ctx, s), io.MultiReader(bytes.NewReader(head), r)); err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return s, size, nil // its file is closed when nobody has it any more
}

// OneRecord is [View.Record] without reading ahead, for which a server requires the audit role.
func OneRecord(v View, seq uint64) ([]byte, error) {
	w, remote := v.(*remoteView)
	if !remote {
		return v.Record(seq)
	}
	r, err := w.Client.Record(w.ctx, seq)
	if err != nil {
		return nil, Answered(err)
	}
	return r.Line, nil
}
