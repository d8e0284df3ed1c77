package keybackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
)

// Vault is what a backup's state says about a vault. Nothing in it is verified.
type Vault struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Size uint64 `json:"size"` // the records whose keys the backup has
	// RecoveryPoint is the size that a server last reported as recoverable from Archive, or 0.
	RecoveryPoint uint64 `json:"recoveryPoint,omitempty"`
	Archive       string `json:"archive,omitempty"`
	// Removed is the record that removed the vault, or 0.
	Removed uint64 `json:"removed,omitempty"`
}

// open reads the state, which may be missing or damaged, and compares the recovery keys with it.
func (d vaultFiles) open(ctx context.Context, ids Identities) (Vault, state, error) {
	f, err := d.read(ctx, datakeys.KeyBackupState)
	st := stateOf(f)
	if err == nil && st.ID != "" && !ids.among(st.Recipients) {
		err = ErrWrongKey
	}
	owner, ownerErr := d.read(ctx, datakeys.OwnerFile)
	return Vault{d.vault, st.Name, st.Keys.Size, st.Point.Size, st.Archive, ownerOf(owner).Removed}, st, cmp.Or(err, ownerErr)
}

// Vaults lists the vaults of a backup. One whose state is lost has only its id. The error is [base.ErrNotFound] if there
// is none, and [ErrWrongKey] if the keys fit none.
func Vaults(ctx context.Context, place Place, ids Identities) (vaults []Vault, err error) {
	names, err := place.List(ctx, ".")
	if err != nil {
		return nil, fmt.Errorf("key backup %v: %w", place, err)
	}
	found, fits := map[string]bool{}, false
	for _, name := range names {
		if id, rest, _ := strings.Cut(name, "/"); rest == datakeys.KeyBackupState || strings.HasPrefix(rest, "data/") || strings.HasPrefix(rest, "signing/") {
			found[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		v, _, err := vaultFiles{place, id}.open(ctx, ids)
		if err != nil && !errors.Is(err, ErrWrongKey) {
			return nil, fmt.Errorf("key backup %v: %w", place, err)
		}
		vaults, fits = append(vaults, v), fits || err == nil
	}
	switch {
	case len(vaults) == 0:
		return nil, fmt.Errorf("%w: %v holds no key backup that was made with a recovery key", base.ErrNotFound, place)
	case !fits:
		return nil, fmt.Errorf("key backup %v: %w; %s", place, ErrWrongKey, BothKeysAdvice)
	}
	return vaults, nil
}

// Restored says what a restore has taken from a backup.
type Restored struct {
	Vault
	Added       int          `json:"added"` // files of data keys
	SigningKeys []SigningKey `json:"signingKeys"`
	// Newest is the size of a signed checkpoint that the vault's log does not have, or 0.
	Newest uint64 `json:"newest,omitempty"`
	// Successors are origins under which the vault has continued, and which its log does not know.
	Successors []string `json:"successors,omitempty"`
	// OtherS3Key says that the store keeps another key for S3 secrets than the backup has.
	OtherS3Key bool `json:"otherS3Key,omitempty"`
	// SignableSize is set if the log's key is missing, but the backup has an earlier one. It is the last size under that key.
	SignableSize uint64 `json:"signableSize,omitempty"`
	// Unprotected is the result of [Restored.CheckProtection].
	Unprotected []notice.Notice `json:"unprotected,omitempty"`
	// RefusedMarks describes the shred marks that had no authority over this vault.
	RefusedMarks string `json:"refusedMarks,omitempty"`
	// Problems names the files that could not be used.
	Problems []string `json:"problems,omitempty"`
	// OtherRecoveryKey says that some of them are encrypted to a recovery key that was not given.
	OtherRecoveryKey bool `json:"otherRecoveryKey,omitempty"`

	plainLogKey bool
	master      string // what protects the keyring
}

// CheckProtection catches a restore that is repeated with a passphrase or a master key that the first run lacked.
func (r *Restored) CheckProtection(passphrase, masterKey bool) {
	if passphrase && (r.plainLogKey || r.master == "file" && !masterKey) {
		r.Unprotected = append(r.Unprotected, notice.Of("the passphrase does NOT protect the keys that were in the vault already; encrypt them with: ", notice.Run("graven key encrypt")))
	}
	if masterKey && r.master != "" && r.master != "external" {
		r.Unprotected = append(r.Unprotected, notice.Of("the master key does NOT protect the keyring, which existed already; change that with: ", notice.Run("graven keyring rotate")))
	}
}

// Lines describes all but the data keys.
func (r Restored) Lines() []notice.Notice {
	lines := DescribeKeys(r.SigningKeys)
	if r.Newest > 0 {
		lines = append(lines, fmt.Sprintf("the key backup has a signed checkpoint of size %d, which this ledger lacks", r.Newest))
	}
	for _, origin := range r.Successors {
		lines = append(lines, fmt.Sprintf("the vault has continued under the origin %q, so a newer backup of the ledger may exist", origin))
	}
	if r.RefusedMarks != "" {
		lines = append(lines, "the key backup: "+r.RefusedMarks)
	}
	if r.OtherS3Key {
		lines = append(lines, "this store has another s3.key than the key backup, so the vault's S3 access keys must be granted again")
	}
	if r.OtherRecoveryKey {
		lines = append(lines, "some files of the key backup are encrypted to another recovery key; "+BothKeysAdvice)
	}
	return slices.Concat(notice.Plain(lines), r.Unprotected, notice.Plain(r.Problems))
}

// Restore adds the data keys and shred marks of a backup to a vault that no process is writing. A vault that awaits
// adoption also gets the signing keys that fit its log, and the backup's checkpoint if its log lacks that. Those keys are
// protected as the vault's options say. A store without a key for S3 secrets gets that of the backup.
//
// The error is [base.ErrNotFound] if the place has nothing of the vault. A single unusable file is no error.
func Restore(ctx context.Context, v *vault.Vault, place Place, ids Identities) (Restored, error) {
	return restore(ctx, v, place, ids, false)
}

// RestoreForDrill is [Restore], but only decrypts the key for S3 secrets, whose file would be unprotected.
func RestoreForDrill(ctx context.Context, v *vault.Vault, place Place, ids Identities) (Restored, error) {
	return restore(ctx, v, place, ids, true)
}

func restore(ctx context.Context, v *vault.Vault, place Place, ids Identities, drill bool) (Restored, error) {
	r := &restorer{saver: newSaver(v, place, Recipients{}), ids: ids, drill: drill}
	if err := r.run(ctx); err != nil {
		return r.report, fmt.Errorf("key backup %v: %w", place, err)
	}
	slices.Sort(r.report.Problems)
	return r.report, nil
}

// TakeShreds destroys the data keys of a vault that a longer copy of its ledger has shredded. No process may be writing the vault.
func TakeShreds(v *vault.Vault, later *ledger.View) error {
	if head := v.View().Head(); !(position{head.Size, head.Root.String()}).in(later) {
		return fmt.Errorf("%later: the later records belong to another history", base.ErrConflict)
	}
	return v.Ledger().DataKeys.TakeShreds(later.Ledger().DataKeys.Ring)
}

type restorer struct {
	*saver
	ids    Identities
	awaits bool // the vault awaits adoption
	drill  bool
	report Restored
}

func (r *restorer) problem(name string, err error) {
	r.report.OtherRecoveryKey = r.report.OtherRecoveryKey || errors.Is(err, ErrWrongKey)
	r.report.Problems = append(r.report.Problems, fmt.Sprintf("the key backup's file %s: %v", name, err))
}

func (r *restorer) run(ctx context.Context) error {
	batches, exists, err := r.list(ctx)
	if err != nil || !exists {
		return cmp.Or(err, fmt.Errorf("%w: it has no keys of vault %s", base.ErrNotFound, r.vault))
	}
	if r.report.Vault, r.state, err = r.open(ctx, r.ids); errors.Is(err, ErrWrongKey) {
		return fmt.Errorf("%w; %s", err, BothKeysAdvice)
	} else if err != nil {
		return err
	}
	v, place := r.v, r.place.String()
	_ = recovery.NoteRecipients(v, place, recovery.RecipientsAt(v, place).With(r.ids.publicKeys())) // only a later replacement of the key would miss it
	if r.state.ID == "" {
		r.problem(r.vault+"/"+datakeys.KeyBackupState, errors.New("it is missing or damaged, so the newest checkpoint is unknown"))
	}
	if _, r.awaits, err = vaultdir.ReadRestored(r.v.Ledger().Dir); err != nil {
		return err
	}
	// The signing keys come last, so that a crash leaves no vault that can be adopted without the checkpoint or the marks.
	if err := r.takeCheckpoints(); err != nil {
		return err
	}
	if err := r.takeBatches(ctx, batches); err != nil || r.v.Mirror() != "" {
		return err
	}
	if err := r.takeStoreKey(ctx); err != nil {
		return err
	}
	if err := r.takeSigningKeys(ctx); err != nil {
		return err
	}
	return r.readProtection()
}

func (r *restorer) readProtection() error {
	key, err := r.v.Ledger().Dir.ReadFile(vaultdir.LogKey, MaxKeyFile)
	r.report.plainLogKey = err == nil && !base.IsSealed(key)
	ring, err := r.keys.Describe()
	r.report.master = ring.Master
	return err
}

// takeCheckpoints leaves evidence for an adoption: of lost records, or else that the log's origin has ended.
func (r *restorer) takeCheckpoints() error {
	w, evidence := r.v.View(), ""
	if next := r.state.Ended[w.Head().Origin]; next != "" {
		r.report.Successors, evidence = []string{next}, r.state.Checkpoints[next]
	}
	note := r.state.Checkpoints[w.Head().Origin]
	if head, err := vaultdir.ClaimedHead([]byte(note)); err == nil && !(position{head.Size, head.Root.String()}).in(w) {
		r.report.Newest, evidence = head.Size, note
	}
	if evidence == "" || !r.awaits {
		return nil
	}
	return vaultdir.NoteNewest(r.v.Ledger().Dir, []byte(evidence))
}

func (r *restorer) takeBatches(ctx context.Context, batches map[datakeys.BatchID]bool) error {
	if len(batches) == 0 {
		return nil
	}
	if err := r.keys.RenewMaster(batches); err != nil {
		return err
	}
	owner, err := r.read(ctx, datakeys.OwnerFile)
	if err != nil {
		return err
	}
	source, err := r.keys.Source(ownerOf(owner))
	if err != nil {
		return err
	}
	var mu sync.Mutex
	g, each := errgroup.WithContext(ctx)
	g.SetLimit(parallel)
	for id := range batches {
		g.Go(func() error {
			f, err := r.read(each, batchFile(id))
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			return r.takeBatch(id, f, source)
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	r.report.RefusedMarks = source.Refused().Text
	note, err := r.keys.NoteRestore(r.place.String(), ownerOf(owner), source)
	if err != nil {
		return err
	}
	// The backup may hold keys that this ledger has shredded, so reports name it until it is saved to.
	return r.noteCopy(cmp.Or(r.state.ID, r.noted().ID, "restored"), func(c *datakeys.Copy) {
		note(c)
		c.Files = len(batches)
	})
}

// takeBatch ignores the checksum, because every key is authenticated by itself.
func (r *restorer) takeBatch(id datakeys.BatchID, f file, source *datakeys.Source) error {
	lacked := false
	key, err := r.ids.open(f.line)
	if err == nil {
		lacked, err = r.keys.ImportFrom(source, id, append(key, f.rest...))
	}
	if errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrInvalid) {
		if !f.intact {
			err = base.ErrDamaged
		}
		r.problem(f.name, err)
		return r.keys.TakeMarks(id, []byte(f.rest), source)
	}
	if err == nil && lacked {
		r.report.Added++
	}
	return err
}

func (r *restorer) takeSigningKeys(ctx context.Context) error {
	vkeys, complete := r.v.VKeys(), true
	for i, vkey := range vkeys {
		f, err := r.read(ctx, signingFile(vkey))
		if err != nil {
			return err
		}
		skey := r.openSigningKey(f, vkey)
		state, err := r.install(i, vkey, skey)
		if err != nil {
			return err
		}
		if state == KeyMissing && f.line == heldLine {
			state = KeyHeld
		}
		r.report.SigningKeys, complete = append(r.report.SigningKeys, SigningKey{vkey, state}), complete && skey != ""
	}
	if r.report.SigningKeys[0].State == KeyMissing {
		return r.findEarlierKey(ctx)
	}
	if !complete {
		return nil
	}
	return recovery.NoteKeyBackup(r.v, vkeys)
}

// findEarlierKey finds the first of the rotations that the backup has missed.
func (r *restorer) findEarlierKey(ctx context.Context) error {
	for a := r.v.View().Authority(); a.Before != nil; a = a.Before {
		vkey := a.Before.Vkeys[0]
		if vkey == a.Vkeys[0] {
			continue
		}
		f, err := r.read(ctx, signingFile(vkey))
		if err != nil {
			return err
		}
		if f.line == heldLine || r.openSigningKey(f, vkey) != "" {
			r.report.SignableSize = a.Seq
			break
		}
	}
	return nil
}

// openSigningKey returns the private key in a file if it fits, and otherwise "".
func (r *restorer) openSigningKey(f file, vkey string) string {
	if f.tag == "" || f.line == heldLine {
		return ""
	}
	text, err := r.ids.open(f.line)
	skey := strings.TrimSpace(string(text))
	if err != nil || !signingkeys.Matches(proof.KeyPair{SKey: skey, VKey: vkey}) {
		r.problem(f.name, cmp.Or(err, errors.New("it holds another signing key")))
		return ""
	}
	return skey
}

// install gives no key to a vault that it would make writable without an adoption.
func (r *restorer) install(i int, vkey, skey string) (KeyState, error) {
	l := r.v.Ledger()
	if there, err := l.Dir.Exists(keyFiles[i].current); err != nil || there {
		return KeyPresent, err
	}
	switch is, err := held(r.v, vkey); {
	case is:
		return KeyHeld, nil
	case skey == "":
		return KeyMissing, nil
	case !r.awaits:
		return KeySaved, nil
	case err != nil: // a key that was moved to the signer must not return to the store
		return "", err
	}
	text, err := l.Options.KeyFile(skey)
	if err != nil {
		return "", err
	}
	return KeyInstalled, l.Dir.PublishBytes(keyFiles[i].current, text)
}
