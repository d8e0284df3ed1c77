package repair

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// signedHead is what a log must come to.
type signedHead struct {
	size uint64
	root merkle.Hash
}

// holds reads a log and holds it against the head.
func (h signedHead) holds(l *logscan.LogReader) error {
	if err := l.Run(); err != nil {
		return err
	}
	if root := l.Scan.Tree.Root(); root != h.root {
		return fmt.Errorf("%w: the first %d records have root %v, the signed checkpoint says %v", base.ErrDamaged, h.size, root, h.root)
	}
	return nil
}

// ownHead is the vault's own checkpoint; why says that there is none to go by.
func (r *repairer) ownHead() (head signedHead, why, err error) {
	note, err := r.dir.ReadFile("checkpoint", vaultdir.MaxCheckpoint)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return head, errors.New("the vault's checkpoint is missing"), nil
	case errors.Is(err, fsx.ErrTooLarge):
		return head, err, nil
	case err != nil:
		return head, nil, err
	}
	keys, why := r.trusted()
	// Whoever could change the vault's own file could change the rest of it, too.
	if key, err := vaultdir.ReadVKey(r.dir, vaultdir.LogPub); err == nil && r.vkey == "" {
		keys = append(keys, key)
	}
	head, why = r.openHead(note, keys, why)
	if why != nil {
		why = fmt.Errorf("the vault's checkpoint does not verify: %w", why)
	}
	return head, why, nil
}

// copiedHead is the copy's checkpoint. Of its keys nobody knows whose they are: the
// vault's is in the authority that its first record names, or a person has it.
func (r *repairer) copiedHead() (head signedHead, why, err error) {
	note, err := r.copiedNote()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fsx.ErrTooLarge) {
		return head, err, nil
	} else if err != nil {
		return head, nil, err
	}
	keys, why := r.trusted()
	head, why = r.openHead(note, keys, why)
	return head, why, nil
}

func (r *repairer) copiedNote() ([]byte, error) {
	if r.m != nil {
		return r.m.Note, nil // the file may be that of a backup under way
	}
	return r.copy.ReadFile("checkpoint", vaultdir.MaxCheckpoint)
}

// openHead opens a checkpoint with one of some keys. none says why there are none.
func (r *repairer) openHead(note []byte, keys []string, none error) (signedHead, error) {
	why := none
	for _, key := range keys {
		head, err := vaultdir.OpenNote(note, key)
		if err == nil && head.Origin != r.genesis.Origin && !r.continuesAs(head.Origin) {
			err = fmt.Errorf("%w: the checkpoint has origin %q, but the vault has origin %q", base.ErrDamaged, head.Origin, r.genesis.Origin)
		}
		if err == nil {
			return signedHead{head.Size, head.Root}, nil
		}
		why = err
	}
	return signedHead{}, why
}

// continuesAs reports whether signatures lead from the vault's first record to a new origin.
func (r *repairer) continuesAs(origin string) bool {
	for _, dir := range []fsx.Dir{r.dir, r.copy} {
		if s := vaultdir.Succeeded(dir, r.genesis); s != nil && s.Origin == origin && s.Genesis.Origin == r.genesis.Origin {
			return true
		}
	}
	return false
}

// trusted are the verifier keys that are the vault's whatever the copy says: the one
// that a person gives, or that of the authority that the vault's own first record names by
// its hash, or of the newest that enough signatures lead to from there, wherever these
// documents are found.
func (r *repairer) trusted() (keys []string, why error) {
	if r.vkey != "" {
		return []string{r.newer(r.vkey)}, nil
	}
	if !r.ownGenesis {
		return nil, errors.New("the vault's first record cannot be read, so the log's verifier key is unknown; pass it with --vkey")
	}
	var newest *proof.Succeeded // an older one knows keys that count for nothing any more
	for _, dir := range []fsx.Dir{r.dir, r.copy} {
		if s := vaultdir.Succeeded(dir, r.genesis); s != nil && (newest == nil || len(s.Reigns) > len(newest.Reigns)) {
			newest = s
		}
	}
	if newest != nil {
		return proof.KeysOf(&newest.Newest().Authority, record.RoleLog), nil
	}
	for _, dir := range []fsx.Dir{r.dir, r.copy} {
		if a := vaultdir.AuthorityOf(dir, r.genesis); a != nil {
			return proof.KeysOf(a, record.RoleLog), nil
		}
	}
	return nil, fmt.Errorf("the authority %v, which names the log's verifier key, is not in %s of the vault or of the copy; pass the key with --vkey", r.genesis.Authority, vaultdir.AuthorityFile)
}

// newer is the log's key that took the place of one that a person gives, if what is here leads
// to another.
func (r *repairer) newer(vkey string) string {
	for _, dir := range []fsx.Dir{r.dir, r.copy} {
		text, err := dir.ReadFile(vaultdir.SuccessionFile, vaultdir.MaxSetAside)
		if err != nil {
			continue
		}
		p, err := proof.ParseSuccession(text)
		if err != nil {
			continue
		}
		if s, err := p.Verify(); err == nil {
			if key, err := s.LogKey(vkey); err == nil {
				return key
			}
		}
	}
	return vkey
}

// checkpoint brings back the checkpoint of a vault that was closed cleanly, where no open
// makes it again: it is lost and the vault was restored, so it is not written, or it is an
// older one, which nothing tells from a log that is too long.
func (r *repairer) checkpoint(l *wholeLog) error {
	size := l.scan.Size
	if !r.closed || vaultdir.WALWithin(r.dir, r.genesis, &r.opts, size) != nil {
		return nil
	}
	_, restored, err := vaultdir.ReadRestored(r.dir)
	if err != nil {
		return err
	}
	head, why, err := r.ownHead()
	if err == nil && why == nil {
		why = r.refused(r.dir.ReadFile("checkpoint", vaultdir.MaxCheckpoint))
	}
	if err != nil || why != nil && !restored || why == nil && head.size == size {
		return err
	}
	if why == nil {
		why = fmt.Errorf("the checkpoint has size %d, but the vault was closed at size %d", head.size, size)
	}
	theirs, notTheirs, err := r.copiedHead()
	if err != nil {
		return err
	}
	if notTheirs == nil && theirs != (signedHead{size, l.scan.Tree.Root()}) {
		notTheirs = fmt.Errorf("%w: the copy's checkpoint has size %d and root %v, but the log has size %d and root %v; use a copy of the same size as the log", base.ErrDamaged, theirs.size, theirs.root, size, l.scan.Tree.Root())
	}
	if notTheirs == nil {
		notTheirs = r.refused(r.copiedNote())
	}
	if notTheirs != nil {
		if !restored {
			notTheirs = fmt.Errorf("%w; or move the vault's checkpoint away, and the next command that writes publishes a new one", notTheirs)
		}
		r.fail("checkpoint", why.Error(), notTheirs)
		return nil
	}
	return r.replace("checkpoint", why.Error(), func(w io.Writer) error {
		note, err := r.copiedNote()
		if err == nil {
			_, err = w.Write(note)
		}
		return err
	})
}

// refused is what an open says against a checkpoint that the log's key has signed, which is
// enough to judge a log by: the vault's second key is known, and its signature is wrong.
func (r *repairer) refused(note []byte, err error) error {
	if err != nil {
		return err
	}
	var keys []string
	for _, name := range []string{vaultdir.LogPub, vaultdir.CosignerPub} {
		key, err := vaultdir.PublicKey(r.dir, name)
		if err != nil {
			return nil // an open does without it, or says itself what is missing
		}
		keys = append(keys, key)
	}
	if _, err := vaultdir.OpenNote(note, keys...); errors.Is(err, proof.ErrSignature) {
		return err
	}
	return nil
}
