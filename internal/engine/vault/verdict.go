package vault

import (
	"context"
	"errors"

	"graven/internal/format/retain"
)

const (
	// maxVerdicts is how often a destruction is judged ahead. If the rules change each time, the committer judges it, so
	// that nobody can prevent an erasure by changing them.
	maxVerdicts = 5
	// The caller follows the log until a pass reads at most fewRecords, or for maxPasses. The committer reads the rest.
	fewRecords, maxPasses = 16, 32
)

// transact queues a transaction and waits for its answer. A shred or a disposal is first judged in the caller's goroutine,
// so that other writes do not wait for a read of the log.
func (c *committer) transact(ctx context.Context, r *Request, queued func()) (receipt *Receipt, err error) {
	destroys := r.retention && r.readsWholeLog() && c.vault.View().Policy().Retains()
	defer r.discardCopies()
	for attempt := 1; ; attempt++ {
		r.verdict = nil
		if err = c.vault.addCopies(ctx, r); err != nil {
			return nil, err
		}
		if destroys && attempt > maxVerdicts {
			c.ledger.Options.Logger.Warn("the retention rules keep changing, so writes wait while a shred or a disposal is verified", "vault", c.ledger.Name)
		} else if destroys {
			r.verdict, err = c.vault.judgeAhead(ctx, r)
		}
		if err == nil {
			err, queued = c.enqueueTransaction(ctx, r, queued), nil
		}
		if err == nil {
			receipt, err = c.await(ctx, r)
		}
		if !errors.Is(err, retain.ErrOutdated) && (!errors.Is(err, errNeedsCopy) || attempt > maxVerdicts) {
			return receipt, err
		}
		r.claimed.Store(false) // the committer has answered it, or has not seen it
	}
}

// readsWholeLog reports whether the rule may have to, in order to judge a request.
func (r *Request) readsWholeLog() bool {
	for i := range r.Ops {
		if retain.Closes(&r.Ops[i], r.Contents[i].bytes) {
			return true
		}
	}
	return retain.Destroys(r.Ops)
}

func (v *Vault) judgeAhead(ctx context.Context, r *Request) (*retain.Verdict, error) {
	w := v.View()
	facts, err := w.Retention()
	if err != nil {
		return nil, err
	}
	verdict, err := facts.JudgeAhead(ctx, w.Facts().(retain.VaultLog), *v.forRule(r, false, v.Clock().Trusted()))
	for pass, read := 0, fewRecords+1; err == nil && read > fewRecords && pass < maxPasses; pass++ {
		read, err = verdict.Follow(v.View().Facts())
	}
	if closed := v.Writable(); closed != nil { // its files may have been closed during the reads
		return nil, closed
	}
	return verdict, err
}
