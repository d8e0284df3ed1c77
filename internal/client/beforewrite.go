package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
)

// CheckWrite finds what would fail after a write: a state file that cannot be saved, a wrong key, or a log that is shorter
// than the known one or contradicts it. The client's own writes need no such call. Use it before you write in another way.
func (c *Client) CheckWrite(ctx context.Context) error {
	if err := c.memory.probe(); err != nil {
		return err
	}
	return c.Update(ctx)
}

// beforeCommit is CheckWrite with a request only the first time. From then on the server compares the logs.
// It returns the known size.
func (c *Client) beforeCommit(ctx context.Context) (known uint64, err error) {
	switch {
	case !c.verified.Load():
		err = c.CheckWrite(ctx)
	case c.shared.busy.Load() == 0 || c.memory.unwritable.Load(): // commits that overlap share a probe
		err = c.memory.probe()
	}
	if err != nil {
		return 0, err
	}
	return c.memory.refresh()
}

// checkingWrites calls CheckWrite before each request that is not a dry run.
func (c *Client) checkingWrites(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		if q, has := r.Any().(interface{ GetDryRun() bool }); !has || !q.GetDryRun() {
			if err := c.CheckWrite(ctx); err != nil {
				return nil, err
			}
		}
		return next(ctx, r)
	}
}

// probe does what saving a checkpoint does, except for the rename and the syncs.
func (m *memory) probe() (err error) {
	if m.file == "" {
		return nil
	}
	defer func() {
		if m.unwritable.Store(err != nil); err != nil {
			err = fmt.Errorf("client: nothing was written, because the newest checkpoint cannot be saved: %w", err)
		}
	}()
	unlock, err := flock(m.file + ".lock")
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(m.file), "."+filepath.Base(m.file)+"-*")
	if err == nil {
		_, err = f.WriteString("\n")
		err = errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	return errors.Join(err, unlock())
}

// known returns the vault's newest checkpoint, or zero. The server refuses a write that contradicts it. One from the state
// file is unverified.
func (l line) known() (head proof.Checkpoint) {
	if l.memory != nil {
		return l.memory.newest().Checkpoint
	}
	if f, err := os.Open(l.state); err == nil {
		defer f.Close()
		head, _ = saved.ReadCheckpoint(f, parseHead) // a Client reports a damaged file
	}
	return head
}

func parseHead(note []byte) (proof.Checkpoint, error) {
	n, err := proof.ParseNote(note)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	return proof.ParseCheckpointText(n.Text)
}
