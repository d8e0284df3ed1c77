package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/journal"
)

// meta looks at what stands beside log and blocks: copies of documents, keys, the
// checkpoint, log/current. All but signing keys is derived.
func (s *scrubber) meta(ctx context.Context, _ string) error {
	v := s.v
	view := v.View()
	c := &checker{ctx: ctx, dir: v.ledger.dir, genesis: v.ledger.genesis, live: v, report: &Report{}, broken: noLimit}
	c.checkKeys(view.authority)
	for _, f := range c.report.Findings {
		s.find(f)
	}
	s.following(policyFile, append(slices.Clone(view.policy.text), '\n'))
	s.following("log/current", v.ledger.currentLog())
	s.checkpoint()
	return s.spend(ctx, 4<<10) // about
}

// currentLog is what log/current is to say: a full file is the last one until a line
// goes to the next.
func (l *Ledger) currentLog() []byte {
	last, err := l.journal.Position(l.View().Size() - 1)
	if err != nil {
		return nil
	}
	return []byte(journal.Name(last.File) + "\n")
}

// following compares a file that follows the log's end with what it was to be a
// moment ago. What differs is made again at once if the log stood still meanwhile;
// otherwise the vault has just written it itself, or will.
func (s *scrubber) following(name string, want []byte) {
	got, err := s.v.ledger.dir.ReadFile(name, maxSetAside)
	if err == nil && bytes.Equal(got, want) {
		return
	}
	v := s.v
	v.publisher.settling.Lock()
	defer v.publisher.settling.Unlock()
	v.committer.filing.Lock()
	defer v.committer.filing.Unlock()
	still := append(slices.Clone(v.View().policy.text), '\n')
	if name != policyFile {
		still = v.ledger.currentLog()
	}
	if v.ended.Load() || v.publisher.published.Load() != v.View().Size() || !bytes.Equal(still, want) {
		return
	}
	c := &checker{dir: v.ledger.dir, live: v, report: &Report{}, broken: noLimit}
	c.compare(name, want, true)
	for _, f := range c.report.Findings {
		s.find(f)
	}
}

// checkpoint verifies the published checkpoint, and publishes it again if it is not
// what was published.
func (s *scrubber) checkpoint() {
	v := s.v
	v.publisher.settling.Lock()
	defer v.publisher.settling.Unlock()
	if v.ended.Load() {
		return
	}
	size := v.publisher.published.Load()
	by := v.View().authority
	for by.number > v.publisher.handed { // whose keys have published it
		by = by.before
	}
	head, note, err := readCheckpointBy(v.ledger.dir, by.vkeys...)
	if err == nil && head.Size != size {
		err = fmt.Errorf("the checkpoint has size %d, but size %d was published", head.Size, size)
	}
	if err == nil && by.hands.cosigner != nil && !signedBy(note, by.hands.cosigner.VKey()) {
		err = errors.New(notCosigned)
	}
	if err == nil {
		return
	}
	f := Finding{File: "checkpoint", Offset: -1, What: err.Error()}
	view := v.View()
	if err = setAside(v.ledger.dir, "checkpoint", note); err == nil {
		// All that is published must be synced; of what the view has, the last settle
		// may not have synced all.
		if view.Size() != size {
			f.What += "; a new checkpoint will be published automatically"
			s.find(f)
			return
		}
		v.publisher.published.Store(0)
		if err = v.publisher.publish(view); err != nil {
			v.publisher.published.Store(size)
		}
	}
	if err != nil {
		f.What += "; it could not be published again: " + err.Error()
	} else {
		f.Mended = true
	}
	s.find(f)
}
