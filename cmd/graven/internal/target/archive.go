package target

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/archive"
	"graven/internal/copy/archive/s3bucket"
	"graven/internal/format/record"
	"graven/internal/maintenance/evict"
)

// A read of an evicted block may take archiveWait, and a second more for every archiveRate bytes.
const (
	archiveWait = 30 * time.Second
	archiveRate = 256 << 10
)

// ArchiveReader returns [base.Host.Archive] for the endpoint and the keys in the environment. It looks at them only
// when an evicted block is read. A stub names a bucket and an object, and never chooses the endpoint.
func ArchiveReader(ctx context.Context) func(location string, p []byte, off int64) error {
	var client atomic.Pointer[s3bucket.Client]
	return TimedReader(ctx, func(ctx context.Context, location string, p []byte, off int64) error {
		if client.Load() == nil { // an error is not kept, because a credentials file may appear later
			c, err := s3bucket.FromEnv(os.Getenv)
			if err != nil {
				return err
			}
			client.CompareAndSwap(nil, c)
		}
		return client.Load().ReadAt(ctx, location, p, off)
	})
}

// TimedReader returns [base.Host.Archive] for a function that reads an archive. It gives up when a read takes too long.
func TimedReader(ctx context.Context, read func(ctx context.Context, location string, p []byte, off int64) error) func(string, []byte, int64) error {
	return func(location string, p []byte, off int64) error {
		ctx, cancel := context.WithTimeout(ctx, archiveWait+time.Duration(len(p)/archiveRate)*time.Second)
		defer cancel()
		return read(ctx, location, p, off)
	}
}

// Locator returns [evict.Options.Locate] for the archive of a vault.
func Locator(archived archive.Locator) func(context.Context, record.ID) (evict.Copy, error) {
	return func(ctx context.Context, block record.ID) (b evict.Copy, err error) {
		b.Location, b.LockedUntil, b.Held, err = archived.Locate(ctx, block)
		return b, err
	}
}

// WhyBlocksStay explains the blocks that an eviction had to leave, except those that the next backup uploads. waiver is
// the flag that allows copies without a lock.
func WhyBlocksStay(r evict.Report, waiver string) (reasons []string) {
	if r.Unlocked > 0 {
		reasons = append(reasons, fmt.Sprintf("%s not evicted: no lock or legal hold protects the copies in the bucket; give their classes a retention period, or use %s",
			cli.CountOf(r.Unlocked, "block"), waiver))
	}
	if r.Staying > 0 {
		reasons = append(reasons, cli.CountOf(r.Staying, "block")+" not evicted: more than half of each is SQL rows, Graven's own data or the table of contents, which stay on this disk")
	}
	return reasons
}
