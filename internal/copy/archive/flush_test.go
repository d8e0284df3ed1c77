package archive_test

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/removal"
	"graven/internal/testkit/archivetest"
)

func TestRemovalReleasesTheBucketsHolds(t *testing.T) {
	f := newFixture(t)
	by, rules := retention.Change{Reason: "a test"}, disposal.RetentionOf(f.Vault)
	held := func() int { return len(f.versions(func(v *archivetest.Version) bool { return v.Lock.Hold })) }
	f.fill("a", "")
	f.changed(rules.PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfPrefix}, by))
	_, err := f.Vault.ClosePermanently(ctx, "")
	f.Must(err)
	var down atomic.Bool
	f.bucket.Before = func(_, _ string) error {
		if down.Load() {
			return archive.ErrUnavailable
		}
		return nil
	}
	w := f.archive().Follow(f.Store, archive.FollowOptions{Every: time.Hour, Logger: slog.New(slog.DiscardHandler)})
	defer w.Close()
	if done, err := w.Flush(ctx, "main"); !done || held() == 0 {
		t.Fatalf("%d objects are held: %v", held(), err)
	}
	f.changed(rules.ReleaseHold(ctx, "case", nil, by))

	request := retention.RemoveRequest{Archive: w.Flush}
	down.Store(true)
	if _, err := removal.Remove(ctx, f.Store, "main", request); !errors.Is(err, archive.ErrUnavailable) || f.Vault.Removed() {
		t.Fatalf("while the bucket is down: %v", err)
	}
	down.Store(false)
	if report, err := removal.Remove(ctx, f.Store, "main", request); err != nil || len(report.Warnings) > 0 || held() > 0 {
		t.Errorf("%d objects are still held: %+v, %v", held(), report, err)
	}
}
