package audit

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/verdict"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// round is one over one log. It belongs to one worker.
type round struct {
	*Auditor
	Report
	target        *target
	folder        fsx.Dir
	kept, written kept      // now, and on the disk
	since         time.Time // see due

	client *client.Client // nil: the log is read by tlog-tiles alone
	began  string         // the key that the client had at first

	before    uint64       // records that were known before this round
	note      []byte       // the newest signed checkpoint; behind growth it stays. Nil: there never was one
	keys      []proof.VKey // one of which has signed it; of a vault there is one
	handover  []byte       // leads to that key; nil: it is the first
	tree      *tree        // under note
	published []byte       // the checkpoint that everybody gets, with its cosignatures; nil: not asked for

	watches
}

func (a *Auditor) round(ctx context.Context, t *target) Report {
	r := &round{Auditor: a, Report: Report{URL: t.url}, target: t, folder: a.dir.Sub(logsFolder + "/" + tlog.OriginHash(t.url)), since: time.Now()}
	if r.Err = r.earlier(); r.Err != nil {
		return r.Report
	}
	err := r.check(ctx)
	if err = errors.Join(err, r.keep(), r.closeWatches()); err == nil {
		return r.Report
	}
	if f := r.judge(err); f != nil {
		r.Err = r.publish(f)
		return r.Report
	}
	switch {
	case ofOwnDisk(err) && errors.Is(err, client.ErrLie):
		err = fmt.Errorf("cannot use the auditor's own folder: %v", err)
	case r.overtaken(err):
		err = fmt.Errorf("%w: the log has just changed its key: %v", ErrAway, err)
	case errors.Is(err, proof.ErrUnknownVersion):
		err = fmt.Errorf("a newer version of graven is required: %v", err)
	case errors.Is(err, client.ErrLie) && !unanswered(err): // at first sight
		err = fmt.Errorf("%w, or the server's answer is not from a valid log: %v", ErrKey, err)
	}
	r.Err = fmt.Errorf("%s: %w", r.URL, unfinished(err))
	return r.Report
}

func (r *round) check(ctx context.Context) (err error) {
	if r.kept, err = r.readKept(r.folder); err != nil {
		return err
	}
	r.written = r.kept
	if there, err := r.folder.Exists(checkpointFile); err != nil {
		return err
	} else if !there && r.kept.V != 0 {
		return fmt.Errorf("%s is missing, and without it a rollback would go undetected; restore the file, or remove its folder to start over", r.path(checkpointFile))
	}
	grow := r.growVault
	if r.target.vault == "" {
		grow = r.growTiles
	}
	err = grow(ctx)
	if e, ended := errors.AsType[*proof.NewOriginError](err); ended {
		err = r.crossOrigin(ctx, e)
	}
	if err != nil {
		return err
	}
	r.Origin, r.Size = r.tree.head.Origin, r.tree.head.Size
	if r.o.Depth != Probe {
		if err := r.readWatches(); err != nil {
			return err
		}
	}
	switch r.o.Depth {
	case Replay:
		err = r.replay(ctx)
	case Transitions:
		err = r.transitions(ctx)
	}
	if err == nil {
		err = r.sweep(ctx)
	}
	if err == nil {
		err = r.samples(ctx)
	}
	if err == nil {
		err = r.quorum()
	}
	return cmp.Or(err, r.retention.newer)
}

// pin keeps the key of a log whose first checkpoint is durable.
func (r *round) pin(vkey string) error {
	r.kept.V, r.kept.URL, r.kept.VKey = keptVersion, r.URL, vkey
	return r.keep()
}

// growVault comes to the newest checkpoint of a vault. For a probe that is one request, whose answer has
// the log's own signature and no cosignatures.
func (r *round) growVault(ctx context.Context) error {
	vkey, err := r.dial(ctx)
	if err != nil {
		return err
	}
	// A node of a cluster answers this when it has caught up, or says that it is busy. So who lacks
	// records is not merely behind.
	err = r.client.Update(ctx)
	if r.before > 0 && connect.CodeOf(err) == connect.CodeNotFound && !errors.Is(err, proof.ErrSignature) {
		return found(Rollback, "the log has signed %d records, and the server does not have them: %v", r.before, err)
	}
	if err != nil {
		return err
	}
	if err := r.pin(vkey); err != nil {
		return err
	}
	if _, r.note = r.client.Checkpoint(); r.o.Depth != Probe || r.o.Quorum != nil {
		if r.published, err = r.client.LogFile(ctx, "checkpoint"); err == nil {
			err = r.client.Accept(ctx, r.published)
		}
		if err != nil {
			return fmt.Errorf("the published checkpoint: %w", err)
		}
	}
	head, note := r.client.Checkpoint()
	given := r.given(r.URL, head.Origin)
	known := slices.ContainsFunc(given, func(k proof.VKey) bool { return r.client.KnownBy(k.String()) })
	if !known && (len(given) > 0 || len(r.o.Logs) > 0 && !r.o.TrustFirstKey) {
		return fmt.Errorf("%w from those given: its saved key is %s; if that is wrong, remove %s", ErrKey, r.client.VKey(), r.path(""))
	}
	key, err := proof.ParseVKey(r.client.VKey())
	r.note, r.keys, r.handover = note, []proof.VKey{key}, r.keptHandover()
	r.tree = newTree(head, func(path string) ([]byte, error) { return r.client.LogFile(ctx, path) })
	return err
}

// dial makes the client, which knows what earlier ones have seen, and returns the log's first key.
func (r *round) dial(ctx context.Context) (vkey string, err error) {
	if vkey = r.kept.VKey; vkey == "" {
		if vkey, err = r.firstKey(ctx); err == nil {
			err = r.dir.MakeFolder(r.folder.Path())
		}
		if err != nil {
			return "", err
		}
	}
	r.client, err = client.New(client.Options{
		URL: r.target.server, Vault: r.target.vault, VKey: vkey, State: r.path(checkpointFile),
		Token: r.o.Token, HTTP: r.http, Patience: r.o.Patience,
		TrustErasures: true, // erasedValue judges each claim
	})
	if err != nil {
		return "", fmt.Errorf("%v; restore the file, or remove its folder to start over", err) // no fault of the log
	}
	head, note := r.client.Checkpoint()
	r.before, r.note, r.began, r.handover = head.Size, note, r.client.VKey(), r.keptHandover()
	return vkey, nil
}

// quorum wants the published checkpoint cosigned. It may be a round behind and no more, or a server
// could show for ever what the witnesses had seen before it forked.
func (r *round) quorum() error {
	if r.o.Quorum == nil {
		return nil
	}
	head, err := r.o.Quorum.OpenWitnessedLog(r.published, r.Origin, r.keys...)
	switch r.Cosigned = head.Size; {
	case errors.Is(err, proof.ErrQuorum):
		return fmt.Errorf("%w: %v", ErrAway, err)
	case err != nil:
		return fmt.Errorf("%w: the published checkpoint: %w", client.ErrLie, err)
	case head.Size < r.before:
		return fmt.Errorf("%w: the quorum has cosigned %d records, expected at least the %d that were known before this round", ErrAway, head.Size, r.before)
	}
	return nil
}

// transitions has the server prove each group that is new.
func (r *round) transitions(ctx context.Context) error {
	var last []byte
	if f, err := record.ParseFrame([]byte(r.kept.Commit)); err == nil { // else from the beginning
		last, r.Checked = []byte(r.kept.Commit), f.Seq+1
	}
	if err := r.catchUp(ctx, r.Checked); err != nil {
		return err
	}
	for r.Checked < r.Size {
		p, err := r.client.Prove(ctx, fmt.Sprint("transition:", r.Checked), client.ProveOptions{})
		if err != nil {
			return fmt.Errorf("the proof of the group after the first %d records: %w", r.Checked, err)
		}
		if last, err = p.NextCommit(last); err != nil { // the client has seen one history, so the fault is here
			return fmt.Errorf("the commit saved in %s does not match the saved checkpoint; remove that file and give the log's verifier key again", r.path(keptFile))
		}
		for text := range bytes.SplitSeq(p.File, []byte{'\n'}) {
			if line, ok := bytes.CutPrefix(text, []byte("record ")); ok {
				if err := r.authority(ctx, line); err != nil {
					return err
				}
			}
		}
		group, err := proof.TransitionGroup(p.File)
		if err == nil {
			err = r.watchGroup(ctx, r.Checked, group)
		}
		if err != nil {
			return err
		}
		n := p.Claim().(proof.Transition).Records // NextCommit has seen that it is one
		r.kept.Commit, r.Checked, r.Records = string(last), r.Checked+n, r.Records+n
		r.groupsChecked()
		if r.due() {
			if err := r.keep(); err != nil {
				return err
			}
		}
	}
	return nil
}

// authority wants a record, if it changes who speaks for the log, to be in the log's succession, and the
// key at the end of that to be the one that signs. A client asks only when another key signs: it would
// not notice that one which was put out of force goes on.
func (r *round) authority(ctx context.Context, line []byte) error {
	f, _ := record.ParseFrame(line) // its group was checked
	if f.Kind != record.KindAuthority {
		return nil
	}
	v, err := proof.NewVerifier(r.client.VKey())
	if err != nil {
		return err
	}
	file, err := r.client.LogFile(ctx, "handover")
	if err != nil {
		return fmt.Errorf("the handover for record %d: %w", f.Seq, err)
	}
	shown, err := v.Verify(file)
	if verdict.CannotTell(err) {
		return err
	}
	if err != nil {
		return found(Unsound, "record %d changes the log's authority, and the handover that is to show by what right is refused: %v", f.Seq, err)
	}
	h, ok := shown.Claim().(proof.Handover)
	if !ok || !bytes.Contains(file, fmt.Appendf(nil, "\nrecord %s\n", line)) {
		return found(Unsound, "record %d changes the log's authority, and the handover leaves it out", f.Seq)
	}
	if h.Seq < r.Size && h.LogKey != r.keys[0].String() {
		return found(Unsound, "since record %d the log's key is %s, but %s has signed %d records", h.Seq, h.LogKey, r.keys[0], r.Size)
	}
	return r.client.Accept(ctx, shown.Note())
}
