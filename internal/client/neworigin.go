package client

// A log that has lost records continues under a new origin (docs/operate/restore.md). A client never follows by itself. With
// a key of the old origin it fails with a [*proof.NewOriginError], and with one of the new origin it takes over its state.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
)

// crossingTimeout limits the only request that [New] ever makes.
const crossingTimeout = 30 * time.Second

func originOf(vkey string) string {
	name, _, _ := strings.Cut(vkey, "+")
	return name
}

// orNewOrigin returns the log's statement of a loss if it has left the client's origin, and otherwise err.
func (c *Client) orNewOrigin(ctx context.Context, err error) error {
	file, other := c.LogFile(ctx, "handover")
	if other == nil {
		_, other = c.memory.verifier.Load().Follow(file)
	}
	if errors.As(other, new(*proof.NewOriginError)) {
		return other
	}
	return err
}

// crossOrigin takes over a state that was saved under an earlier origin of v's log. If the state is of another log, it
// returns refusal. A recovered checkpoint stays in force, so the new origin must extend it. A lost one is replaced.
func (c *Client) crossOrigin(v *proof.Verifier, refusal error) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), crossingTimeout)
	defer cancel()
	file, err := c.LogFile(ctx, "handover")
	if err != nil {
		return fmt.Errorf("%w; could not ask whether the log has a new origin: %v", refusal, err)
	}
	r, err := v.Verify(file)
	if err != nil {
		return refusal
	}
	handover, _ := r.Claim().(proof.Handover)
	state := c.memory.file
	unlock, err := flock(state + ".lock")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	old, err := readUnverified(state)
	if err != nil {
		return refusal
	}
	// The handover is written last, so that the next client finishes after a crash.
	if loss := proof.LossOf(handover.Predecessors, old.Origin); loss != nil {
		if err = keepAsEvidence(state, old); err == nil && old.Size > loss.Size {
			err = replace(state, r.Note())
		}
	} else if old.Origin != r.Checkpoint().Origin || len(handover.Predecessors) == 0 {
		return refusal
	}
	if err == nil {
		err = replace(state+handoverSuffix, file)
	}
	if err != nil {
		return fmt.Errorf("client: following the log to its new origin: %w", err)
	}
	return c.memory.open(state, v)
}

func readUnverified(state string) (known, error) {
	f, err := os.Open(state)
	if err != nil {
		return known{}, err
	}
	defer f.Close()
	return saved.ReadCheckpoint(f, func(note []byte) (known, error) {
		head, err := parseHead(note)
		return known{head, note}, err
	})
}

// keepAsEvidence copies a checkpoint, and the handover that leads to its key.
func keepAsEvidence(state string, old known) error {
	name := fmt.Sprintf("%s.before-%d-%x", state, old.Size, old.Root[:4])
	handover, err := os.ReadFile(state + handoverSuffix)
	if err == nil {
		err = replace(name+handoverSuffix, handover)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return replace(name, old.note)
}
