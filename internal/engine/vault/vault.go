package vault

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// Vault is an open vault: a [ledger.Ledger], and the parts that write to it. It is safe for concurrent use.
//
// The parts stay in one package because the order of their writes is what makes a crash safe. Each owns its fields,
// and says there who may write them; "fixed" fields do not change after the vault is open. Locks are taken in this
// order: snapshots.snapping, publisher.settling, committer.filing; and snapshots.snapping, compactor.keeping.
type Vault struct {
	ledger *ledger.Ledger

	recovery  recovery
	keyring   keyring
	committer committer
	publisher publisher
	compactor compactor
	snapshots snapshots
	replica   replication

	damage   *damage.Register // fixed
	affected affectedCache
	headroom fsx.Headroom // fixed: nil unless the disk keeps one

	unclaimed atomic.Int64 // see BeginUpload

	mirror    string // fixed: what it is a mirror of, for people; empty: it is none
	following bool   // fixed: a mirror, open for a sync, which alone adds to it
	front     bool   // fixed: it is what readers have of such a one, whose stores it shares; see newFront
	early     *Vault // fixed: of a front, the reader that its first view is of; nil: it needed none

	task     Task                  // fixed
	newTask  NewTask               // fixed: what made task
	tasks    sync.WaitGroup        // the goroutine of task
	checking sync.Mutex            // held by the check that has the scratch folder
	grown    bell                  // rung when the ledger has a new view
	poison   atomic.Pointer[error] // set once, by the first failed write
	stop     chan struct{}         // closed by close
	ended    atomic.Bool           // set by close
	removed  atomic.Bool           // set by close, if the vault has committed its removal
}

// component is what every part of a vault begins with.
type component struct {
	vault  *Vault
	ledger *ledger.Ledger
}

// attach gives a vault its ledger and its task.
func (v *Vault) attach(l *ledger.Ledger) {
	p := component{v, l}
	v.ledger = l
	v.headroom, _ = l.Host.Disk.(fsx.Headroom)
	if v.task = (noTask{}); v.newTask != nil {
		v.task = v.newTask(v)
	}
	v.recovery.component, v.keyring.component, v.compactor.component, v.snapshots.component, v.replica.component = p, p, p, p, p
	v.committer.component, v.committer.pending = p, map[artifactKey]struct{}{}
	v.committer.clock.watch = clockwatch.New(l.Dir, l.Host.Now, l.Host.Uptime)
	v.publisher.component, v.publisher.sealing, v.publisher.unsealed = p, map[block.OpenBlock]bool{}, map[string]unsealed{}
}

// Name is the vault's name in its store.
func (v *Vault) Name() string { return v.ledger.Name }

// ID is the vault's 128 random bits.
func (v *Vault) ID() record.VaultID { return v.ledger.Genesis.Vault }

// Origin is the C2SP origin of the vault's log.
func (v *Vault) Origin() string { return v.ledger.OriginUnder(v.View().Authority()) }

// VKeys are the verifier keys: the log's Ed25519 key first, then the ML-DSA-44 cosigner's.
func (v *Vault) VKeys() []string { return slices.Clone(v.View().Authority().Vkeys) }

// start begins to take commits.
func (v *Vault) start() {
	v.committer.queue = make(chan *Request, v.ledger.Options.Queue)
	v.committer.chores = make(chan *chore)
	v.publisher.dirty, v.publisher.pressed = make(chan struct{}, 1), make(chan struct{}, 1)
	v.committer.unsigned = make(chan struct{}, 1)
	v.stop = make(chan struct{})
	v.committer.stopped = make(chan struct{})
	v.publisher.settlerGone = make(chan struct{})
	v.compactor.covered = make(chan struct{}, 1)
	v.compactor.sealed = make(chan struct{}, 1)
	v.compactor.crowded = make(chan struct{}, 1)
	v.compactor.grounded = make(chan struct{}, 1)
	if b := v.ledger.Options.Budget; b != nil && v.ledger.ReadOnly.Text == "" {
		v.compactor.share = b.Join(func() { poke(v.compactor.crowded) })
		v.compactor.noteChanges()
		v.compactor.noteRun()
	}
	ctx := v.ledger.Context()
	if v.committer.wal != nil && v.ledger.ReadOnly.Text != "" { // it was opened for writing, and may not be written
		v.ledger.MadeNothing()
	}
	if v.ledger.ReadOnly.Text != "" || v.ledger.Options.Scripted || v.following {
		close(v.committer.stopped)
		close(v.publisher.settlerGone)
		return
	}
	go v.committer.commitLoop()
	v.compactor.keepers.Add(2)
	go v.compactor.keepLoop(ctx)
	go v.compactor.mergeLoop(ctx)
	v.tasks.Go(func() {
		// The task starts only after a settle: the scrubber would report an outdated meta/ as damage.
		if !v.recovery.unsettled || v.publisher.publishLater(ctx) {
			v.task.Run(ctx)
		}
	})
	if v.ledger.Host.After == nil {
		close(v.publisher.settlerGone)
		return
	}
	go v.publisher.settleLoop()
}

// Publish syncs everything that is acknowledged and publishes the checkpoint
// over it. It happens by itself within Options.PublishEvery.
func (v *Vault) Publish() error {
	if err := v.Writable(); err != nil {
		return err
	}
	return v.publisher.Settle()
}

// Close ends the vault: it finishes what was taken, settles, and says on disk
// that the log is whole without the WAL.
func (v *Vault) Close() error {
	close(v.stop)
	v.ledger.Stop()
	<-v.committer.stopped
	v.removed.Store(v.Removed())
	<-v.publisher.settlerGone
	v.compactor.keepers.Wait()
	v.tasks.Wait()
	v.snapshots.snapping.Lock() // one under way ends first: the committer is gone, so it ends soon
	defer v.snapshots.snapping.Unlock()
	var errs []error
	if v.committer.wal != nil {
		defer v.borrow(fsx.FullClaim)()
		_ = v.ledger.Dir.DropSpare() // first, since closing needs disk space; the file holds no data
		if v.Writable() == nil {
			v.committer.tryWipe()
		}
		v.committer.persisting.Lock() // a wipe under way ends first, a later one finds the vault closed
		defer v.committer.persisting.Unlock()
		if v.Writable() == nil {
			errs = append(errs, v.closeClean())
			v.ledger.TendValueIndex(context.Background(), ledger.ValuesAtClose)
		}
	}
	v.publisher.settling.Lock() // a Publish under way ends first, a later one finds the vault closed
	defer v.publisher.settling.Unlock()
	if v.ended.Store(true); v.compactor.share != nil {
		v.compactor.share.Leave()
	}
	return errors.Join(append(errs, v.closeRooms())...)
}

// closeClean settles and marks the vault clean. If it fails, the next open recovers.
func (v *Vault) closeClean() error {
	if err := v.publisher.Settle(); err != nil {
		return err
	}
	if err := errors.Join(v.compactor.keepAtEnd(), v.compactor.saveForStartup()); err != nil {
		v.ledger.Options.Logger.Error("index and state on disk are out of date; the next startup will take longer", "vault", v.ledger.Name, "err", err)
	}
	if err := v.snapshots.retainPins(); err != nil {
		v.ledger.Options.Logger.Error("the state pages of old snapshots could not be released", "vault", v.ledger.Name, "err", err)
	}
	if n, clean := vaultdir.ReadClean(v.ledger.Dir); clean && n == v.View().Size() {
		return nil
	}
	if v.following && v.publisher.shown != v.View().Size() {
		return nil // the checkpoint is of less: the next sync goes on, and readers are told
	}
	if err := v.ledger.Dir.Replace(vaultdir.CleanFile, vaultdir.CleanMark(v.View().Size())); err != nil {
		return err
	}
	if err := errors.Join(v.committer.wal.Shrink(), v.ledger.Pages.Finish(v.View().Size())); err != nil {
		v.ledger.Options.Logger.Error("some reserved disk space could not be released", "vault", v.ledger.Name, "err", err)
	}
	if err := v.compactor.mergeAtEnd(); err != nil { // last: who loses patience now finds a clean vault
		v.ledger.Options.Logger.Error("index segments could not be merged; will retry at the next startup", "vault", v.ledger.Name, "err", err)
	}
	return nil
}

// Stage reads a value for a transaction of the default class: see StageFor.
func (v *Vault) Stage(ctx context.Context, r io.Reader) (Content, error) {
	return v.StageFor(ctx, r, "")
}

// StageFor reads a value to the end of r. A value up to the vault's value limit
// stays in memory and travels with its transaction; a longer one goes to a
// chunk block on disk, synced, with the memory of one chunk. Use the Content in
// one transaction of that class, or Discard it.
func (v *Vault) StageFor(ctx context.Context, r io.Reader, class string) (Content, error) {
	return v.stageAny(ctx, r, class, nil, false)
}

// StageBytes is StageFor of bytes that are in memory, and stay as they are until the
// transaction is committed.
func (v *Vault) StageBytes(ctx context.Context, b []byte, class string) (Content, error) {
	if uint64(len(b)) <= v.ledger.Genesis.ValueLimit {
		return Bytes(b), nil
	}
	return v.StageFor(ctx, bytes.NewReader(b), class)
}

func (v *Vault) upload(ctx context.Context, r io.Reader, class string) (*block.Uploaded, error) {
	full := func(err error) error {
		if errors.Is(err, fsx.ErrNoSpace) {
			return v.replica.fit(fmt.Errorf("vault %q: %w: staging a value: %w", v.ledger.Name, base.ErrFull, err))
		}
		return err
	}
	if err := v.replica.fit(nil); err != nil {
		return nil, err
	}
	up, err := v.ledger.Blocks.NewUpload(class, v.ledger.Genesis.ChunkSize)
	if err != nil {
		return nil, full(err)
	}
	up.Replaces = v.replaces
	buf := make([]byte, 256<<10)
	for {
		n, err := r.Read(buf)
		if n > 0 {
			if err := v.admitData(n); err != nil {
				return nil, errors.Join(full(err), up.Abort())
			}
			if _, err := up.Write(buf[:n]); err != nil {
				return nil, errors.Join(full(err), up.Abort())
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return nil, errors.Join(err, up.Abort())
		}
	}
	done, err := up.Finish()
	if err != nil {
		return nil, errors.Join(full(err), up.Abort())
	}
	return &done, nil
}

// Discard gives up a staged value. A transaction that is on its way, or durable,
// keeps it; calling it again does nothing.
func (c Content) Discard() {
	if c.use != nil && c.use.Drop() {
		c.remove()
	}
}

// Heal looks, before a transaction is queued, at values that the vault holds
// already: a hit is read and hashed again before anything relies on it, and a
// rotten one gets a second copy. What is not there it notes in the request.
func (v *Vault) Heal(r *Request) error {
	r.forgotten = v.ledger.Blocks.Forgotten()
	r.absent = make([]bool, len(r.Contents))
	v.markAbsent(r)
	for i := range r.Contents {
		c := &r.Contents[i]
		if c.bytes == nil || r.absent[i] || r.Contents.repeats(i) {
			continue
		}
		ref, ok, err := v.ledger.Blocks.Lookup(v.ledger.ClassName(r.class), c.id)
		if err != nil {
			return v.ledger.Damaged(err)
		}
		if !ok {
			r.absent[i] = true
			continue
		}
		if err := v.ledger.Blocks.Recheck(ref, c.id, func() ([]byte, error) { return c.bytes, nil }); err == nil || block.IsDisposed(err) {
			continue
		} else if !errors.Is(err, block.ErrDamaged) {
			return base.MarkFull(v.ledger.Damaged(err))
		}
		if err := v.ledger.Blocks.WriteHealed(c.id, c.bytes); err != nil {
			return err
		}
		v.ledger.Options.Logger.Warn("a damaged artifact was repaired by a new write of the same bytes", "vault", v.ledger.Name, "id", c.id)
	}
	return nil
}

// Status is what an operator wants to know of a vault at a glance.
type Status struct {
	Name, Vault, Origin  string
	Size                 uint64 // records
	Published            uint64 // size of the published checkpoint
	Height, Epoch        uint64 // of the newest commit
	Root, State          merkle.Hash
	Keys, Live, Versions uint64 // keys ever written, keys that have a value, versions
	Artifacts            uint64
	LogBytes, BlockBytes int64
	Time                 time.Time // of the newest record
	Writable             bool
	Why                  notice.Notice   // why it is not writable
	Mirror               string          // of what it is a mirror; empty: of nothing
	Recovered            []string        // what the open put right
	Notes                []notice.Notice // what it met and left as it is
	Missing              []string        // folders of derived files that lack some, so that opens read more of the log
	Scrub                base.ScrubStatus
	Damage               []KnownDamage // without the keys
}

// Status describes the vault now.
func (v *Vault) Status() Status {
	w := v.View()
	at, _ := w.Time()
	artifacts, _ := v.ledger.Blocks.Stats()
	st := Status{
		Name: v.ledger.Name, Vault: v.ledger.Genesis.Vault.String(), Origin: v.Origin(),
		Size: w.Head().Size, Published: v.Published(), Height: w.Height() - 1, Epoch: w.Epoch(),
		Root: w.Head().Root, State: w.State().Root(), Keys: w.State().Len(), Live: w.State().Live(), Versions: w.Versions(),
		Artifacts: artifacts, LogBytes: v.ledger.Journal.Bytes(), BlockBytes: w.BlockBytes(), Time: at,
		Writable: true, Mirror: v.mirror, Recovered: v.ledger.Notes.Recovered, Notes: v.ledger.Notes.Found,
		Missing: v.ledger.Notes.Missing, Damage: knownDamage(v.damage.List(), nil),
	}
	v.task.Report(&st)
	for _, f := range v.ledger.Notes.Remade {
		st.Recovered = append(slices.Clip(st.Recovered), f.String())
	}
	if err := v.Writable(); err != nil {
		st.Writable, st.Why = false, notice.Of(err)
		st.Why.Text = strings.TrimPrefix(st.Why.Text, fmt.Sprintf("vault %q: %v: ", v.ledger.Name, base.ErrReadOnly))
		if why, has := errors.AsType[notice.Notice](err); has {
			st.Why.Kind = why.Kind
		}
	}
	return st
}

// View returns the newest durable position.
func (v *Vault) View() *ledger.View { return v.ledger.View() }

// Ledger returns the vault's open files and replayed state.
func (v *Vault) Ledger() *ledger.Ledger { return v.ledger }

// Committer lets tests drive a scripted vault's commits step by step.
func (v *Vault) Committer() *committer { return &v.committer }

// Publisher lets tests drive a scripted vault's publishing step by step.
func (v *Vault) Publisher() *publisher { return &v.publisher }

// Mirror says what the vault is a mirror of, for people. It is empty if the vault is none.
func (v *Vault) Mirror() string { return v.mirror }

// Task returns the vault's background task.
func (v *Vault) Task() Task { return v.task }
