package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// clockSlack is how far the clock of the node that has recorded a disposal may be ahead.
const clockSlack = time.Minute

// Disposals verifies the disposals in a vault's folder for someone who does not trust its writer. It replays the log up
// to the published checkpoint, which applies the rule to each of them, and changes nothing. It returns the hashes of the
// disposed blocks that still have files, each with the SHA-256 of its stub, in hexadecimal.
func Disposals(ctx context.Context, vault fsx.Disk, name string, now func() time.Time) (map[string]string, error) {
	c := &checker{
		ctx: ctx, opts: Options{Quick: true}, dir: fsx.NewDir(fsx.ReadOnly(vault), nil), report: &Report{Vault: name},
		limit: base.NoLimit, keysMayLag: true,
	}
	stubs, refusal := map[string]string{}, errors.New("the log could not be replayed")
	c.replayed = func(v *ledger.Ledger, size uint64) { refusal = c.listDisposed(v, v.FactsBefore(size), now(), stubs) }
	c.lookOnly(false)
	err := c.run()
	for _, f := range c.report.Findings {
		if err == nil && !strings.HasPrefix(f.File, "meta/keys/") { // no disposal depends on a key file
			err = fmt.Errorf("%w: %v", base.ErrDamaged, f)
		}
	}
	if err = cmp.Or(err, c.leftOut(), refusal); err != nil {
		return nil, err
	}
	return stubs, nil
}

func (c *checker) listDisposed(v *ledger.Ledger, log retain.Log, now time.Time, stubs map[string]string) error {
	if !v.Tip.Policy.Retains() {
		return errors.New("the vault has no retention rules")
	}
	records := map[record.ID]record.Block{}
	for _, rec := range c.blocks {
		records[rec.ID] = rec
	}
	for _, rec := range c.blocks {
		f, err := log.Fact(retain.DisposeKey(rec.ID))
		if err != nil {
			return err
		}
		if f.Seq == 0 || !c.hasFiles(rec.ID) {
			continue
		}
		st, moved, err := stubFor(v, log, f, now)
		for i := 0; err == nil && i < len(moved); i++ {
			err = checkCopy(v, log, records, rec.Class, moved[i])
		}
		if err != nil {
			return fmt.Errorf("the disposal of block %v by record %d: %w", rec.ID, f.Seq, err)
		}
		stubs[rec.ID.Hex()] = record.IDOf(st.Text()).Hex()
	}
	return nil
}

func (c *checker) hasFiles(id record.ID) bool {
	sealed, _ := c.dir.Exists(block.SealedFile(id)) // a file that cannot be seen stays
	evicted, _ := c.dir.Exists(block.EvictedFile(id))
	return sealed || evicted
}

// stubFor returns the stub that a disposal requires, and the artifacts that it moves. It reads the table from the block
// itself, because the writer could have made up both a stub and its record.
func stubFor(v *ledger.Ledger, log retain.Log, f retain.Fact, now time.Time) (st *block.Stub, moved []record.ID, err error) {
	at, err := retain.TimeOf(log, f.Seq)
	if err != nil {
		return nil, nil, err
	}
	if at.After(now.Add(clockSlack)) {
		return nil, nil, fmt.Errorf("%w: its time, %s, has not come yet", base.ErrDenied, at.Format(time.RFC3339))
	}
	t, err := retain.RecordedTarget(log, f)
	if err != nil {
		return nil, nil, err
	}
	if st, err = v.Blocks.StubFromBlock(t.Block); err != nil {
		return nil, nil, err
	}
	if st.Table != t.Table {
		return nil, nil, fmt.Errorf("%w: it names the table %v, but the block has %v", base.ErrDamaged, t.Table, st.Table)
	}
	st.Seq = f.Seq
	for _, e := range st.Entries {
		if t.Moves(e.ID) {
			moved = append(moved, e.ID)
		}
	}
	return st, moved, nil
}

// checkCopy verifies that a survivor has an intact sealed copy, unless that was evicted or disposed of in its turn.
func checkCopy(v *ledger.Ledger, log retain.Log, records map[record.ID]record.Block, class string, survivor record.ID) error {
	id, err := v.Blocks.LastSmallCopy(class, survivor)
	rec, recorded := records[id]
	if err != nil || !recorded {
		return cmp.Or(err, fmt.Errorf("%w: the survivor %v has no sealed copy", base.ErrDamaged, survivor))
	}
	later, err := log.Fact(retain.DisposeKey(id))
	if err == nil && later.Seq == 0 && v.Blocks.Where(id) != block.Evicted {
		v.Blocks.CheckSealed(rec, func(d *block.Damage) { err = base.WrapDamage(d) })
	}
	return err
}

// DisposalsOf is [Disposals] for a vault on a store's disk.
func DisposalsOf(ctx context.Context, store fsx.Disk, name string, now func() time.Time) (map[string]string, error) {
	if err := base.CheckName(name); err != nil {
		return nil, err
	}
	return Disposals(ctx, fsx.Under(store, vaultdir.VaultsName+"/"+name), name, now)
}
