package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/cluster/cosigner"
	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/formatgate"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// Network is how a node reaches its peers. Package mesh has one.
type Network interface {
	// Send sends a frame, or drops it. It never waits, and keeps nothing of the frame.
	Send(to groups.NodeID, frame []byte)
	// Client sends requests to the Handler of a peer; URLs begin with https://peer/.
	Client(to groups.NodeID) *http.Client
	// Know says where nodes are. It is called whenever that changes.
	Know(nodes []Member)
	// Probe returns nil if a node answers at its address, see [mesh.Mesh.Probe].
	Probe(ctx context.Context, to Member) error
	// Authority returns the cluster's id in hexadecimal, and the keys that may sign its membership.
	Authority() (cluster string, keys []ed25519.PublicKey)
	// Expiry returns when this node's certificates expire.
	Expiry() mesh.Expiry
}

// Member is a node of the cluster.
type Member struct {
	ID      groups.NodeID `json:"id"`
	Name    string        `json:"name"`             // as in its certificate
	Address string        `json:"address"`          // where peers reach it
	API     string        `json:"api,omitempty"`    // where clients reach it
	Region  string        `json:"region,omitempty"` // of its vaults
	// Log is the id of the log that it began with, if it joined later. See began.go.
	Log *record.VaultID `json:"log,omitempty"`
	// Cosigner is the verifier key of what it cosigns, once it has told it. See internal/cosigner.
	Cosigner string `json:"cosigner,omitempty"`
	// Former is the address that it had before. Peers use it while the node does not answer at Address.
	Former string `json:"former,omitempty"`
	// Bound says that its certificates name its ID, so that those of a removed node of the same name are refused.
	Bound bool `json:"bound,omitempty"`
}

// Options of a node.
type Options struct {
	// Self is this node. Its ID is kept with its log and never changes.
	Self Member
	// Founders are the first nodes of a new cluster, this one among them, the same on all of them.
	// Who joins later has none.
	Founders []Member
	// Known are nodes that one who joins can ask: those that there were when it was added.
	Known []Member
	// Membership is the signed membership that made this node a member, in a cluster whose changes
	// are signed. Founders all have the first one.
	Membership *SignedMembership
	// Bind gets the node before that takes part in anything. From then on peers
	// must reach its Handler, and if it has no log it asks them whether it ever had one.
	Bind func(*Node)
	// Shards is how many shards a region has; 0 means 8. Fixed when the cluster is founded.
	Shards int
	// Network reaches the peers.
	Network Network
	// Tick is the unit of all times between nodes: a leader speaks at each, and is replaced when
	// it was silent for ten. 0 means 100 ms.
	Tick time.Duration
	// CutEntries is behind how many applied entries the log of a shard is cut; 0 means 10,000.
	CutEntries uint64
	// LogBytes is the length of a log file; 0 means 64 MiB. It must not grow.
	LogBytes int64
	Logger   *slog.Logger
	// SpreadAfter is how long this node must have been healthy before it asks for groups of a peer that leads more.
	// 0 means 100 ticks. If it is negative, the node neither asks for groups nor gives any away on request.
	SpreadAfter time.Duration
	// Evicts says that the caller evicts blocks from this node's replicas. A replica that is copied from a peer then takes
	// the stubs of the blocks that the peer has evicted, and reads them through [base.Host.Archive].
	Evicts bool
	// Waiting is called during [Open] if this node's first start must wait for other nodes, and again when their names
	// change. It may be nil.
	Waiting func(missing []string)
}

// Node is this machine's part of a cluster. It is safe for concurrent use.
type Node struct {
	opts   Options
	vaults base.Options // of the store
	host   base.Host    // without Share
	dir    fsx.Dir      // cluster/ of the store
	store  *store.Store

	loop      *loop
	directory *directory
	watchdog  *watchdog
	spreader  spreader
	releases  *releaseWatch
	guard     *guard
	marks     *logWatch
	cosigning *cosigning
	mirrors   mirrorCopies
	toldOf    atomic.Pointer[[]Member] // nodes that peers know; see askAround
	asking    atomic.Bool              // somebody asks around
	telling   sync.Map                 // names of vaults that somebody tells the directory of
	postponed sync.Map                 // vaults whose rebuild waits for the archive; see evicted.go
	services  sync.Map                 // an http.Handler for each name; see services.go
	offering  atomic.Bool              // somebody looks after vaults that no shard carries
	arranging atomic.Bool              // somebody looks after the members of groups
	farewell  sync.Once                // it was said that this node is out of the cluster
	mu        sync.Mutex               // guards what follows
	shards    map[groups.GroupID]*shard
	unwanted  map[string]bool             // guarded by mu: vaults of the store that cannot be taken into the cluster
	lent      map[record.VaultID]*replica // guarded by mu: see lend
	moves     map[record.VaultID]uint64   // guarded by mu: how often vaults have moved, as far as a shard of this node knows

	introductions introductions

	dead chan struct{}   // closed when its log has failed
	ctx  context.Context // ends with Close
	stop context.CancelFunc
	work sync.WaitGroup
}

// rules of the folder cluster/.
func folderRules() fsx.Rules {
	return fsx.Rules{
		{Pattern: "node.json", Verbs: fsx.Publish},
		{Pattern: beganFile, Verbs: fsx.Publish},
		{Pattern: lostFile, Verbs: fsx.Publish},
		{Pattern: marksFile, Verbs: fsx.Replace | fsx.Private},
		{Pattern: membershipFile, Verbs: fsx.Replace},
		{Pattern: "log/wal-*", Verbs: fsx.Append | fsx.Discard},
		{Pattern: "keys/*", Verbs: fsx.Publish | fsx.Discard | fsx.Private},
		{Pattern: cosigner.CosignedFile, Verbs: fsx.Replace},
		{Pattern: cosigner.CosignerFile, Verbs: fsx.Publish | fsx.Private},
	}
}

// identity is what a node must not forget while it has its log.
type identity struct {
	ID  groups.NodeID  `json:"id"`
	Log record.VaultID `json:"log"`
}

// Open starts this machine's part of the cluster over a store, which is made if there is none.
// The store is the node's: close the node, and not the store.
func Open(ctx context.Context, host base.Host, s base.Options, o Options) (*Node, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Shards == 0 {
		o.Shards = 8
	}
	if o.Tick == 0 {
		o.Tick = 100 * time.Millisecond
	}
	if o.CutEntries == 0 {
		o.CutEntries = 10_000
	}
	n := &Node{opts: o, vaults: s, host: host, shards: map[groups.GroupID]*shard{}, unwanted: map[string]bool{}, lent: map[record.VaultID]*replica{}, moves: map[record.VaultID]uint64{}, dead: make(chan struct{})}
	n.ctx, n.stop = context.WithCancel(context.WithoutCancel(ctx))
	n.watchdog = newWatchdog(n)
	n.spreader.node = n
	n.releases = &releaseWatch{node: n, news: map[groups.NodeID]formatgate.Release{}}
	n.cosigning = &cosigning{node: n, wake: make(chan struct{}, 1), urgent: map[record.VaultID]bool{}}
	host.Disk = n.host.Disk
	n.dir = fsx.NewDir(fsx.Under(host.Disk, "cluster"), folderRules())
	host.Share = n.share
	var err error
	// The store's lock also guards the log of the groups.
	if n.store, err = store.OpenForSync(ctx, host, s, scrub.New); err != nil {
		return nil, err
	}
	if err := n.start(ctx); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

func (n *Node) start(ctx context.Context) error {
	if err := fsx.NewDir(n.host.Disk, nil).MakeFolder("cluster"); err != nil {
		return err
	}
	used, err := n.dir.Exists("node.json")
	if err != nil {
		return err
	}
	id, err := n.identify()
	if err != nil {
		return fmt.Errorf("cluster/node.json: %w", err)
	}
	h, err := groups.Open(groups.Options{
		Hears: func(from groups.NodeID, g groups.GroupID) bool {
			return n.releases.refusal(from) == nil && n.directory.hears(from, g)
		},
		Node: id.ID, Log: id.Log, Dir: n.dir.Sub("log"), Rand: n.host.Rand, FileBytes: n.opts.LogBytes, Logger: n.opts.Logger, HoldCommits: true,
		Full: n.watchdog.logFull,
	})
	if err != nil {
		return logError(err)
	}
	if n.cosigning.cosigner, err = cosigner.Open(n.dir, id.Log, n.host.Rand); err != nil {
		n.opts.Logger.Error("this node cannot cosign checkpoints; if its cosigning key or its record of cosigned checkpoints is lost, remove the node and add it as a new one", "err", err)
	}
	n.loop = newLoop(h, n)
	n.directory = newDirectory(n)
	if n.guard, err = openGuard(n); err != nil {
		return err
	}
	h.SetGuard(n.guard)
	if n.marks, err = watchLog(n, h, used); err != nil {
		return err
	}
	n.opts.Bind(n)
	if blank(h) || !h.Status(directoryGroup).Known {
		if err := n.firstLife(ctx, h, id.Log); err != nil {
			return err
		}
	}
	if err := n.directory.begin(h.Status(directoryGroup).Begin); err != nil {
		return err
	}
	if _, signed := n.guard.current(); signed != nil { // the ticket may list nodes that were removed since
		n.opts.Network.Know(signed.Nodes)
	}
	for _, g := range h.Groups() {
		if g == directoryGroup {
			continue
		}
		has, err := contentsOf(h.Status(g).Begin)
		if err != nil {
			return err
		}
		n.countMoves(has) // of all, before any of them opens a vault
	}
	for _, g := range h.Groups() {
		if g == directoryGroup {
			continue
		}
		if err := n.openShard(ctx, g, h.Status(g).Begin); err != nil {
			return err
		}
	}
	if err := n.openMirrors(ctx); err != nil {
		return err
	}
	n.loop.running.Store(true)
	n.work.Go(n.directory.run)
	n.mu.Lock()
	for _, s := range n.shards {
		n.work.Go(s.run)
	}
	n.mu.Unlock()
	n.work.Go(n.loop.run)
	n.work.Go(n.watchdog.run)
	n.work.Go(n.spreader.run)
	n.work.Go(n.releases.run)
	n.work.Go(n.marks.run)
	n.work.Go(n.settle)
	n.work.Go(n.cosigning.notarize)
	n.work.Go(n.exchange)
	n.work.Go(n.sweepKeys)
	n.work.Go(n.tendMirrors)
	return nil
}

// identify reads who this node is, or decides it for good.
func (n *Node) identify() (id identity, err error) {
	b, err := n.dir.ReadFile("node.json", 4096)
	if errors.Is(err, fs.ErrNotExist) {
		id.ID = n.opts.Self.ID
		if _, err := rand.Read(id.Log[:]); err != nil {
			return id, err
		}
		if b, err = json.Marshal(id); err != nil {
			return id, err
		}
		return id, n.dir.PublishBytes("node.json", append(b, '\n'))
	}
	if err != nil {
		return id, err
	}
	if err := json.Unmarshal(b, &id); err != nil {
		return id, err
	}
	if id.ID != n.opts.Self.ID {
		return id, fmt.Errorf("%w: this is the folder of node %d, not of node %d", base.ErrInvalid, id.ID, n.opts.Self.ID)
	}
	return id, nil
}

// Receive takes a frame that a peer's Network sent. The frame is the node's from then on.
func (n *Node) Receive(from groups.NodeID, frame []byte) {
	n.loop.offer(func() {
		if err := n.loop.host.Step(from, frame); err != nil && !errors.Is(err, groups.ErrDead) {
			n.opts.Logger.Warn("cannot decode a frame from a peer", "peer", from, "err", err)
		}
	})
}

// Dead returns a channel that is closed when the node takes part in nothing any more, because its
// log could not be written: close it and open it again. See also [Node.Lost].
func (n *Node) Dead() <-chan struct{} { return n.dead }

// Close ends this node's part. The others go on; leaving the cluster is something else.
func (n *Node) Close() error {
	n.stop()
	if n.marks != nil {
		n.marks.close() // before the store closes the disk
	}
	if n.loop != nil {
		n.loop.close()
	}
	if n.cosigning.cosigner != nil {
		n.cosigning.cosigner.Close()
	}
	err := n.store.Close() // ends what waits in vaults
	n.work.Wait()
	if n.loop != nil {
		err = errors.Join(err, n.loop.host.Close())
	}
	return err
}
