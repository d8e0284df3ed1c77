package vault

// A shred destroys a value wherever it is stored. A pruned value, or an expired one in clear text, is destroyed only with
// its block, so it waits for its neighbours. The blocks of such classes do not wait for the daily snapshot.

import (
	"context"
	"errors"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// longPeriod is the period from which a class has daily blocks in any case. A day adds less than 0.3 % to it, whereas
// a block for every five minutes would add 100,000 files a year.
const longPeriod = 365 * 24 * time.Hour

// blockStart is the time from which the open block of a class counts.
type blockStart struct {
	number uint64
	time   time.Time
}

// sealIfDue seals the open blocks that are older than StateEvery, in the classes that need short blocks. Callers hold
// snapping.
func (s *snapshots) sealIfDue(ctx context.Context) error {
	w, every := s.ledger.View(), s.ledger.Options.StateEvery
	if every <= 0 || !w.Policy().Retains() || s.vault.Writable() != nil || !s.vault.replica.leads() {
		return nil
	}
	classes, err := classesWithShortBlocks(w)
	if err != nil || s.vault.publisher.sealable() != nil { // a damaged block was reported, and would hold up new ones
		return err
	}
	var due []string
	for _, class := range classes {
		number, _, values := s.ledger.Blocks.Tail(class)
		if values == 0 {
			continue
		}
		start, err := s.startOfBlock(w, class, number)
		if err != nil {
			return err
		}
		if w.CommitTime().Sub(start) >= every {
			due = append(due, class)
			s.blockStarts[class] = blockStart{number, w.CommitTime()} // a failure is not repeated with every commit
		}
	}
	if len(due) == 0 {
		return nil
	}
	if err = s.vault.sealHere(ctx, due); errors.Is(err, base.ErrNotLeader) || errors.Is(err, base.ErrUnknown) {
		return nil // the next leader seals them
	}
	return err
}

// startOfBlock returns the time of the record that seals the previous block of a class, or else that of the genesis. It
// comes from the log, so that restarts neither delay a seal nor add one.
func (s *snapshots) startOfBlock(w *ledger.View, class string, number uint64) (time.Time, error) {
	if start, known := s.blockStarts[class]; known && start.number == number {
		return start.time, nil
	}
	seq := uint64(0)
	if number > 0 {
		blocks := w.BlockList()
		defer blocks.Close()
		previous, err := blocks.Numbered(class, number-1)
		if err != nil || previous.Seq == 0 { // its record is on the way
			return w.CommitTime(), err
		}
		seq = previous.Seq
	}
	start, err := retain.TimeOf(w.Facts(), seq)
	if err != nil {
		return start, err
	}
	if s.blockStarts == nil {
		s.blockStarts = map[string]blockStart{}
	}
	s.blockStarts[class] = blockStart{number, start}
	return start, nil
}

// classesWithShortBlocks returns those whose blocks can hold a value that only a disposal destroys.
func classesWithShortBlocks(w *ledger.View) ([]string, error) {
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	rules, err := retain.ReadPruneRules(w.Facts())
	if err != nil {
		return nil, err
	}
	prefixPrunes := slices.ContainsFunc(rules, func(r retention.PruneRule) bool { return !r.After.IsZero() })
	classPrunes := slices.ContainsFunc(facts.All(), func(c retention.Class) bool { return !c.PruneAfter.IsZero() })
	var short []string
	for _, name := range w.Ledger().Blocks.Classes() {
		isDefault := name == w.Ledger().Genesis.Class // it cannot be closed, and also stores values of other classes
		c := facts.Get(name)
		if c == nil {
			c = &retention.Class{}
		}
		isLong := func(p retention.Period) bool {
			return p.Unlimited || p.End(w.CommitTime()).Sub(w.CommitTime()) >= longPeriod
		}
		prunes := prefixPrunes || !c.PruneAfter.IsZero() || isDefault && classPrunes
		expiresInClear := c.Expires() && !c.Encrypt && !isDefault
		if name != record.ClassLog && (prunes && !isLong(c.Keep) || expiresInClear && !isLong(c.Lifetime())) {
			short = append(short, name)
		}
	}
	return short, nil
}
