//go:build linux

package keeper

import (
	"crypto/hmac"
	"errors"
	"fmt"
	"syscall"
)

// evict removes a sealed block that has a permit and a stub.
func (k *Keeper) evict(name, permit string) error {
	m := sealedBlock().FindStringSubmatch(name)
	if _, ok := k.placeOf(name); !ok || m == nil || len(k.permitKey) == 0 || !hmac.Equal([]byte(permit), []byte(Permit(k.permitKey, m[2]))) {
		return syscall.EPERM
	}
	if stub, err := k.root.Lstat(m[1] + "/blocks/evicted/" + m[2] + ".stub"); err != nil || !stub.Mode().IsRegular() {
		return syscall.EPERM
	}
	info, err := k.root.Lstat(name)
	if err != nil {
		return err
	}
	if info.Sys().(*syscall.Stat_t).Nlink != 1 { // its other name must stay protected
		return syscall.EPERM
	}
	return k.removeSealed(name)
}

// removeSealed removes a file that may be immutable.
func (k *Keeper) removeSealed(name string) error {
	info, err := k.root.Lstat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return syscall.EPERM
	}
	f, err := k.read(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if k.seal != nil && info.Sys().(*syscall.Stat_t).Nlink == 1 { // it lifts no protection from another name
		if err := setImmutable(f, false); err != nil {
			return err
		}
	}
	// A crash before this line leaves the block, and the next start makes it immutable again.
	if err = k.root.Remove(name); err != nil {
		k.sealFile(f)
	}
	return err
}

// UsePermits lets [Names.Remove] evict sealed blocks. permit returns the [Permit] for a block's hash. Call it before the
// names are in use.
func (n *Names) UsePermits(permit func(hash string) (string, error)) { n.permit = permit }

// evict asks again, with a permit, for a removal that the keeper has refused.
func (n *Names) evict(name string, refusal error) error {
	m := sealedBlock().FindStringSubmatch(name)
	if m == nil || n.permit == nil || !errors.Is(refusal, syscall.EPERM) {
		return refusal
	}
	permit, err := n.permit(m[2])
	if err != nil {
		return fmt.Errorf("%w: %s", refusal, err.Error()) // its kinds would say that the file is missing or damaged
	}
	_, err = n.ask(opEvict, 0, 0, name, permit)
	return err
}
