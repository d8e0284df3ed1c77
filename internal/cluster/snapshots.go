package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"sync"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/snapshot"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
)

// A snapshot is a group of its vault, so every replica has its record and computes its manifest. Whether its state
// pages are kept is each node's own state. The node that takes a request to make or drop a snapshot tells the others.

var _ vault.SnapshotPeers = (*replica)(nil)

// maxManifest bounds the manifest of a snapshot in bytes.
const maxManifest = 1 << 20

// serving returns the vault of a replica that is in service.
func (r *replica) serving() (*vault.Vault, error) {
	if r.gone.Load() {
		return nil, fmt.Errorf("vault %q has moved to another group: %w; try again", r.name, base.ErrClosed)
	}
	if v := r.vault.Load(); v != nil {
		return v, nil
	}
	return nil, errNotHere
}

// MakeSnapshot implements [vault.SnapshotPeers].
func (r *replica) MakeSnapshot(ctx context.Context) (vault.SnapshotInfo, error) {
	n := r.shard.node
	var seq uint64
	err := n.atLeader(ctx, r.shard.id, func() error {
		v, err := r.serving()
		if err != nil {
			return err
		}
		info, err := v.ReplicaSnapshots().Make(ctx)
		seq = info.Seq
		return err
	}, func(peer groups.NodeID) (err error) {
		if _, err := r.serving(); err != nil {
			return err
		}
		seq, err = r.snapshotAt(ctx, peer)
		return err
	})
	if err != nil {
		return vault.SnapshotInfo{}, err
	}
	defer r.tellPeers(ctx, http.MethodPut, url.Values{"seq": {strconv.FormatUint(seq, 10)}}, "a node was not told to keep a snapshot, and keeps it only as long as an automatic one")()
	var info vault.SnapshotInfo
	v, err := r.serving()
	if err == nil {
		info, err = v.ReplicaSnapshots().Keep(ctx, seq)
	}
	if err != nil {
		err = fmt.Errorf("the snapshot was made as record %d, but this node could not keep its state pages: %w", seq, err)
	}
	return info, err
}

// snapshotAt asks the leader for a snapshot, and returns its record.
func (r *replica) snapshotAt(ctx context.Context, leader groups.NodeID) (seq uint64, err error) {
	ctx, cancel := r.shard.during(ctx, leader)
	defer cancel()
	body, _, err := r.shard.node.request(ctx, leader, http.MethodPost, r.at(leader).path("snapshots"), nil, nil)
	switch {
	case err == nil:
		defer body.Close()
		err = json.NewDecoder(io.LimitReader(body, 4096)).Decode(&seq)
	case errors.As(err, new(*peerError)):
		return 0, err
	case errors.Is(err, mesh.ErrUnsent):
		return 0, fmt.Errorf("%w: %w", base.ErrBusy, err)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w; %w shows whether it was made", base.ErrUnknown, err, notice.Run("graven snapshot list"))
	}
	return seq, nil
}

// DropSnapshot implements [vault.SnapshotPeers].
func (r *replica) DropSnapshot(ctx context.Context, number uint64) error {
	v, err := r.serving()
	if err != nil {
		return err
	}
	info, err := v.FindSnapshot(v.View(), number)
	if err != nil {
		return err
	}
	q := url.Values{"number": {strconv.FormatUint(number, 10)}, "seq": {strconv.FormatUint(info.Seq, 10)}}
	defer r.tellPeers(ctx, http.MethodDelete, q, "a node was not told to drop a snapshot; run graven snapshot drop again when it is back")()
	return v.ReplicaSnapshots().Drop(number)
}

// tellPeers sends a request about a snapshot to all other members, and logs those that fail. The caller must call wait.
func (r *replica) tellPeers(ctx context.Context, method string, q url.Values, warning string) (wait func()) {
	n := r.shard.node
	peers, _ := r.shard.peers() // it fails only when the node closes
	var told sync.WaitGroup
	for _, peer := range peers {
		told.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, answerWithin)
			defer cancel()
			body, _, err := n.request(ctx, peer, method, r.at(peer).path("snapshots"), q, nil)
			if err == nil {
				err = body.Close()
			}
			if err != nil {
				n.opts.Logger.Warn(warning, "vault", r.name, "peer", peer, "err", err)
			}
		})
	}
	return told.Wait
}

// FetchManifest implements [vault.SnapshotPeers].
func (r *replica) FetchManifest(ctx context.Context, number uint64, hash record.ID) ([]byte, error) {
	if !r.shard.node.loop.running.Load() {
		return nil, errNotHere
	}
	peers, unanswered := r.shard.peers()
	for _, peer := range peers {
		text, err := r.at(peer).manifest(ctx, number)
		if err == nil && record.IDOf(text) == hash {
			return text, nil
		}
		if err != nil && !errors.Is(err, base.ErrNotFound) {
			unanswered = err
		}
	}
	if unanswered != nil {
		return nil, unanswered
	}
	return nil, fmt.Errorf("the manifest of snapshot %d: %w", number, base.ErrNotFound)
}

func (e *elder) manifest(ctx context.Context, number uint64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return e.read(ctx, "manifest", url.Values{"number": {strconv.FormatUint(number, 10)}}, maxManifest)
}

// numberIn reads a number in the query of a request.
func numberIn(r *http.Request, name string) (uint64, error) {
	text := r.URL.Query().Get(name)
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil {
		return 0, fmt.Errorf("%s=%q: %w", name, text, base.ErrInvalid)
	}
	return n, nil
}

func serveMakeSnapshot(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	info, err := v.ReplicaSnapshots().Make(r.Context())
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(info.Seq)
}

func serveKeepSnapshot(v *vault.Vault, _ http.ResponseWriter, r *http.Request) error {
	seq, err := numberIn(r, "seq")
	if err == nil {
		_, err = v.ReplicaSnapshots().Keep(r.Context(), seq)
	}
	return err
}

func serveDropSnapshot(v *vault.Vault, _ http.ResponseWriter, r *http.Request) error {
	number, numberErr := numberIn(r, "number")
	seq, seqErr := numberIn(r, "seq")
	if err := errors.Join(numberErr, seqErr); err != nil {
		return err
	}
	if _, err := v.Await(r.Context(), seq); err != nil {
		return err
	}
	return v.ReplicaSnapshots().Drop(number)
}

func serveManifest(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	number, err := numberIn(r, "number")
	if err != nil {
		return err
	}
	text, err := v.Ledger().Dir.ReadFile(snapshot.ManifestFile(number), maxManifest)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("the manifest of snapshot %d: %w", number, base.ErrNotFound)
	}
	if err == nil {
		_, err = w.Write(text)
	}
	return err
}
