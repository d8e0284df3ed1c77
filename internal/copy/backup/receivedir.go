package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// fetchOwner names a process without a store in the lock of a backup.
const fetchOwner = "a backup from another machine"

// Receive is [Run] for a vault on another machine. Only the bytes that the folder lacks are transferred.
func Receive(ctx context.Context, from Source, target fsx.Disk, o Options) (*Report, error) {
	return receiveWith(ctx, from, target, fetchOwner, o, resumeFrom, sampleBudget)
}

func receiveWith(ctx context.Context, from Source, target fsx.Disk, owner string, o Options, resumeFrom int64, budget budgetFunc) (report *Report, err error) {
	dir, err := openBackup(target, owner)
	if err != nil {
		return nil, base.MarkFull(err)
	}
	defer func() { err = base.MarkFull(errors.Join(err, dir.close())) }()
	o.Verify = o.Verify || !o.SkipSample && sampleIsDamaged(ctx, target, dir.earlier, budget)
	dir.verify, dir.resumeFrom = o.Verify, resumeFrom
	t := &receivingDir{backupDir: dir, ctx: ctx}
	if err := t.survey(); err != nil {
		return nil, err
	}
	report, err = receive(ctx, from, t.held, t, o)
	if !t.held.source.Caused(err) || !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrBusy) {
		return report, err
	}
	return dir.partially(ctx, func(t *receivingDir) (*Report, error) { return receive(ctx, from, t.held, t, o) })
}

// BeginReceiving is [Begin] without a store.
func BeginReceiving(target fsx.Disk) error { return begin(target, fetchOwner) }

// receivingDir is a backupDir whose files arrive once, without the bytes that it has.
type receivingDir struct {
	*backupDir
	ctx  context.Context
	held *Held
}

// survey finds out which bytes need not be sent. It reads the files that a local backup would read again.
func (t *receivingDir) survey() error {
	t.held = &Held{earlier: t.earlier, lacks: map[string]bool{}, extra: map[string]bool{}}
	if e := t.trusted(); e != nil && e.states != nil && !slices.ContainsFunc(e.Files, func(f backedUp) bool { return f.Grows && e.states.resumed(f) == nil }) {
		t.held.states = e.states
	}
	if t.earlier != nil {
		for _, f := range t.earlier.Files {
			intact, err := t.isIntact(f)
			if err != nil {
				return err
			}
			if !intact {
				t.held.lacks[f.Path()] = true
			}
		}
	}
	return t.surveyExtra()
}

func (t *receivingDir) isIntact(f backedUp) (bool, error) {
	name := f.Path()
	info, err := t.dir.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case !info.Regular, info.Size < f.Size, info.Size > f.Size && !isAppended(name):
		return false, nil
	case f.Name == "" && !t.verify, (isAppended(name) || isStub(name)) && t.held.states != nil:
		return true, nil
	}
	got, err := vaultdir.HashFirst(t.ctx, t.dir, name, f.Size)
	return got == f.Hash, err
}

// surveyExtra finds the sealed blocks that an interrupted backup has copied.
func (t *receivingDir) surveyExtra() error {
	shards, _ := t.dir.ReadDir("blocks/sealed") // what cannot be listed is sent again
	for _, shard := range shards {
		entries, _ := t.dir.ReadDir("blocks/sealed/" + shard.Name)
		for _, e := range entries {
			name := "blocks/sealed/" + shard.Name + "/" + e.Name
			if _, listed := t.earlier.File(name); listed || !e.Regular || !strings.HasSuffix(name, ".blk") {
				continue
			}
			got, _, err := vaultdir.HashFile(t.ctx, t.dir, name)
			if err != nil {
				return err
			}
			if name == SealedBlock(got) {
				t.held.extra[name] = true
			}
		}
	}
	return nil
}

// request returns the text for [ParseHeld].
func (h *Held) request() []byte {
	r := heldRequest{Version: transferVersion, States: h.states, Lacks: slices.Sorted(maps.Keys(h.lacks)), Extra: slices.Sorted(maps.Keys(h.extra)), Partial: h.partial}
	if h.earlier != nil {
		var text strings.Builder
		_ = h.earlier.Write(&text) // a Builder takes everything
		r.Manifest = text.String()
	}
	text, _ := json.Marshal(r) // this type always encodes
	return text
}

// begin refuses a backup that would replace records of the earlier one. The source has checked that too, but is not trusted.
func (t *receivingDir) begin(p *backupPlan, m *Manifest) error {
	p.resumed = t.held.states != nil
	t.plan, t.vault = p, t.dir.Sub(".remote") // there are no keys to compare with, so none is discarded
	if err := SweepAll(t.dir, []string{".", "meta/authority", "meta/policy", "meta/host", "meta/keys/pub", "meta/keys/priv"}); err != nil {
		return err
	}
	if t.earlier == nil {
		if g, err := vaultdir.ReadGenesis(t.dir); err == nil && g.Vault != m.vault {
			return fmt.Errorf("%w: the target holds files of vault %v (%s), but this is vault %v (%s); choose another directory", base.ErrConflict, g.Vault, g.Name, m.vault, m.name)
		}
		return t.dir.Replace(ManifestFile, []byte(unfinished))
	}
	if err := goesOn(t.earlier, m, map[uint64]merkle.Hash{t.earlier.head.Size: t.earlier.head.Root}); err != nil {
		return err
	}
	for _, had := range t.earlier.Files {
		// The hash of a log file that has grown is checked over the bytes that are here and the new ones.
		if f, _ := m.File(had.Name); strings.HasPrefix(had.Name, "log/") && f.Hash != had.Hash && (!had.Grows || f.Size <= had.Size) {
			return fmt.Errorf("%w: %s in the existing backup differs from the server's; they are two different histories; nothing was changed; keep both", base.ErrConflict, had.Name)
		}
	}
	return nil
}

// maxReplaced bounds a sealed block that replaces a damaged one, in bytes. It is held in memory until it is verified.
const maxReplaced = 1 << 30

// put completes f, whose write has only the bytes that were sent.
func (t *receivingDir) put(ctx context.Context, f *planned) (int64, error) {
	from, sent := t.held.has(f.Name, f.Size, f.Hash), f.write
	had, listed := t.earlier.File(f.Name)
	info, err := t.dir.Stat(f.Name)
	switch exists := err == nil; {
	case f.anew, f.fault != nil && from == 0:
	case f.fault != nil && from == f.Size:
		return 0, t.admit(f.fault)
	case exists && from == f.Size && info.Size == f.Size && t.held.extra[f.Name]:
		return 0, t.dir.Sync(f.Name)
	case exists && from == f.Size && info.Size == f.Size && listed && !t.held.lacks[f.Name]:
		return 0, nil
	case from > 0:
		if had.Grows && t.plan.resumed {
			f.tail = (&earlierBackup{t.earlier, t.held.states}).tail(had, sent)
		}
		f.write = func(w io.Writer) error {
			in, err := t.dir.Open(f.Name)
			if err != nil {
				return err
			}
			_, err = io.Copy(w, io.NewSectionReader(in, 0, from))
			if err = errors.Join(err, in.Close()); err != nil {
				return err
			}
			return sent(w)
		}
	case exists && f.Name == SealedBlock(f.Hash) && f.Size <= maxReplaced: // putSealed reads it twice
		var whole bytes.Buffer
		if err := sent(&whole); err != nil {
			return 0, err
		}
		f.write = func(w io.Writer) error { _, err := w.Write(whole.Bytes()); return err }
	}
	return t.backupDir.put(ctx, f)
}

// finish verifies the log that has arrived, in the cases in which a local backup reads all of it.
func (t *receivingDir) finish(m *Manifest) ([]notice.Notice, error) {
	if !t.plan.resumed {
		if err := t.verifyLog(m); err != nil {
			return nil, err
		}
	}
	return t.backupDir.finish(m)
}

func (t *receivingDir) verifyLog(m *Manifest) error {
	g, err := vaultdir.ReadGenesis(t.dir)
	if err != nil {
		return err
	}
	l := logscan.NewLogReader(t.ctx, g, m.head.Size, logscan.LogFilesOf(t.dir))
	if t.earlier != nil {
		l.Roots[t.earlier.head.Size] = merkle.Hash{}
	}
	if err := l.Run(); err != nil {
		return err
	}
	if root := l.Scan.Tree.Root(); root != m.head.Root || g.Vault != m.vault {
		return unexpected("the log has the root %v and the vault id %v, but the manifest says %v and %v", root, g.Vault, m.head.Root, m.vault)
	}
	if i := slices.IndexFunc(l.Scan.Blocks, func(b record.Block) bool {
		_, whole := m.File(SealedBlock(b.ID))
		_, stub := m.File(block.StubFile(b.ID))
		_, lost := m.File(block.EvictedFile(b.ID))
		return !whole && !stub && !lost
	}); i >= 0 {
		return unexpected("it lacks the block %v", l.Scan.Blocks[i].ID)
	}
	if t.earlier == nil {
		return nil
	}
	return goesOn(t.earlier, m, l.Roots)
}
