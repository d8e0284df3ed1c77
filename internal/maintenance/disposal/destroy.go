package disposal

// A version that is destroyed on purpose goes as a pruned one does: its block is disposed of, after the other values have
// been moved out. One transaction has the reason, the facts of the versions and those of their blocks.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

// Destroy destroys the versions that a request names, or none of them. It returns a report unless the ledger is unchanged
// by an error.
func Destroy(ctx context.Context, v *vault.Vault, r retention.DisposeRequest) (*retention.DisposeReport, error) {
	if err := checkDestruction(r); err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	d := newRun(v, r, &retention.Report{DryRun: r.DryRun, Shredded: []retention.KeyReport{}, Blocked: []retention.KeyReport{}, Pending: []notice.Notice{}})
	err := d.carryOut(func() error { return d.destroy(ctx) })
	if len(d.gone) == 0 {
		return nil, err
	}
	return d.report, err
}

func checkDestruction(r retention.DisposeRequest) error {
	switch _, err := (retain.Note{Reason: r.Reason}).Encode(); {
	case err != nil:
		return err
	case r.Class != "":
		return errors.New("a disposal takes versions or a class, but not both")
	case len(r.Versions) > retention.MaxDestroyed:
		return fmt.Errorf("one request can destroy at most %d versions, but this names %d", retention.MaxDestroyed, len(r.Versions))
	case !r.DryRun && record.IsBlank(r.Reason):
		return errors.New("destroying a version requires a reason")
	}
	return nil
}

// destruction is a plan for the blocks of some versions.
type destruction struct {
	*plan
	description
	versions []retain.Use
	remains  []string // see [destruction.findRemains]
}

// destroy plans, removes what prevents a commit, and plans again. So a request that is refused changes nothing.
func (d *run) destroy(ctx context.Context) error {
	attempts := 5 + len(d.request.Versions) // two may be needed to prepare, and one for each folder; other writes can overtake a plan
	var first *plan
	for attempt := 1; ; attempt++ {
		p, err := d.planDestruction(ctx)
		if err != nil {
			return refused(err)
		}
		first = cmp.Or(first, p.plan)
		p.keepFootprints(first)
		if !d.request.DryRun {
			err = d.commitDestruction(ctx, p)
		}
		if err == nil {
			p.describe(d.report)
			d.gone = p.free
			d.report.Clock = p.clock()
			shred := d.report.Shred
			shred.Clock, shred.Now, shred.Pending = p.clock(), p.now, notice.Disposal.Each(p.remains)
			return nil
		}
		if attempt == attempts || !changed(err) {
			return err
		}
	}
}

// keepFootprints reports the space of each block as it was when the request began, before the request sealed it.
func (p *destruction) keepFootprints(first *plan) {
	for _, b := range p.free {
		if b.report.Number == nil {
			continue
		}
		if was := first.byPlace[place{class: b.report.Class, number: *b.report.Number}]; was != nil && was.report.Values == b.report.Values {
			b.footprint = was.footprint
		}
	}
}

func refused(err error) error {
	if errors.As(err, new(*retain.Breach)) {
		return fmt.Errorf("%w: %w", base.ErrDenied, err)
	}
	return err
}

func (s *survey) clock() string {
	if s.appraiser.Stamped() {
		return retention.StampClock
	}
	return retention.HostClock
}

func (d *run) planDestruction(ctx context.Context) (*destruction, error) {
	s, err := d.begin()
	if err != nil {
		return nil, err
	}
	s.search = s.view.Search(ctx)
	defer s.search.Close()
	s.appraiser.Foresee(s.search)
	p := &destruction{}
	if p.versions, err = d.admitVersions(s); err != nil {
		return nil, err
	}
	if err := s.refuseStandIns(p.versions); err != nil {
		return nil, err
	}
	if p.description, err = d.findMetadata(s, p.versions); err != nil {
		return nil, err
	}
	blocks := make([]*surveyed, len(p.versions)+len(p.parts)+len(p.values))
	for i, u := range slices.Concat(p.versions, p.parts, p.values) {
		if blocks[i], _, err = s.blockOf(u); err != nil {
			return nil, err
		}
		if blocks[i] == nil {
			return nil, fmt.Errorf("%w: no block has the value of %v; run %w", base.ErrDamaged, scopeOf(u), notice.Run("graven check"))
		}
		s.want(blocks[i], u.Seq)
	}
	s.appraiser.Destroy(p.destroyingFacts()...)
	if err := s.readBlocks(ctx, false); err != nil {
		return nil, err
	}
	if p.plan, err = d.choose(ctx, s); err != nil {
		return nil, err
	}
	for i, u := range p.versions {
		if err := p.obstacle(ctx, u, blocks[i]); err != nil {
			return nil, err
		}
	}
	goes := func(i int, u retain.Use) bool {
		return slices.Contains(p.free, blocks[i]) && !blocks[i].Moves(u.Op.Value)
	}
	parts := p.parts
	p.parts = nil
	for i, u := range slices.Concat(parts, p.values) {
		switch { // another value may have the same bytes
		case !goes(len(p.versions)+i, u):
			p.kept = true
		case i < len(parts):
			p.parts = append(p.parts, u)
		}
	}
	if err := d.checkApprovals(p); err != nil {
		return nil, err
	}
	return p, p.findRemains(ctx, d.vault)
}

// destroyingFacts returns the facts that free the versions and their metadata.
func (p *destruction) destroyingFacts() (keys []string) {
	for _, u := range slices.Concat(p.versions, p.parts) {
		keys = append(keys, retain.DestroyKey(u))
	}
	return append(keys, p.freeing...)
}

func (s *survey) isErased(u retain.Use) (bool, error) {
	where, err := s.view.Locate(u)
	return where.State == retention.Erased, err
}

func scopeOf(u retain.Use) retention.Scope { return retention.VersionScope(u.Op.Key, u.Op.N) }

func (d *run) destroyer(s *survey) retain.Destroyer {
	return retain.Destroyer{Actor: d.request.Actor, Override: d.request.Override, WriteOnce: s.view.Policy().IsWriteOnce}
}

// admitVersions returns the versions of the request, each once, unless one is gone or must be kept.
func (d *run) admitVersions(s *survey) (versions []retain.Use, err error) {
	for _, name := range d.request.Versions {
		u, err := s.versionNamed(name)
		if err == nil {
			err = s.appraiser.MayDestroy(u, d.destroyer(s), s.now)
		}
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(versions, func(o retain.Use) bool { return scopeOf(o) == scopeOf(u) }) {
			versions = append(versions, u)
		}
	}
	return versions, nil
}

// versionNamed returns a version that has a value, and is not erased.
func (s *survey) versionNamed(name retention.KeyVersion) (u retain.Use, err error) {
	what := fmt.Sprintf("version %d of key %s", name.N, base.KeyText(name.Key))
	if name.N == 0 || len(name.Key) == 0 || len(name.Key) > record.MaxKey {
		return u, fmt.Errorf("%w: %.200s: expected a key of 1 to %d bytes, and a number from 1", base.ErrInvalid, what, record.MaxKey)
	}
	v, err := s.search.Write(record.SpaceUser, name.Key, name.N)
	switch {
	case err != nil:
		return u, err
	case v.Seq == 0:
		return u, fmt.Errorf("%s: %w", what, base.ErrNotFound)
	case !v.Live:
		return u, fmt.Errorf("the value of %s: %w: that version is a delete", what, base.ErrNotFound)
	}
	if u, err = s.view.UseOf(ledger.Entry{Key: name.Key, Seq: v.Seq}); err != nil {
		return u, err
	}
	where, err := s.view.Locate(u)
	if err == nil && where.State == retention.Erased {
		return u, fmt.Errorf("the value of %s: %w: record %d has erased it already", what, base.ErrNotFound, where.By.Seq)
	}
	return u, err
}

// obstacle returns why the plan does not destroy a version, which is in block b, or nil.
func (p *destruction) obstacle(ctx context.Context, u retain.Use, b *surveyed) error {
	if slices.Contains(p.free, b) && !b.Moves(u.Op.Value) {
		return nil
	}
	if b.damage != nil {
		return fmt.Errorf("%v cannot be destroyed, because the other values of its block cannot be moved: %w", scopeOf(u), b.damage)
	}
	equal, err := p.equalValues(ctx, u)
	if err != nil {
		return err
	}
	equal = slices.DeleteFunc(equal, func(o retain.Use) bool { return o.Class != u.Class })
	why := notice.Of("its block stays: ", b.report.Text)
	switch {
	case len(equal) > 0:
		why = notice.Sprintf("equal bytes are stored only once in a class, and these have them too: %s; "+
			"name those versions as well, and store again what you need of them", listValues(equal))
	case u.Op.Size == 0:
		why = notice.Of("it is empty")
	case b.Moves(u.Op.Value) || b.report.Text.Text == "":
		why = notice.Of("the vault's own records, or a value that must be moved, cannot be told from it")
	}
	return fmt.Errorf("%w: %v cannot be destroyed, because %w", base.ErrDenied, scopeOf(u), why)
}

// checkApprovals only warns in a dry run, which is how an approver sees the plan.
func (d *run) checkApprovals(p *destruction) error {
	if !p.view.Policy().Retains() {
		return nil
	}
	for _, u := range p.versions {
		err := retain.DestructionApproved(p.view.Facts(), u, d.destroyer(p.survey), d.vault.Clock().Now)
		if d.request.DryRun && errors.As(err, new(*retain.Breach)) {
			d.report.Shred.Warnings = append(d.report.Shred.Warnings, notice.Disposal.Of(err.Error()))
		} else if err != nil {
			return err
		}
	}
	return nil
}

var errPrepared = fmt.Errorf("%w: other writes have overtaken the plan; nothing was destroyed, so try again", base.ErrConflict)

// commitDestruction commits a plan, or else prepares the vault for the next one and returns errPrepared.
func (d *run) commitDestruction(ctx context.Context, p *destruction) error {
	if p.rewrite != nil {
		_, err := d.vault.Commit(ctx, p.rewrite)
		return cmp.Or(err, errPrepared)
	}
	if open := p.openClasses(); len(open) > 0 {
		err := d.vault.SealBlocks(ctx, open)
		if errors.Is(err, base.ErrNotLeader) {
			err = fmt.Errorf("the version's block is still open, and only the leader of the cluster can seal it; run this on the leader: %w", err)
		}
		return cmp.Or(err, errPrepared)
	}
	if !slices.Contains(p.view.Policy().Features, retain.RecordsFeature) { // survivors are copied only under a policy with moves
		tx := &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}
		tx.AllowFacts()
		tx.In(record.SpaceSystem)
		tx.Put([]byte(retain.RecordsKey), vault.Bytes(nil), vault.PutOptions{})
		_, err := d.vault.Commit(ctx, tx)
		return cmp.Or(err, errPrepared)
	}
	return d.commit(ctx, p.free, func(tx *vault.Tx) error {
		for _, key := range p.destroyingFacts() {
			tx.Put([]byte(key), vault.Bytes(nil), vault.PutOptions{})
		}
		if d.request.Override {
			if err := retentionadmin.Override(tx, d.request.Reason); err != nil {
				return err
			}
		}
		return p.hideVersions(tx)
	})
}

// hideVersions takes the versions out of S3's listings, unless that would make an earlier object current again.
func (p *destruction) hideVersions(tx *vault.Tx) error {
	bucket, err := p.isBucket()
	if err != nil || !bucket || p.view.Policy().Closed() {
		return err
	}
	tx.In(record.SpaceHidden)
	var hidden []retain.Use
	for _, u := range p.versions {
		from, to := hiddenRange(u.Op.Key)
		tx.RequireUnchanged(from, to, p.view.Seq()) // a new stand-in would keep the value
		if covers, err := p.coversObject(u); err != nil {
			return err
		} else if !covers { // otherwise S3 calls it erased, as the other interfaces do
			hidden = append(hidden, u)
		}
	}
	for _, u := range append(hidden, p.parts...) {
		name := retain.HiddenKey(u.Op.Key, u.Op.N)
		switch _, err := p.view.In(record.SpaceHidden).Get(name); {
		case errors.Is(err, base.ErrNotFound):
			tx.Put(name, vault.Bytes(nil), vault.PutOptions{})
		case err != nil:
			return err
		}
	}
	return nil
}
