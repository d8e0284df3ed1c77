package vault

import (
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// clock is what the committer knows about the host's clock.
type clock struct {
	watch *clockwatch.Watch // fixed
	// accepted is the newest reading that may date records in a vault with retention. trusted may authorise destruction.
	accepted, trusted time.Time // loop
	warned            bool      // loop: the log has been told that the clock is behind
}

// Clock compares the host's clock with the vault's newest record.
func (v *Vault) Clock() clockwatch.Reading {
	w := v.View()
	facts, err := w.Retention()
	return v.committer.clock.watch.Read(w.CommitTime(), err != nil || facts.Behind)
}

// hostTime returns the time for the next record, before it is compared with the last one. With retention, only a
// reading that was checked counts, so a wrong clock cannot date the vault's own records either.
func (c *committer) hostTime() time.Time {
	if c.ledger.Tip.Policy.Retains() {
		return c.clock.accepted
	}
	now := c.ledger.Host.Now().UTC().Round(0)
	behind := now.Before(c.ledger.Tip.Time.Add(-clockwatch.Tolerance))
	if behind && !c.clock.warned {
		c.ledger.Options.Logger.Warn("the newest record is dated after this host's clock; new records get its time until the clock catches up",
			"vault", c.ledger.Name, "record", c.ledger.Tip.Time, "clock", now)
	}
	c.clock.warned = behind
	return now
}

// acceptSteadyClock lets a new group have the present time, unless the clock has jumped.
func (c *committer) acceptSteadyClock() {
	if c.ledger.Tip.Policy.Retains() {
		c.clock.accepted = time.Time{}
		if now := c.clock.watch.Read(c.ledger.Tip.Time, false); !now.Jumped {
			c.clock.accepted = now.Now
		}
	}
}

// sameReading is how long one comparison of the clock serves the writes of a group.
const sameReading = 10 * time.Millisecond

// watchClock reads the clock for a request. It refuses a leap, and records a smaller jump or a clock that is behind, so
// that the rule counts neither toward a period.
func (c *committer) watchClock(g *group, r *Request) error {
	tip := &c.ledger.Tip
	if wall := c.ledger.Host.Now().UTC().Round(0); !r.retention && !wall.Before(g.clockRead) && wall.Sub(g.clockRead) < sameReading {
		c.clock.accepted = wall
		return nil
	}
	confirms := r.retention && slices.ContainsFunc(r.Ops, func(op record.Op) bool { return retain.IsFact(&op) && string(op.Key) == retain.ClockConfirmKey })
	now, err := c.clock.watch.Consult(tip.Time, tip.Policy.Retains() && tip.Retention.Behind, confirms || !tip.Policy.Retains())
	if err != nil {
		return err
	}
	if now.Leaps() && !confirms {
		return fmt.Errorf(`%w: %w: it shows %s, but the vault expected about %s; correct the clock, or if it is right, run "%w"`, base.ErrDenied, retention.ErrClock, now.Now.Format(time.RFC3339), now.Expected.Format(time.RFC3339), notice.Run("graven retention confirm-clock"))
	}
	c.clock.trusted = now.Trusted()
	if !tip.Policy.Retains() {
		c.clock.accepted = now.Now
		if !now.Anchored && !now.Behind || confirms {
			c.anchor(now)
		}
		return nil
	}
	if (now.Jumped || now.Baseless) && !confirms && !tip.Retention.Jumped {
		if err := c.noteClock(g, retain.ClockJumpKey, now.Trusted(), now.Now); err != nil {
			return err
		}
	}
	c.clock.accepted, g.clockRead = now.Now, now.Now
	if confirms || !now.Anchored && !now.Behind {
		c.anchor(now)
		now.Behind = now.Now.Before(tip.Time.Add(-clockwatch.Tolerance))
	}
	switch {
	case now.Behind == tip.Retention.Behind:
		return nil
	case now.Behind:
		return c.noteClock(g, retain.ClockBehindKey, now.Expected, now.Now)
	}
	tx := ownTx()
	tx.Delete([]byte(retain.ClockBehindKey), DeleteOptions{})
	return c.sequenceOwn(g, tx)
}

func (c *committer) anchor(now clockwatch.Reading) {
	if err := c.clock.watch.Anchor(now); err != nil {
		c.ledger.Options.Logger.Warn("the state of the clock could not be saved", "vault", c.ledger.Name, "err", err)
	}
}

func (c *committer) noteClock(g *group, key string, expected, now time.Time) error {
	c.ledger.Options.Logger.Warn("the host's clock is not where the vault expected it", "vault", c.ledger.Name, "fact", key, "clock", now, "expected", expected)
	note, err := retain.Note{From: expected, To: now}.Encode()
	if err != nil {
		return err
	}
	tx := ownTx()
	tx.Put([]byte(key), Bytes(note), PutOptions{Type: "application/json"})
	return c.sequenceOwn(g, tx)
}

// DatesRecords reports whether this host's clock counts, which it does not on a replica that follows.
func (v *Vault) DatesRecords() bool { return v.replica.leads() }

// ClockWatch returns the watch of this host's clock, which a cluster anchors on its followers.
func (v *Vault) ClockWatch() *clockwatch.Watch { return v.committer.clock.watch }
