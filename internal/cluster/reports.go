package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/storage/health"
)

// A node that is not fit sends its report to every peer at each look, and gets the peer's in return. Healthy nodes
// send nothing. A report speaks only for its sender.

// report is what a node says of itself.
type report struct {
	Grade   grade `json:"grade"`
	Aside   bool  `json:"aside,omitempty"`   // it knows a fitter node, and hands over its groups
	LogFull bool  `json:"logFull,omitempty"` // its Raft log can take little or nothing more
	// Readiness is only in answers to a request with the query "readiness".
	Readiness *Readiness `json:"readiness,omitempty"`
}

const (
	// reportLooks is how long a report counts.
	reportLooks = 10
	// reportTicks is how long a peer has to answer.
	reportTicks = 20
	maxReport   = 64 << 10
)

// peerReports are the newest reports of the peers.
type peerReports struct {
	mu      sync.Mutex
	byNode  map[groups.NodeID]*peerReport
	stopped bool
}

type peerReport struct {
	exchange health.Task
	report   *report // nil: the peer did not answer
	until    int64   // the look at which that expires
}

func (p *peerReports) of(id groups.NodeID) *peerReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode == nil {
		p.byNode = map[groups.NodeID]*peerReport{}
	}
	if p.byNode[id] == nil {
		p.byNode[id] = &peerReport{}
	}
	if p.stopped {
		p.byNode[id].exchange.Stop()
	}
	return p.byNode[id]
}

func (p *peerReports) note(id groups.NodeID, r *report, look int64) {
	peer := p.of(id)
	p.mu.Lock()
	defer p.mu.Unlock()
	peer.report, peer.until = r, look+reportLooks
}

func (p *peerReports) forget(id groups.NodeID) { p.note(id, nil, -reportLooks) }

// current returns the reports that have not expired, with nil for a peer that did not answer.
func (p *peerReports) current(look int64) map[groups.NodeID]*report {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := map[groups.NodeID]*report{}
	for id, peer := range p.byNode {
		if look < peer.until {
			known[id] = peer.report
		}
	}
	return known
}

func (p *peerReports) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopped = true
	for _, peer := range p.byNode {
		peer.exchange.Stop()
	}
}

func (w *watchdog) report() report {
	return report{Grade: w.grade(), Aside: w.aside(), LogFull: w.logWaits.Load() || w.monitor.ReserveLow()}
}

// exchange sends this node's report to a peer, and returns the peer's.
func (w *watchdog) exchange(ctx context.Context, peer groups.NodeID, readiness bool) (theirs report, err error) {
	n := w.node
	ctx, cancel := context.WithTimeout(ctx, reportTicks*n.opts.Tick)
	defer cancel()
	text, err := json.Marshal(w.report())
	if err != nil {
		return theirs, err
	}
	query := map[string][]string{}
	if readiness {
		query["readiness"] = []string{"1"}
	}
	body, _, err := n.request(ctx, peer, http.MethodPost, "/health", query, bytes.NewReader(text))
	if err != nil {
		return theirs, err
	}
	defer body.Close()
	return theirs, json.NewDecoder(io.LimitReader(body, maxReport)).Decode(&theirs)
}

// serveHealth takes a peer's report, and answers with this node's, after a test of the disk and the signer.
func (w *watchdog) serveHealth(peer groups.NodeID, answer http.ResponseWriter, r *http.Request) error {
	var theirs report
	if err := json.NewDecoder(io.LimitReader(r.Body, maxReport)).Decode(&theirs); err != nil {
		return fmt.Errorf("a node's health report: %w: %w", base.ErrInvalid, err)
	}
	if theirs.Grade != fit || w.grade() != fit { // a node that falls sick later must ask anew who is fit
		w.peers.note(peer, &theirs, w.looks.Load())
	} else {
		w.peers.forget(peer)
	}
	var readiness *Readiness
	if r.URL.Query().Has("readiness") {
		st, _ := w.node.Status() // an error is among the problems
		readiness = &Readiness{Ready: st.Ready, Problems: st.Problems, Warnings: st.Warnings}
	} else {
		w.monitor.Recheck()
	}
	own := w.report()
	own.Readiness = readiness
	return json.NewEncoder(answer).Encode(own)
}

// tellPeers starts an exchange with every peer, unless one has started since the last look. It returns the peers.
func (w *watchdog) tellPeers() (peers []groups.NodeID) {
	n := w.node
	p, _, _ := n.directory.snapshot()
	for _, m := range p.Nodes {
		if m.ID == n.opts.Self.ID {
			continue
		}
		peers = append(peers, m.ID)
		w.peers.of(m.ID).exchange.Start(&w.work, w.looks.Load(), func() {
			theirs, err := w.exchange(n.ctx, m.ID, false)
			if err != nil {
				w.peers.note(m.ID, nil, w.looks.Load())
				return
			}
			w.peers.note(m.ID, &theirs, w.looks.Load())
			w.refresh()
		})
	}
	return peers
}

// consult is aside, after the peers have had the time to answer.
func (w *watchdog) consult() bool {
	n := w.node
	for range reportTicks * 10 {
		if w.aside() {
			w.refresh()
			return true
		}
		if w.grade() == fit {
			break
		}
		known, missing := w.peers.current(w.looks.Load()), false
		for _, id := range w.tellPeers() {
			_, tried := known[id]
			missing = missing || !tried
		}
		if !missing || n.pause(n.ctx, n.opts.Tick/10) != nil {
			break
		}
	}
	return w.aside()
}

// stepsAside asks a peer whether it is handing over its groups.
func (w *watchdog) stepsAside(ctx context.Context, peer groups.NodeID) bool {
	theirs, err := w.exchange(ctx, peer, false)
	return err == nil && theirs.Aside
}

// Readiness says whether a node should get requests.
type Readiness struct {
	Ready bool `json:"ready"`
	// Problems say why it is not ready, and Warnings why a node that is ready takes no writes. They name no vault.
	Problems []string `json:"problems,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
}

// Survey asks all other nodes how they are, and takes two seconds at most. A node that does not answer is not in the
// result.
func (n *Node) Survey(ctx context.Context) map[groups.NodeID]*Readiness {
	p, _, _ := n.directory.snapshot()
	var (
		mu    sync.Mutex
		asked sync.WaitGroup
	)
	all := map[groups.NodeID]*Readiness{}
	asked.Go(func() { n.releases.refresh(ctx, p.Nodes) })
	for _, m := range p.Nodes {
		if m.ID == n.opts.Self.ID {
			continue
		}
		asked.Go(func() {
			if theirs, err := n.watchdog.exchange(ctx, m.ID, true); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[m.ID] = theirs.Readiness
			}
		})
	}
	asked.Wait()
	return all
}
