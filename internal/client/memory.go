package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/util/durable"
	"graven/internal/wire/ledgerpb"
)

// known is a checkpoint, and the signed note that says it.
type known struct {
	proof.Checkpoint
	note []byte
}

// memory is the newest checkpoint that was accepted. Several clients, of this process and of
// others, may have one file.
type memory struct {
	last     atomic.Pointer[known]    // who reads it does not wait for the disk
	compared atomic.Pointer[compared] // with last

	mu   sync.Mutex // held while the file is read and written
	file string     // empty: none

	named sync.Once // see [memory.noteName]

	unsynced   bool        // a new checkpoint does not wait for the disk
	unwritable atomic.Bool // the last attempt to write next to file failed

	following sync.Mutex                     // held while the key of the log changes
	verifier  atomic.Pointer[proof.Verifier] // with its key of now, as far as is known
}

// open reads what an earlier client has kept.
func (m *memory) open(file string, v *proof.Verifier) error {
	m.file = file
	m.verifier.Store(v)
	if err := m.followKept(); err != nil {
		return err
	}
	k, err := m.read()
	m.take(k)
	return err
}

// take takes a checkpoint from the file. Nothing was compared with it here.
func (m *memory) take(k known) {
	m.last.Store(&k)
	m.compared.Store(&compared{busy: map[proof.Checkpoint]chan struct{}{}})
}

// read reads the checkpoint that is kept; none has size 0.
func (m *memory) read() (k known, err error) {
	if m.file == "" {
		return m.newest(), nil
	}
	f, err := os.Open(m.file)
	if errors.Is(err, fs.ErrNotExist) {
		return known{}, nil
	}
	if err == nil {
		defer f.Close()
		k, err = saved.ReadCheckpoint(f, m.openKept)
	}
	if err != nil {
		return k, fmt.Errorf("client: the checkpoint saved in %s: %w", m.file, err)
	}
	return k, nil
}

// openKept verifies the checkpoint from the file.
func (m *memory) openKept(note []byte) (k known, err error) {
	if last := m.newest(); last.Size > 0 && bytes.Equal(note, last.note) {
		return last, nil
	}
	k.note = note
	k.Checkpoint, err = m.verifier.Load().OpenKept(note)
	if errors.Is(err, proof.ErrSignature) { // another client may have been led to a newer key
		if err = m.followKept(); err == nil {
			k.Checkpoint, err = m.verifier.Load().OpenKept(note)
		}
	}
	return k, err
}

func (m *memory) newest() known {
	if k := m.last.Load(); k != nil {
		return *k
	}
	return known{}
}

// refresh takes over what other clients have saved, and returns the size of the newest checkpoint.
func (m *memory) refresh() (size uint64, err error) {
	if m.file == "" {
		return m.newest().Size, nil
	}
	if note, unreadable := os.ReadFile(m.file); unreadable != nil || !bytes.Equal(note, m.newest().note) {
		m.mu.Lock()
		defer m.mu.Unlock()
		err = m.reload()
	}
	return m.newest().Size, err
}

// reload takes the checkpoint from the file if it is newer. The caller holds mu.
func (m *memory) reload() error {
	kept, err := m.read()
	if err != nil {
		return err
	}
	last := m.newest()
	if kept.Size == last.Size && kept.Checkpoint != last.Checkpoint { // somebody has put it there
		return m.fork(last, kept, nil)
	}
	if kept.Size > last.Size {
		m.take(kept)
	}
	return nil
}

// keep keeps a checkpoint that is consistent with one that was kept, unless there is a newer
// one by now: then it reports false, and that one has to be compared too.
func (m *memory) keep(k, with known) (done bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	unlock := func() error { return nil }
	if m.file != "" {
		unlock, err = flock(m.file + ".lock")
	}
	if err != nil {
		m.unwritable.Store(true)
		return false, fmt.Errorf("client: saving the newest checkpoint: %w", err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	if err := m.reload(); err != nil {
		return false, err
	}
	last := m.newest()
	if last.Checkpoint != with.Checkpoint {
		return false, nil
	}
	if k.Size <= last.Size {
		return true, nil
	}
	if m.file != "" {
		save := replace
		if m.unsynced {
			save = replaceUnsynced
		}
		if err := save(m.file, k.note); err != nil {
			m.unwritable.Store(true)
			return false, fmt.Errorf("client: saving the newest checkpoint: %w", err)
		}
	}
	m.last.Store(&k)
	return true, nil
}

// replace puts a file in the place of another, durably.
func replace(name string, b []byte) error {
	return durable.WriteFiles(filepath.Dir(name), map[string][]byte{filepath.Base(name): b}, nil)
}

// ForkError: the log has signed two histories. Known and Shown are signed notes that
// contradict each other: together they prove it to everybody who has the log's key. It
// matches [ErrLie].
type ForkError struct {
	Known, Shown []byte
	// Proof is the file that shows, under Shown, what Known's size has in the other history.
	Proof []byte
	// Handover leads to the key that has signed Shown, if that is one which only the other history has.
	Handover []byte
}

func (e *ForkError) Error() string {
	return "client: the log has signed two histories; keep both checkpoints as evidence, and warn others who rely on the log"
}

// Is reports whether target is ErrLie.
func (e *ForkError) Is(target error) bool { return target == ErrLie }

// accept holds a signed checkpoint against what the client knows. consistency may prove that
// the log has grown to it since the client asked.
func (c *Client) accept(ctx context.Context, now known, consistency string) error {
	return c.memory.compared.Load().once(ctx, now.Checkpoint, func() error { return c.compare(ctx, now, consistency) })
}

func (c *Client) compare(ctx context.Context, now known, consistency string) error {
	for {
		old := c.memory.newest()
		switch {
		case old.Size == 0: // the first of all is taken as it is
		case old.Size == now.Size:
			if old.Root != now.Root {
				return c.memory.fork(old, now, nil)
			}
			return nil
		default:
			var err error
			if now, err = c.grown(ctx, old, now, consistency); err != nil {
				return err
			}
		}
		if done, err := c.memory.keep(now, old); done || err != nil {
			return err
		}
		consistency = "" // another answer was faster: compare with that
	}
}

// grown shows that two checkpoints are of one history, and returns the newest that is known of
// it then.
func (c *Client) grown(ctx context.Context, old, now known, consistency string) (known, error) {
	if old.Size < now.Size && consistency != "" {
		r, err := c.verify(ctx, 0, consistency)
		if err != nil {
			return now, lie(err)
		}
		if claim, ok := r.Claim().(proof.Consistent); ok && claim.Size == old.Size && r.Checkpoint() == now.Checkpoint {
			return now, c.same(old, r, consistency)
		}
	}
	a, err := c.api.ProveConsistency(ctx, connect.NewRequest(&ledgerpb.ProveConsistencyRequest{Vault: c.vault, OldSizes: []uint64{old.Size, now.Size}}))
	if err != nil {
		return now, fmt.Errorf("client: the server did not prove that the log has only grown from %d to %d records: %w", old.Size, now.Size, denied(err, true))
	}
	if n := len(a.Msg.Proofs); n != 2 {
		return now, lie(fmt.Errorf("got %d consistency proofs, expected 2", n))
	}
	newest := now
	for i, k := range []known{old, now} {
		r, err := c.verify(ctx, max(old.Size, now.Size), a.Msg.Proofs[i])
		if err != nil {
			return now, lie(err)
		}
		if i == 1 && r.Checkpoint() != newest.Checkpoint {
			return now, lie(errors.New("the two consistency proofs use different checkpoints"))
		}
		newest = known{r.Checkpoint(), r.Note()}
		if err := c.same(k, r, a.Msg.Proofs[i]); err != nil {
			return now, err
		}
	}
	return newest, nil
}

// same compares a checkpoint with a proof of what the log had at its size.
func (c *Client) same(old known, r *proof.Result, file string) error {
	claim, ok := r.Claim().(proof.Consistent)
	if !ok || claim.Size != old.Size {
		return lie(fmt.Errorf("the proof is for %s, expected a proof of the first %d records", r.Subject(), old.Size))
	}
	if claim.Root != old.Root {
		return c.memory.fork(old, known{r.Checkpoint(), r.Note()}, []byte(file))
	}
	return nil
}

// fork is the error of two histories. What shows it is kept beside the checkpoint, as two files
// that `graven verify` reads. Without a proof both are of one size.
func (m *memory) fork(old, shown known, file []byte) error {
	if file == nil {
		file = proof.ConsistencyProof{Size: shown.Size, Root: shown.Root, Checkpoint: shown.note}.Encode()
	}
	e := &ForkError{Known: old.note, Shown: shown.note, Proof: file}
	if m.file == "" {
		return e
	}
	name := fmt.Sprintf("%s.fork-%d-%d", m.file, old.Size, shown.Size)
	if _, err := os.Lstat(name + ".proof"); err == nil {
		return e // it was seen before
	}
	err := replace(name+".known", e.Known)
	if err == nil {
		err = replace(name+".proof", e.Proof)
	}
	return errors.Join(e, err)
}
