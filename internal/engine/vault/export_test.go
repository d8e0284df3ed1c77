package vault

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/wal"
)

func (c *committer) Wal() base.Persist { return c.wal }

func (c *committer) Submit(ctx context.Context, r *Request) (*Receipt, error) {
	return c.submit(ctx, r)
}

func (c *committer) Revert(g *group) { c.revert(g) }

func (c *committer) ForgetPending(g *group) { c.forgetPending(g) }

func (c *compactor) StandsOnPages(m state.Map) bool { return c.standsOnPages(m) }

func (c *compactor) Ground() *atomic.Pointer[ground] { return &c.ground }

func (c *compactor) Paged() *atomic.Pointer[state.Map] { return &c.paged }

func (c *compactor) Keep() error { return c.keep() }

func (c *compactor) WriteStateOf(view *ledger.View) error { return c.writeStateOf(view) }

func (c *compactor) MergeAtEnd() error { return c.mergeAtEnd() }

func (k *keyring) Author() rules.MessageSigner { return k.author }

func (c *committer) Persist(g *group) error { return c.persist(g) }

func (c *committer) Reply(g *group, view *ledger.View) { c.reply(g, view) }

func (r *replication) Apply(g *wal.Group) error { return r.apply(g) }

type Group = group

func (g *group) Lines() []byte { return g.lines }

func (c *committer) Now() time.Time { return c.now() }

func (c *committer) Add(g *group, body record.Body) error { return c.add(g, body) }

func (c *committer) Append(g *group, at time.Time, encode func(dst []byte) ([]byte, error)) error {
	return c.append(g, at, encode)
}

func (c *committer) Mention(g *group, class string, a block.Artifact, forgotten uint64) {
	c.mention(g, class, a, forgotten)
}

func (com *committer) Seal(g *group) error { return com.seal(g) }

func (p *publisher) Settling() *sync.Mutex { return &p.settling }

func (s *snapshots) Snapping() *gate { return &s.snapping }

func (s *snapshots) SnapshotAt(w *ledger.View, seq uint64) (SnapshotInfo, error) {
	return s.snapshotAt(w, seq)
}

func (s *snapshots) TendSnapshots(ctx context.Context) error { return s.tendSnapshots(ctx) }

func (s *snapshots) SnapshotIfDue(ctx context.Context) error { return s.snapshotIfDue(ctx) }

func (c *Content) Use() *block.Use { return c.use }

type Contents = contents

func (r *Request) Sig() **record.Sig { return &r.sig }

func (r *Request) Policy() *rules.Policy { return r.policy }

func (r *Request) Sigs() *[]record.Sig { return &r.sigs }

type RequestDone = requestDone

func (v *Vault) SigningKeys() *keyring { return &v.keyring }

func (v *Vault) Compactor() *compactor { return &v.compactor }

func (v *Vault) SnapshotsPart() *snapshots { return &v.snapshots }

func (v *Vault) Replica() *replication { return &v.replica }

func (v *Vault) StateHeavy() bool { return v.compactor.stateHeavy() }

// HoldStill waits for the keeper, and stops it until the test ends.
func (c *compactor) HoldStill(t *testing.T) {
	c.keeping.Lock()
	t.Cleanup(c.keeping.Unlock)
}

func (m *Making) State() state.Map { return m.at.View.State() }
