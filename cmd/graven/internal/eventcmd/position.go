package eventcmd

// After a restore, a vault uses record numbers again. So the position of a feed also says how often the vault had been adopted.

import (
	"context"
	"fmt"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
)

// perEpoch is what each adoption adds to a position. Positions stay numbers, which scripts compare and a float64 holds exactly.
const perEpoch = 1_000_000_000_000

// spell returns the position of a record in the history that the feed reads.
func (f *feed) spell(record uint64) uint64 { return f.epoch*perEpoch + record }

// enter moves the feed to the history of a view. It fails if a restore has lost records up to the feed's position.
func (f *feed) enter(ctx context.Context, w target.View) error {
	var epoch uint64
	err := f.ask(ctx, func() (err error) {
		epoch, err = target.CountAdoptions(ctx, w, f.search.Stream)
		return err
	})
	if err == nil && f.reached.record > 0 {
		err = f.checkPosition(w, epoch)
	}
	if err == nil {
		f.epoch = epoch
	}
	return err
}

func (f *feed) checkPosition(w target.View, now uint64) error {
	record := f.reached.record
	lost := fmt.Errorf("--after %d: %w: the vault was restored, and the position may skip events", f.spell(record), base.ErrLost)
	if f.epoch > now {
		return cli.WithHint(lost, "This copy is older than the position, or of another vault. Begin again with --after 0.")
	}
	if f.epoch == now {
		return nil
	}
	first, err := target.FindAdoption(w, f.epoch) // later ones follow it in the log
	if err != nil {
		return cli.WithHint(fmt.Errorf("%w: %s", lost, cli.OneLine(err.Error())),
			"To check the position, repeat this command once with a grant for the whole vault. Or begin again with --after 0.")
	}
	if record <= first.Last {
		return nil
	}
	return cli.WithHint(lost, fmt.Sprintf("The restore at %s kept the records up to %d, so resume with --after %d. Record %d of the present history is the position %d.",
		first.Time.UTC().Format(time.RFC3339), first.Last, now*perEpoch+first.Last, record, now*perEpoch+record))
}

// ask reads once, or with --follow until the server answers.
func (f *feed) ask(ctx context.Context, read func() error) error {
	if f.follows {
		return f.patience.Do(ctx, read)
	}
	return read()
}
