package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/cluster/cosigner"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
)

// Only the leader of a vault contacts its witnesses, with the collector that a single machine uses.
//
//	receipts               any node ─▶ GET cosignatures ─▶ the leader's collector ─▶ witnesses
//	cosigned proofs        the same, and then the leader's notary has the nodes sign that checkpoint
//	published checkpoints  once a second, the notary takes the newest one with a quorum to all nodes
//
// A node verifies the cosignatures that it gets, and compares the checkpoint with its own replica. This file has the
// leader's side, and witnessrelay.go the side of the node that a client asks.

// cosigning signs checkpoints for a node, and gets the cosignatures of its peers and of witnesses.
type cosigning struct {
	node      *Node
	cosigner  *cosigner.Cosigner               // nil: this node cosigns nothing
	wake      chan struct{}                    // buffered 1: urgent is not empty
	collector atomic.Pointer[cosign.Collector] // nil: this node contacts no witnesses
	relays    sync.Map                         // record.VaultID → *relay
	recalling atomic.Bool                      // recallCosignatures is at work

	mu     sync.Mutex              // guards what follows
	urgent map[record.VaultID]bool // vaults that wait for the notary
}

func (c *cosigning) of(id record.VaultID) *relay {
	r, ok := c.relays.Load(id)
	if !ok {
		r, _ = c.relays.LoadOrStore(id, &relay{})
	}
	return r.(*relay)
}

// urge asks the notary to have a vault's checkpoint signed now.
func (c *cosigning) urge(id record.VaultID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.urgent[id] = true
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *cosigning) takeUrgent() map[record.VaultID]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.urgent
	c.urgent = map[record.VaultID]bool{}
	return taken
}

// CollectCosignatures starts the collector that contacts the witnesses of the vaults that this node leads, and gets
// the cosignatures for other vaults from their leaders. Call it once. Close the collector before the node.
func (n *Node) CollectCosignatures(o cosign.Options) *cosign.Collector {
	o.Cluster = struct {
		*Node
		*cosigning
	}{n, n.cosigning}
	c := cosign.New(o)
	n.cosigning.collector.Store(c)
	return c
}

var errNoCollector = fmt.Errorf("%w: the leader does not contact witnesses yet", base.ErrBusy)

// wantsQuorum reports whether a view's checkpoint requires cosignatures of witnesses.
func wantsQuorum(w *ledger.View) bool {
	if !w.Witnesses().Any() {
		return false
	}
	_, wants := w.Witnesses().Quorum.Quorum()
	return wants
}

// witnessSignatures returns the valid cosignatures in a note by the witnesses of w, and whether they have the quorum.
func witnessSignatures(w *ledger.View, head proof.Checkpoint, note []byte) (sigs []proof.NoteSignature, quorum bool) {
	if !w.Witnesses().Any() {
		return nil, true
	}
	policy := w.Witnesses().Quorum
	sigs = policy.Cosignatures(head, note)
	return sigs, policy.Met(head, sigs) == nil
}

// cosignRequest asks a vault's leader for a checkpoint with a quorum of witnesses.
type cosignRequest struct {
	size   uint64        // the least size
	nodes  bool          // the nodes are to sign it too
	within time.Duration // after this long, the leader says what is missing
}

func (q cosignRequest) query() url.Values {
	return url.Values{"size": {strconv.FormatUint(q.size, 10)}, "nodes": {strconv.FormatBool(q.nodes)}, "within": {q.within.String()}}
}

// leadCosigning answers a request as the vault's leader. Errors that are worth another try are [base.ErrBusy].
func (c *cosigning) leadCosigning(ctx context.Context, r *replica, v *vault.Vault, q cosignRequest) (note []byte, err error) {
	if r.shard.leads.Load() == 0 {
		return nil, fmt.Errorf("vault %q: %w", r.name, base.ErrNotLeader)
	}
	ctx, cancel := context.WithTimeout(ctx, q.within)
	defer cancel()
	w, err := v.Await(ctx, q.size-1)
	if err == nil && wantsQuorum(w) {
		collector := c.collector.Load()
		if collector == nil {
			return nil, errNoCollector
		}
		w, err = collector.Collect(ctx, v, q.size)
	}
	if err != nil {
		missing := strings.TrimSuffix(err.Error(), ": "+context.DeadlineExceeded.Error()) // the caller's time is not up
		return nil, &peerError{missing, base.ErrBusy}
	}
	if !q.nodes {
		return w.Checkpoint(), nil
	}
	// A round that is under way may have taken an older checkpoint, so the second one counts.
	for range 2 {
		done := c.of(r.id).nextNotarized()
		c.urge(r.id)
		select {
		case <-done.over:
			if head, err := headOf(done.note); err == nil && head.Size >= q.size {
				if _, quorum := witnessSignatures(v.View(), head, done.note); quorum {
					return done.note, nil
				}
			}
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: the nodes have not cosigned the checkpoint yet", base.ErrBusy)
		}
	}
	return w.Checkpoint(), nil // the reader's policy decides whether that is enough
}

// routeWitnesses registers the requests of this file.
func (c *cosigning) routeWitnesses(inRegion func(pattern string, serve func(http.ResponseWriter, *http.Request) error)) {
	inRegion("GET /vaults/{vault}/cosignatures", c.serveCosignatures)
	inRegion("GET /vaults/{vault}/witnesses", func(w http.ResponseWriter, r *http.Request) error {
		rep, v, err := c.node.replicaOf(r.PathValue("vault"))
		if err != nil {
			return err
		}
		st, err := c.leadStatus(rep, v)
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(st)
	})
}

func (c *cosigning) serveCosignatures(w http.ResponseWriter, r *http.Request) error {
	rep, v, err := c.node.replicaOf(r.PathValue("vault"))
	if err != nil {
		return err
	}
	query := r.URL.Query()
	size, badSize := strconv.ParseUint(query.Get("size"), 10, 63)
	within, badWithin := time.ParseDuration(query.Get("within"))
	if badSize != nil || badWithin != nil || size == 0 {
		return fmt.Errorf("%q: %w: expected a size above 0 and a duration", r.URL.RawQuery, errors.Join(base.ErrInvalid, badSize, badWithin))
	}
	note, err := c.leadCosigning(r.Context(), rep, v, cosignRequest{size, query.Get("nodes") == "true", min(within, time.Minute)})
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(string(note))
}

// leadStatus is the status of a vault's witnesses, if this node leads the vault.
func (c *cosigning) leadStatus(r *replica, v *vault.Vault) (cosign.Status, error) {
	collector := c.collector.Load()
	if r.shard.leads.Load() == 0 {
		return cosign.Status{}, fmt.Errorf("vault %q: %w", r.name, base.ErrNotLeader)
	} else if collector == nil {
		return cosign.Status{}, errNoCollector
	}
	st := collector.Status(v)
	st.Node = c.node.opts.Self.Name
	return st, nil
}

// askLeader calls here or there with the vault's present replica and leader, and again until that succeeds or ctx
// ends. A call ends when its node stops leading. Both must be safe to repeat.
func (n *Node) askLeader(ctx context.Context, vault string, here func(context.Context, *replica, *vault.Vault) error, there func(context.Context, *elder) error) error {
	once := func() error {
		r, err := n.named(vault)
		if err != nil {
			return err
		}
		v, now := r.vault.Load(), r.shard.reign.Load()
		if v == nil {
			return fmt.Errorf("vault %q: %w", vault, errNotHere)
		} else if now == nil || now.leader == 0 {
			return fmt.Errorf("vault %q has no leader now: %w", vault, base.ErrBusy)
		}
		ctx, cancel := r.shard.during(ctx, now.leader)
		defer cancel()
		if now.leader == n.opts.Self.ID {
			return here(ctx, r, v)
		}
		err = there(ctx, r.at(now.leader))
		if said, ok := errors.AsType[*peerError](err); ok {
			return said
		} else if err != nil {
			return repeatable(err)
		}
		return nil
	}
	var last error
	for {
		err := once()
		if err == nil || !tryAgain(err) {
			return err
		}
		if last == nil || ctx.Err() == nil { // the end of ctx says less than the answer before it
			last = err
		}
		if err := n.pause(ctx, n.opts.Tick/10); err != nil {
			return fmt.Errorf("%v: %w", last, err) //nolint:errorlint // the caller's wait has ended, whatever was in the way
		}
	}
}
