package keybackup

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"

	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

// memory is a [Place] that counts its requests.
type memory struct {
	sync.Mutex
	files         map[string]string
	reads, writes int
	down          error
	beforeReplace func(name string)
}

func (m *memory) String() string              { return "/keys" }
func (m *memory) Check(context.Context) error { return m.down }

func (m *memory) tag(name string) string {
	if text, ok := m.files[name]; ok {
		return record.IDOf([]byte(text)).Hex()
	}
	return ""
}

func (m *memory) Read(_ context.Context, name string) ([]byte, string, error) {
	m.Lock()
	defer m.Unlock()
	if m.reads++; m.down == nil && m.tag(name) == "" {
		return nil, "", fs.ErrNotExist
	}
	return []byte(m.files[name]), m.tag(name), m.down
}

func (m *memory) Replace(_ context.Context, name string, content []byte, tag string) error {
	m.Lock()
	defer m.Unlock()
	if m.writes++; m.beforeReplace != nil {
		m.beforeReplace(name)
	}
	if m.tag(name) != tag {
		return ErrChanged
	}
	m.files[name] = string(content)
	return nil
}

func (m *memory) List(_ context.Context, folder string) ([]string, error) {
	m.Lock()
	defer m.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.files)), func(name string) bool { return folder != "." && !strings.HasPrefix(name, folder+"/") }), m.down
}

func (m *memory) clone() *memory {
	m.Lock()
	defer m.Unlock()
	return &memory{files: maps.Clone(m.files)}
}

// marks counts the shredded keys.
func (m *memory) marks() (n int) {
	for name, text := range m.clone().files {
		if strings.HasSuffix(name, ".keys") {
			n += strings.Count(text, " shredded ")
		}
	}
	return n
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// fixture is a vault in which each person has one value, whose key and content are their name.
type fixture struct {
	*retentiontest.Fixture
	ctx   context.Context
	place *memory
	key   *age.X25519Identity
	to    Recipients
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{Fixture: retentiontest.New(t, base.Options{}), ctx: t.Context(), place: &memory{files: map[string]string{}}, key: must(age.GenerateX25519Identity())}
	f.to = must(ParseRecipients([]byte(f.key.Recipient().String())))
	f.Class("people", "none", retention.Governance, true)
	f.add("ann")
	f.add("bob")
	return f
}

func (f *fixture) add(name string) { f.Put(name, []byte(name), "people", name) }

// shred returns what the report says of backups.
func (f *fixture) shred(name string) string {
	r := must(retentionadmin.New(f.Vault).Shred(f.ctx, retention.ShredRequest{DataSubject: name, Change: retentiontest.By}))
	return strings.Join(slices.DeleteFunc(notice.Texts(r.Pending), func(line string) bool { return !strings.Contains(line, "backup") }), "\n")
}

func (f *fixture) save() Saved { return must(Save(f.ctx, f.Vault, f.place, f.to)) }

func (f *fixture) restore(from Place) Restored {
	return must(Restore(f.ctx, f.Vault, from, Identities{f.key}))
}

// ledgerCopy returns a store that was restored from a backup of the ledger.
func (f *fixture) ledgerCopy(o base.Options) *fixture {
	saved, other := fsx.NewMem(), *f
	must(backup.Run(f.ctx, f.Store, "main", saved, backup.Options{}))
	other.Fixture = &retentiontest.Fixture{T: f.T, Disk: fsx.NewMem(), Clock: f.Clock, Options: o}
	other.Store = must(store.OpenForRestore(f.ctx, other.Host(), o, scrub.New))
	f.T.Cleanup(func() { _ = other.Store.Close() })
	must(backup.Restore(f.ctx, other.Store, backup.In(saved), backup.RestoreOptions{}))
	other.Vault = must(other.Store.Vault(f.ctx, "main"))
	return &other
}

// adopt runs an adoption while the vault is closed.
func (f *fixture) adopt(run func() error) {
	f.Must(f.Store.Close())
	f.Store = must(store.Open(f.ctx, f.Host(), f.Options, scrub.New))
	f.Must(run())
	f.Reopen()
}

func (f *fixture) expect(name string, want error) {
	f.T.Helper()
	if value, err := retentiontest.Get(f.Vault.View(), name); !errors.Is(err, want) || err == nil && string(value) != name {
		f.T.Errorf("%s reads as %q, %v; expected the error %v", name, value, err, want)
	}
}

// expectAll restores the vault as it is now, and reads some values.
func (f *fixture) expectAll(names ...string) {
	f.T.Helper()
	again := f.ledgerCopy(base.Options{})
	if r := again.restore(f.place); len(r.Problems) > 0 || r.SigningKeys[0].State != KeyInstalled || r.Newest > 0 {
		f.T.Errorf("the restore says %q", r.Lines())
	}
	for _, name := range names {
		again.expect(name, nil)
	}
}
