package repair

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/block"
)

// openBlocks brings back the artifacts of open blocks, and says which are still
// damaged or missing then. The class log comes first: the op lines of wide transactions
// stand there, and say what the other classes hold.
func (r *repairer) openBlocks(l *wholeLog) error {
	if len(l.scan.Lacks) > 0 {
		return fmt.Errorf("open blocks were not checked: %w", base.Newer("this ledger, which uses %s", strings.Join(l.scan.Lacks, ", ")))
	}
	defer r.closeBlocks()
	d, err := r.demands(l)
	if err != nil {
		return err
	}
	before := len(r.report.Files)
	if err := r.class(d[vaultdir.ClassLog]); err != nil {
		return err
	}
	if d.blind() && len(r.report.Files) > before { // op lines may be back
		if d, err = r.demands(l); err != nil {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(d)) {
		if name == vaultdir.ClassLog {
			continue
		}
		if err := r.class(d[name]); err != nil {
			return err
		}
	}
	if l.all == nil {
		return nil
	}
	return r.gaps(l.all)
}

// gaps brings back open blocks that are missing before others of their class. The next
// open writes the artifacts of the write-ahead log into open blocks, but it begins none
// where a later one is: no crash leaves that. So what stood there before these is enough.
func (r *repairer) gaps(l *wholeLog) error {
	d, err := r.demands(l)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(d)) {
		list, err := r.blocks(d[name])
		if err != nil {
			return err
		}
		later := false
		for i := range slices.Backward(list) {
			b := &heldBlock{openDemand: &list[i]}
			exists, err := r.dir.Exists(b.name)
			if err != nil {
				return err
			}
			if exists || !later {
				later = later || exists
				continue
			}
			// The rest comes with the groups of the write-ahead log.
			if n := slices.IndexFunc(b.list, func(w wanted) bool { return w.Height >= r.held[0].Height }); n >= 0 {
				b.list = b.list[:n]
			}
			b.judge()
			if err := r.bringBlock(b); err != nil {
				return err
			}
		}
	}
	return nil
}

// class brings back the open blocks of a class.
func (r *repairer) class(c *classDemand) error {
	list, err := r.blocks(c)
	if err != nil {
		return err
	}
	for i := range list {
		if err := r.openBlock(&list[i]); err != nil {
			return err
		}
	}
	if c.blind != nil {
		r.fail("blocks/open", fmt.Sprintf("class %s was only partly checked", c.class), c.blind)
	}
	return nil
}

// ownBlocks makes known what stands in the vault's own blocks, as far as a repair asks
// for it: op lines and documents, and blocks that were sealed behind the checkpoint.
func (r *repairer) ownBlocks(sealed []record.Block) (err error) {
	r.closeBlocks()
	if r.own, err = block.Open(r.dir.Sub("blocks"), r.genesis.Vault); err != nil {
		return base.WrapDamage(err)
	}
	for _, rec := range sealed {
		load := r.own.KnowSealed
		if rec.Class == vaultdir.ClassLog {
			load = r.own.LoadSealed
		}
		_ = load(rec) // what is wrong with it was said, and what it lacks will be
	}
	r.own.LoadUnnamed()
	_ = r.own.LoadFound()
	return nil
}

// theirBlocks makes known what stands in the copy's blocks, all of it: a newer copy has
// sealed what is open here.
func (r *repairer) theirBlocks() (*block.Store, error) {
	if r.theirs == nil {
		s, err := block.Open(r.copy.Sub("blocks"), r.genesis.Vault)
		if err != nil {
			return nil, err
		}
		s.LoadUnnamed()
		_ = s.LoadFound() // what cannot be read there is missed if it is wanted
		r.theirs = s
	}
	return r.theirs, nil
}

// closeBlocks closes what was only read.
func (r *repairer) closeBlocks() {
	for _, s := range []*block.Store{r.own, r.theirs} {
		if s != nil {
			_ = s.Close()
		}
	}
	r.own, r.theirs = nil, nil
}

// errNotInCopy is why damage is left though the copy is sound.
var errNotInCopy = errors.New("not found in the copy; try another copy")

// fetch finds an artifact by its id: in the vault, second copies too, or else in the
// copy of it. It was hashed.
func (r *repairer) fetch(w wanted) ([]byte, error) {
	right := func(b []byte, err error) bool { return err == nil && (w.Size == unknown || w.Size == int64(len(b))) }
	if b, err := r.own.ReadHealed(w.Id); right(b, err) {
		return b, nil
	}
	if b, err := readAny(r.own, w.Id); right(b, err) {
		return b, nil
	}
	s, err := r.theirBlocks()
	if err == nil {
		var b []byte
		if b, err = readAny(s, w.Id); right(b, err) {
			return b, nil
		}
	}
	switch {
	case errors.Is(err, block.ErrMissing):
		return nil, errNotInCopy
	case err != nil:
		return nil, fmt.Errorf("the copy: %w", err)
	}
	return nil, fmt.Errorf("%w: artifact %v does not have the %d bytes that the log records", base.ErrDamaged, w.Id, w.Size)
}

func readAny(s *block.Store, id record.ID) ([]byte, error) {
	ref, ok, err := s.LookupAny(id)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, block.ErrMissing
	}
	b, err := s.Read(ref, id)
	if block.IsDisposed(err) || errors.Is(err, block.ErrUnavailable) {
		err = block.ErrMissing
	}
	return b, err
}
