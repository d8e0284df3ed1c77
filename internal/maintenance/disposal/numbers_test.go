package disposal_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// diskUse returns the bytes of the log, and those of the pages of the blocks and their folders.
func (f *fixture) diskUse() (n int64) {
	folders := map[string]bool{}
	for name, b := range retentiontest.Files(f.T, f.Disk) {
		if strings.Contains(name, folder+"blocks/") {
			n += int64(len(b)+4095) / 4096 * 4096
			folders[path.Dir(name)] = true
		} else if strings.Contains(name, folder+"log/") {
			n += int64(len(b))
		}
	}
	return n + int64(len(folders))*4096
}

func (f *fixture) putMany(count, size int, prefix string) {
	tx := &vault.Tx{}
	for i := range count {
		key := fmt.Sprint(prefix, i)
		tx.Put([]byte(key), vault.Bytes(text(fmt.Sprint(i, size, prefix), size)), vault.PutOptions{})
	}
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
}

func TestFreedIsTheSpaceThatCameBack(t *testing.T) {
	tally.FromCI(t)
	// The disposal's own facts begin a block, and chance decides how many of the copies share a folder.
	const slack = 64 << 10
	for name, c := range map[string]struct {
		dead, size, live int
		sealed           bool
	}{
		"moves out of an open block":  {dead: 3, size: 200_000, live: 60},
		"moves out of a sealed block": {dead: 3, size: 200_000, live: 60, sealed: true},
		"tiny values":                 {dead: 2000, size: 40, live: 1, sealed: true},
	} {
		f := roomy(t, 4096)
		f.SetClass(retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 60}})
		f.putMany(c.live, 40, "notes/")
		f.putMany(c.dead, c.size, "scans/")
		f.putMany(c.dead, 0, "scans/")
		if c.sealed {
			f.Must(f.Vault.SealBlocks(ctx, []string{"main"}))
		}
		f.Clock.Pass(2 * day)
		f.Reopen()
		before, dry := f.diskUse(), f.dispose(true)
		done := f.dispose(false)
		f.Reopen()
		gained := before - f.diskUse()
		if over := int64(done.Freed) - gained; dry.Freed != done.Freed || gained < slack || max(over, -over) > slack {
			t.Errorf("%s: the dry run reports %d bytes and the disposal %d, but %d came back", name, dry.Freed, done.Freed, gained)
		}
	}
}

func TestReportsCountEvents(t *testing.T) {
	var lines, zipped bytes.Buffer
	for i := range 900 {
		fmt.Fprintf(&lines, `{"time":"2026-03-01T12:00:00Z","page":%d}`+"\n", i)
	}
	w := gzip.NewWriter(&zipped)
	_, _ = w.Write(lines.Bytes()) // a buffer does not fail
	f := newFixture(t)            // its chunks are smaller than these batches
	f.Must(w.Close())
	f.Class("secret", "1d", retention.Compliance, true)
	f.Class("plain", "1d", retention.Compliance, false)
	const v2 = "application/vnd.graven.events.v2"
	hour := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, class := range []string{"secret", "plain"} {
		for i, batch := range []struct {
			mediaType string
			value     []byte
		}{
			{v2, lines.Bytes()},
			{v2 + "; gzip=1", zipped.Bytes()},
			{v2 + "; gzip=1", []byte("not\ngzip\n")},
			{"application/vnd.graven.events.v9", []byte("a\nlater\nformat\n")},
		} {
			tx := &vault.Tx{Class: class}
			key := (&events.Batch{Stream: class, Hour: hour, Arrived: hour}).Key(fmt.Sprint(i, "_u0y0z0"))
			value, err := f.Vault.StageBytes(ctx, batch.value, class)
			f.Must(err)
			tx.Put(key, value, vault.PutOptions{Type: batch.mediaType})
			_, err = f.Vault.Commit(ctx, tx)
			f.Must(err)
		}
	}
	f.close("plain")
	f.Clock.Pass(2 * day)
	want := []retention.PlaceCount{
		{Kind: "stream", Name: "plain", Values: 4, Current: 4, Events: 1800, Uncounted: 2},
		{Kind: "stream", Name: "secret", Values: 4, Current: 4, Events: 1800, Uncounted: 2},
	}
	for _, dryRun := range []bool{true, false} {
		if got := f.dispose(dryRun).Places; !slices.Equal(got, want) {
			t.Errorf("dry run %t: the report has %+v, expected %+v", dryRun, got, want)
		}
	}
}
