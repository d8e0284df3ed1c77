package graven

import (
	"bytes"
	"context"
	"slices"

	"graven/internal/journal"
)

// meta looks at what stands beside log and blocks: copies of documents, keys, the
// checkpoint, log/current. All but signing keys is derived.
func (s *scrubber) meta(ctx context.Context, _ string) error {
	v := s.v
	view := v.View()
	for _, f := range checkLiveKeys(ctx, v, view) {
		s.find(f)
	}
	s.following(policyFile, append(slices.Clone(view.policy.text), '\n'))
	s.following("log/current", v.ledger.currentLog())
	if f, found := v.verifyCheckpoint(); found {
		s.find(f)
	}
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
	defer v.pauseWriting()()
	still := append(slices.Clone(v.View().policy.text), '\n')
	if name != policyFile {
		still = v.ledger.currentLog()
	}
	if v.closed() || v.published() != v.View().Size() || !bytes.Equal(still, want) {
		return
	}
	for _, f := range checkLiveFile(v, name, want) {
		s.find(f)
	}
}
