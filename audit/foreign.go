package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/client"
	"graven/merkle"
	"graven/proof"
)

// growTiles comes to the newest checkpoint of a log of which only the files of tlog-tiles are read.
func (r *round) growTiles(ctx context.Context) error {
	if r.o.Depth != Probe {
		return fmt.Errorf("%w: depth %s requires a vault on a Graven server, but this log is read through tlog-tiles only; use depth probe", ErrOptions, r.o.Depth)
	}
	old, err := r.recallTiles()
	if err != nil {
		return err
	}
	fetch := func(path string) ([]byte, error) { return r.get(ctx, r.URL+"/"+path) }
	if r.published, err = fetch("checkpoint"); err != nil {
		return unfinished(err) // also if there is none: any web server says that while it is set up
	}
	head, signed, err := proof.OpenForeign(r.published, r.keys...)
	if err != nil {
		return fmt.Errorf("%w: the checkpoint: %w", client.ErrLie, err)
	}
	if head.Size < old.Size {
		// A cache may have an older checkpoint. Then the tiles of the newer one are there all the same.
		known := newTree(old, fetch)
		if err = known.edge(); err == nil {
			err = extends(known, r.note, head, r.published)
		}
		if lacks(err) {
			return found(Rollback, "the log has signed %d records, and now shows %d: %v", old.Size, head.Size, err)
		}
		if err != nil {
			return err
		}
		return fmt.Errorf("%w: the checkpoint has %d records, but one with %d was seen before, and its tiles are still served", ErrAway, head.Size, old.Size)
	}
	r.tree = newTree(head, fetch)
	if err := extends(r.tree, r.published, old, r.note); err != nil {
		return err
	}
	if head != old {
		if err := r.folder.Replace(checkpointFile, r.published); err != nil {
			return err
		}
	}
	r.note = r.published
	signer := slices.IndexFunc(r.keys, func(k proof.VKey) bool { // OpenForeign has found one
		return k.Name() == head.Origin && slices.ContainsFunc(signed.Sigs, func(s proof.NoteSignature) bool { return s.Name == k.Name() && s.ID == k.ID() })
	})
	return r.pin(r.keys[signer].String())
}

// recallTiles finds the keys of such a log, and the checkpoint that was kept; none has size 0. There
// are no handovers here: keys that are given for its origin take the place of the one that was kept.
func (r *round) recallTiles() (old proof.Checkpoint, err error) {
	origin, _, _ := strings.Cut(r.kept.VKey, "+")
	r.keys = slices.DeleteFunc(r.given(r.URL, origin), func(k proof.VKey) bool { return origin != "" && k.Name() != origin })
	var kept []proof.VKey
	if key, err := proof.ParseVKey(r.kept.VKey); err == nil {
		kept = append(kept, key)
	}
	if len(r.o.Logs) == 0 {
		r.keys = kept
	}
	if len(r.keys) == 0 {
		return old, fmt.Errorf("%w: no verifier key was given for this log, and tlog-tiles does not publish one; ask the log's operator", ErrOptions)
	}
	note, err := r.folder.ReadFile(checkpointFile, proof.MaxNote)
	if errors.Is(err, fs.ErrNotExist) {
		return old, nil
	}
	if err == nil {
		old, _, err = proof.OpenForeign(note, slices.Concat(kept, r.keys)...)
	}
	if err != nil {
		return old, fmt.Errorf("%s: %v; restore the file, or remove its folder to start over", r.path(checkpointFile), err)
	}
	r.before, r.note = old.Size, note
	return old, nil
}

// extends wants a tree, whose signed checkpoint is note, to begin with the records of another checkpoint.
func extends(t *tree, note []byte, old proof.Checkpoint, oldNote []byte) (err error) {
	if old.Size == 0 {
		return nil
	}
	p := proof.ConsistencyProof{Size: old.Size, Root: t.head.Root, Checkpoint: note}
	if old.Size < t.head.Size {
		if p.Root, err = merkle.RootFrom(old.Size, t); err == nil {
			p.Path, err = merkle.ConsistencyProof(old.Size, t.head.Size, t)
		}
	}
	if err != nil || p.Root == old.Root {
		return err
	}
	return forked(&client.ForkError{Known: oldNote, Proof: p.Encode()})
}
