package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
)

// A node that has lost its log has forgotten its votes, and what it promised to keep. If it came
// back under its number it could vote twice, and what was acknowledged could be lost. An empty
// disk looks the same on the first day and after a loss, so a node without a log asks others.
//
// Every log has an id of 128 random bits, which is durable before anybody hears of it, and no two
// lives of a disk have the same. Others remember the first one that they knew:
//
//	a founder          asks all other founders, and begins when all have agreed. Each of them keeps
//	                   the ids that it was told, in cluster/began.json, before it takes part itself.
//	who joined later   asks any member, and the directory keeps the id. Only the leader of the
//	                   directory takes it, and from the node itself, so others say who there is.
//
// Why that is enough for founders: somebody to whom the lost log had promised anything took part
// by then, so his file was written before the loss, and cannot hold the id of the new log. He
// refuses it, and nobody begins without his word. If nobody has begun, nothing was promised, and a
// disk may still be exchanged.
//
// The file is written when the log is durable, and before the node takes part. So if the file is
// there and the log is not, the log was lost alone, and the node does not begin. A crash between
// the two leaves a log that has promised nothing, and the node asks again.

// beganPath is asked with ?log=, the id of the log of who asks. The answer is the id of the log of
// who answers, or that the node had another one.
const beganPath = "/began"

// beganFile holds the ids of logs, by node: of the founders, or of this node alone if it joined.
const beganFile = "began.json"

const maxBegan = 64 << 10

// ErrBegan says that a node without a log had one before.
var ErrBegan = fmt.Errorf("this node has been a member before and its log is gone or incomplete, so it cannot rejoin under the same identity; remove it from the cluster and add it as a new node with an empty store (%w, %w): %w", notice.Run("graven cluster remove"), notice.Run("graven cluster add"), base.ErrConflict)

// blank reports whether a log holds nothing, or only the beginning of the directory.
func blank(h *groups.Host) bool {
	return !slices.ContainsFunc(h.Groups(), func(g groups.GroupID) bool { return g != directoryGroup || h.Status(g).Last > 1 })
}

// firstLife begins the log, when it is certain that this node never took part with another one.
func (n *Node) firstLife(ctx context.Context, h *groups.Host, log record.VaultID) error {
	switch _, err := n.dir.ReadFile(beganFile, maxBegan); {
	case err == nil && !h.Status(directoryGroup).Known:
		return ErrBegan
	case err == nil: // it has begun with this log, and may have been killed right then
		return n.dir.Sync(beganFile)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	logs := map[groups.NodeID]record.VaultID{}
	ask, enough := n.opts.Known, 1
	if len(n.opts.Founders) > 0 {
		ask = slices.DeleteFunc(slices.Clone(n.opts.Founders), func(m Member) bool { return m.ID == n.opts.Self.ID })
		enough = len(ask)
	}
	if err := n.ask(ctx, ask, enough, log, logs); err != nil {
		return err
	}
	if len(n.opts.Founders) == 0 {
		clear(logs) // the directory has those of others who joined
	}
	logs[n.opts.Self.ID] = log
	text, err := json.Marshal(logs)
	if err != nil {
		return err
	}
	if err := n.foundDirectory(h); err != nil {
		return err
	}
	return n.dir.PublishBytes(beganFile, append(text, '\n'))
}

// foundDirectory writes the beginning of the directory into the log, unless it is there.
func (n *Node) foundDirectory(h *groups.Host) (err error) {
	if h.Status(directoryGroup).Known {
		return nil
	}
	var ids []groups.NodeID
	for _, m := range n.opts.Founders {
		ids = append(ids, m.ID)
	}
	var first []byte
	if len(ids) > 0 {
		p := firstPlan(n.opts.Founders, n.opts.Shards)
		if p.Signed = n.opts.Membership; p.Signed != nil {
			if m, err := n.guard.verify(p.Signed); err != nil || !m.describes(p) {
				return fmt.Errorf("the ticket: %w: its founders are not the nodes that its authority signed", base.ErrInvalid)
			}
		}
		if first, err = json.Marshal(p); err != nil {
			return err
		}
	}
	if err := h.Found(directoryGroup, ids, first); err != nil {
		return err
	}
	return h.Flush()
}

// answerWithin outlasts the end of a leader. One that was removed itself may never answer.
const answerWithin = 5 * time.Second

// ask asks nodes until enough have agreed to this node's log, or one refuses.
func (n *Node) ask(ctx context.Context, nodes []Member, enough int, log record.VaultID, logs map[groups.NodeID]record.VaultID) error {
	agreed := map[groups.NodeID]bool{}
	for said := ""; ; {
		var missing []string
		var why error
		for _, m := range nodes {
			if agreed[m.ID] || m.ID == n.opts.Self.ID {
				continue
			}
			var theirs record.VaultID
			limited, cancel := context.WithTimeout(ctx, answerWithin)
			err := n.getJSON(limited, m.ID, beganPath, url.Values{"log": {log.String()}}, &theirs)
			cancel()
			switch {
			case errors.Is(err, base.ErrConflict):
				return fmt.Errorf("node %q says: %w", m.Name, ErrBegan)
			case err != nil:
				missing, why = append(missing, m.Name), err
				continue
			}
			agreed[m.ID], logs[m.ID] = true, theirs
		}
		if len(agreed) >= enough {
			return nil
		}
		if len(n.opts.Founders) == 0 { // members may have come since this node was added, and one of them lead
			for _, m := range n.hearsay(ctx, nodes) {
				if !slices.ContainsFunc(nodes, func(o Member) bool { return o.ID == m.ID }) {
					nodes = append(slices.Clip(nodes), m)
				}
			}
			n.opts.Network.Know(relocate(nodes, n.newestRoster()))
		}
		if names := strings.Join(missing, " "); names != said {
			n.opts.Logger.Warn("this node has no log yet and waits for other nodes to confirm that it never had one; start the missing nodes, or, if this node has lost its disk, remove it and add it as a new node", "missing", names, "err", why)
			said = names
			if n.opts.Waiting != nil {
				n.opts.Waiting(missing)
			}
		}
		if err := n.pause(ctx, 2*n.opts.Tick); err != nil {
			return fmt.Errorf("this node did not start: %w; it was still unable to reach %s: %w", err, strings.Join(missing, ", "), why)
		}
	}
}

// serveBegan answers a node that has no log yet.
func (n *Node) serveBegan(peer groups.NodeID, w http.ResponseWriter, r *http.Request) error {
	log, err := record.ParseVaultID(r.URL.Query().Get("log"))
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	known, err := n.firstLog(r.Context(), peer, log)
	if err != nil {
		return err
	}
	if known != log {
		return fmt.Errorf("node %d previously had log %v, but now presents log %v: %w", peer, known, log, base.ErrConflict)
	}
	self, err := n.identify()
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(self.Log)
}

// firstLog is the log that a node had first, as far as this one knows: the one that it comes with,
// if there was none.
func (n *Node) firstLog(ctx context.Context, peer groups.NodeID, log record.VaultID) (record.VaultID, error) {
	text, err := n.dir.ReadFile(beganFile, maxBegan)
	logs := map[groups.NodeID]record.VaultID{}
	founder := func(id groups.NodeID) bool {
		return slices.ContainsFunc(n.opts.Founders, func(m Member) bool { return m.ID == id })
	}
	switch {
	case err == nil:
		if err := json.Unmarshal(text, &logs); err != nil {
			return log, fmt.Errorf("cluster/%s: %w: %w", beganFile, base.ErrDamaged, err)
		}
		if first, ok := logs[peer]; ok {
			return first, nil
		}
	case !errors.Is(err, fs.ErrNotExist):
		return log, err
	case founder(peer) && founder(n.opts.Self.ID):
		return log, nil // neither of the two takes part yet
	}
	if !n.loop.running.Load() {
		return log, fmt.Errorf("this node is starting: %w", base.ErrBusy)
	}
	if err := n.tell(ctx, directoryCommand{Began: &began{peer, log}}); err != nil {
		return log, err
	}
	p, _, _ := n.directory.snapshot()
	if m, _ := findMember(p.Nodes, peer); m.Log != nil {
		return *m.Log, nil
	}
	return log, fmt.Errorf("node %d: %w by the cluster: the node was removed, or has not been added yet", peer, base.ErrDenied)
}
