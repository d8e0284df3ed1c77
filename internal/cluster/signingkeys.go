package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/signingkeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/util/syncx"
)

// The new keys of a rotation wait in cluster/keys, on a majority of the nodes, before the leader proposes the record
// that names them. They are never in the Raft log, from which they could not be removed. A replica that applies the
// record takes them from there, or asks its peers. Once they are in the vault's key files, the waiting copy is removed.

var _ signingkeys.Peers = (*replica)(nil)

// errKeysGone says that a replica has missed two rotations. It is then copied from a peer.
var errKeysGone = fmt.Errorf("%w: a later rotation has destroyed these signing keys", base.ErrDiverged)

// keySet names the keys of one proposed authority: its number, and a hash of its verifier keys.
type keySet string

var keySetForm = regexp.MustCompile(`^[0-9]{1,16}-[0-9a-f]{32}$`)

func keySetOf(authority uint64, vkeys ...string) keySet {
	sum := sha256.Sum256([]byte(strings.Join(vkeys, "\n")))
	return keySet(fmt.Sprintf("%d-%x", authority, sum[:16]))
}

// authority returns the number of the authority, or 0 if the name is malformed.
func (k keySet) authority() uint64 {
	if !keySetForm.MatchString(string(k)) {
		return 0
	}
	number, _, _ := strings.Cut(string(k), "-")
	n, _ := strconv.ParseUint(number, 10, 64) // it has at most 16 digits
	return n
}

// file is the name under cluster/keys.
func (k keySet) file(vault record.VaultID) string { return vault.String() + "-" + string(k) }

// holds reports whether some keys are the ones that the name stands for.
func (k keySet) holds(keys proof.Keys) bool {
	return signingkeys.Matches(keys.Log) && signingkeys.Matches(keys.Cosigner) && k == keySetOf(k.authority(), keys.Log.VKey, keys.Cosigner.VKey)
}

func errSignerHolds(node string) error {
	return fmt.Errorf("%w: a signer holds the signing keys of node %q; give the new keys to the signer of every node, and name them with %w", base.ErrInvalid, node, notice.Run("graven authority propose --key VKEY --out FILE"))
}

// SpreadSigningKeys implements [signingkeys.Peers].
func (r *replica) SpreadSigningKeys(ctx context.Context, authority uint64, keys proof.Keys) error {
	n, set := r.shard.node, keySetOf(authority, keys.Log.VKey, keys.Cosigner.VKey)
	text, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	if err := r.mayRotate(ctx); err != nil {
		return err
	}
	if err := n.keepWaitingKeys(set.file(r.id), text); err != nil {
		return err
	}
	// The peers beyond the majority still get the keys after the caller has gone on.
	sending, cancel := context.WithTimeout(n.ctx, spreadWithin)
	defer context.AfterFunc(ctx, cancel)()
	for {
		err := r.spreadOnce(sending, "signing-keys/"+string(set), text)
		if err == nil {
			return nil
		}
		if r.gone.Load() || n.pause(sending, n.opts.Tick) != nil {
			return fmt.Errorf("vault %q: %w: the new signing keys have not reached a majority of the nodes, so the old keys stay in force: %v", r.name, base.ErrBusy, err)
		}
	}
}

// mayRotate returns the refusal of a peer that answers and could not follow a rotation.
func (r *replica) mayRotate(ctx context.Context) error {
	n := r.shard.node
	peers, err := r.shard.peers()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*n.opts.Tick)
	defer cancel()
	refusals := syncx.Map(peers, func(_ int, peer groups.NodeID) error {
		if err := n.getJSON(ctx, peer, r.at(peer).path("signing-keys"), nil, new(struct{})); errors.Is(err, base.ErrInvalid) {
			return err
		}
		return nil
	})
	return errors.Join(refusals...)
}

// SigningKeys implements [signingkeys.Peers].
func (r *replica) SigningKeys(authority uint64, vkeys []string, decided bool) (proof.Keys, error) {
	n, set := r.shard.node, keySetOf(authority, vkeys...)
	for {
		keys, err := n.waitingKeys(r.id, set)
		if err == nil {
			return keys, nil
		}
		unlisted := signingkeys.Listed(n.vaults.Signer, vkeys...)
		if unlisted == nil {
			return keys, signingkeys.ErrAtSigner
		}
		keys, err = r.askForKeys(set)
		switch {
		case err == nil:
			return keys, nil
		case !decided && n.vaults.Signer != nil:
			return keys, fmt.Errorf("node %q: %w; and no node that answers has the keys of the proposed authority %d in files", n.opts.Self.Name, unlisted, authority)
		case !decided:
			return keys, fmt.Errorf("%w: no node that answers has the signing keys of the proposed authority %d; start the nodes that are down, or create the proposal again, which generates the keys: %v", base.ErrInvalid, authority, err)
		case errors.Is(unlisted, base.ErrNoSigner): // it may have them
			err = unlisted
		case errors.Is(err, base.ErrConflict):
			return keys, errKeysGone
		}
		if r.removedMeanwhile() {
			return keys, base.ErrRemoved
		}
		n.opts.Logger.Warn("no peer has the new signing keys of a vault; will retry", "vault", r.name, "authority", authority, "err", err)
		if err := n.pause(n.ctx, time.Second); err != nil {
			return keys, err
		}
	}
}

// askForKeys asks all peers at once, so that one that hangs does not hold up the shard.
func (r *replica) askForKeys(set keySet) (proof.Keys, error) {
	n := r.shard.node
	peers, err := r.shard.peers()
	if err != nil {
		return proof.Keys{}, err
	}
	keys, errs, found := firstAnswer(n, peers, func(ctx context.Context, peer groups.NodeID) (keys proof.Keys, err error) {
		if err = n.getJSON(ctx, peer, r.at(peer).path("signing-keys/"+string(set)), nil, &keys); err == nil && !set.holds(keys) {
			err = fmt.Errorf("node %d sent other keys than were asked for", peer)
		}
		return keys, err
	})
	if found {
		return keys, nil
	}
	return proof.Keys{}, errors.Join(errors.New("they are not on this node"), errors.Join(errs...))
}

// waitingKeys reads keys from cluster/keys.
func (n *Node) waitingKeys(vault record.VaultID, set keySet) (keys proof.Keys, err error) {
	text, err := n.readWaitingKeys(set.file(vault))
	if err != nil {
		return keys, err
	}
	if json.Unmarshal(text, &keys) != nil || !set.holds(keys) {
		return proof.Keys{}, fmt.Errorf("%w: cluster/keys/%s does not hold the keys that it is named for", base.ErrDamaged, set.file(vault))
	}
	return keys, nil
}

// keyRequest checks a peer's request for signing keys. A node that was removed gets none, even while groups count on it.
func (n *Node) keyRequest(from groups.NodeID, r *http.Request) (record.VaultID, keySet, error) {
	set := keySet(r.PathValue("set"))
	id, err := record.ParseVaultID(r.PathValue("vault"))
	if err != nil || set.authority() == 0 {
		return id, set, fmt.Errorf("the signing keys %q of vault %q: %w", set, r.PathValue("vault"), base.ErrInvalid)
	}
	if p, _, _ := n.directory.snapshot(); p.hasLeft(from) {
		return id, set, fmt.Errorf("%w: node %d was removed", base.ErrDenied, from)
	}
	return id, set, nil
}

func (n *Node) serveMayRotate(v *vault.Vault, w http.ResponseWriter, _ *http.Request) error {
	if signingkeys.IsBorrowed(v.View().Authority().Hands.Signer) {
		return errSignerHolds(n.opts.Self.Name)
	}
	return json.NewEncoder(w).Encode(struct{}{})
}

func (n *Node) serveTakeSigningKeys(from groups.NodeID, r *http.Request) error {
	id, set, err := n.keyRequest(from, r)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		return err
	}
	var keys proof.Keys
	if json.Unmarshal(text, &keys) != nil || !set.holds(keys) {
		return fmt.Errorf("%w: these are not the signing keys %s", base.ErrInvalid, set)
	}
	return n.keepWaitingKeys(set.file(id), text)
}

// serveSigningKeys answers [base.ErrConflict] if the keys will never be here again.
func (n *Node) serveSigningKeys(from groups.NodeID, w http.ResponseWriter, r *http.Request) error {
	id, set, err := n.keyRequest(from, r)
	if err != nil {
		return err
	}
	keys, err := n.waitingKeys(id, set) // first: the file is removed only after the vault has the keys
	if err != nil {
		keys, err = n.installedKeys(id, set)
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(keys)
}

func (n *Node) installedKeys(id record.VaultID, set keySet) (proof.Keys, error) {
	rep, v, err := n.replicaOf(id.String())
	if rep != nil && v == nil {
		v = rep.open.Load()
	}
	if v == nil {
		return proof.Keys{}, err
	}
	if v.View().Authority().Number < set.authority() {
		return proof.Keys{}, fmt.Errorf("the signing keys %s: %w", set, base.ErrNotFound)
	}
	f, err := v.Founding()
	if err != nil {
		return proof.Keys{}, err
	}
	if !set.holds(f.Keys) {
		return proof.Keys{}, fmt.Errorf("%w: the signing keys %s were replaced, or moved to a signer", base.ErrConflict, set)
	}
	return f.Keys, nil
}

// sweepKeys removes the copies of signing keys that their vaults no longer need, until the node ends.
func (n *Node) sweepKeys() {
	var before []fsx.Entry
	for n.pause(n.ctx, settleEvery) == nil {
		entries, err := n.host.Disk.ReadDir("cluster/keys") // unlike n.dir, it lists temporary files
		for _, e := range entries {
			switch {
			case strings.HasPrefix(e.Name, "."):
				// A temporary file that stays was left by a crash or a failed write. If its writer is only slow, it fails and is retried.
				if slices.Contains(before, e) {
					err = errors.Join(err, n.dir.Sweep("keys"))
				}
			case n.isSpent(e.Name):
				err = errors.Join(err, n.dir.Discard("keys/"+e.Name))
			}
		}
		before = entries
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			n.complain("cannot remove the temporary copies of signing keys", err)
		}
		retired, _ := fsx.NewDir(n.host.Disk, nil).ReadDir(vaultdir.AsideName) // salvage reports a failure
		for _, e := range retired {
			if err := n.destroyRetiredKeys(e.Name); err != nil {
				n.complain("cannot remove the old signing keys in "+vaultdir.AsideName+"/"+e.Name, err)
			}
		}
	}
}

// destroyRetiredKeys removes the signing keys from a replica under aside/, once its vault's authority has changed.
func (n *Node) destroyRetiredKeys(folder string) (err error) {
	r, _ := n.named(folder[:max(0, strings.LastIndex(folder, "-"))])
	if r == nil {
		return nil
	}
	v := r.vault.Load()
	if v == nil || v.View().Authority().Number == 0 {
		return nil
	}
	dir := fsx.NewDir(fsx.Under(n.host.Disk, vaultdir.AsideName+"/"+folder), fsx.VaultRules())
	vkey, _ := vaultdir.PublicKey(dir, vaultdir.LogPub) // without one it is nobody's
	a := v.View().Authority()
	for a != nil && a.Vkeys[0] != vkey {
		a = a.Before
	}
	if a == nil {
		return nil // another vault of that name needs its keys
	}
	for _, name := range []string{vaultdir.LogKey, vaultdir.CosignerKey, vaultdir.NextLogKey, vaultdir.NextCosignerKey} {
		if there, _ := dir.Exists(name); there {
			err = errors.Join(err, dir.Discard(name))
		}
	}
	return err
}

// isSpent reports whether the keys in a file of cluster/keys are in their vault's key files, or can never come into force.
func (n *Node) isSpent(name string) bool {
	id, set, ofRotation := strings.Cut(name, "-")
	r, v, _ := n.replicaOf(id)
	if v == nil {
		return false
	}
	view := v.View()
	now := view.Authority()
	if _, settled := r.needs(); now.Number == 0 || settled <= now.Seq { // a power cut could still take the record back
		return false
	}
	if ofRotation {
		return keySet(set).authority() <= now.Number
	}
	// The keys that the vault was founded with, on a node that never applied that entry.
	text, err := n.readWaitingKeys(name)
	return err == nil && !bytes.Contains(text, []byte(record.KeyIDOf(now.Vkeys[0])))
}

// signed returns the replica's vault if it may be served: it must be open, and its signer must have signed what it shows.
func (r *replica) signed() (*vault.Vault, error) {
	v := r.vault.Load()
	switch {
	case v == nil:
		return nil, fmt.Errorf("vault %q: %w", r.name, errNotHere)
	case len(v.Head()) == 0:
		return nil, fmt.Errorf("vault %q: %w: it has not caught up with the last checkpoint of this node's signer", r.name, errNotHere)
	}
	return v, nil
}

// leaveKeysToSigner blanks private keys that this node's signer holds, so that a new replica does not store them.
func (n *Node) leaveKeysToSigner(keys *proof.Keys) error {
	if n.vaults.Signer == nil || keys.Log.SKey == "" {
		return nil
	}
	held, err := n.vaults.Signer.VKeys()
	if err == nil && slices.Contains(held, keys.Log.VKey) {
		keys.Log.SKey, keys.Cosigner.SKey = "", ""
	}
	return err
}
