package scrub

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"slices"

	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
)

// Meta looks at what stands beside log and blocks: copies of documents, keys, the
// checkpoint, log/current. All but signing keys is derived.
func (s *Scrubber) Meta(ctx context.Context, _ string) error {
	v := s.v
	view := v.View()
	for _, f := range check.LiveKeys(ctx, v, view) {
		s.find(f)
	}
	s.following(vaultdir.PolicyFile, append(slices.Clone(view.Policy().Text), '\n'))
	s.following("log/current", v.Ledger().CurrentLog())
	if f, found := v.VerifyCheckpoint(); found {
		s.find(f)
	}
	return s.spend(ctx, 4<<10) // about
}

// following compares a file that follows the log's end with what it was to be a
// moment ago. What differs is made again at once if the log stood still meanwhile;
// otherwise the vault has just written it itself, or will.
func (s *Scrubber) following(name string, want []byte) {
	got, err := s.v.Ledger().Dir.ReadFile(name, vaultdir.MaxSetAside)
	if err == nil && bytes.Equal(got, want) {
		return
	}
	v := s.v
	defer v.PauseWriting()()
	still := append(slices.Clone(v.View().Policy().Text), '\n')
	if name != vaultdir.PolicyFile {
		still = v.Ledger().CurrentLog()
	}
	if v.Closed() || v.Published() != v.View().Size() || !bytes.Equal(still, want) {
		return
	}
	neverWritten := name == "log/current" && errors.Is(err, fs.ErrNotExist) // a backup lacks it, and so does a restore
	for _, f := range check.LiveFile(v, name, want) {
		if !neverWritten || !f.Mended {
			s.find(f)
		}
	}
}
