package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/s3/object"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// modelVersion is a version of an object, or a delete marker if its value is nil.
type modelVersion struct {
	seq                     uint64
	value                   []byte
	written, hidden, locked time.Time
	pruned                  bool      // a disposal was allowed to free it
	marked                  time.Time // of the delete marker that was current when a client deleted it
}

// pruneModel follows a vault that prunes after a day, without the product's rule.
type pruneModel struct {
	*fixture
	random   *rand.Rand
	versions map[string][]*modelVersion // from the oldest to the newest
	held     map[string]bool
	disposed int
}

// Whatever is written, deleted, locked and pruned, and wherever the power fails, a version that is current, locked, held or
// too young stays readable. Few different values are used, so pruned versions share their bytes with others, and return.
func TestRandomPruning(t *testing.T) {
	tally.FromCI(t)
	histories, disposed := tally.RareCases(4, 15, 60, 400), 0
	for seed := range tally.Seeds(uint64(histories)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &pruneModel{pruning(t, seed%4 == 3), rand.New(rand.NewPCG(seed, 59)), map[string][]*modelVersion{}, map[string]bool{}, 0}
			m.run()
			disposed += m.disposed
		})
	}
	if tally.Add(t, tally.Histories, histories); disposed < 3*histories {
		t.Errorf("only %d blocks were disposed of", disposed)
	}
}

func (m *pruneModel) run() {
	mirror := m.on(fsx.NewMem())
	for range 90 {
		key := fmt.Sprint("key", m.random.IntN(3))
		switch n := m.random.IntN(40); {
		case n < 19:
			m.write(key)
		case n < 22:
			seq := m.commit(func(b *object.Bucket, tx *vault.Tx) error { return b.Deletion(tx).Mark([]byte(key), nil) })
			m.versions[key] = append(m.versions[key], &modelVersion{seq: seq, written: m.Clock.Now()})
		case n < 25:
			m.deleteVersion(key)
		case n < 26:
			m.toggleHold(key)
		case n < 32:
			m.Clock.Pass(day * 3 / 4)
		case n < 38:
			m.prune(n%3 == 0)
		case n < 39:
			m.Must(m.syncTo(mirror))
		default:
			m.Reopen()
		}
	}
	fresh := m.on(fsx.NewMem())
	m.Must(errors.Join(m.syncTo(mirror), m.syncTo(fresh)))
	for _, g := range []*fixture{m.fixture, mirror, fresh} {
		if m.verify(g); len(g.findings()) > 0 {
			m.T.Fatalf("the check finds %v", g.findings())
		}
	}
}

func (m *pruneModel) write(key string) {
	v := &modelVersion{value: text(fmt.Sprint(m.random.IntN(3)), []int{0, 900, 1000, 2100, 3000}[m.random.IntN(5)]), written: m.Clock.Now()}
	var lock retention.Lock
	if v.value = append([]byte{}, v.value...); m.random.IntN(12) == 0 {
		v.locked = m.Clock.Now().Add(3 * day)
		lock = retention.Lock{Mode: retention.Compliance, Until: v.locked}
	}
	v.seq = m.putObject(key, v.value, lock)
	m.versions[key] = append(m.versions[key], v)
}

func (m *pruneModel) protected(key string, v *modelVersion) bool {
	return v.value != nil && (m.held[key] || m.Clock.Now().Before(v.locked))
}

func (m *pruneModel) shown(key string) []*modelVersion {
	return slices.DeleteFunc(slices.Clone(m.versions[key]), func(v *modelVersion) bool { return !v.hidden.IsZero() })
}

// deleteVersion deletes one of the two newest, so that older ones often become current again.
func (m *pruneModel) deleteVersion(key string) {
	if shown := m.shown(key); len(shown) > 1 {
		if v := shown[len(shown)-1-m.random.IntN(2)]; !m.protected(key, v) {
			m.hide(key, v.seq)
			v.hidden = m.Clock.Now()
			if current := shown[len(shown)-1]; current != v && current.value == nil {
				v.marked = current.written
			}
		}
	}
}

func (m *pruneModel) toggleHold(key string) {
	if m.held[key] = !m.held[key]; m.held[key] {
		m.hold(retention.OfKey, key)
		return
	}
	_, err := retentionadmin.New(m.Vault).ReleaseHold(ctx, "case", &retention.Scope{Kind: retention.OfKey, Value: key}, retention.Change{Reason: "settled"})
	m.Must(err)
}

// allow notes which versions a disposal may free now.
func (m *pruneModel) allow() {
	old := func(t time.Time) bool { return !t.IsZero() && m.Clock.Now().Sub(t) >= day }
	for key, versions := range m.versions {
		for i, v := range versions {
			replaced := slices.ContainsFunc(versions[i+1:], func(next *modelVersion) bool { return next.hidden.IsZero() && old(next.written) })
			v.pruned = v.pruned || (replaced || old(v.hidden) || old(v.marked)) && !m.protected(key, v)
		}
	}
}

// prune runs a disposal. With crash, the history goes on from what a power cut may leave of it.
func (m *pruneModel) prune(crash bool) {
	if m.allow(); crash {
		m.Must(m.Store.Close())
		m.Disk = m.Disk.(*fsx.Mem).Clone()
		m.Disk.(*fsx.Mem).Record()
		m.open()
	}
	if m.disposed += len(m.dispose(false).Disposed); crash {
		m.Must(m.Store.Close())
		mem, options := m.Disk.(*fsx.Mem), fsx.CrashOptions{MaxPerPrefix: 2}
		n := m.random.IntN(mem.CountCrashStates(options).States)
		for state := range mem.CrashStates(options) {
			if n--; n < 0 {
				m.Disk = state.Disk
				break
			}
		}
		m.open()
		tally.Add(m.T, tally.CrashStates, 1)
	}
	for key := range m.versions {
		for _, v := range m.shown(key) {
			e, err := object.Open(m.Vault).Version([]byte(key), v.seq)
			if m.Must(err); e.Seq == 0 && !v.pruned {
				m.T.Fatalf("%s in record %d is hidden, but must stay", key, v.seq)
			} else if e.Seq == 0 {
				v.hidden = m.Clock.Now()
			}
		}
	}
	m.verify(m.fixture)
}

func (m *pruneModel) verify(g *fixture) {
	for key, versions := range m.versions {
		for _, v := range versions {
			got, err := g.versionAt(key, v.seq)
			switch {
			case v.value == nil, err == nil && bytes.Equal(got, v.value):
			case g != m.fixture && errors.Is(err, retention.ErrNoKey): // a mirror has no keyring, but it has read the ciphertext
			case errors.Is(err, retention.ErrErased) && v.pruned && !v.hidden.IsZero(): // S3 never shows a version without its bytes
			default:
				m.T.Fatalf("%s in record %d gives %d bytes and %v; pruned: %v, hidden: %v", key, v.seq, len(got), err, v.pruned, v.hidden)
			}
		}
	}
}
