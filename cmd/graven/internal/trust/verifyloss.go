package trust

import (
	"context"
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/proof/timed"
)

// orStatement accepts the handover of a log that has left the verifier's origin, if the known key leads to it.
func orStatement(r *timed.Result, err error) (*timed.Result, error) {
	if e, is := errors.AsType[*proof.NewOriginError](err); is && e.Handover != nil {
		return &timed.Result{Result: e.Handover}, nil
	}
	return r, err
}

// checkSurvival compares the checkpoint, receipt or proof in a file with the statement that ended its origin. It returns
// a sentence if all its records are among the recovered ones.
func checkSurvival(ctx context.Context, a *cli.App, h proof.Handover, handover []byte, name string) (string, error) {
	held, err := cli.ReadHeldCheckpoint(ctx, a, name)
	if err != nil {
		return "", err
	}
	loss := proof.LossOf(h.Predecessors, held.Origin)
	if loss == nil {
		return "", fmt.Errorf("%s: %w: %q is not an earlier origin of this log", name, proof.ErrOrigin, held.Origin)
	}
	if held.Size > loss.Size { // its key may be lost too
		return "", cli.WithHint(
			fmt.Errorf("%s: %w: records %d to %d of its checkpoint were LOST: %v", name, base.ErrLost, loss.Size, held.Size-1, loss),
			fmt.Sprintf("The statement is valid. A write with a record number below %d survived; repeat any other. Keep both files as evidence.", loss.Size),
		)
	}
	v, err := proof.NewVerifier(h.LogKey)
	if err == nil {
		v, err = v.Follow(handover)
	}
	if err == nil {
		_, err = v.OpenKept(held.Note)
	}
	switch {
	case err != nil:
		return "", cli.InFile(name, err)
	case held.Size < loss.Size:
		return fmt.Sprintf("By the log's statement, all %d records of %s survived. To prove it, verify the proof from graven prove --consistency %[1]d with the new key, --handover and --old.", held.Size, name), nil
	case held.Root != loss.Root:
		return "", twoHistories(fmt.Errorf("%s: %w: at size %d it has root %v, but the log continues from %v", name, proof.ErrProof, held.Size, held.Root, loss.Root))
	}
	return fmt.Sprintf("All %d records of %s survived: the log continues from exactly that checkpoint.", held.Size, name), nil
}
