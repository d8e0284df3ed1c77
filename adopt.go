package graven

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/fsx"
	"graven/internal/journal"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// ErrLost: others hold a checkpoint over records that this vault does not have.
var ErrLost = errors.New("records that exist elsewhere are missing here")

// AdoptOptions say on what ground a vault is made writable.
type AdoptOptions struct {
	// Newest is the newest checkpoint of this log that anybody holds.
	Newest []byte
	// NothingNewer is a person's word that no checkpoint, receipt or proof beyond
	// the vault's size was ever given out.
	NothingNewer bool
	// Keys are signing keys to put in place, the log's and maybe the cosigner's.
	Keys []string
	// Successor puts a new authority into force, of a log whose signing key is lost for good. Keys
	// has the new one. Those who know the log by the old key alone have to be told.
	Successor *proof.Proposal
	// NewestFrom and KeysFrom say where these came from, for errors; may be empty.
	NewestFrom string
	KeysFrom   []string
}

// AdoptReport says what became of a vault.
type AdoptReport struct {
	Vault string
	From  uint64 // size at which it was restored
	Size  uint64 // with the commit that began the new epoch
	Epoch uint64
	Root  merkle.Hash
	Keys  []string // files of signing keys that were put in place
	Notes []string
}

// adoption is an open for writing of a vault that may not be written.
type adoption struct {
	newest *proof.Checkpoint // verified; nil: a person says that there is none
	from   uint64            // size of the mark
	marked bool              // there is one
	next   *proof.Proposal   // nil: the log's key stays
	keys   map[string]string // signing keys to put in place, by the file; they are the vault's
	placed []string          // files of those that were
}

// Adopt makes a vault writable that was restored from a backup, or that was not
// closed cleanly and lost its write-ahead log. It commits a group of nothing but a
// commit line, whose epoch is one more: from then on everybody can see where the
// ledger was taken up again, and that whoever did so held the key.
//
// Sizes beyond the vault's may have been published before they were lost. To
// sign others for them would be a second history. So the caller gives the newest
// checkpoint that anybody holds, or says that there is none beyond this size. A
// checkpoint beyond it is [ErrLost]: then the log would need another origin,
// which this version cannot give it. One that is not of this history is [ErrDamaged], one
// of another log [proof.ErrOrigin].
// A mirror is never adopted: [ErrReadOnly]. A vault that needs no adoption is
// [ErrInvalid], but if it lacks keys that are given, they are put in place and nothing
// else happens: the report's epoch is then the one that it had.
//
// A crash leaves the vault as it was or with the commit; then Adopt only takes
// the mark away.
func (s *Store) Adopt(ctx context.Context, name string, o AdoptOptions) (*AdoptReport, error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", ErrReadOnly)
	}
	end, err := s.claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := s.checkVault(ctx, name); err != nil {
		return nil, err
	}
	if v := s.opened(name); v != nil {
		if v.ledger.readOnly == "" {
			return nil, fmt.Errorf("vault %q: %w", name, errNoAdoption)
		}
		if err := s.closeVault(name); err != nil {
			return nil, err
		}
	}
	r, err := adoptVault(s.config(name), o)
	if err != nil {
		return nil, markFull(ofVault(name, err))
	}
	return r, nil
}

var errNoAdoption = fmt.Errorf("%w: the vault is already writable and does not need to be adopted", ErrInvalid)

func adoptVault(c Config, o AdoptOptions) (*AdoptReport, error) {
	name, dir := c.Name, c.Dir
	mirror, err := readMirror(dir)
	if err != nil {
		return nil, err
	}
	if mirror != "" {
		return nil, fmt.Errorf("%w: the vault is a mirror of %s, and a mirror cannot be adopted; to update it, run graven sync; to get a writable vault, run graven restore on a backup of the source or of this mirror", ErrReadOnly, mirror)
	}
	o.Keys = slices.Clone(o.Keys)
	for i, text := range o.Keys {
		if o.Keys[i], err = c.Options.ReadKey("the signing key to install", []byte(text+"\n")); err != nil {
			return nil, err
		}
	}
	a, err := newAdoption(dir, o)
	if err != nil {
		return nil, err
	}
	c.Options.scripted = true // nothing happens but what stands here
	v := newVault(c)
	v.recovery.adopting = a
	if err := v.open(true); err != nil {
		return nil, errors.Join(v.ledger.damaged(err), v.closeRooms())
	}
	if a.next != nil {
		if err := v.committer.succeed(a.next); err != nil {
			if errors.Is(err, ErrDenied) { // nothing was written under these keys, which are nobody's
				for _, name := range a.placed {
					err = errors.Join(err, dir.Discard(name))
				}
			}
			return nil, errors.Join(err, v.closeRooms())
		}
		if a.marked {
			a.from = v.ledger.tip.next // where the new epoch begins
		}
	}
	v.start()
	if !a.marked { // it only lacked keys
		w := v.View()
		report := &AdoptReport{Vault: name, From: w.Size(), Size: w.Size(), Epoch: w.epoch, Root: w.head.Root, Keys: a.placed, Notes: append(v.ledger.notes.recovered, v.ledger.notes.found...)}
		return report, v.close()
	}
	err = v.committer.newEpoch()
	w := v.View()
	report := &AdoptReport{Vault: name, From: a.from, Size: w.Size(), Epoch: w.epoch, Root: w.head.Root, Keys: a.placed, Notes: append(v.ledger.notes.recovered, v.ledger.notes.found...)}
	if err = errors.Join(err, v.close()); err != nil {
		return nil, err
	}
	// The commit is durable and published. A crash from here on leaves the mark,
	// and the next adoption finds the commit.
	if err := dir.Discard(restoredFile); err != nil {
		return nil, err
	}
	return report, dir.Sync(cleanFile) // and with it the folder in which the mark was
}

// newAdoption verifies the ground for an adoption as far as the vault's public
// key goes.
func newAdoption(dir fsx.Dir, o AdoptOptions) (*adoption, error) {
	a := &adoption{next: o.Successor}
	var err error
	if a.from, a.marked, err = readRestored(dir); err != nil {
		return nil, err
	}
	if (o.Newest == nil) == !o.NothingNewer {
		return nil, fmt.Errorf("%w: adopting a vault requires the newest checkpoint that anyone holds, or your confirmation that no checkpoint is newer than this vault", ErrInvalid)
	}
	if a.keys, err = ownSigningKeys(dir, o); err != nil || o.Newest == nil {
		return a, err
	}
	key, err := publicKey(dir, logPub)
	if err != nil {
		return nil, err
	}
	vkey, err := parseVKey(key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", logPub, err)
	}
	keys := []proof.VKey{vkey}
	for _, text := range keysSoFar(dir) { // he may hold one from before the keys changed
		if k, err := parseVKey(text); err == nil {
			keys = append(keys, k)
		}
	}
	head, err := proof.OpenCheckpoint(o.Newest, keys...)
	if errors.Is(err, proof.ErrOrigin) {
		err = fmt.Errorf("%w; the checkpoint belongs to another log; pass the newest checkpoint of this log", err)
	}
	if errors.Is(err, proof.ErrSignature) {
		err = fmt.Errorf("%w; if the log's key was rotated after the backup, the new key signed this checkpoint and this vault lacks the later records; restore a newer backup", err)
	}
	if err != nil { // which says nothing of the vault: it is not damaged
		return nil, fmt.Errorf("the newest checkpoint%s: %w", from(o.NewestFrom), err)
	}
	a.newest = &head
	return a, nil
}

// from says where something came from, behind its name.
func from(where string) string {
	if where == "" {
		return ""
	}
	return " in " + where
}

// ownSigningKeys reads the keys that are to be put in place, by the file. Only those
// that are the vault's are taken, or one of others that count, too.
func ownSigningKeys(dir fsx.Dir, o AdoptOptions, others ...string) (map[string]string, error) {
	keys := map[string]string{}
	for i, text := range o.Keys {
		where := ""
		if i < len(o.KeysFrom) {
			where = from(o.KeysFrom[i])
		}
		text = strings.TrimSpace(text)
		name, pub, vkey := logKey, logPub, ""
		if signer, err := proof.NewSigner(text); err == nil {
			vkey = signer.VKey()
		} else if cosigner, err := newCosigner(text); err == nil {
			name, pub, vkey = cosignerKey, cosignerPub, cosigner.VKey()
		} else {
			return nil, fmt.Errorf("%w: the key to install%s is not a vault signing key: %v", ErrInvalid, where, err)
		}
		want, err := wantedKey(dir, pub, o.Successor)
		if err != nil {
			return nil, err
		}
		if vkey != want && !slices.Contains(others, vkey) {
			return nil, fmt.Errorf("%w: the signing key%s belongs to the verifier key %s, but this vault's verifier key is %s", ErrInvalid, where, vkey, want)
		}
		keys[name] = text
	}
	return keys, nil
}

// wantedKey is the verifier key of a signing key that is to be put in place: that of the vault, or
// of its next authority.
func wantedKey(dir fsx.Dir, pub string, next *proof.Proposal) (string, error) {
	if next == nil {
		return publicKey(dir, pub)
	}
	a, err := record.ParseAuthority(next.Text)
	if err != nil {
		return "", fmt.Errorf("%w: authority: %w", ErrInvalid, err)
	}
	keys := proof.KeysOf(a, map[string]string{logPub: record.RoleLog, cosignerPub: record.RoleCosigner}[pub])
	if len(keys) == 0 {
		return "", fmt.Errorf("%w: the proposed authority has no key for %s", ErrInvalid, pub)
	}
	return keys[0], nil
}

// readSigner reads the signing key in a file. An adoption takes one that it is to put
// in place, if there is none.
func (k *keyring) readSigner(name string) (skey string, err error) {
	b, err := k.ledger.dir.ReadFile(name, 8192)
	if k.vault.recovery.adopting != nil && errors.Is(err, fs.ErrNotExist) {
		if text, ok := k.vault.recovery.adopting.keys[name]; ok {
			return text, nil
		}
	}
	if err != nil {
		return "", err
	}
	return k.ledger.opts.ReadKey(name, b)
}

// placeKeys puts keys in place that are not there.
func (k *keyring) placeKeys() error {
	for _, name := range []string{logKey, cosignerKey} {
		text, given := k.vault.recovery.adopting.keys[name]
		if !given {
			continue
		}
		file, err := k.ledger.opts.KeyFile(text)
		if err != nil {
			return err
		}
		err = k.ledger.dir.PublishBytes(name, file)
		if errors.Is(err, fs.ErrExist) {
			continue // the open has said if it is another
		}
		if err != nil {
			return err
		}
		k.vault.recovery.adopting.placed = append(k.vault.recovery.adopting.placed, name)
	}
	return nil
}

// judgeAdoption decides, once the log was read, whether the vault may be adopted.
// Nothing that counts has been changed before.
func (r *recovery) judgeAdoption(s *scanner) error {
	a := r.adopting
	if a == nil {
		return nil
	}
	if a.marked && a.from == noLimit { // garbled: whatever was there, a new epoch begins
		a.from = s.size
	}
	if a.marked && a.from > s.size {
		return fmt.Errorf("%w: the vault was restored at size %d, but its log holds only %d records", ErrDamaged, a.from, s.size)
	}
	if err := r.judgeNewest(s); err != nil {
		return err
	}
	if err := r.vault.keyring.placeKeys(); err != nil {
		return err
	}
	if !a.marked && len(a.placed) == 0 && a.next == nil {
		return errNoAdoption
	}
	return nil
}

// judgeNewest refuses a vault that is behind the newest checkpoint, or of another
// history.
func (r *recovery) judgeNewest(s *scanner) error {
	newest := r.adopting.newest
	if newest == nil {
		return nil
	}
	if newest.Size > s.size {
		return fmt.Errorf("%w: the newest checkpoint has size %d, but the vault holds only %d records; writing here would fork the log. Restore a newer backup or the lost files. Continuing without them requires a new log origin, which this version does not support", ErrLost, newest.Size, s.size)
	}
	root, err := merkle.RootFrom(newest.Size, r.ledger.newestHashes())
	if err != nil {
		return r.ledger.damaged(err)
	}
	if root != newest.Root {
		return fmt.Errorf("%w: at size %d the vault has root %v, but the newest checkpoint says %v; the log has forked into two signed histories; keep both", ErrDamaged, newest.Size, root, newest.Root)
	}
	return nil
}

// adoptLost goes on where the write-ahead log is missing: what the log holds whole
// is what there is. The mark comes first, so that whatever ends this, only another
// adoption goes on.
func (r *recovery) adoptLost(h held, s *scanner, scanErr error) (*scanner, error) {
	if scanErr != nil {
		return nil, scanErr
	}
	if a := r.adopting; !a.marked {
		if err := r.ledger.dir.PublishBytes(restoredFile, restoredMark(s.size)); err != nil {
			return nil, err
		}
		a.from, a.marked = s.size, true
	}
	return r.restore(h, s, nil)
}

// keepBehind sets aside what stands in a file from an offset on, all of it, before it is
// cut.
func (r *recovery) keepBehind(what, file string, offset int64) error {
	f, err := r.ledger.dir.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if at, err := firstNonzero(f, offset); err != nil || at < 0 {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	behind := func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(f, offset, size-offset))
		return err
	}
	sum := &hashing{left: size - offset}
	if err := behind(sum); err != nil {
		return err
	}
	name := cutFolder + "/" + what + "-" + sum.sum().Hex()[:16]
	r.ledger.did("%s, offset %d: %d bytes belong to groups that were in the lost write-ahead log; they were saved in %s", file, offset, size-offset, name)
	if exists, err := r.ledger.dir.Exists(name); err != nil || exists {
		return err
	}
	return r.ledger.dir.Publish(name, behind)
}

// keepBehindLog is keepBehind for the end of the log, from the first byte that was
// found behind it on, and for the files that follow.
func (r *recovery) keepBehindLog(found journal.Pos) error {
	entries, err := r.ledger.dir.ReadDir("log")
	if err != nil {
		return err
	}
	for _, e := range entries {
		first, ok := journal.ParseName(e.Name)
		if !ok || first < found.File {
			continue
		}
		offset := int64(0)
		if first == found.File {
			offset = found.Offset
		}
		if err := r.keepBehind("log", logName(first), offset); err != nil {
			return err
		}
	}
	return nil
}

// newEpoch commits a group of nothing but a commit line, of the next epoch, unless
// an adoption that was cut off has done so.
func (c *committer) newEpoch() error {
	done, err := c.vault.recovery.epochBegun()
	if err != nil {
		return err
	}
	if !done {
		if a := c.vault.recovery.adopting; a.from != c.ledger.tip.next {
			c.ledger.note("%s recorded size %d, but the restored log ends at size %d", restoredFile, a.from, c.ledger.tip.next)
			a.from = c.ledger.tip.next
		}
		g := c.newGroup()
		c.ledger.tip.epoch++
		if err := c.seal(g); err != nil {
			return err
		}
		if err := c.persist(g); err != nil {
			return err
		}
	}
	return c.vault.publisher.settle()
}

// epochBegun reports whether exactly the group that an adoption commits stands behind
// the size of the mark. The mark alone shows nothing: it may have rotted.
func (r *recovery) epochBegun() (bool, error) {
	from := r.adopting.from
	if from == 0 || r.ledger.tip.next != from+1 {
		return false, nil
	}
	var epochs [2]uint64
	for i := range epochs {
		rec, _, err := r.ledger.recordAt(from - 1 + uint64(i))
		if err != nil {
			return false, err
		}
		commit, ok := rec.Body.(*record.Commit)
		if !ok {
			return false, nil
		}
		epochs[i] = commit.Epoch
	}
	return epochs[1] == epochs[0]+1, nil
}
