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

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/util/syncx"
)

// Keys that signers hold cannot travel between nodes. So before the leader proposes a vault or an authority with such keys,
// the signer of every node must have signed with them. A majority is not enough: the other nodes could not follow.

// onEveryPeer returns the failures of ask. They are final, so that the caller learns at once which node is not prepared.
func (s *shard) onEveryPeer(ctx context.Context, ask func(context.Context, groups.NodeID) error) error {
	peers, err := s.peers()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	errs := syncx.Map(peers, func(_ int, peer groups.NodeID) error { return ask(ctx, peer) })
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: every node must be running, with a signer that has the same new keys: %v", base.ErrInvalid, err)
	}
	return nil
}

func (s *shard) postToEveryPeer(ctx context.Context, path string, request any) error {
	text, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return s.onEveryPeer(ctx, func(ctx context.Context, peer groups.NodeID) error {
		body, _, err := s.node.request(ctx, peer, http.MethodPost, path, nil, bytes.NewReader(text))
		if err != nil {
			return err
		}
		return body.Close()
	})
}

// PrepareSigners implements [signingkeys.Peers].
func (r *replica) PrepareSigners(ctx context.Context, vkeys []string) error {
	return r.shard.postToEveryPeer(ctx, "/vaults/"+r.id.String()+"/signer", vkeys)
}

func servePrepareSigner(v *vault.Vault, _ http.ResponseWriter, r *http.Request) error {
	var vkeys []string
	if json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&vkeys) != nil || len(vkeys) == 0 {
		return fmt.Errorf("%w: expected a list of verifier keys", base.ErrInvalid)
	}
	return v.PrepareSigner(vkeys)
}

// firstCheckpoint is where a new log begins for a signer.
type firstCheckpoint struct {
	VKey string `json:"vkey"`
	Text string `json:"text"`
}

// beginAtSigners makes every node's signer begin the log of a new vault, if signers hold its keys. A signer begins an
// origin only once, so all of them are asked for their keys first.
func (s *shard) beginAtSigners(ctx context.Context, f *vault.Founding) error {
	_, _, head, err := f.Read()
	if err != nil {
		return err
	}
	if err := s.onEveryPeer(ctx, func(ctx context.Context, peer groups.NodeID) error {
		var keys proof.Keys
		err := s.node.getJSON(ctx, peer, "/signer/first-keys", url.Values{"origin": {head.Origin}}, &keys)
		if !f.AtSigner() && keys.Log.VKey == "" {
			return nil // a vault with key files needs only a majority
		}
		if err == nil && keys != f.Keys {
			err = fmt.Errorf("the signers of nodes %d and %d do not list the same keys for %q", s.node.opts.Self.ID, peer, head.Origin)
		}
		return err
	}); err != nil || !f.AtSigner() {
		return err
	}
	if err := signingkeys.Introduce(s.node.vaults.Signer, f.Keys.Log.VKey, head, signingkeys.NoProof); err != nil {
		return err
	}
	return s.postToEveryPeer(ctx, "/signer/begin", firstCheckpoint{f.Keys.Log.VKey, string(head.Text())})
}

func (n *Node) serveFirstKeys(w http.ResponseWriter, r *http.Request) error {
	keys, err := signingkeys.FirstKeys(n.vaults.Signer, r.URL.Query().Get("origin"))
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(keys)
}

func (n *Node) serveBegin(_ http.ResponseWriter, r *http.Request) error {
	var first firstCheckpoint
	err := json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&first)
	head, parseErr := proof.ParseCheckpointText([]byte(first.Text))
	if err != nil || parseErr != nil {
		return fmt.Errorf("%w: expected a verifier key and a checkpoint", base.ErrInvalid)
	}
	if err := signingkeys.Listed(n.vaults.Signer, first.VKey); err != nil {
		return err
	}
	return signingkeys.Introduce(n.vaults.Signer, first.VKey, head, signingkeys.NoProof)
}
