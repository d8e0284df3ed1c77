package graven

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/fsx"
)

const (
	lockFile    = "lock"
	vaultsName  = "vaults"
	asideName   = "aside"    // replicas that were made again, see Retire
	clusterName = "cluster"  // what a cluster keeps of this machine
	spoolsName  = "incoming" // what has come for mirrors and cannot be applied yet, see spool
)

// Store is a directory of vaults, owned by one process at a time. It is safe
// for concurrent use.
type Store struct {
	host Host
	opts Options
	task NewTask // for each vault that is opened
	dir  fsx.Dir
	lock io.Closer // nil if another process holds the store, or locking is impossible

	mu     sync.Mutex        // guards what follows
	vaults map[string]*Vault // those that are open
	filled map[string]*Vault // mirrors that are open for syncs, see following
	claims map[string]bool   // names whose vault somebody opens, closes or changes, see claim
	freed  sync.Cond         // of mu: a claim has ended
	closed bool
	over   bool // Close has come to its end

	checks sync.RWMutex // held by checks; alone by one that lets go of an open vault
}

// createStore makes a store with its first vault, and opens it.
func createStore(ctx context.Context, host Host, c CreateOptions, o Options, task NewTask) (*Store, error) {
	s := newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	if err := s.takeLock(ctx); err != nil {
		return nil, err
	}
	if err := s.dir.Sweep(vaultsName); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	if _, err := s.CreateVault(ctx, c); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// vacant refuses a directory that holds anything but what a crash in Create leaves.
func (s *Store) vacant(ctx context.Context) error {
	names, err := s.Vaults(ctx)
	if err == nil && len(names) > 0 {
		return fmt.Errorf("%w, with vault %s; use it, or choose another directory", ErrStoreExists, strings.Join(names, ", "))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, err := s.host.Disk.ReadDir(".")
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch e.Name {
		case lockFile, vaultsName, clusterName, spoolsName:
			continue
		}
		if !isDriveEntry(e.Name) {
			return fmt.Errorf("%w: it holds %q", ErrNotEmpty, e.Name)
		}
	}
	return nil
}

// openStore opens a store. Vaults are opened when they are asked for.
func openStore(ctx context.Context, host Host, o Options, task NewTask) (*Store, error) {
	if info, err := host.Disk.Stat(vaultsName); errors.Is(err, fs.ErrNotExist) || err == nil && !info.Dir {
		return nil, ErrNoStore
	} else if err != nil {
		return nil, err
	}
	s := newStore(host, o, task)
	if o.ReadOnly {
		return s, s.shareLock()
	}
	if err := s.takeLock(ctx); err != nil {
		return nil, err
	}
	if err := s.dir.Sweep(vaultsName); err != nil { // vaults whose creation a crash cut off
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func newStore(host Host, o Options, task NewTask) *Store {
	s := &Store{
		host: host, opts: o.withDefaults(), task: task, vaults: map[string]*Vault{}, filled: map[string]*Vault{}, claims: map[string]bool{},
		dir: fsx.NewDir(host.Disk, fsx.StoreRules()),
	}
	s.freed.L = &s.mu
	return s
}

// claim lets the caller alone open, close or change the vault of a name, until it ends the claim. Others
// who want that wait; who uses other vaults does not.
func (s *Store) claim(name string) (end func(), err error) {
	return s.claimWithin(context.Background(), name)
}

// claimWithin is claim for who waits no longer than ctx lasts.
func (s *Store) claimWithin(ctx context.Context, name string) (end func(), err error) {
	defer context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.freed.Broadcast()
	})()
	if s.opts.ReadOnly {
		name = "" // one at a time: they share the store's lock, and may have to change it
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.claims[name] {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		s.freed.Wait()
	}
	if s.closed {
		return nil, ErrClosed
	}
	s.claims[name] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.claims, name)
		s.freed.Broadcast()
	}, nil
}

// opened returns a vault if it is open, otherwise nil.
func (s *Store) opened(name string) *Vault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.vaults[name]
}

// closeVault closes a vault if it is open. The caller has its claim.
func (s *Store) closeVault(name string) (err error) {
	s.mu.Lock()
	open := []*Vault{s.vaults[name], s.filled[name]}
	delete(s.vaults, name)
	delete(s.filled, name)
	s.mu.Unlock()
	for _, v := range open {
		if v != nil {
			err = errors.Join(err, v.close())
		}
	}
	return err
}

// takeLock makes this process the owner, waiting up to LockWait.
func (s *Store) takeLock(ctx context.Context) error {
	var waited time.Duration
	for {
		lock, err := s.host.Disk.Lock(lockFile, s.host.Owner)
		if err == nil {
			s.lock = lock
			return nil
		}
		if !errors.Is(err, ErrLocked) || waited >= s.opts.LockWait || s.host.After == nil {
			return err
		}
		const pause = 20 * time.Millisecond
		select {
		case <-s.host.After(pause):
			waited += pause
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		}
	}
}

// shareLock keeps writers out while this process reads. If a writer is at work,
// or the place cannot be written, the store goes without: published
// checkpoints are a firm ground even then.
func (s *Store) shareLock() error {
	lock, err := s.host.Disk.LockShared(lockFile)
	switch {
	case err == nil:
		s.lock = lock
	case errors.Is(err, ErrLocked), errors.Is(err, fs.ErrPermission), errors.Is(err, fsx.ErrReadOnly), errors.Is(err, fs.ErrNotExist):
	default:
		return err
	}
	return nil
}

// fitToSign refuses to sign for a vault on a file system without hard links. Those are
// the file systems without a journal and without permissions. A power cut can take back
// what was synced, and the vault would then sign a second history.
func fitToSign(disk fsx.Disk) error {
	if fsx.HasLinks(disk, lockFile) {
		return nil
	}
	return fmt.Errorf("%w: %w (exFAT, FAT and some network shares are like that), so it cannot be trusted with signing keys and new records; keep the store on a file system such as ext4, XFS or btrfs; this disk can hold backups and mirrors", ErrReadOnly, fsx.ErrNoLinks)
}

var vaultName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// CheckName refuses what cannot be the name of a vault, with [ErrInvalid].
func CheckName(name string) error {
	if !vaultName.MatchString(name) {
		return fmt.Errorf("%w: the name %q must have 1 to 63 characters from a-z, 0-9, '.', '_' and '-', and start with a letter or digit", ErrInvalid, name)
	}
	return nil
}

// Vaults lists the store's vaults by name.
func (s *Store) Vaults(context.Context) ([]string, error) {
	entries, err := s.dir.ReadDir(vaultsName)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Dir && vaultName.MatchString(e.Name) {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// checkVault says whether a vault of that name exists.
func (s *Store) checkVault(ctx context.Context, name string) error {
	names, err := s.Vaults(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(names, name) {
		return fmt.Errorf("vault %q: %w; this store has: %s", name, ErrNoVault, strings.Join(names, ", "))
	}
	return nil
}

// Vault opens a vault, or returns it if it is open already. An unknown name is
// [ErrNoVault]; nothing is created.
func (s *Store) Vault(ctx context.Context, name string) (*Vault, error) {
	v, _, err := s.vault(ctx, name)
	return v, err
}

// vault is Vault, and says whether it has opened it.
func (s *Store) vault(ctx context.Context, name string) (v *Vault, opened bool, err error) {
	if v := s.opened(name); v != nil {
		return v, false, nil
	}
	end, err := s.claim(name)
	if err != nil {
		return nil, false, err
	}
	defer end()
	if v := s.opened(name); v != nil { // whoever had the claim opened it
		return v, false, nil
	}
	if err := s.checkVault(ctx, name); err != nil {
		return nil, false, err
	}
	v, err = s.openClaimed(ctx, name)
	return v, err == nil, err
}

// openClaimed opens a vault of which the caller has the claim.
func (s *Store) openClaimed(ctx context.Context, name string) (*Vault, error) {
	v, err := s.open(ctx, name)
	if err != nil {
		return nil, ofVault(name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.vaults[name] = v // Close waits for the claim
	return v, nil
}

// CreateVault makes a vault and opens it.
func (s *Store) CreateVault(ctx context.Context, c CreateOptions) (*Vault, error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", ErrReadOnly)
	}
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return nil, ErrClosed
	}
	f, err := s.Draft(c)
	if err == nil {
		err = s.Plant(f)
	}
	if err != nil {
		return nil, err
	}
	return s.Vault(ctx, cmp.Or(c.Vault, defaultVault))
}

// Retire closes a vault, of which this process may then make a new replica, and moves its
// folder to aside/, for a person to look at or to remove. It returns the new name.
func (s *Store) Retire(name string) (to string, err error) {
	end, err := s.claim(name)
	if err != nil {
		return "", err
	}
	defer end()
	s.letGo(name)
	return s.moveAside(vaultsName + "/" + name)
}

// moveAside moves a folder of the store to a free name under aside/.
func (s *Store) moveAside(folder string) (to string, err error) {
	for n := 1; ; n++ {
		to = fmt.Sprintf("%s/%s-%d", asideName, path.Base(folder), n)
		if err := s.dir.MoveFolder(folder, to); !errors.Is(err, fs.ErrExist) {
			return to, err
		}
	}
}

// vaultDir is a vault's folder under its own rules.
func (s *Store) vaultDir(name string) fsx.Dir {
	return fsx.NewDir(fsx.Under(s.host.Disk, vaultsName+"/"+name), fsx.VaultRules())
}

// Close closes the store's vaults, which publishes their last checkpoints, and
// lets go of the lock.
func (s *Store) Close() error {
	s.mu.Lock()
	if s.closed {
		for !s.over { // whoever comes second relies on it too
			s.freed.Wait()
		}
		s.mu.Unlock()
		return nil
	}
	s.closed = true
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.over = true
		s.freed.Broadcast()
	}()
	for len(s.claims) > 0 {
		s.freed.Wait()
	}
	vaults := slices.AppendSeq(slices.Collect(maps.Values(s.vaults)), maps.Values(s.filled))
	clear(s.vaults)
	clear(s.filled)
	s.mu.Unlock()
	var errs []error
	for _, v := range vaults {
		errs = append(errs, v.close())
	}
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
		s.lock = nil
	}
	if s.host.Close != nil {
		errs = append(errs, s.host.Close())
	}
	return errors.Join(errs...)
}

// openStoreForSync opens a store for writing, or makes dir one that has no vaults yet, to
// sync mirrors into. The directory must hold a store or nothing.
func openStoreForSync(ctx context.Context, host Host, o Options, task NewTask) (*Store, error) {
	o.ReadOnly = false
	s, err := openStore(ctx, host, o, task)
	if !errors.Is(err, ErrNoStore) {
		return s, err
	}
	s = newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	if err := s.takeLock(ctx); err != nil {
		return nil, err
	}
	return s, s.dir.MakeFolder(vaultsName)
}

// openStoreForRestore opens a store to restore a vault into. An empty directory
// becomes a store.
func openStoreForRestore(ctx context.Context, host Host, o Options, task NewTask) (*Store, error) {
	s, err := openStore(ctx, host, o, task)
	if !errors.Is(err, ErrNoStore) {
		return s, err
	}
	s = newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	return s, s.takeLock(ctx)
}

// holdsLock reports whether no other process can write to the store. The caller has a claim.
func (s *Store) holdsLock() bool { return s.lock != nil }

// isClosed reports whether Close was called.
func (s *Store) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// beginCheck keeps excludeChecks waiting until end is called. Several checks may run at once.
func (s *Store) beginCheck() (end func()) {
	s.checks.RLock()
	return s.checks.RUnlock
}

// excludeChecks waits for the checks under way, and keeps new ones waiting until end is called.
func (s *Store) excludeChecks() (end func()) {
	s.checks.Lock()
	return s.checks.Unlock
}
