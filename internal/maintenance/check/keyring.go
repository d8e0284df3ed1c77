package check

import (
	"errors"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// checkKeyring verifies that the keyring has every data key that the log has not shredded. A copy that never had a
// keyring gets a note. So do missing files in a mirror or a replica, whose keyring may lag behind the log.
func (c *checker) checkKeyring(log retain.Log) error {
	needed, err := ledger.NeededBatches(log)
	if err != nil || len(needed) == 0 {
		return nil // damage to the facts was found by the replay
	}
	if f, _ := log.Fact(retain.WriteOffKey); f.Live {
		c.note(`data keys were written off as lost, last by record %d; "%s" says what cannot be read`, f.Seq, notice.Run("graven keyring status"))
	}
	ring := datakeys.New(datakeys.Config{Dir: c.dir.Sub(datakeys.Folder), Vault: c.genesis.Vault, Options: c.options})
	present, err := ring.Batches()
	if err != nil {
		c.note("the keyring was not checked: %v", err)
		return nil
	}
	losses := &ledger.KeyLosses{Log: log, Epoch: epochOf(log), Dir: c.dir, Ring: ring, Replica: c.keysMayLag, Signer: c.options.Signer != nil}
	if len(present) == 0 {
		c.checkNoKeyring(losses)
		return nil
	}
	if err := c.checkShredMarks(losses, needed); err != nil {
		return err
	}
	unwrap, err := ring.VerifyMaster()
	if errors.Is(err, base.ErrDamaged) {
		c.find(datakeys.Folder+"/master", -1, "%v", err)
	} else if errors.Is(err, base.ErrUnsupported) {
		c.leaveOut("the keyring", err)
		return nil
	} else if !unwrap {
		c.note("the keyring's master key could not be opened, so only the form of its files was checked")
	}
	lagging := 0
	var newer error
	for _, id := range needed {
		switch err := ring.Verify(id, unwrap); {
		case errors.Is(err, fs.ErrNotExist) && c.keysMayLag:
			lagging++
		case errors.Is(err, fs.ErrNotExist):
			c.findBenign(id.Path(), notice.Sprintf(`the file is missing, so the values under its data keys cannot be read; run "%s", or "%s" if no backup has it`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"), notice.Run("graven keyring write-off")))
		case errors.Is(err, base.ErrDamaged):
			c.find(id.Path(), -1, "%v", err)
		case errors.Is(err, base.ErrUnsupported):
			newer = err
		case err != nil:
			c.note("%s was not checked: %v", id.Path(), err)
		}
		if err := c.ctx.Err(); err != nil {
			return err
		}
	}
	if newer != nil {
		c.leaveOut("some data keys", newer)
	}
	if lagging > 0 {
		c.note("the keyring of this copy lacks %d of %d files, so some encrypted values cannot be read here", lagging, len(needed))
	}
	return nil
}

// epochOf returns the epoch of a log that ends with a verified commit line.
func epochOf(log retain.Log) uint64 {
	line, _ := log.Line(log.Next() - 1)
	if rec, err := record.Parse(line); err == nil && rec.Kind == record.KindCommit {
		return rec.Body.(*record.Commit).Epoch
	}
	return 0
}

// checkNoKeyring tells a vault that has lost its keyring from a copy that never had one.
func (c *checker) checkNoKeyring(losses *ledger.KeyLosses) {
	if c.live != nil {
		losses = c.live.Ledger().DataKeys.Losses()
	}
	switch lost, err := losses.ExpectsKeys(); {
	case err != nil:
		c.note("the keyring was not checked: %v", err)
	case lost && c.now != nil && !c.keysMayLag:
		c.findBenign(datakeys.Folder, notice.Sprintf(`the vault has no keyring any more, so its encrypted values are missing; run "%s", or "%s" if there is no backup`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"), notice.Run("graven keyring write-off")))
	default:
		c.note(`this copy has no keyring, so its encrypted values cannot be read; unless that is intended, run "%s"`, notice.Run("graven keyring restore DIR --recovery-key PRIVATE_KEY_FILE"))
	}
}

// checkShredMarks finds the keys that the keyring has destroyed without a record in the log.
func (c *checker) checkShredMarks(losses *ledger.KeyLosses, batches []datakeys.BatchID) error {
	if c.now == nil {
		c.note("the keyring's shred marks were not compared with the log, because this copy is not in a store")
		return nil
	}
	losses.Now = c.now()
	later := 0
	for _, batch := range batches {
		marked, _ := losses.Ring.Marked(batch) // the caller reports a file that cannot be read
		if c.live != nil {                     // after the marks, so that it has the record of each honest one
			losses = c.live.Ledger().DataKeys.Losses()
		}
		for _, id := range marked {
			unrecorded, err := losses.Unrecorded(id)
			if unrecorded && err == nil {
				err = losses.JudgeMark(id)
			}
			switch {
			case errors.Is(err, ledger.ErrForeignShred):
				c.findBenign(batch.Path(), notice.Of(err.Error()))
			case err != nil:
				c.note("data key %v was not checked: %v", id, err)
			case unrecorded:
				later++
			}
		}
		if err := c.ctx.Err(); err != nil {
			return err
		}
	}
	if later > 0 {
		c.note(`records that this copy lacks have shredded %d of its data keys, so those erasures were not verified; see "%s"`, later, notice.Run("graven keyring status"))
	}
	return nil
}
