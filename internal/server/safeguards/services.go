package safeguards

// These checks are about work that only a running server does, and of which it keeps no notes.

import (
	"strings"
	"time"
)

// Attempts is the outcome so far of something that a server repeats.
type Attempts struct {
	Succeeded time.Time // zero if no attempt has
	Err       error     // of the last attempt
}

func (t Attempts) check(failure string) check {
	c := check{lastSuccess: t.Succeeded}
	if t.Err != nil {
		c.failure, c.cause = failure, t.Err.Error()
	} else if t.Succeeded.IsZero() {
		c.state = pending
	}
	return c
}

// Peers is what a node has found by asking the other nodes of its cluster.
type Peers struct {
	Answered time.Time // when all of them last did
	Silent   []string  // the names of those that no longer do
}

// needsServer returns the result of such a check for a command that reads the store's files.
func (a *assessment) needsServer() (c check, applies bool) {
	if a.Served {
		return check{state: unknown, detail: askServer}, !a.Remote
	}
	return check{state: off, detail: "no server is running"}, true
}

func (a *assessment) checkEviction() check {
	switch c, elsewhere := a.needsServer(); {
	case elsewhere:
		return c
	case a.mirror:
		return check{state: off, detail: "a mirror keeps all its blocks"}
	case a.Eviction == nil:
		return check{state: off, detail: "no limit is set"}
	}
	return a.Eviction.check("the last round failed")
}

func (a *assessment) checkSignIn() check {
	switch c, elsewhere := a.needsServer(); {
	case elsewhere:
		return c
	case a.Edges != nil:
		return check{failure: "the list of edges cannot be loaded, so all edges are refused", cause: a.Edges.Error()}
	case a.Provider == nil:
		return check{state: off, detail: "no OIDC provider is set"}
	}
	return a.Provider.check("the OIDC provider's keys cannot be fetched")
}

func (a *assessment) checkPeers() check {
	switch {
	case a.Cluster && !a.Remote:
		return check{state: unknown, detail: askServer}
	case a.Peers == nil:
		return check{state: off, detail: "there is no cluster"}
	}
	c := Attempts{Succeeded: a.Peers.Answered}.check("")
	if len(a.Peers.Silent) > 0 {
		c.failure, c.cause = "not all nodes of the cluster answer this one", "no answer from "+strings.Join(a.Peers.Silent, ", ")
	}
	return c
}
