package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// command is an entry of a shard that is no group of a vault.
type command struct {
	Create *vault.Founding `json:"create,omitempty"`
	// Size is how many records the vault has already, on one node; 0: it is new.
	Size  uint64 `json:"size,omitempty"`
	Moves uint64 `json:"moves,omitempty"` // how often it has moved
	// Leave says that a vault belongs to another shard from here on.
	Leave *departed `json:"leave,omitempty"`
	// Mirror decides the next checkpoint of a mirror.
	Mirror *mirrorStep `json:"mirror,omitempty"`
}

// CreateVault founds a vault in a region: this node's if the options name none. It returns when a
// majority of the region's nodes has it. [base.ErrVaultExists]: there is one of that name.
func (n *Node) CreateVault(ctx context.Context, c base.CreateOptions) error {
	if c.Region == "" {
		c.Region = n.opts.Self.Region
	}
	draft, err := n.store.Draft(c) // what is wrong with it is to show before the name is taken
	if err != nil {
		return err
	}
	if c.Vault, err = draft.Name(); err != nil {
		return err
	}
	// The name is taken first, in the one place where all names are. If what follows fails, it
	// may be tried again: a name without a vault is nobody's.
	if err := n.tell(ctx, directoryCommand{Place: &placement{Name: c.Vault, Region: c.Region}}); err != nil {
		return err
	}
	p, ok := n.directory.place(c.Vault)
	if !ok {
		return fmt.Errorf("vault %q: %w: the cluster directory does not list it yet; try again", c.Vault, base.ErrBusy)
	}
	if p.Region != c.Region {
		return fmt.Errorf("vault %q: %w, in region %q", c.Vault, base.ErrVaultExists, p.Region)
	}
	if p.Moves != 0 { // it need not be in any shard now
		return fmt.Errorf("vault %q: %w", c.Vault, base.ErrVaultExists)
	}
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	return n.atLeader(ctx, p.Shard, func() error { return n.shard(p.Shard).create(ctx, c) }, func(peer groups.NodeID) error {
		body, _, err := n.request(ctx, peer, http.MethodPost, fmt.Sprintf("/shards/%d/vaults", p.Shard), nil, bytes.NewReader(text))
		if err != nil {
			return err
		}
		return body.Close()
	})
}

func (n *Node) serveCreate(_ http.ResponseWriter, r *http.Request) error {
	s, err := n.shardNamed(r.PathValue("shard"))
	if err != nil {
		return err
	}
	var c base.CreateOptions
	if err := json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&c); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return s.create(r.Context(), c)
}

// shardNamed finds a shard of this node by its number in a path.
func (n *Node) shardNamed(number string) (*shard, error) {
	id, err := strconv.ParseUint(number, 10, 64)
	if s := n.shard(groups.GroupID(id)); err == nil && s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("shard %q is not on this node: %w", number, base.ErrNotLeader)
}

// create founds a vault, as the leader of its shard.
func (s *shard) create(ctx context.Context, c base.CreateOptions) error {
	if s.named(c.Vault) != nil || s.mirror(c.Vault).Size > 0 {
		return fmt.Errorf("vault %q: %w", c.Vault, base.ErrVaultExists)
	}
	// One that this node had alone may be on its way into the cluster.
	names, err := s.node.store.Vaults(ctx)
	if err != nil {
		return err
	}
	if slices.Contains(names, c.Vault) && !s.node.storesMirror(c.Vault) { // a mirror has its name only once it is decided
		return fmt.Errorf("vault %q: %w", c.Vault, base.ErrVaultExists)
	}
	if ledger := c.Vault + base.ReadsSuffix; s.node.isMirror(ledger) { // a new node could not copy both
		return fmt.Errorf("vault %q: %w: a mirror has the name of its read ledger, %q", c.Vault, base.ErrVaultExists, ledger)
	}
	f, err := s.node.store.Draft(c)
	if err == nil && c.Origin != "" && s.node.vaults.Signer != nil {
		err = s.beginAtSigners(ctx, f)
	}
	if err != nil {
		return err
	}
	return s.decide(ctx, f, 0, 0)
}

// declare lets the shard agree on a command, as its leader in a term, and returns when this node has
// applied it.
func (s *shard) declare(ctx context.Context, term uint64, c command) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	index, err := s.node.loop.propose(s.id, term, text)
	if err != nil {
		return hallError(err)
	}
	return s.await(ctx, index)
}

// decide makes a vault one of the shard's, as its leader. [base.ErrVaultExists]: there is
// another one of that name.
func (s *shard) decide(ctx context.Context, f *vault.Founding, size, moves uint64) error {
	term := s.leads.Load()
	if term == 0 {
		return fmt.Errorf("shard %d: %w", s.id, base.ErrNotLeader)
	}
	id, err := f.Vault()
	if err != nil {
		return err
	}
	name, err := f.Name()
	if err != nil {
		return err
	}
	keys, err := json.Marshal(f.Keys)
	if err != nil {
		return err
	}
	if p, ok := s.node.directory.place(name); !ok || p.Shard != s.id || p.Moves != moves {
		return fmt.Errorf("vault %q: %w: the cluster directory does not assign it to this shard, or not yet", name, base.ErrBusy)
	}
	// The keys are in no log. They must be where the vault will be before it is there: a vault
	// that is decided, and of which the only key died with its node, could never be written.
	if err := s.node.keepKeys(id, keys); err != nil {
		return err
	}
	if err := s.node.majority(ctx, s.id, func(ctx context.Context, peer groups.NodeID) error {
		body, _, err := s.node.request(ctx, peer, http.MethodPut, "/keys/"+id.String(), nil, bytes.NewReader(keys))
		if err != nil {
			return err
		}
		return body.Close()
	}); err != nil {
		return fmt.Errorf("keys of vault %q: %w", name, err)
	}
	if err := s.declare(ctx, term, command{Create: f, Size: size, Moves: moves}); err != nil {
		return err
	}
	if _, left := s.departure(name); left {
		return fmt.Errorf("vault %q has moved to another group: %w", name, base.ErrBusy)
	}
	if r := s.named(name); r == nil || r.id != id {
		return fmt.Errorf("vault %q: %w", name, base.ErrVaultExists) // another request was faster
	}
	return nil
}

// command applies an entry that is no group.
func (s *shard) command(e groups.Entry) {
	var c command
	err := json.Unmarshal(e.Data, &c)
	switch {
	case err != nil:
	case c.Create != nil:
		err = s.found(c.Create, c.Size, c.Moves, e.Index)
	case c.Leave != nil && s.mirror(c.Leave.Name).Size > 0:
		s.partMirror(c.Leave)
	case c.Leave != nil:
		s.part(c.Leave)
	case c.Mirror != nil:
		s.stepMirror(c.Mirror)
	}
	if err != nil && s.node.ctx.Err() == nil {
		s.node.opts.Logger.Error("cannot decode or apply a log entry", "shard", s.id, "index", e.Index, "err", err)
	}
}

// found makes a vault that was decided. Of two with one name the first counts. One that has
// records already is read from who has them.
func (s *shard) found(f *vault.Founding, size, moves, index uint64) error {
	id, err := f.Vault()
	if err != nil {
		return err
	}
	name, err := f.Name()
	if err != nil {
		return err
	}
	d, left := s.departure(name)
	late := left && (d.Vault != id || moves <= d.Moves)
	if s.named(name) == nil && !late && s.mirror(name).Size == 0 {
		r := s.receive(name, id, moves, size)
		switch r.genesis = genesisOf(f); {
		case r.shadow:
		case size > 0 && moves == 0:
			s.takeIn(r, func(r *replica) error { return s.plant(r, f, size) })
			return nil // it needs the keys
		default:
			s.insist("create a vault", func() error { return s.plant(r, f, size) })
			if moves > 0 {
				s.holdBack(r)
				s.applied.Store(index)
				s.cutNow(index)
			}
		}
	}
	if s.node.ctx.Err() != nil {
		return nil
	}
	return s.node.dir.Discard("keys/" + id.String())
}

// plant makes the vault of a replica, or opens it: after a restart the log says it again. Then nobody
// has the keys apart from the vault. A vault that has records already, or other keys by now, is copied from a peer.
func (s *shard) plant(r *replica, f *vault.Founding, size uint64) error {
	r.held.Store(size > 0)
	v, err := s.reopen(r)
	if errors.Is(err, base.ErrNoVault) {
		if err = nil; size == 0 {
			v, err = s.plantNew(r, f)
		}
		if err != nil && s.dropRemoved(r) {
			return nil
		}
	}
	if err == nil && (v == nil || v.View().Size() < size) {
		_, err = s.fetch(r, size)
	} else if err == nil {
		r.serve(v)
	}
	return err
}

// plantNew creates a vault from its first records. The vault is nil if the keys at hand cannot sign those.
func (s *shard) plantNew(r *replica, f *vault.Founding) (*vault.Vault, error) {
	text, err := s.keys(r.id)
	if err == nil {
		err = json.Unmarshal(text, &f.Keys)
	}
	if err == nil {
		err = s.node.leaveKeysToSigner(&f.Keys)
	}
	if err != nil || !f.Replayable() && (!f.AtSigner() || s.node.vaults.Signer == nil) {
		return nil, err
	}
	if err := s.node.store.Plant(f); errors.Is(err, base.ErrRefused) {
		return nil, nil // the signer has signed later records
	} else if err != nil {
		return nil, err
	}
	return s.open(s.node.ctx, r)
}

// setAside moves a vault away that has the name of a replica, and is another one, which this store
// had alone.
func (s *shard) setAside(r *replica) error {
	id, err := s.node.store.VaultID(r.name)
	if errors.Is(err, base.ErrNoVault) || err == nil && id == r.id && !s.node.storesMirror(r.name) {
		return nil
	}
	if err != nil {
		return err
	}
	aside, err := s.node.store.Retire(r.name)
	if err == nil {
		s.node.opts.Logger.Error("the cluster has a different vault with this name; the local vault was moved to another folder and is not served", "vault", r.name, "folder", aside)
	}
	return err
}

// keys finds the keys of a new vault: here, or with a peer.
func (s *shard) keys(id record.VaultID) ([]byte, error) {
	text, err := s.node.keysOf(id)
	if err == nil {
		return text, nil
	}
	peers, listErr := s.peers()
	err = errors.Join(err, listErr)
	for _, p := range peers {
		var keys proof.Keys
		askErr := s.node.getJSON(s.node.ctx, p, "/keys/"+id.String(), url.Values{}, &keys)
		if askErr == nil {
			return json.Marshal(keys)
		}
		err = errors.Join(err, askErr)
	}
	return nil, fmt.Errorf("keys of vault %v: %w", id, err)
}

// named returns a replica by the vault's name, nil if the shard has none.
func (s *shard) named(name string) *replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.names[name]
}

// replicas lists all of them.
func (s *shard) replicas() []*replica {
	s.mu.RLock()
	defer s.mu.RUnlock()
	list := make([]*replica, 0, len(s.vaults))
	for _, r := range s.vaults {
		list = append(list, r)
	}
	return list
}
