package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/util/drive"
)

// Store is a directory of vaults, owned by one process at a time. It is safe
// for concurrent use.
type Store struct {
	host base.Host
	opts base.Options
	task vault.NewTask // for each vault that is opened
	dir  fsx.Dir
	lock io.Closer // nil if another process holds the store, or locking is impossible

	mu     sync.Mutex              // guards what follows
	vaults map[string]*vault.Vault // those that are open
	filled map[string]*vault.Vault // mirrors that are open for syncs, see following
	claims map[string]bool         // names whose vault somebody opens, closes or changes, see claim
	behind map[string]string       // see Unrecovered
	freed  sync.Cond               // of mu: a claim has ended
	closed bool
	over   bool // Close has come to its end

	registers *sync.Map // vault name → *damage.Register

	checks sync.RWMutex // held by checks; alone by one that lets go of an open vault
}

// Create makes a store with its first vault, and opens it.
func Create(ctx context.Context, host base.Host, c base.CreateOptions, o base.Options, task vault.NewTask) (*Store, error) {
	if host.Disk == nil || host.Now == nil || host.Rand == nil {
		return nil, fmt.Errorf("%w: the host must have Disk, Now and Rand", base.ErrInvalid)
	}
	s := newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	if err := s.takeLock(ctx); err != nil {
		return nil, err
	}
	if err := s.dir.Sweep(vaultdir.VaultsName); err != nil {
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
		return fmt.Errorf("%w, with vault %s; use it, or choose another directory", base.ErrStoreExists, strings.Join(names, ", "))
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
		case vaultdir.LockFile, vaultdir.VaultsName, vaultdir.ClusterName, vaultdir.SpoolsName:
			continue
		case removedName, removingName:
			return fmt.Errorf("%w, whose vaults were all removed; create a vault in it, or choose another directory", base.ErrStoreExists)
		}
		if !drive.IsSystemEntry(e.Name) {
			return fmt.Errorf("%w: it holds %q", base.ErrNotEmpty, e.Name)
		}
	}
	return nil
}

// Open opens a store. Vaults are opened when they are asked for.
func Open(ctx context.Context, host base.Host, o base.Options, task vault.NewTask) (*Store, error) {
	if info, err := host.Disk.Stat(vaultdir.VaultsName); errors.Is(err, fs.ErrNotExist) || err == nil && !info.Dir {
		return nil, base.ErrNoStore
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
	if err := errors.Join(s.dir.Sweep(vaultdir.VaultsName), s.sweepStages()); err != nil { // vaults whose creation a crash cut off
		return nil, errors.Join(err, s.Close())
	}
	s.finishRemovals(ctx)
	return s, nil
}

func newStore(host base.Host, o base.Options, task vault.NewTask) *Store {
	host.Handles, host.Units = new(block.Handles), block.NewUnits(host.Rand)
	if report := o.Recovering; report != nil && host.Share != nil {
		o.Recovering = func(vault string, done, total uint64) error {
			_ = report(vault, done, total) // a cluster would discard and copy a replica that fails to open
			return nil
		}
	}
	s := &Store{
		host: host, opts: o.WithDefaults(), task: task, vaults: map[string]*vault.Vault{}, filled: map[string]*vault.Vault{}, claims: map[string]bool{},
		dir: fsx.NewDir(host.Disk, fsx.StoreRules()), registers: new(sync.Map),
	}
	s.freed.L = &s.mu
	return s
}

// Claim lets the caller alone open, close or change the vault of a name, until it ends the claim. Others
// who want that wait; who uses other vaults does not.
func (s *Store) Claim(name string) (end func(), err error) {
	return s.ClaimWithin(context.Background(), name)
}

// ClaimWithin is claim for who waits no longer than ctx lasts.
func (s *Store) ClaimWithin(ctx context.Context, name string) (end func(), err error) {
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
		return nil, base.ErrClosed
	}
	s.claims[name] = true
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.claims, name)
		s.freed.Broadcast()
	}, nil
}

// Opened returns a vault if it is open, otherwise nil.
func (s *Store) Opened(name string) *vault.Vault {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.vaults[name]
}

// CloseVault closes a vault if it is open. The caller has its claim.
func (s *Store) CloseVault(name string) (err error) {
	s.mu.Lock()
	open := []*vault.Vault{s.vaults[name], s.filled[name]}
	delete(s.vaults, name)
	delete(s.filled, name)
	s.mu.Unlock()
	for _, v := range open {
		if v != nil {
			err = errors.Join(err, v.Close())
		}
	}
	return err
}

// takeLock makes this process the owner, waiting up to LockWait.
func (s *Store) takeLock(ctx context.Context) error {
	var waited time.Duration
	for {
		lock, err := s.host.Disk.Lock(vaultdir.LockFile, s.host.Owner)
		if err == nil {
			s.lock = lock
			return nil
		}
		if !errors.Is(err, base.ErrLocked) || waited >= s.opts.LockWait || s.host.After == nil {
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
	lock, err := s.host.Disk.LockShared(vaultdir.LockFile)
	switch {
	case err == nil:
		s.lock = lock
	case errors.Is(err, base.ErrLocked), errors.Is(err, fs.ErrPermission), errors.Is(err, fsx.ErrReadOnly), errors.Is(err, fs.ErrNotExist):
	default:
		return err
	}
	return nil
}

// Vaults lists the store's vaults by name.
func (s *Store) Vaults(context.Context) ([]string, error) {
	entries, err := s.dir.ReadDir(vaultdir.VaultsName)
	if err != nil {
		return nil, err
	}
	removed, err := s.dir.ReadDir(removedName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		if e.Dir && base.VaultName.MatchString(e.Name) && !slices.ContainsFunc(removed, func(r fsx.Entry) bool { return r.Name == e.Name }) {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// CheckVault says whether a vault of that name exists.
func (s *Store) CheckVault(ctx context.Context, name string) error {
	names, err := s.Vaults(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(names, name) {
		if s.IsRemoved(name) {
			return errRemoved(name)
		}
		return fmt.Errorf("vault %q: %w; this store has: %s", name, base.ErrNoVault, strings.Join(names, ", "))
	}
	return nil
}

// Vault opens a vault, or returns it if it is open already. An unknown name is
// [base.ErrNoVault]; nothing is created.
func (s *Store) Vault(ctx context.Context, name string) (*vault.Vault, error) {
	v, _, err := s.OpenVault(ctx, name)
	return v, err
}

// OpenVault is Vault, and says whether it has opened it.
func (s *Store) OpenVault(ctx context.Context, name string) (v *vault.Vault, opened bool, err error) {
	if v := s.Opened(name); v != nil {
		return v, false, nil
	}
	end, err := s.Claim(name)
	if err != nil {
		return nil, false, err
	}
	defer end()
	if v := s.Opened(name); v != nil { // whoever had the claim opened it
		return v, false, nil
	}
	if err := s.CheckVault(ctx, name); err != nil {
		return nil, false, err
	}
	v, err = s.OpenClaimed(ctx, name)
	return v, err == nil, err
}

// OpenClaimed opens a vault of which the caller has the claim.
func (s *Store) OpenClaimed(ctx context.Context, name string) (*vault.Vault, error) {
	v, err := s.open(ctx, name)
	if err != nil {
		return nil, base.OfVault(name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.vaults[name] = v // Close waits for the claim
	return v, nil
}

// CreateVault makes a vault and opens it.
func (s *Store) CreateVault(ctx context.Context, c base.CreateOptions) (*vault.Vault, error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	s.mu.Lock()
	closed := s.closed
	s.mu.Unlock()
	if closed {
		return nil, base.ErrClosed
	}
	f, err := s.Draft(c)
	if err == nil {
		err = s.Plant(f)
	}
	if err != nil {
		return nil, err
	}
	return s.Vault(ctx, cmp.Or(c.Vault, vaultdir.DefaultVault))
}

// Retire closes a vault, of which this process may then make a new replica, and moves its
// folder to aside/, for a person to look at or to remove. It returns the new name.
func (s *Store) Retire(name string) (to string, err error) {
	end, err := s.Claim(name)
	if err != nil {
		return "", err
	}
	defer end()
	s.LetGo(name)
	s.registers.Delete(name) // the damage leaves with the folder
	return s.moveAside(vaultdir.VaultsName + "/" + name)
}

// moveAside moves a folder of the store to a free name under aside/.
func (s *Store) moveAside(folder string) (to string, err error) {
	for n := 1; ; n++ {
		to = fmt.Sprintf("%s/%s-%d", vaultdir.AsideName, path.Base(folder), n)
		if err := s.dir.MoveFolder(folder, to); !errors.Is(err, fs.ErrExist) {
			return to, err
		}
	}
}

// VaultDir is a vault's folder under its own rules.
func (s *Store) VaultDir(name string) fsx.Dir {
	return fsx.NewDir(fsx.Under(s.host.Disk, vaultdir.VaultsName+"/"+name), fsx.VaultRules())
}

// Damage returns a vault's register of damage. The vault need not be open.
func (s *Store) Damage(name string) *damage.Register {
	r, _ := s.registers.LoadOrStore(name, damage.New(name, s.VaultDir(name), s.host.Now, s.opts.Logger))
	return r.(*damage.Register)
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
		errs = append(errs, v.Close())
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

// OpenForSync opens a store for writing, or makes dir one that has no vaults yet, to
// sync mirrors into. The directory must hold a store or nothing.
func OpenForSync(ctx context.Context, host base.Host, o base.Options, task vault.NewTask) (*Store, error) {
	o.ReadOnly = false
	s, err := Open(ctx, host, o, task)
	if !errors.Is(err, base.ErrNoStore) {
		return s, err
	}
	s = newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	if err := s.takeLock(ctx); err != nil {
		return nil, err
	}
	return s, s.dir.MakeFolder(vaultdir.VaultsName)
}

// OpenForRestore opens a store to restore a vault into. An empty directory
// becomes a store.
func OpenForRestore(ctx context.Context, host base.Host, o base.Options, task vault.NewTask) (*Store, error) {
	s, err := Open(ctx, host, o, task)
	if !errors.Is(err, base.ErrNoStore) {
		return s, err
	}
	s = newStore(host, o, task)
	if err := s.vacant(ctx); err != nil {
		return nil, err
	}
	return s, s.takeLock(ctx)
}

// HoldsLock reports whether no other process can write to the store. The caller has a claim.
func (s *Store) HoldsLock() bool { return s.lock != nil }

// IsClosed reports whether Close was called.
func (s *Store) IsClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// BeginCheck keeps excludeChecks waiting until end is called. Several checks may run at once.
func (s *Store) BeginCheck() (end func()) {
	s.checks.RLock()
	return s.checks.RUnlock
}

// ExcludeChecks waits for the checks under way, and keeps new ones waiting until end is called.
func (s *Store) ExcludeChecks() (end func()) {
	s.checks.Lock()
	return s.checks.Unlock
}

// Describe looks at the files of a vault without opening it, so it also works on a damaged vault.
// It leaves out what it cannot read. A name that the store does not have gives the zero value.
func (s *Store) Describe(name string) vaultdir.VaultInfo {
	if base.CheckName(name) != nil {
		return vaultdir.VaultInfo{}
	}
	return vaultdir.DescribeVault(fsx.Under(s.host.Disk, vaultdir.VaultsName+"/"+name))
}

// Identify is [Store.Describe] without the sizes.
func (s *Store) Identify(name string) vaultdir.VaultInfo {
	if base.CheckName(name) != nil {
		return vaultdir.VaultInfo{}
	}
	return vaultdir.IdentifyVault(fsx.Under(s.host.Disk, vaultdir.VaultsName+"/"+name))
}

// Host returns the store's host.
func (s *Store) Host() base.Host { return s.host }

// Options returns the store's options, with their defaults. Do not change them.
func (s *Store) Options() *base.Options { return &s.opts }

// Dir returns the store's directory.
func (s *Store) Dir() fsx.Dir { return s.dir }
