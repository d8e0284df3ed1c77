package lanes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// ErrNoLane means that a vault is not a lane.
var ErrNoLane = errors.New("not a lane")

// HomeName returns the name of the mirror of home that belongs to a lane's vault.
func HomeName(vault string) string { return vault + ".home" }

// MirrorName returns the name of home's mirror of a lane, given the ids of both. It includes home, so that one folder
// can carry lanes of several homes.
func MirrorName(lane, home string) string { return "lane-" + lane + "." + home[:8] }

var copyName = regexp.MustCompile(`\.home$|^lane-[0-9a-f]{32}\.[0-9a-f]{8}$`)

// IsCopy reports whether a vault's name is one that [HomeName] or [MirrorName] returns.
func IsCopy(name string) bool { return copyName.MatchString(name) }

// Identify returns the identity of a lane, or of a mirror of one. For any other vault the error is [ErrNoLane].
func Identify(w *ledger.View) (*Identity, error) {
	system := Stored{w.In(record.SpaceSystem)}
	e, err := lookUp(system, []byte(identityKey))
	if err != nil {
		return nil, err
	}
	if !e.Live {
		return nil, ErrNoLane
	}
	id := &Identity{}
	if err := load(system, e, id); err != nil {
		return nil, err
	}
	if e.N != 1 || e.Seq != foundingSize {
		return nil, fmt.Errorf("%w: record %d has the lane's identity, which only its first transaction may write", base.ErrInvalid, e.Seq)
	}
	return id, nil
}

// IsLane reports whether a vault is a device's lane. A mirror of a lane is not.
func IsLane(v *vault.Vault) bool {
	_, err := Identify(v.View())
	return (err == nil || errors.Is(err, base.ErrUnsupported)) && v.Status().Mirror == ""
}

// RefuseDirectWrite returns [base.ErrReadOnly] if v is a lane. Only [Lane.Commit] records the versions that a write is
// based on, and home needs them for the merge.
func RefuseDirectWrite(v *vault.Vault) error {
	if IsLane(v) {
		return fmt.Errorf("vault %q: %w: it is a lane, and home could not merge this change", v.Name(), base.ErrReadOnly)
	}
	return nil
}

// foundingSize is the number of records in a new vault.
const foundingSize = 2

// CheckEmpty returns [base.ErrVaultExists] unless a vault is new enough to become a lane.
func CheckEmpty(v *vault.Vault) error {
	if v.View().Size() != foundingSize {
		return fmt.Errorf("%w: vault %q has been written to, and only an empty vault can become a lane", base.ErrVaultExists, v.Name())
	}
	return nil
}

// CheckCanBeHome returns [base.ErrInvalid] for a lane, or a mirror of one.
func CheckCanBeHome(v *vault.Vault) error {
	if _, err := Identify(v.View()); !errors.Is(err, ErrNoLane) {
		return fmt.Errorf("%w: home is itself a lane; use that lane's home", base.ErrInvalid)
	}
	return nil
}

// Create makes a new vault a lane of the vault that home mirrors. It takes Name, Where and HomeVault from id.
func Create(ctx context.Context, v, home *vault.Vault, id Identity) (*Lane, error) {
	if err := CheckEmpty(v); err != nil {
		return nil, err
	}
	if err := CheckCanBeHome(home); err != nil {
		return nil, err
	}
	id.V, id.Key, id.Home, id.HomeKey = version, v.VKeys()[0], home.ID().String(), home.VKeys()[0]
	if err := id.check(); err != nil {
		return nil, err
	}
	tx := &vault.Tx{}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(identityKey), vault.Bytes(encode(&id)), vault.PutOptions{Type: jsonType})
	if _, err := v.Commit(ctx, tx); err != nil {
		return nil, err
	}
	return &Lane{Identity: id, Vault: v, Mirror: home}, nil
}

// Lane is a device's vault with its mirror of home. It is safe for concurrent use.
type Lane struct {
	Identity
	Vault, Mirror *vault.Vault

	commit sync.Mutex // keeps the bases of a transaction current until it is committed
	rules  atomic.Pointer[homeRules]
}

// Open returns the lane that a vault of s is.
func Open(ctx context.Context, s *store.Store, v *vault.Vault) (*Lane, error) {
	id, err := Identify(v.View())
	if err != nil {
		return nil, err
	}
	home, err := s.Vault(ctx, HomeName(v.Name()))
	if err != nil {
		return nil, fmt.Errorf("the lane's copy of home: %w", err)
	}
	if home.ID().String() != id.Home {
		return nil, fmt.Errorf("%w: %q is vault %v, but the lane's home is vault %s", base.ErrConflict, home.Name(), home.ID(), id.Home)
	}
	return &Lane{Identity: *id, Vault: v, Mirror: home}, nil
}
