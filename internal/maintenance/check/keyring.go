package check

import (
	"errors"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/format/retain"
)

// checkKeyring verifies that the keyring has every data key that the log has not shredded. A copy of a vault has no
// keyring unless it was given one, so an entirely missing keyring is a note. So are missing files where the keyring may
// lag behind the log, which is wherever this vault does not write that log alone.
func (c *checker) checkKeyring(log retain.Log, o base.Options, mayLag bool) error {
	needed, err := ledger.NeededBatches(log)
	if err != nil || len(needed) == 0 {
		return nil // damage to the facts was found by the replay
	}
	if f, _ := log.Fact(retain.WriteOffKey); f.Live {
		c.note(`data keys were written off as lost, last by record %d; "graven keyring status" says what cannot be read`, f.Seq)
	}
	ring := datakeys.New(datakeys.Config{Dir: c.dir.Sub(datakeys.Folder), Vault: c.genesis.Vault, Options: o})
	present, err := ring.Batches()
	if err != nil {
		c.note("the keyring was not checked: %v", err)
		return nil
	}
	if len(present) == 0 {
		c.note(`this copy has no keyring, so its encrypted values cannot be read; unless that is intended, run "graven keyring restore DIR"`)
		return nil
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
		case errors.Is(err, fs.ErrNotExist) && mayLag:
			lagging++
		case errors.Is(err, fs.ErrNotExist):
			c.findBenign(id.Path(), `the file is missing, so the values under its data keys cannot be read; run "graven keyring restore DIR", or "graven keyring write-off" if no backup has it`)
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
