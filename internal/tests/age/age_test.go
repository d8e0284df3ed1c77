package age

import (
	"context"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/tilestore"
	"graven/internal/testkit/aging"
	"graven/internal/testkit/vaulttest"
)

// The ages of the two stores, in rounds of the office.
const young, old = 6, 48

// An index is a little deeper in an older store, which can double the work of a job that reads a few pages. These increases
// are no growth. They are a tenth of what a scan of the log adds, and less than a file in every fourth round.
const slackBytes, slackFiles = 256 << 10, 10

func grew(before, after, slack int64) bool { return after > max(2*before, before+slack) }

// TestWorkDoesNotFollowAge runs each job in a young store and in one that is eight times as old. It may read twice as many
// bytes there, and open twice as many files. The test is not parallel, because the ager waits for the whole process.
func TestWorkDoesNotFollowAge(t *testing.T) {
	small, large := newOffice(t, young), newOffice(t, old)
	for _, j := range jobs {
		t.Run(j.name, func(t *testing.T) {
			before, after := small.measure(t, j), large.measure(t, j)
			t.Logf("%+v, then %+v", before, after)
			if before.Read == 0 {
				t.Error("the job reads nothing, so it shows nothing")
			}
			if grows := grew(before.Read, after.Read, slackBytes) || grew(before.Opened, after.Opened, slackFiles); grows != (j.mustGrow != "") {
				t.Errorf("the work is %+v after %d rounds, and %+v after %d; its reason to grow is %q", before, young, after, old, j.mustGrow)
			}
		})
	}
}

// An office is an aged store that is closed.
type office struct {
	*aging.Store
	aging.Probes
	disk *fsx.Mem
}

func newOffice(t *testing.T, rounds int) office {
	o := office{disk: fsx.NewMem()}
	smallRuns := func(g *record.Genesis) { g.RunRecords = 64 } // so that even the young store has many
	host := vaulttest.ScriptHost(o.disk, 1)
	empty, err := vaulttest.Create(t.Context(), host, base.CreateOptions{Genesis: smallRuns}, base.Options{})
	must(t, err)
	must(t, empty.Close())
	o.Store, err = aging.Open(t.Context(), o.disk, host.Now().Add(time.Second))
	must(t, err)
	o.Probes, err = o.Office(rounds)
	must(t, err)
	must(t, o.Close())
	return o
}

// A visit is one run of a process on a copy of an office.
type visit struct {
	aging.Probes
	ctx    context.Context
	store  *store.Store
	vault  *vault.Vault
	backup fsx.Disk
	meter  *aging.Meter

	position *string // of a watch
}

// measure gives the job a copy of the store that was just opened. Startup counts only for a job that does nothing.
func (o office) measure(t *testing.T, j job) aging.Work {
	meter := &aging.Meter{Disk: o.disk.Clone()}
	v := &visit{Probes: o.Probes, ctx: t.Context(), backup: fsx.NewMem(), meter: meter}
	open := func(readOnly bool) {
		var err error
		v.store, err = store.Open(v.ctx, o.Host(meter), base.Options{ReadOnly: readOnly}, scrub.New)
		must(t, err)
		v.vault, err = v.store.Vault(v.ctx, "main")
		must(t, err)
		must(t, aging.AwaitIdle(v.ctx))
	}
	if j.prepare != nil {
		open(false)
		must(t, j.prepare(v))
		must(t, aging.AwaitIdle(v.ctx))
		must(t, v.store.Close())
		meter.Take()
	}
	open(!j.writes)
	defer func() { must(t, v.store.Close()) }()
	if j.run == nil {
		return withoutTreeEdge(meter.Take(), v.vault.View().Size())
	}
	meter.Take()
	must(t, j.run(v))
	return meter.Take()
}

// withoutTreeEdge subtracts the tiles that startup reads to resume a tree of the given size. Their number rises to 255 for
// each level and then starts again at 0, so between two small stores it would look like growth.
func withoutTreeEdge(w aging.Work, size uint64) aging.Work {
	const tileBytes = merkle.TileWidth * 45 // each hash is a line of Base64
	tiles := int64(len(tilestore.ResumeTiles(size)))
	return aging.Work{Read: w.Read - tiles*tileBytes, Opened: w.Opened - tiles}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
