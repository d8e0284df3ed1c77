package vault

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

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
	Notes []notice.Notice
}

// adoption is an open for writing of a vault that may not be written.
type adoption struct {
	newest *proof.Checkpoint // verified; nil: a person says that there is none
	from   uint64            // size of the mark
	marked bool              // there is one
	next   *proof.Proposal   // nil: the log's key stays
	keys   map[string]string // signing keys to put in place, by the file; they are the vault's
	placed []string          // files of those that were

	newOrigin bool // see NewOrigin
}

var ErrNoAdoption = fmt.Errorf("%w: the vault is already writable and does not need to be adopted", base.ErrInvalid)

func Adopt(c Config, o AdoptOptions) (*AdoptReport, error) {
	name, dir := c.Name, c.Dir
	err := refuseMirror(dir)
	if err != nil {
		return nil, err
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
	c.Options.Scripted = true // nothing happens but what stands here
	v := newVault(c)
	v.recovery.adopting = a
	if err := v.open(true); err != nil {
		return nil, errors.Join(v.ledger.Damaged(err), v.closeRooms())
	}
	if a.next != nil {
		if err := v.committer.succeed(a.next); err != nil {
			if errors.Is(err, base.ErrDenied) { // nothing was written under these keys, which are nobody's
				for _, name := range a.placed {
					err = errors.Join(err, dir.Discard(name))
				}
			}
			return nil, errors.Join(err, v.closeRooms())
		}
		if a.marked {
			a.from = v.ledger.Tip.Next // where the new epoch begins
		}
	}
	v.start()
	if !a.marked { // it only lacked keys
		w := v.View()
		report := &AdoptReport{Vault: name, From: w.Size(), Size: w.Size(), Epoch: w.Epoch(), Root: w.Head().Root, Keys: a.placed, Notes: v.ledger.Notes.All()}
		return report, v.Close()
	}
	err = v.committer.newEpoch()
	w := v.View()
	report := &AdoptReport{Vault: name, From: a.from, Size: w.Size(), Epoch: w.Epoch(), Root: w.Head().Root, Keys: a.placed, Notes: v.ledger.Notes.All()}
	if err = errors.Join(err, v.Close()); err != nil {
		return nil, err
	}
	// The commit is durable and published. A crash from here on leaves the mark,
	// and the next adoption finds the commit.
	return report, unmark(dir)
}

// unmark makes an adopted vault writable.
func unmark(dir fsx.Dir) error {
	if err := errors.Join(dir.Discard(vaultdir.NewestFile), dir.Discard(vaultdir.RestoredFile)); err != nil {
		return err
	}
	return dir.Sync(vaultdir.CleanFile) // and with it the folder in which the mark was
}

func refuseMirror(dir fsx.Dir) error {
	mirror, err := vaultdir.ReadMirror(dir)
	if err != nil {
		return err
	}
	if mirror != "" {
		return fmt.Errorf("%w: the vault is a mirror of %s, and a mirror cannot be adopted; to update it, run graven sync again; to get a writable vault, restore a backup of the source or of this mirror", base.ErrReadOnly, mirror)
	}
	return nil
}

// newAdoption verifies the ground for an adoption as far as the vault's public
// key goes.
func newAdoption(dir fsx.Dir, o AdoptOptions) (*adoption, error) {
	a := &adoption{next: o.Successor}
	var err error
	if a.from, a.marked, err = vaultdir.ReadRestored(dir); err != nil {
		return nil, err
	}
	if (o.Newest == nil) == !o.NothingNewer {
		return nil, fmt.Errorf("%w: adopting a vault requires the newest checkpoint that anyone holds, or your confirmation that no checkpoint is newer than this vault", base.ErrInvalid)
	}
	if a.keys, err = OwnSigningKeys(dir, o); err != nil || o.Newest == nil {
		return a, err
	}
	key, err := vaultdir.PublicKey(dir, vaultdir.LogPub)
	if err != nil {
		return nil, err
	}
	vkey, err := vaultdir.ParseVKey(key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", vaultdir.LogPub, err)
	}
	keys := []proof.VKey{vkey}
	for _, text := range vaultdir.KeysSoFar(dir) { // he may hold one from before the keys changed
		if k, err := vaultdir.ParseVKey(text); err == nil {
			keys = append(keys, k)
		}
	}
	head, err := proof.OpenCheckpoint(o.Newest, keys...)
	if errors.Is(err, proof.ErrOrigin) {
		err = fmt.Errorf("%w; the checkpoint belongs to another log; pass the newest checkpoint of this log", err)
	}
	if errors.Is(err, proof.ErrSignature) {
		err = fmt.Errorf("%w; if the log's key was rotated after the backup, the new key signed this checkpoint and this vault lacks the later records; restore a newer backup, or run %w", err, notice.Run("graven adopt --new-origin --reason TEXT"))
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

// OwnSigningKeys reads the keys that are to be put in place, by the file. Only those
// that are the vault's are taken, or one of others that count, too.
func OwnSigningKeys(dir fsx.Dir, o AdoptOptions, others ...string) (map[string]string, error) {
	keys := map[string]string{}
	for i, text := range o.Keys {
		where := ""
		if i < len(o.KeysFrom) {
			where = from(o.KeysFrom[i])
		}
		text = strings.TrimSpace(text)
		name, pub, vkey := vaultdir.LogKey, vaultdir.LogPub, ""
		if signer, err := proof.NewSigner(text); err == nil {
			vkey = signer.VKey()
		} else if cosigner, err := vaultdir.NewCosigner(text); err == nil {
			name, pub, vkey = vaultdir.CosignerKey, vaultdir.CosignerPub, cosigner.VKey()
		} else {
			return nil, fmt.Errorf("%w: the key to install%s is not a vault signing key: %v", base.ErrInvalid, where, err)
		}
		want, err := wantedKey(dir, pub, o.Successor)
		if err != nil {
			return nil, err
		}
		if vkey != want && !slices.Contains(others, vkey) {
			return nil, fmt.Errorf("%w: the signing key%s belongs to the verifier key %s, but this vault's verifier key is %s", base.ErrInvalid, where, vkey, want)
		}
		keys[name] = text
	}
	return keys, nil
}

// wantedKey is the verifier key of a signing key that is to be put in place: that of the vault, or
// of its next authority.
func wantedKey(dir fsx.Dir, pub string, next *proof.Proposal) (string, error) {
	if next == nil {
		return vaultdir.PublicKey(dir, pub)
	}
	a, err := record.ParseAuthority(next.Text)
	if err != nil {
		return "", fmt.Errorf("%w: authority: %w", base.ErrInvalid, err)
	}
	keys := proof.KeysOf(a, map[string]string{vaultdir.LogPub: record.RoleLog, vaultdir.CosignerPub: record.RoleCosigner}[pub])
	if len(keys) == 0 {
		return "", fmt.Errorf("%w: the proposed authority has no key for %s", base.ErrInvalid, pub)
	}
	return keys[0], nil
}

// readSigner reads the signing key in a file. An adoption takes one that it is to put
// in place, if there is none.
func (k *keyring) readSigner(name string) (skey string, err error) {
	b, err := k.ledger.Dir.ReadFile(name, 8192)
	if k.vault.recovery.adopting != nil && errors.Is(err, fs.ErrNotExist) {
		if text, ok := k.vault.recovery.adopting.keys[name]; ok {
			return text, nil
		}
	}
	if err != nil {
		return "", err
	}
	return k.ledger.Options.ReadKey(name, b)
}

// placeKeys puts keys in place that are not there.
func (k *keyring) placeKeys() error {
	for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey} {
		text, given := k.vault.recovery.adopting.keys[name]
		if !given {
			continue
		}
		file, err := k.ledger.Options.KeyFile(text)
		if err != nil {
			return err
		}
		err = k.ledger.Dir.PublishBytes(name, file)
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
func (r *recovery) judgeAdoption(s *logscan.Scanner) error {
	a := r.adopting
	if a == nil {
		return nil
	}
	if a.marked && a.from == base.NoLimit { // garbled: whatever was there, a new epoch begins
		a.from = s.Size
	}
	if a.marked && a.from > s.Size {
		return fmt.Errorf("%w: the vault was restored at size %d, but its log holds only %d records", base.ErrDamaged, a.from, s.Size)
	}
	if a.newOrigin {
		return nil
	}
	if err := r.judgeNewest(s); err != nil {
		return err
	}
	if err := r.vault.keyring.placeKeys(); err != nil {
		return err
	}
	if !a.marked && len(a.placed) == 0 && a.next == nil {
		return ErrNoAdoption
	}
	return nil
}

// judgeNewest refuses a vault that is behind the newest checkpoint, or of another
// history.
func (r *recovery) judgeNewest(s *logscan.Scanner) error {
	note, err := vaultdir.ReadNewest(r.ledger.Dir)
	if err != nil {
		return err
	}
	origins := vaultdir.Origins(r.ledger.Dir)
	ended := func(c proof.Checkpoint) bool { return slices.Contains(origins[:max(len(origins), 1)-1], c.Origin) }
	if found, err := vaultdir.ClaimedHead(note); err == nil && found.Size > s.Size && !ended(found) {
		return lostRecords("the restore found a checkpoint of", found.Size, s.Size)
	} else if err == nil && len(origins) > 0 && !slices.Contains(origins, found.Origin) {
		return fmt.Errorf("%w: an earlier recovery has ended this origin, and continued the vault as %q; restore a backup of that, or run %w", base.ErrLost, found.Origin, notice.Run("graven adopt --new-origin"))
	}
	newest := r.adopting.newest
	switch {
	case newest == nil:
		return nil
	case ended(*newest):
		return fmt.Errorf("%w: the checkpoint is of the vault's earlier origin %q; pass the newest one of %q", proof.ErrOrigin, newest.Origin, origins[len(origins)-1])
	case newest.Size > s.Size:
		return lostRecords("the newest checkpoint has", newest.Size, s.Size)
	}
	return r.hasRoot(*newest)
}

func lostRecords(what string, newest, size uint64) error {
	return fmt.Errorf("%w: %s size %d, but the vault holds only %d records; writing here would fork the log. Restore a newer backup or the lost files. To continue without them, run %w", base.ErrLost, what, newest, size, notice.Run("graven adopt --new-origin --reason TEXT"))
}

// adoptLost goes on where the write-ahead log is missing: what the log holds whole
// is what there is. The mark comes first, so that whatever ends this, only another
// adoption goes on.
func (r *recovery) adoptLost(h vaultdir.Held, s *logscan.Scanner, scanErr error) (*logscan.Scanner, error) {
	if scanErr != nil {
		return nil, scanErr
	}
	if a := r.adopting; !a.marked {
		if err := r.ledger.Dir.PublishBytes(vaultdir.RestoredFile, vaultdir.RestoredMark(s.Size)); err != nil {
			return nil, err
		}
		a.from, a.marked = s.Size, true
	}
	return r.restore(h, s, nil)
}

// keepBehind sets aside what stands in a file from an offset on, all of it, before it is
// cut.
func (r *recovery) keepBehind(what, file string, offset int64) error {
	f, err := r.ledger.Dir.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	if at, err := vaultdir.FirstNonzero(f, offset); err != nil || at < 0 {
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
	sum := &base.Hashing{Left: size - offset}
	if err := behind(sum); err != nil {
		return err
	}
	name := vaultdir.CutFolder + "/" + what + "-" + sum.Sum().Hex()[:16]
	r.ledger.Did("%s, offset %d: %d bytes belong to groups that were in the lost write-ahead log; they were saved in %s", file, offset, size-offset, name)
	if exists, err := r.ledger.Dir.Exists(name); err != nil || exists {
		return err
	}
	return r.ledger.Dir.Publish(name, behind)
}

// keepBehindLog is keepBehind for the end of the log, from the first byte that was
// found behind it on, and for the files that follow.
func (r *recovery) keepBehindLog(found journal.Pos) error {
	entries, err := r.ledger.Dir.ReadDir("log")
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
		if err := r.keepBehind("log", vaultdir.LogName(first), offset); err != nil {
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
		if a := c.vault.recovery.adopting; a.from != c.ledger.Tip.Next {
			c.ledger.Note("%s recorded size %d, but the restored log ends at size %d", vaultdir.RestoredFile, a.from, c.ledger.Tip.Next)
			a.from = c.ledger.Tip.Next
		}
		g := c.NewGroup()
		c.ledger.Tip.Epoch++
		if err := c.seal(g); err != nil {
			return err
		}
		if err := c.persist(g); err != nil {
			return err
		}
	}
	return c.vault.publisher.Settle()
}

// epochBegun reports whether exactly the group that an adoption commits stands behind
// the size of the mark. The mark alone shows nothing: it may have rotted.
func (r *recovery) epochBegun() (bool, error) {
	from := r.adopting.from
	if from == 0 || r.ledger.Tip.Next != from+1 {
		return false, nil
	}
	var epochs [2]uint64
	for i := range epochs {
		rec, _, err := r.ledger.RecordAt(from - 1 + uint64(i))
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
