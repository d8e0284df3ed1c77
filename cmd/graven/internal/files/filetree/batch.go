package filetree

import (
	"context"
	"errors"
	"slices"
)

// A transaction ends with the change that reaches one of these limits.
const (
	batchChanges = 256
	batchBytes   = 8 << 20
)

// job is a set of changes that are committed together or not at all.
type job struct {
	changes  []Change
	replaces bool // its first change is to a key that exists
	done     func() error
	refused  func(error)
}

func (j job) size() (bytes uint64) {
	for _, c := range j.changes {
		if c.Value != nil {
			bytes += c.Value.Size()
		}
	}
	return bytes
}

func (j job) discard() {
	for _, c := range j.changes {
		if c.Value != nil {
			c.Value.Discard() // does nothing if a transaction took the value
		}
	}
}

// batch gathers jobs into transactions, and keeps a refused job from stopping the others.
type batch struct {
	vault  Vault
	dryRun bool
	// askFirst is set after a refusal. From then on it pays to ask whether a key is write-once before
	// sending its value.
	askFirst bool
	classOf  func(key []byte) string // may be nil

	jobs    []job
	changes int
	bytes   uint64
}

func (b *batch) add(ctx context.Context, j job) error {
	otherClass := b.classOf != nil && len(b.jobs) > 0 && b.classOf(b.jobs[0].changes[0].Key) != b.classOf(j.changes[0].Key)
	if otherClass || b.bytes+j.size() > batchBytes {
		if err := b.flush(ctx); err != nil {
			j.discard()
			return err
		}
	}
	b.jobs = append(b.jobs, j)
	b.changes += len(j.changes)
	b.bytes += j.size()
	if b.changes >= batchChanges || b.bytes >= batchBytes {
		return b.flush(ctx)
	}
	return nil
}

// flush commits the jobs that are waiting.
func (b *batch) flush(ctx context.Context) error {
	if err := b.commit(ctx, b.jobs); err != nil {
		b.discard()
		return err
	}
	b.jobs, b.changes, b.bytes = nil, 0, 0
	return nil
}

// discard gives up the jobs that are waiting.
func (b *batch) discard() {
	for _, j := range b.jobs {
		j.discard()
	}
	b.jobs, b.changes, b.bytes = nil, 0, 0
}

// commit commits jobs in one transaction. If the vault refuses it, commit finds the jobs at fault: the
// first time by asking about write-once keys, and otherwise by trying each half.
func (b *batch) commit(ctx context.Context, jobs []job) error {
	if len(jobs) == 0 {
		return nil
	}
	var changes []Change
	for _, j := range jobs {
		changes = append(changes, j.changes...)
	}
	send := b.vault.Commit
	if b.dryRun {
		send = b.vault.Admits
	}
	err := send(ctx, changes)
	if err == nil {
		for _, j := range jobs {
			err = errors.Join(err, j.done())
		}
		return err
	}
	if _, refused := errors.AsType[*RefusedError](err); !refused {
		return err
	}
	if !b.askFirst {
		b.askFirst = true
		if rest := slices.DeleteFunc(slices.Clone(jobs), b.dropWriteOnce); len(rest) < len(jobs) {
			return b.commit(ctx, rest)
		}
	}
	if len(jobs) == 1 {
		jobs[0].discard()
		jobs[0].refused(err)
		return nil
	}
	if err := b.commit(ctx, jobs[:len(jobs)/2]); err != nil {
		return err
	}
	return b.commit(ctx, jobs[len(jobs)/2:])
}

func (b *batch) dropWriteOnce(j job) bool {
	if !j.replaces || !b.vault.WriteOnce(j.changes[0].Key) {
		return false
	}
	j.discard()
	j.refused(errWriteOnce)
	return true
}
