package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/archivetest"
)

func TestABackupRepairsAnObjectThatItsSampleFindsDamaged(t *testing.T) {
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	f.bucket.Each(func(v *archivetest.Version) {
		if bytes.Contains(v.Data, []byte(marker("alarge"))) {
			v.Data = bytes.ToUpper(v.Data)[:len(v.Data)]
		}
	})
	if notes := fmt.Sprint(f.backup().Notes); !strings.Contains(notes, "uploaded again") {
		t.Errorf("the notes are %s", notes)
	}
	f.mustRestore(f.bucket)
}

func TestAVanishedVaultFailsTheRoundsToABucket(t *testing.T) {
	f := newFixture(t)
	_, err := f.archive().Begin(ctx, []string{"main", "gone"}, map[string]string{"main": f.Vault.ID().String(), "gone": ""})
	f.Must(err)
	round := func(end *retention.End, leads func(string) bool) (result error) {
		w := f.follow(archive.FollowOptions{
			Leads: leads, Tombstone: func(string) (*retention.End, error) { return end, nil },
			Archived: func(_ context.Context, _ *vault.Vault, _ uint64, err error) { result = err },
		})
		w.round()
		w.Close()
		return result
	}
	expectVanished := func() {
		t.Helper()
		if err := round(nil, nil); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "vault gone is in the archive") {
			t.Errorf("without a tombstone, the round gives %v", err)
		}
	}
	expectVanished()
	f.Must(round(nil, func(string) bool { return true })) // a node may lag
	f.Must(round(&retention.End{ID: "1", Removed: 4}, nil))
	f.Must(round(nil, nil)) // a restored store has only the archive's note

	// A store that has the vault revokes the note of a test copy.
	f.Must(f.archive().NoteRemovals(ctx, []string{"gone", "main"}, nil))
	saved, err := archive.Open(ctx, f.bucket, place.Prefix, time.Time{})
	f.Must(err)
	if noted, err := saved.Removal(ctx, "gone"); err != nil || noted.ID == "1" {
		t.Errorf("the note is %+v, %v", noted, err)
	}
	expectVanished()
}
