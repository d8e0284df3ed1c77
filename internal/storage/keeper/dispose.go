//go:build linux

package keeper

// The keeper removes a disposed block if two things hold. A judge that shares no state with the worker has verified the
// disposal from the store's files. And the operator allows disposals, because a worker has the signing keys and can
// rewrite the end of its log, so it could forge a history that any judge accepts.

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"graven/internal/format/notice"
	"graven/internal/storage/block"
	"graven/internal/util/lazy"
)

// Judge verifies the published disposals of a vault. It returns the hashes of the blocks that may go, each with the
// SHA-256 of the stub that it must have first. Both are in hexadecimal. It reports its own failures.
type Judge func(ctx context.Context, vault string) map[string]string

// DisposalFile returns the file whose existence lets the keeper remove the disposed blocks of the store in a folder.
func DisposalFile(folder string) string {
	if absolute, err := filepath.Abs(folder); err == nil {
		folder = absolute
	}
	return filepath.Join(filepath.Dir(folder), allDisposals+"-"+filepath.Base(folder))
}

// allDisposals is the name of the file that does so for all stores next to it.
const allDisposals = ".dispose"

// The answers to opDispose that are not failures of the disk.
const (
	errNotAllowed = syscall.ENOKEY
	errUnverified = syscall.EBADMSG
	errJudging    = syscall.EINPROGRESS // ask again
)

// restFactor is how many times as long as a judge has taken its refusals stand. A worker cannot keep judges running.
const restFactor = 10

// disposable matches a sealed block, or the stub of an evicted one. Its groups are the vault and the hash.
var disposable = lazy.Regexp(`^vaults/([a-z0-9][a-z0-9._-]{0,62})/blocks/(?:sealed/[0-9a-f]{2}|evicted)/([0-9a-f]{64})\.(?:blk|stub)$`)

// hearings runs one judge at a time, while the keeper answers other requests. Only the keeper's goroutine uses it.
type hearings struct {
	judge    Judge // nil: no block is disposed of
	verdicts map[string]verdict
	running  chan verdict // nil unless a judge runs
	cancel   func()
}

type verdict struct {
	vault  string
	stubs  map[string]string
	asked  string    // the block for which the judge ran
	stands time.Time // if it has refused that block, no judge runs for the vault before then
}

// stubOf returns the hash of the stub that a block must have.
func (h *hearings) stubOf(vault, hash string) (string, error) {
	select {
	case v := <-h.running:
		h.cancel()
		h.verdicts[v.vault], h.running = v, nil
	default:
	}
	switch v := h.verdicts[vault]; {
	case v.stubs[hash] != "":
		return v.stubs[hash], nil
	case v.asked == hash, time.Now().Before(v.stands):
		v.asked = "" // it has its answer
		h.verdicts[vault] = v
		return "", errUnverified
	case h.running == nil:
		h.start(vault, hash)
	}
	return "", errJudging
}

func (h *hearings) start(vault, hash string) {
	ctx, cancel := context.WithCancel(context.Background())
	done, began := make(chan verdict, 1), time.Now()
	h.running, h.cancel = done, cancel
	go func() {
		v := verdict{vault: vault, asked: hash, stubs: h.judge(ctx, vault)}
		if v.stubs[hash] == "" {
			v.stands = time.Now().Add(restFactor * time.Since(began))
		}
		done <- v
	}()
}

func (h *hearings) close() {
	if h.running != nil {
		h.cancel()
		<-h.running
	}
}

func (k *Keeper) mayDispose() error {
	own := DisposalFile(k.root.Name())
	_, errOwn := os.Lstat(own)
	_, errAll := os.Lstat(filepath.Join(filepath.Dir(own), allDisposals))
	if errOwn != nil && errAll != nil {
		return errNotAllowed
	}
	return nil
}

// dispose removes a file of a disposed block. Without a stub there is no disposal, and the error is ENODATA.
func (k *Keeper) dispose(name string) error {
	m := disposable().FindStringSubmatch(name)
	if m == nil || k.hearings.judge == nil {
		return syscall.ENODATA
	}
	stub := path.Join(vaultsName, m[1], block.StubFolder, m[2]+".stub")
	if info, err := k.root.Lstat(stub); err != nil || !info.Mode().IsRegular() {
		return syscall.ENODATA
	}
	if err := k.mayDispose(); err != nil {
		return err
	}
	want, err := k.hearings.stubOf(m[1], m[2])
	if err == nil {
		err = k.verifyStub(stub, want)
	}
	if err != nil {
		return err
	}
	return k.removeSealed(name)
}

// verifyStub makes sure that a stub has a hash, and is durable.
func (k *Keeper) verifyStub(name, want string) error {
	f, err := k.read(name)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, io.LimitReader(f, block.MaxStub+1)); err != nil {
		return err
	}
	if fmt.Sprintf("%x", sum.Sum(nil)) != want {
		return errUnverified
	}
	folder, err := k.read(path.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), folder.Sync(), folder.Close())
}

// MayDispose implements fsx.Guarded.
func (n *Names) MayDispose() error {
	_, err := n.ask(opMayDispose, 0, 0, "", "")
	if errors.Is(err, errNotAllowed) {
		return n.notAllowed()
	}
	return err
}

func (n *Names) notAllowed() error {
	return fmt.Errorf("%w: a tenant's blocks are freed once the operator has created the file %s on the server's machine", syscall.EPERM, DisposalFile(n.Folder))
}

// removeRefused asks again for a removal that the keeper has refused, as a disposal or else as an eviction.
func (n *Names) removeRefused(name string, refusal error) error {
	if !errors.Is(refusal, syscall.EPERM) || !disposable().MatchString(name) {
		return n.evict(name, refusal)
	}
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		switch _, err := n.ask(opDispose, 0, 0, name, ""); {
		case errors.Is(err, errJudging):
			time.Sleep(pause)
		case errors.Is(err, syscall.ENODATA):
			return n.evict(name, refusal)
		case errors.Is(err, errNotAllowed):
			return n.notAllowed()
		case errors.Is(err, errUnverified):
			return fmt.Errorf("%w: the keeper could not verify the disposal or its stub; see the server's log, and run %w", refusal, notice.Run("graven check"))
		default:
			return err
		}
	}
}
