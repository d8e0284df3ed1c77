package eventlog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// keyCountingDisk counts how often files of the keyring are opened.
type keyCountingDisk struct {
	fsx.Disk
	opened atomic.Int64
}

func (d *keyCountingDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if strings.HasSuffix(name, ".keys") {
		d.opened.Add(1)
	}
	return d.Disk.Open(name, mode)
}

func TestManySubjectsShareKeyFilesAndStayShredded(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(8, 3))
	f.Class("audit", "none", retention.Governance, true)
	_, err := retentionadmin.New(f.Vault).Bind(t.Context(), retention.Binding{Class: "audit", Scope: retention.Scope{Kind: retention.OfPrefix, Value: "events/app/"}}, retentiontest.By)
	f.Must(err)
	f.open(&events.Settings{SubjectField: "user"})
	const each = 150 // subjects of an hour; one key file has some of both hours
	var written []string
	for hour := range 2 {
		for _, i := range random.Perm(each) {
			written = append(written, event(hour, fmt.Sprint(hour, "-", i)))
		}
		f.Must(f.commit(f.file(written[hour*each:]...)...))
	}
	f.Reopen()

	disk, host := &keyCountingDisk{Disk: f.Disk}, f.Host()
	host.Disk = disk
	other, err := store.Open(t.Context(), host, base.Options{ReadOnly: true}, scrub.New)
	f.Must(err)
	defer other.Close()
	reader := &fixture{Fixture: &retentiontest.Fixture{T: t}}
	reader.Vault, err = other.Vault(t.Context(), "main")
	f.Must(err)
	lines, _, err := reader.search(events.Query{Before: time.Date(2027, 3, 1, 1, 0, 0, 0, time.UTC)})
	if err != nil || !slices.Equal(lines, written[:each]) || disk.opened.Load() > 10 {
		t.Fatalf("%d events take %d reads of key files: %v", len(lines), disk.opened.Load(), err)
	}

	_, _, err = f.search(events.Query{}) // the writer has all keys in memory
	f.Must(err)
	for i := range 10 {
		user := fmt.Sprint("1-", i)
		_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: user, Change: retentiontest.By})
		f.Must(err)
		written = slices.DeleteFunc(written, func(line string) bool { return line == event(1, user) })
	}
	for name, who := range map[string]*fixture{"the writer": f, "the reader": reader} {
		if lines, tally, err := who.search(events.Query{}); err != nil || !slices.Equal(lines, written) || tally.Erased != 10 {
			t.Errorf("%s finds %d of %d events: %+v, %v", name, len(lines), len(written), tally, err)
		}
	}
}
