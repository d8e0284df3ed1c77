package retentiontest

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

// stallingDisk lets one sync wait.
type stallingDisk struct {
	fsx.Disk
	stalls atomic.Bool
	resume chan struct{}
}

type stallingFile struct {
	fsx.File
	disk *stallingDisk
}

func (d *stallingDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return stallingFile{f, d}, nil
}

func (f stallingFile) Sync() error {
	if f.disk.stalls.CompareAndSwap(true, false) {
		<-f.disk.resume
	}
	return f.File.Sync()
}

// The second write is filed while the first is not durable: in the group that syncs, or in the one that fills.
func TestAWriteInheritsFromTheVersionThatOvertookIt(t *testing.T) {
	t.Parallel()
	type put struct{ class, subject string }
	for _, c := range []struct {
		before, first, second put
		want                  string
	}{
		{put{}, put{"people", "ada"}, put{}, "people true true"},
		{put{}, put{"people", ""}, put{}, "people true false"},
		{put{}, put{"books", ""}, put{}, "books false false"},
		{put{}, put{"plain", ""}, put{}, "main false false"},
		{put{}, put{"people", "ada"}, put{"main", ""}, "main false false"},
		{put{}, put{"people", "ada"}, put{"people", ""}, "people true true"},
		{put{"people", ""}, put{"people", "ada"}, put{}, "people true true"},
		{put{"people", "bob"}, put{"people", "ada"}, put{}, "people true true"},
		{put{"people", "bob"}, put{"staff", "ada"}, put{}, "staff true true"},
		{put{"people", "bob"}, put{"main", ""}, put{}, "main false false"},
	} {
		for _, sameGroup := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := withThreeClasses(t)
				f.Class("staff", "none", retention.Governance, true)
				disk := &stallingDisk{Disk: f.Disk, resume: make(chan struct{})}
				f.Disk = disk
				f.Reopen()
				f.Put("x", []byte("before"), c.before.class, c.before.subject)
				f.Put("data key", []byte("one"), c.first.class, c.first.subject)
				start := func(key string, p put) {
					go func() {
						if _, err := f.TryPut(key, []byte(key+p.class), p.class, p.subject); err != nil {
							t.Errorf("%+v: %v", c, err)
						}
					}()
					synctest.Wait()
				}
				synctest.Wait()
				disk.stalls.Store(true)
				size := f.Vault.View().Size()
				if sameGroup {
					start("other", put{})
				}
				start("x", c.first)
				start("x", c.second)
				if f.Vault.View().Size() != size {
					t.Error("the first write did not wait")
				}
				close(disk.resume)
				synctest.Wait()
				if got := f.filedAs("x"); got != c.want {
					t.Errorf("%+v, in one group %v: got %s", c, sameGroup, got)
				}
				if c.first.subject == "ada" && c.second.class != "main" {
					_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "ada", Partial: true, Change: By})
					f.Must(err)
					if value, err := Get(f.Vault.View(), "x"); err == nil {
						t.Errorf("%+v: the shred has left %q", c, value)
					}
				}
			})
		}
	}
}

func TestWritersOfOneKeyDoNotRefuseEachOther(t *testing.T) {
	t.Parallel()
	f := withThreeClasses(t)
	f.Put("secret", []byte("one"), "people", "ada")
	var waits []func() (*vault.Receipt, error)
	for i := range 400 {
		tx := &vault.Tx{Class: []string{"", "", "people", "main"}[i%4]}
		tx.Put([]byte([]string{"secret", "clear", "mixed", "mixed"}[i%4]), vault.Bytes([]byte("two")), vault.PutOptions{})
		waits = append(waits, f.Vault.CommitAsync(t.Context(), tx))
	}
	for _, wait := range waits {
		_, err := wait()
		f.Must(err)
	}
}
