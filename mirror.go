package graven

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/fsx"
	"graven/merkle"
	"graven/proof"
	"graven/record"
	"graven/rescue"
)

// A mirror is a vault's folder without private keys that a sync fills from the vault
// itself or from another mirror of it. It has the same log, blocks, tiles and index,
// byte by byte, and the checkpoint of its source; it signs nothing
// (docs/decisions/0016).
const (
	mirrorFile   = "meta/host/mirror"   // one line for people; that it is there makes the vault a mirror
	incomingFile = "meta/host/incoming" // the checkpoint that the last sync went to
	forkFolder   = "meta/host/fork"     // pairs of checkpoints that contradict each other
	newestFork   = forkFolder + "/newest.txt"
)

// ForkError is evidence: two signed checkpoints of one log, of which none extends the
// other. Nothing was moved; both are kept in the mirror's folder.
type ForkError struct {
	Vault  string
	Mirror []byte // the signed note that the mirror had; empty if it had none yet
	Source []byte // the signed note of the source
	File   string // where both are kept, below the mirror's folder
}

func (e *ForkError) Error() string {
	return fmt.Sprintf("vault %q: fork: the histories of the mirror and the source contradict each other; nothing was copied; both signed checkpoints were saved in %s; show them to anyone who relies on this log", e.Vault, e.File)
}

// Is makes errors.Is(err, ErrFork) hold.
func (e *ForkError) Is(target error) bool { return target == ErrFork }

// saveFork keeps the evidence of one. The file's name follows from what is in it. One
// saveFork is evidence enough, and a forked source that goes on has a new checkpoint at
// each sync: of those behind the first only the newest is kept.
func saveFork(dir fsx.Dir, vault string, mine []byte, shown proof.ConsistencyProof) error {
	source := shown.Checkpoint
	const rule = "--------\n"
	var text bytes.Buffer
	text.WriteString("Two signed checkpoints of one log, of which none extends the other.\nThe mirror had:\n" + rule)
	text.Write(mine)
	text.WriteString(rule + "The source has:\n" + rule)
	text.Write(source)
	text.WriteString(rule + "And this proves what its tree was at a size that the mirror has:\n" + rule)
	text.Write(shown.Encode())
	text.WriteString(rule)
	name := forkFolder + "/" + record.IDOf(text.Bytes()).Hex()[:16] + ".txt"
	kept, err := dir.ReadDir(forkFolder)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	switch {
	case err != nil:
	case slices.ContainsFunc(kept, func(e fsx.Entry) bool { return forkFolder+"/"+e.Name == name }):
		// the same one again
	case len(kept) == 0:
		err = dir.PublishBytes(name, text.Bytes())
	default:
		name = newestFork
		err = dir.Replace(name, text.Bytes())
	}
	return errors.Join(&ForkError{Vault: vault, Mirror: mine, Source: source, File: name}, err)
}

// readMirror says of what a vault is a mirror, for people; empty: it is none.
func readMirror(dir fsx.Dir) (string, error) {
	b, err := dir.ReadFile(mirrorFile, 64<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if text := strings.TrimSpace(string(b)); text != "" {
		return text, nil
	}
	return "an unknown vault (" + mirrorFile + " is empty)", nil
}

// following returns a mirror for whoever adds to it, who has its claim. It is opened once, and like
// an open for writing that recovers what a crash left and makes derived files again. Its views are
// not for others: they stand where the log ends, for which there may be no checkpoint.
//
// [ErrNoVault]: there is no vault of that name. [ErrVaultExists]: it is no mirror.
func (s *Store) following(name string) (v *Vault, err error) {
	s.mu.Lock()
	v = s.filled[name]
	s.mu.Unlock()
	if v != nil {
		return v, nil
	}
	if there, err := s.dir.Exists(vaultsName + "/" + name); err != nil || !there {
		return nil, cmp.Or(err, ErrNoVault)
	}
	c := s.config(name)
	c.Following, c.Host.Share = true, nil
	if c.Mirror, err = readMirror(c.Dir); err != nil {
		return nil, err
	}
	if c.Mirror == "" {
		return nil, fmt.Errorf("%w: the target store has a vault of that name that is not a mirror; it was not changed", ErrVaultExists)
	}
	if v, err = openVault(c); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.filled[name] = v
	return v, nil
}

// shownView is the view of a mirror that is followed, under its published checkpoint. It is nil unless
// the log ends with that one.
func (v *Vault) shownView() *View {
	note, err := readNote(v.ledger.dir)
	if err != nil {
		return nil
	}
	view, err := v.viewUnder(note)
	if err != nil {
		return nil
	}
	return view
}

// newFront is what readers of this process get of a mirror that is followed: a vault that refuses
// writes, over the same rooms, whose view is that of the published checkpoint. In the middle of a
// sync the first one is that of a reader of the folder, which is closed with the front.
func (v *Vault) newFront(view *View, early *Vault) *Vault {
	f := &Vault{mirror: v.mirror, front: true, early: early, newTask: v.newTask}
	f.attach(v.ledger.share(onlySynced(v.mirror), owner{f}))
	if early != nil {
		f.ledger.notes.found = early.ledger.notes.found
	}
	f.present(view)
	f.start()
	return f
}

// onlySynced says why a mirror cannot be written.
func onlySynced(of string) string {
	return "the vault is a mirror of " + of + "; only graven sync can add to it"
}

// present moves a front to a view that was published.
func (v *Vault) present(view *View) {
	v.ledger.view.Store(view)
	v.publisher.published.Store(view.Size())
	v.grown.ring()
}

// viewUnder is the newest view of a mirror under a checkpoint of its source, which the key must
// have signed that is in force there.
func (v *Vault) viewUnder(note []byte) (*View, error) {
	view := v.View()
	head, err := view.authority.open(note)
	if err != nil {
		return nil, err
	}
	if head != view.head {
		return nil, fmt.Errorf("%w: the mirror has %d records with root %v, the checkpoint says %d and %v", ErrDamaged, view.head.Size, view.head.Root, head.Size, head.Root)
	}
	own, both, err := v.ledger.splitNote(note)
	return view.withNotes(own, both), err
}

// open verifies a checkpoint that was signed while the authority was in force. A false line in
// the name of an earlier key spoils it, as it does for whoever opens the folder.
func (a *authority) open(note []byte) (proof.Checkpoint, error) {
	head, err := openNote(note, a.vkeys[:min(len(a.vkeys), 2)]...)
	if err != nil || a.before == nil {
		return head, err
	}
	var all []string
	for ; a != nil; a = a.before {
		all = append(all, a.vkeys...)
	}
	return openNote(note, all...)
}

// showAgain publishes the checkpoint that the last sync went to, if the mirror got so far
// and has lost its own.
func (p *publisher) showAgain() error {
	if exists, err := p.ledger.dir.Exists("checkpoint"); exists || err != nil {
		return err
	}
	note, err := p.ledger.dir.ReadFile(incomingFile, maxCheckpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // it never had one
	}
	if err != nil {
		return err
	}
	head, err := openNote(note, p.ledger.View().authority.vkeys...)
	ctx, stop := context.WithTimeout(context.Background(), openPatience)
	defer stop()
	if err != nil || head.Size > p.ledger.tip.next || p.ledger.View().holdsLarge(ctx, 0, head.Size) != nil {
		return nil // the next sync brings a good one
	}
	p.ledger.made("checkpoint", "the file was missing")
	return p.show(head, note)
}

// publicKeys are the verifier keys in the vault's folder, the log's first; what
// cannot be read of them is left out.
func publicKeys(dir fsx.Dir) (keys []string) {
	for _, name := range []string{logPub, cosignerPub} {
		key, err := readVKey(dir, name)
		if err != nil {
			break
		}
		keys = append(keys, key)
	}
	return keys
}

// makeMirror makes the folder of a mirror, with the group of genesis: whole, synced,
// then named. It has no checkpoint, so nobody can read it until its first sync is done.
func (s *Store) makeMirror(name, text string, g *record.Genesis, first *received, authority, policy []byte, vkeys []string) error {
	readme, script := rescue.Files()
	err := s.dir.PublishFolder(vaultsName+"/"+name, func(d fsx.Disk) error {
		dir := fsx.NewDir(d, fsx.VaultRules())
		for _, f := range []struct {
			name string
			data []byte
		}{
			{"README.txt", readme},
			{"rescue.sh", script},
			{mirrorFile, []byte(text + "\n")},
		} {
			if err := dir.PublishBytes(f.name, f.data); err != nil {
				return err
			}
		}
		for i, name := range []string{logPub, cosignerPub} {
			if i < len(vkeys) {
				if err := dir.PublishBytes(name, []byte(vkeys[i]+"\n")); err != nil {
					return err
				}
			}
		}
		for name, doc := range map[string][]byte{authorityFile: authority, policyFile: policy} {
			if err := dir.Replace(name, append(bytes.Clone(doc), '\n')); err != nil {
				return err
			}
		}
		if err := fileFirstGroup(dir, g, first.lines, authority, policy); err != nil {
			return err
		}
		return dir.Replace(cleanFile, cleanMark(first.after.next))
	})
	if errors.Is(err, fs.ErrExist) {
		err = ErrVaultExists
	}
	if errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("%w: creating the mirror: %w", ErrFull, err)
	}
	return err
}

// show publishes a checkpoint of the source over records that the mirror has,
// durably. From here on readers see them.
func (p *publisher) show(head proof.Checkpoint, note []byte) error {
	if err := p.settle(); err != nil {
		return err
	}
	root, err := p.ledger.rootAt(head.Size)
	if err != nil {
		return err
	}
	if root != head.Root {
		return fmt.Errorf("%w: the mirror's root at size %d is %v, the checkpoint says %v", ErrDamaged, head.Size, root, head.Root)
	}
	if err := p.announce(p.ledger.View().authority, note); err != nil {
		return p.behind("publishing the source's checkpoint", err)
	}
	p.shown = head.Size
	if err := p.dropSealed(p.shown); err != nil {
		return p.behind("finishing a sealed block", err)
	}
	return nil
}

// rootAt is the root of the vault's tree at a size that it has reached.
func (l *Ledger) rootAt(size uint64) (merkle.Hash, error) {
	root, err := merkle.RootFrom(size, l.View().hashes())
	return root, l.damaged(err)
}

// The methods from here on are for a sync, on a mirror that was opened with [Config.Following].

// follow applies groups that the source has written, as many as become durable together. It returns how many.
func (v *Vault) follow(ctx context.Context, groups []*received, from origin) (int, moved, error) {
	f := &follower{v: v, from: from}
	n, err := f.apply(ctx, groups...)
	return n, f.move, err
}

// shown is the size of the source's checkpoint that the mirror has published.
func (v *Vault) shown() uint64 { return v.publisher.shown }

// show publishes a checkpoint of the source, once the mirror holds all that it covers.
func (v *Vault) show(head proof.Checkpoint, note []byte) error { return v.publisher.show(head, note) }

// announce brings the files of keys and authority in step with the published checkpoint.
func (v *Vault) announce(a *authority) error { return v.publisher.announce(a, nil) }

// behind judges the error of a write that follows the records. A full disk passes; anything else poisons the vault.
func (v *Vault) behind(doing string, err error) error { return v.publisher.behind(doing, err) }
