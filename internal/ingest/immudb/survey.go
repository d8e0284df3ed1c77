package immudb

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
)

// anchor is a state that the chain must lead through.
type anchor struct {
	State
	name   string
	advice string
}

func (r *run) anchors() []anchor {
	var list []anchor
	if r.Saved != nil {
		list = append(list, anchor{*r.Saved, "the saved state", "the history has changed, or the state is that of another database"})
	}
	if resumed := r.report.Resumed; resumed != nil {
		name := fmt.Sprintf("the earlier import of database %q", r.at.Database)
		list = append(list, anchor{*resumed, name, "the history has changed, or this is another database, which needs a --prefix of its own"})
	}
	return append(list, anchor{r.report.State, "the server's state", "the server contradicts itself"})
}

// survey is the first pass. It checks the chain, and looks for data in the vault that is in the way. It writes the
// hashes of the transactions that are still to import to the scratch file, and returns the newest transaction whose
// values the source may have removed.
func (r *run) survey(ctx context.Context) (truncatedTo uint64, err error) {
	next, last, anchors := r.next(), r.report.State.Tx, r.anchors()
	first := next
	for _, a := range anchors {
		if a.Tx > last {
			return 0, altered("the source ends at transaction %d, but %s has transaction %d: %s", last, a.name, a.Tx, a.advice)
		}
		first = min(first, max(a.Tx, 1))
	}
	hashes := bufio.NewWriter(r.Scratch)
	var newestLoss uint64
	// Data in the way is reported only for a chain that holds, because an altered source is the graver finding.
	var obstacle error
	err = r.source.scan(ctx, first, last, func(t *transaction) error {
		id := t.Header.ID
		r.Progress(false, id, last)
		for _, a := range anchors {
			if a.Tx == id && a.Hash != t.hash {
				return altered("transaction %d has the hash %x, but %s has %x: %s", id, t.hash[:], a.name, a.Hash[:], a.advice)
			}
		}
		if id < next {
			return nil
		}
		if truncatedTo = max(truncatedTo, t.Header.Metadata.TruncatedTo); t.withheld == Truncated {
			newestLoss = id
		}
		r.tables.survey(t)
		if obstacle == nil {
			obstacle = cmp.Or(r.keys.survey(t), r.tables.checkSubjects(t))
		}
		_, err := hashes.Write(t.hash[:])
		return err
	})
	switch {
	case err != nil:
		return 0, err
	case newestLoss > truncatedTo:
		return 0, unexplainedLoss(newestLoss)
	case obstacle != nil:
		return 0, obstacle
	}
	if err := r.tables.checkNames(ctx); err != nil {
		return 0, err
	}
	return truncatedTo, hashes.Flush()
}

func unexplainedLoss(tx uint64) error {
	return altered("the server withholds values of transaction %d that have not expired, and the chain records no truncation of them; "+
		"if the source's clock is ahead or a truncation has just run, try again later", tx)
}
