package cluster

// Every node asks its peers for their releases now and then, and has the directory remember the answers. Before a vault
// gets a new feature, the members of its region are asked again, because one may have been rolled back. The memory
// counts only for a member that does not answer.
//
// A peer that answers with a release before the floor is refused until it answers with a later one: this node drops its
// Raft messages, and exchanges no other requests with it. To Raft that is a partition, so nothing is lost. The memory
// refuses no peer, because all nodes may have been stopped and upgraded since it was written.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/formatgate"
)

const (
	releasePath = "/release"
	// releaseTicks is the time between two rounds of questions.
	releaseTicks = 20
)

// releaseWatch knows which release each member runs.
type releaseWatch struct {
	node     *Node
	refusals sync.Map // groups.NodeID → error; see refusal

	mu   sync.Mutex
	news map[groups.NodeID]formatgate.Release // guarded by mu: answers that the directory may not have yet
}

// note takes a peer's answer. The release is empty if the peer is too old to say it.
func (w *releaseWatch) note(id groups.NodeID, release formatgate.Release) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.news[id] = release
	if !release.Before(formatgate.Floor) {
		w.refusals.Delete(id)
		return
	}
	p, _, _ := w.node.directory.snapshot()
	m, _ := findMember(slices.Concat(p.Nodes, p.Gone, w.node.opts.Known), id)
	err := fmt.Errorf("node %q runs %s, which cannot be in a cluster with %s; upgrade it to %s first",
		cmp.Or(m.Name, fmt.Sprint(id)), cmp.Or(release, "a release before "+formatgate.Floor), formatgate.Current, formatgate.Floor)
	if _, known := w.refusals.Swap(id, err); !known {
		w.node.opts.Logger.Error("this node refuses a peer", "err", err)
	}
}

// refusal returns an error if a peer's last answer in this run of the process was a release before the floor. It takes
// no lock of the node, because every Raft message asks.
func (w *releaseWatch) refusal(id groups.NodeID) error {
	stored, _ := w.refusals.Load(id)
	err, _ := stored.(error)
	return err
}

// known returns the release that each member ran when it last answered.
func (w *releaseWatch) known() map[groups.NodeID]formatgate.Release {
	w.mu.Lock()
	defer w.mu.Unlock()
	p, _, _ := w.node.directory.snapshot()
	all := map[groups.NodeID]formatgate.Release{}
	maps.Copy(all, p.Releases)
	maps.Copy(all, w.news)
	all[w.node.ID()] = formatgate.Current
	return all
}

// serve answers a peer, and notes that peer's release. So the others know a node as soon as it has started.
func (w *releaseWatch) serve(peer groups.NodeID, answer http.ResponseWriter, r *http.Request) error {
	if theirs := formatgate.Release(r.URL.Query().Get("own")); theirs.Valid() {
		w.note(peer, theirs)
	}
	return json.NewEncoder(answer).Encode(formatgate.Current)
}

// ask returns a peer's release, or "" if the peer is so old that it lacks the route.
func (w *releaseWatch) ask(ctx context.Context, peer groups.NodeID) (release formatgate.Release, err error) {
	err = w.node.getJSON(ctx, peer, releasePath, url.Values{"own": {string(formatgate.Current)}}, &release)
	switch {
	case errors.Is(err, errUnknownRoute):
		return "", nil
	case err == nil && !release.Valid():
		return "", fmt.Errorf("%w: node %d calls its release %.40q", base.ErrInvalid, peer, release)
	}
	return release, err
}

// refresh asks some members, and returns those that did not answer.
func (w *releaseWatch) refresh(ctx context.Context, members []Member) (silent []Member) {
	errs := w.node.askEach(ctx, members, func(ctx context.Context, _ int, m Member) error {
		if m.ID == w.node.ID() {
			return nil
		}
		release, err := w.ask(ctx, m.ID)
		if err == nil {
			w.note(m.ID, release)
		}
		return err
	})
	for i, m := range members {
		if errs[i] != nil {
			silent = append(silent, m)
		}
	}
	return silent
}

// untold drops the news that the directory has, and returns the rest.
func (w *releaseWatch) untold() map[groups.NodeID]formatgate.Release {
	w.mu.Lock()
	defer w.mu.Unlock()
	p, _, _ := w.node.directory.snapshot()
	maps.DeleteFunc(w.news, func(id groups.NodeID, release formatgate.Release) bool {
		return p.Releases[id] == release || !hasMember(p.Nodes, id)
	})
	return maps.Clone(w.news)
}

// record tells the directory what it lacks. After a failure the news stay for the next round.
func (w *releaseWatch) record(ctx context.Context) {
	news := w.untold()
	if len(news) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, releaseTicks*w.node.opts.Tick)
	defer cancel()
	if w.node.tell(ctx, directoryCommand{Releases: news}) == nil {
		w.untold()
	}
}

// run asks until the node ends. The first rounds are closer together, because the peers may be starting too.
func (w *releaseWatch) run() {
	n := w.node
	for pause := n.opts.Tick; n.pause(n.ctx, pause) == nil; pause = min(2*pause, releaseTicks*n.opts.Tick) {
		if p, _, _ := n.directory.snapshot(); !n.removed(&p) {
			w.refresh(n.ctx, p.Nodes)
			w.record(n.ctx)
		}
	}
}

// withReleases returns what a plan remembers after a command. It is a new map, because copies of a plan share theirs.
func (p *plan) withReleases(news map[groups.NodeID]formatgate.Release) map[groups.NodeID]formatgate.Release {
	all := map[groups.NodeID]formatgate.Release{}
	maps.Copy(all, p.Releases)
	maps.Copy(all, news)
	maps.DeleteFunc(all, func(id groups.NodeID, release formatgate.Release) bool {
		return !hasMember(p.Nodes, id) || !release.Valid()
	})
	return all
}

// byName returns the known releases of some members.
func (w *releaseWatch) byName(members []Member) map[string]string {
	known, named := w.known(), map[string]string{}
	for _, m := range members {
		if release := known[m.ID]; release != "" {
			named[m.Name] = string(release)
		}
	}
	return named
}
