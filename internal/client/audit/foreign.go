package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/client"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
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
	head, signer, err := openTiles(r.published, old.Origin, r.keys)
	if err != nil {
		return fmt.Errorf("%w: the checkpoint: %w", client.ErrLie, err)
	}
	r.keys = keysNamed(signer.Name(), r.keys)
	if head.Size < old.Size {
		// A cache may have an older checkpoint. Then the tiles of the newer one are there all the same.
		known := newPublicTree(old, fetch)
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
	r.tree = newPublicTree(head, fetch)
	if err := extends(r.tree, r.published, old, r.note); err != nil {
		return err
	}
	if head != old {
		if err := r.folder.Replace(checkpointFile, r.published); err != nil {
			return err
		}
	}
	r.note = r.published
	return r.pin(signer.String())
}

// openTiles verifies a checkpoint of such a log, and returns one of the keys that have signed it. Origin
// is the one that was seen before; if it is empty, the checkpoint may have any.
func openTiles(note []byte, origin string, keys []proof.VKey) (head proof.Checkpoint, signer proof.VKey, err error) {
	if origin == "" {
		origin, _, _ = strings.Cut(string(note), "\n")
		keys = keysFor(origin, keys)
	}
	head, signed, err := proof.OpenLog(note, origin, keys...)
	if err != nil {
		return head, signer, err
	}
	i := slices.IndexFunc(keys, func(k proof.VKey) bool { // OpenLog has found one
		return slices.ContainsFunc(signed.Sigs, func(s proof.NoteSignature) bool { return s.Name == k.Name() && s.ID == k.ID() })
	})
	return head, keys[i], nil
}

// keysFor returns the keys that are named like an origin, or all keys if none is. So the key of one
// log cannot sign for another log whose key is also known.
func keysFor(origin string, keys []proof.VKey) []proof.VKey {
	if named := keysNamed(origin, keys); len(named) > 0 {
		return named
	}
	return keys
}

func keysNamed(name string, keys []proof.VKey) []proof.VKey {
	return slices.DeleteFunc(slices.Clone(keys), func(k proof.VKey) bool { return k.Name() != name })
}

// recallTiles finds the keys of such a log, and the checkpoint that was kept, which pins its origin; none
// has size 0 and no origin. There are no handovers here: given keys with the name of the kept key take
// its place.
func (r *round) recallTiles() (old proof.Checkpoint, err error) {
	r.keys = r.given(r.URL, "")
	var kept []proof.VKey
	if key, err := proof.ParseVKey(r.kept.VKey); err == nil {
		kept, r.keys = append(kept, key), keysNamed(key.Name(), r.keys)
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
		old, _, err = openTiles(note, "", slices.Concat(kept, r.keys))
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
