package target

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/files/steady"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/check"
	"graven/internal/server/inspect"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
	"graven/internal/wire/retentionwire"
)

// Remote is a vault of a server. It lives as long as a command, whose context it keeps, since
// the methods of a view have none.
type Remote struct {
	App    *cli.App
	ctx    context.Context
	Client *client.Client
	api    ledgerpbconnect.LedgerServiceClient // what it says is not proven
	desk   ledgerpbconnect.AdminServiceClient
	// encrypted maps the id of each encrypted value that a proof has shown to its Enc, which a [ledger.Entry] lacks.
	encrypted sync.Map
	notes     retentionwire.Notes             // of the versions that views have returned
	genesis   func() (*record.Genesis, error) // proven once; nil without a signing key
}

func (r *Remote) Name() string    { return r.App.Conf.Vault }
func (r *Remote) Origin() string  { known, _ := r.Client.Checkpoint(); return known.Origin }
func (r *Remote) VKeys() []string { return []string{r.Client.VKey()} }

// View implements [Ledger]: the newest position that is known, which has all that was written
// here.
func (r *Remote) View() View {
	head, note := r.Client.Checkpoint()
	return &remoteView{Remote: r, head: head, note: note, pos: head.Size - 1, window: r.newWindow()}
}

// remoteTx is a transaction for a server.
type remoteTx struct {
	client.Tx
	puts, deletes [][]byte    // keys, for Admits
	committed     []record.Op // the ops in its proven record
}

func sent(c Content) client.Content {
	if c == nil {
		return client.Bytes(nil)
	}
	return c.(remoteContent).Content
}

func (t *remoteTx) Put(key []byte, c Content, o vault.PutOptions) {
	t.puts = append(t.puts, key)
	t.Tx.Put(key, sent(c), client.PutOptions(o))
}

func (t *remoteTx) Append(c Content, mediaType string) { t.Tx.Append(sent(c), mediaType) }

func (t *remoteTx) Delete(key []byte, o vault.DeleteOptions) {
	t.deletes = append(t.deletes, key)
	t.Tx.Delete(key, client.DeleteOptions(o))
}

func (t *remoteTx) Require(key []byte, c record.Cond) { t.Tx.Require(key, c) }

func (t *remoteTx) RequireUnchanged(from, to []byte, since uint64) {
	t.Tx.RequireUnchanged(from, to, since)
}

// Begin implements [Ledger].
func (r *Remote) Begin(id string, f Filing) (Transaction, error) {
	if r.App.Conf.Actor != "" && r.App.Conf.Sign == "" && !overSocket(r.App) {
		return nil, cli.Usage("with --server, --actor and --sign work only together; give both, or omit them to record the actor that the token or certificate was granted to")
	}
	if _, _, err := r.signer(); err != nil {
		return nil, err
	}
	return &remoteTx{Tx: client.Tx{ID: id, Class: f.Class, DataSubject: f.DataSubject, Reason: f.Reason}}, nil
}

// remoteContent is a value that was sent ahead, or will go with its transaction.
type remoteContent struct {
	client.Content
	r *Remote
}

// Discard implements [Content]. What the server does not hear it finds out in an hour.
func (c remoteContent) Discard() { _ = c.r.Client.Discard(context.WithoutCancel(c.r.ctx), c.Content) }

// StageKey implements [Ledger]. To go on after a cut line it has to read again, which only a file
// allows; and the server wants to know the length. It protects an upload without knowing its key.
func (r *Remote) StageKey(ctx context.Context, from io.Reader, f Filing, _ []byte) (Content, error) {
	if file, ok := from.(*steady.Reader); ok {
		all, err := file.Section()
		if err != nil {
			return nil, err
		}
		if all != nil {
			return r.stageFile(ctx, file, all, f.Class)
		}
	}
	all, size, err := spool(ctx, from)
	if err != nil {
		return nil, err
	}
	c, err := r.Client.StageFor(ctx, all, size, f.Class)
	return remoteContent{c, r}, Answered(err)
}

// Encrypted implements [Ledger]. The values of users have the class of their binding or their transaction.
func (r *Remote) Encrypted(c Content, f Filing) Content {
	return remoteContent{sent(c).About(f.DataSubject), r}
}

// Retention implements [Ledger].
func (r *Remote) Retention() retention.Administrator { return remoteRetention{r.Client.Retention(), r} }

// Timestamps implements [Ledger].
func (r *Remote) Timestamps() stamping.Manager { return r.Client.Timestamps() }

// stageFile uploads a file without copying it first, and discards the upload if the file changed.
func (r *Remote) stageFile(ctx context.Context, file *steady.Reader, all *io.SectionReader, class string) (Content, error) {
	c, err := r.Client.StageFor(ctx, all, all.Size(), class)
	if err != nil {
		return nil, Answered(err)
	}
	staged := remoteContent{c, r}
	if err := file.Confirm(c.ID()); err != nil {
		staged.Discard()
		return nil, err
	}
	return staged, nil
}

// Commit implements [Ledger].
func (r *Remote) Commit(ctx context.Context, tx Transaction) (*vault.Receipt, error) {
	got, err := r.Client.Commit(ctx, &tx.(*remoteTx).Tx)
	if err != nil {
		return nil, Answered(err)
	}
	tx.(*remoteTx).committed = got.Ops
	out := &vault.Receipt{
		Seq: got.Seq, Size: got.Checkpoint.Size, Root: got.Checkpoint.Root, Time: got.Time, Checkpoint: got.Note, Replayed: got.Replayed,
		Warnings: got.Warnings,
	}
	r.App.Warn(got.Warnings...)
	if r.App.JSON() { // which has the commit line
		line, err := r.Client.Record(ctx, out.Size-1)
		if err = Answered(err); errors.Is(err, base.ErrDenied) {
			return out, nil // who may not see it goes without
		}
		if err != nil {
			return nil, fmt.Errorf("record %d is durable, but: %w", out.Seq, err)
		}
		out.Commit = line.Line
	}
	return out, nil
}

// Admits implements [Ledger]. It sends a transaction with a condition that never holds: the
// server looks at who writes, then at the id, and at conditions last.
func (r *Remote) Admits(tx Transaction) (seq uint64, used bool, err error) {
	t := tx.(*remoteTx)
	never := &record.Cond{Kind: record.AtSeq, Seq: record.MaxInt}
	if len(t.puts) == 0 {
		return 0, false, nil // without a put to carry the condition, asking would commit
	}
	probe := &client.Tx{ID: t.ID, Class: t.Class, DataSubject: t.DataSubject}
	for _, key := range t.puts {
		probe.Put(key, client.Bytes(nil), client.PutOptions{If: never})
	}
	for _, key := range t.deletes {
		probe.Delete(key, client.DeleteOptions{AllowAbsent: true})
	}
	_, err = r.Client.Commit(r.ctx, probe)
	err = Answered(err)
	var conflict *base.ConflictError
	switch {
	case err == nil:
		return 0, false, fmt.Errorf("%w: it accepted a transaction whose condition can never be true", client.ErrLie)
	case !errors.As(err, &conflict):
		return 0, false, err
	case conflict.ID == "":
		return 0, false, nil
	}
	line, err := r.Client.Record(r.ctx, conflict.Seq)
	if err != nil {
		return 0, false, Answered(err)
	}
	if was, ok := line.Record.Body.(*record.Tx); !ok || was.ID != t.ID {
		return 0, false, fmt.Errorf("%w: record %d does not have the id %q", client.ErrLie, conflict.Seq, t.ID)
	}
	return conflict.Seq, true, nil
}

// Status implements [Ledger].
func (r *Remote) Status() (st vault.Status, err error) {
	a, err := r.api.GetStatus(r.ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: r.Name()}))
	if err != nil {
		return st, Answered(err)
	}
	return statusOf(a.Msg)
}

func statusOf(m *ledgerpb.GetStatusResponse) (st vault.Status, _ error) {
	root, err1 := merkle.ParseHash(m.Root)
	state, err2 := merkle.ParseHash(m.State)
	st = vault.Status{
		Name: m.Name, Vault: m.Id, Origin: m.Origin, Size: m.Size, Published: m.Published, Height: m.Height, Epoch: m.Epoch,
		Root: root, State: state, Keys: m.KeysEver, Live: m.Keys, Versions: m.Versions, Artifacts: m.Artifacts,
		LogBytes: int64(m.LogBytes), BlockBytes: int64(m.BlockBytes), Time: m.Time.AsTime(),
		Writable: m.NotWritable == "", Why: notice.Of(m.NotWritable), Mirror: m.Mirror, Missing: m.Missing, Damage: damageOf(m.Damage),
	}
	st.Scrub.Started, st.Scrub.Finished, st.Scrub.Done = timeOf(m.ScrubStarted), timeOf(m.ScrubFinished), m.ScrubDone
	for _, what := range m.Findings {
		st.Scrub.Findings = append(st.Scrub.Findings, base.Finding{What: what, Offset: -1})
	}
	return st, errors.Join(err1, err2)
}

// timeOf is a time, zero if there is none.
func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

func snapshotOf(m *ledgerpb.Snapshot) (vault.SnapshotInfo, error) {
	manifest, err := record.ParseID(m.Manifest)
	return vault.SnapshotInfo{
		Number: m.Number, Position: m.Position, Size: m.Position + 1, Seq: m.Seq, Time: m.Time.AsTime(), Manifest: manifest, Pages: m.Pages,
	}, err
}

// Snapshots implements [Ledger].
func (r *Remote) Snapshots() (list []vault.SnapshotInfo, err error) {
	a, err := r.api.ListSnapshots(r.ctx, connect.NewRequest(&ledgerpb.ListSnapshotsRequest{Vault: r.Name()}))
	if err != nil {
		return nil, Answered(err)
	}
	for _, m := range a.Msg.Snapshots {
		info, err := snapshotOf(m)
		if err != nil {
			return nil, err
		}
		list = append(list, info)
	}
	return list, nil
}

// Snapshot implements [Ledger].
func (r *Remote) Snapshot(ctx context.Context) (vault.SnapshotInfo, error) {
	a, err := r.desk.CreateSnapshot(ctx, connect.NewRequest(&ledgerpb.CreateSnapshotRequest{Vault: r.Name()}))
	if err != nil {
		return vault.SnapshotInfo{}, Answered(err)
	}
	info, err := snapshotOf(a.Msg.Snapshot)
	if err != nil {
		return info, err
	}
	return info, r.checkSnapshot(ctx, info)
}

// DropSnapshot implements [Ledger].
func (r *Remote) DropSnapshot(ctx context.Context, number uint64) error {
	_, err := r.desk.DropSnapshot(ctx, connect.NewRequest(&ledgerpb.DropSnapshotRequest{Vault: r.Name(), Number: number}))
	return Answered(err)
}

// VerifySnapshot implements [Ledger]. The server reads its own files.
func (r *Remote) VerifySnapshot(ctx context.Context, number uint64, o check.SnapshotOptions) (*check.SnapshotReport, error) {
	said, err := r.Client.Maintenance().VerifySnapshot(ctx, r.Name(), number, o.Replay)
	if err != nil {
		return nil, Answered(err)
	}
	return inspect.DecodeSnapshot(said)
}
