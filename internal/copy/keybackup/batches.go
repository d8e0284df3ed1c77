package keybackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

const (
	parallel  = 8  // requests at once
	sample    = 16 // unchanged files that a round reads
	listEvery = 60 // rounds between two listings of the place
)

var errNoBatch = errreason.KeyringIncomplete.Errorf(`%w: the keyring lacks this file; restore it from another backup, or run "%w"`, retention.ErrNoKey, notice.Run("graven keyring write-off"))

var errBatchLags = fmt.Errorf("%w: this node has not received the file from its cluster yet; try again, or back up another node", base.ErrBusy)

// batchProgress is what a saver remembers of the data keys.
type batchProgress struct {
	done   uint64 // the records that it has handled; 0 if it must compare all files
	files  int    // that the keyring had then
	rounds int
	stored map[datakeys.BatchID]bool // seen intact in the place
	queue  []datakeys.BatchID        // the rest of stored, for the next samples
	retry  []datakeys.BatchID
}

// findings are the result of saving batches.
type findings struct {
	full       bool  // all files were compared
	unshredded bool  // a file could not be rewritten
	withheld   bool  // see [datakeys.Withheld]
	problem    error // why some key is not recoverable
}

// outcome is the result for one batch.
type outcome struct {
	before      file  // only its tag and whether it was intact
	unsaved     error // why the keyring could not supply the batch
	ahead       bool
	differences datakeys.Differences
}

// saveBatches saves the batches of a keyring that has some number of files.
func (s *saver) saveBatches(ctx context.Context, w *ledger.View, files int) (found findings, err error) {
	ids, err := s.due(ctx, w, files)
	if err != nil {
		return found, err
	}
	outcomes := make([]outcome, len(ids))
	g, each := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for i, id := range ids {
		g.Go(func() error {
			return s.update(each, batchFile(id), func(f *file) (err error) {
				outcomes[i], err = s.refresh(w, id, f)
				return err
			})
		})
	}
	if err := g.Wait(); err != nil {
		return found, err
	}
	if s.stored == nil {
		s.stored = map[datakeys.BatchID]bool{}
	}
	harmed := false
	for i, o := range outcomes {
		lost := s.stored[ids[i]] && !o.before.intact
		if harmed = harmed || lost; o.unsaved == nil && (lost || !o.before.intact && o.before.tag != "") {
			s.saved.Repaired++
		}
		if o.unsaved == nil && o.differences.Has(datakeys.PutBack) {
			s.saved.Repaired++
			s.saved.PutBack = true
		}
		if s.stored[ids[i]] = true; !o.before.intact && o.unsaved != nil {
			delete(s.stored, ids[i])
		}
	}
	if harmed && s.done > 0 { // whatever happened may have hit other files too
		s.done = 0
		return s.saveBatches(ctx, w, files)
	}
	s.files = files
	return s.judge(w, ids, outcomes)
}

// judge finds the outcomes that matter, and keeps their batches for the next round.
func (s *saver) judge(w *ledger.View, ids []datakeys.BatchID, outcomes []outcome) (found findings, err error) {
	var needed []datakeys.BatchID
	if s.v.Mirror() == "" && slices.ContainsFunc(outcomes, func(o outcome) bool { return o.unsaved != nil }) { // a mirror need not have a keyring
		if needed, err = neededBatches(w); err != nil {
			return found, err
		}
	}
	found.full, s.done, s.retry = s.done == 0, w.Size(), nil
	for i, o := range outcomes {
		name := s.vault + "/" + batchFile(ids[i])
		found.unshredded = found.unshredded || o.differences.Has(datakeys.Kept)
		switch {
		case o.unsaved != nil && o.before.tag != "" && !o.before.intact:
			found.unshredded = true
			found.problem = fmt.Errorf("%s is damaged, so no shred reaches it; restore what it has, or delete it: %w", name, o.unsaved)
		case errors.Is(o.unsaved, errNoBatch) && o.before.intact && slices.Contains(needed, ids[i]):
			found.problem = errreason.KeyringIncomplete.Errorf(`%w: only this backup has %s, under other recovery keys; run "%w" with one of them`, retention.ErrNoKey, name, notice.Run("graven keyring restore"))
		case o.unsaved != nil && slices.Contains(needed, ids[i]),
			errors.Is(o.unsaved, errreason.KeyringLocked) && !o.before.intact && s.v.Mirror() == "": // a writer may use its keys at any time
			found.problem = fmt.Errorf("%s cannot be saved: %w", name, o.unsaved)
		case o.ahead:
			found.problem = fmt.Errorf(`%w: %s marks keys as shredded that this keyring still has; run "%w" with this backup to erase them here too`, base.ErrConflict, name, notice.Run("graven keyring restore"))
		case o.differences.Has(datakeys.Lacking | datakeys.Spared):
			found.problem = fmt.Errorf("%s: %w", name, o.differences.Err())
		case o.differences.Has(datakeys.Withheld) && !o.before.intact:
			found.problem = fmt.Errorf("%s is damaged: %w", name, o.differences.Err())
		case o.differences.Has(datakeys.Withheld):
			found.withheld = true
		default:
			continue
		}
		s.retry = append(s.retry, ids[i])
	}
	if len(s.retry) > 1 && found.problem != nil {
		found.problem = fmt.Errorf("%w (%d files are affected)", found.problem, len(s.retry))
	}
	return found, nil
}

func neededBatches(w *ledger.View) ([]datakeys.BatchID, error) {
	if !w.Policy().Retains() {
		return nil, nil
	}
	return ledger.NeededBatches(w.Facts())
}

// due returns the batches that a round looks at, in ascending order.
func (s *saver) due(ctx context.Context, w *ledger.View, files int) (ids []datakeys.BatchID, err error) {
	if s.done == 0 {
		ids, err = s.all(ctx, w)
	} else if ids, err = s.changed(ctx, w); err == nil && files != s.files { // the ledger has no marker of an unused key
		var batches []datakeys.BatchID
		batches, err = s.keys.Batches()
		ids = append(ids, slices.DeleteFunc(batches, func(id datakeys.BatchID) bool { return s.stored[id] })...)
	}
	slices.SortFunc(ids, func(a, b datakeys.BatchID) int { return slices.Compare(a[:], b[:]) })
	return slices.Compact(ids), err
}

// all includes the batches that only the place has, so that shreds reach them.
func (s *saver) all(ctx context.Context, w *ledger.View) ([]datakeys.BatchID, error) {
	there, _, err := s.list(ctx)
	if err != nil {
		return nil, err
	}
	ids, err := s.keys.Batches()
	if err != nil {
		return nil, err
	}
	needed, err := neededBatches(w)
	return slices.AppendSeq(append(ids, needed...), maps.Keys(there)), err
}

// changed follows the markers of the ledger, which every first use of a key and every shred writes.
func (s *saver) changed(ctx context.Context, w *ledger.View) ([]datakeys.BatchID, error) {
	ids, err := s.audit(ctx)
	if ids = append(ids, s.retry...); err != nil || !w.Policy().Retains() {
		return ids, err
	}
	if id, err := s.keys.PseudonymKey(); err == nil { // it has no marker
		ids = append(ids, datakeys.BatchOf(id))
	} else if !errors.Is(err, base.ErrNotFound) {
		return nil, err
	}
	since, err := w.At(s.done - 1)
	if err != nil {
		return nil, err
	}
	for e, err := range w.In(record.SpaceSystem).ListChanged(since, ledger.Query{Prefix: []byte(retain.MarkerPrefix), Deleted: true}) {
		var key retain.DataKey
		if err == nil {
			key, err = retain.ParseMarker(string(e.Key))
		}
		if err != nil {
			return nil, err
		}
		ids = append(ids, datakeys.BatchOf(key.ID))
	}
	return ids, nil
}

// audit returns the next sample of the stored batches and, now and then, those that a listing lacks or adds.
func (s *saver) audit(ctx context.Context) ([]datakeys.BatchID, error) {
	if len(s.queue) == 0 {
		s.queue = slices.Collect(maps.Keys(s.stored))
	}
	ids := slices.Clone(s.queue[:min(sample, len(s.queue))])
	if s.queue, s.rounds = s.queue[len(ids):], s.rounds+1; s.rounds%listEvery != 0 {
		return ids, nil
	}
	there, _, err := s.list(ctx)
	for id := range s.stored {
		if !there[id] {
			ids = append(ids, id)
		}
		delete(there, id)
	}
	return slices.AppendSeq(ids, maps.Keys(there)), err
}

// refresh brings the file of a batch up to date. An intact file gets its shred marks even if the keyring lacks the batch.
func (s *saver) refresh(w *ledger.View, id datakeys.BatchID, f *file) (o outcome, err error) {
	o.before = file{tag: f.tag, intact: f.intact}
	// Damage may have shifted the lines before the batch's header.
	replaced := f.line + "\n" + f.rest
	if i := strings.LastIndex(replaced, "graven-keyring "); i >= 0 {
		replaced = replaced[i:]
	} else {
		replaced = f.rest
	}
	merge := func(text []byte) (merged []byte, err error) {
		merged, o.differences, err = s.keys.MergeCopy(id, text, []byte(replaced), s.rights)
		o.ahead = o.differences.Has(datakeys.Ahead)
		return merged, err
	}
	if f.intact {
		merged, err := merge([]byte(f.rest))
		f.rest = string(merged)
		if current := s.to.sealed(f.line) && !o.differences.Has(datakeys.PutBack); err != nil || current {
			return o, err
		}
	}
	var exported []byte
	exported, o.unsaved = s.export(w, id)
	if exported != nil && f.intact && s.unreadable != nil {
		exported, o.unsaved = nil, s.unreadable
	}
	if exported == nil {
		return o, nil
	}
	merged, err := merge(exported[transportKey:])
	if err != nil || o.differences.Has(datakeys.Kept) { // a key that only the file has cannot be wrapped again
		return o, err
	}
	f.rest, f.intact = string(merged), true
	f.line, err = s.to.seal(exported[:transportKey])
	return o, err
}

func (s *saver) export(w *ledger.View, id datakeys.BatchID) ([]byte, error) {
	exported, err := s.keys.Export(id)
	if err == nil {
		return exported, nil
	}
	for f, err := range w.Facts().Facts(retain.MarkerPrefix + id.String()) {
		if key, other := retain.ParseMarker(f.Key); err == nil && other == nil && f.Live {
			_, _ = s.keys.Key(key.ID) // in a cluster, this fetches the batch from another node
			break
		}
	}
	if exported, err = s.keys.Export(id); errors.Is(err, fs.ErrNotExist) {
		if err = errNoBatch; s.keys.Losses().Replica {
			err = errBatchLags
		}
	}
	return exported, err
}
