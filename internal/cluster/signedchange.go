package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// maxMembership bounds a signed membership in JSON, in bytes. A node takes about 150.
const maxMembership = 1 << 20

// errUnsigned refuses a change that the authority has not signed.
var errUnsigned = fmt.Errorf("%w: this cluster's membership changes must be signed by its authority; repeat the command with --authority DIR", base.ErrDenied)

// Membership returns the newest signed membership, or nil if the cluster's changes are not signed.
func (n *Node) Membership() *SignedMembership {
	s, _ := n.guard.current()
	return s
}

// Gone lists the nodes that were removed, oldest first.
func (n *Node) Gone() []Member {
	p, _, _ := n.directory.snapshot()
	return p.Gone
}

// ChangeMembership makes the change that the authority has signed, with the checks and the waiting
// of [Node.Add], [Node.SetAddress] and [Node.Remove]. The first signed membership lists the nodes as
// they are. From then on the cluster accepts only signed changes, for good.
//
// [base.ErrConflict] says that the membership has changed since the signature was made.
func (n *Node) ChangeMembership(ctx context.Context, signed *SignedMembership) error {
	next, err := n.guard.verify(signed)
	if err != nil {
		return err
	}
	p, err := n.freshPlan(ctx)
	if err != nil {
		return err
	}
	_, c, err := p.after(next, signed, "")
	if p.Signed.digest() == signed.digest() {
		return nil // the request was sent twice
	}
	var former string
	var leaves Member
	switch {
	case c.Node != nil && hasMember(p.Nodes, c.Node.ID):
		var unsafe error
		former, unsafe = n.canMove(ctx, &p, *c.Node)
		err = cmp.Or(unsafe, err)
	case c.Node != nil:
		err = cmp.Or(n.canAdd(ctx, &p, *c.Node), err)
	case err != nil:
	case c.Leave != nil:
		leaves, _ = findMember(p.Nodes, *c.Leave)
		err = n.canRemove(ctx, &p, leaves)
	case p.Signed == nil:
		err = n.allVerify(ctx, &p, signed)
	}
	if err != nil {
		return err
	}
	if err := n.tell(ctx, directoryCommand{Signed: signed, Former: former}); err != nil {
		return err
	}
	if p, _, _ = n.directory.snapshot(); p.Signed.digest() != signed.digest() {
		if now, err := n.guard.verify(cmp.Or(p.Signed, &SignedMembership{})); err != nil || now.Previous != signed.digest() {
			return fmt.Errorf("%w: the membership was changed at the same time; see %w, and run the command again", base.ErrConflict, notice.Run("graven cluster members"))
		}
	}
	if c.Leave != nil {
		return n.awaitRemoval(ctx, leaves)
	}
	return nil
}

// allVerify returns an error unless every node can verify a signed membership. One that cannot would
// ignore all further changes.
func (n *Node) allVerify(ctx context.Context, p *plan, signed *SignedMembership) error {
	text, err := json.Marshal(signed)
	if err != nil {
		return err
	}
	if leaving := n.stillCounted(p); len(leaving) > 0 {
		return fmt.Errorf("%w: node %q is still being removed; try again when graven cluster status no longer lists it", base.ErrBusy, leaving[0].Name)
	}
	errs := n.askEach(ctx, p.Nodes, func(ctx context.Context, _ int, m Member) error {
		if m.ID == n.opts.Self.ID {
			return nil
		}
		body, _, err := n.request(ctx, m.ID, http.MethodPost, membershipPath, nil, bytes.NewReader(text))
		if err != nil {
			return err
		}
		return body.Close()
	})
	for i, err := range errs {
		switch name := p.Nodes[i].Name; {
		case errors.Is(err, base.ErrDenied):
			return fmt.Errorf("node %q has another authority in its ticket: %w", name, err)
		case err != nil:
			return fmt.Errorf("%w: node %q does not answer, so it cannot verify the change (%s); start it or remove it first", base.ErrInvalid, name, err.Error())
		}
	}
	return nil
}

// membershipPath is asked by peers. GET answers with a [memberReport]. POST verifies a signed
// membership, and changes nothing.
const membershipPath = "/membership"

// memberRoutes registers the requests of peers that concern signed membership.
func (n *Node) memberRoutes(handle func(string, func(http.ResponseWriter, *http.Request) error)) {
	handle("GET "+membershipPath, func(w http.ResponseWriter, _ *http.Request) error {
		return json.NewEncoder(w).Encode(n.ownReport())
	})
	handle("POST "+membershipPath, func(_ http.ResponseWriter, r *http.Request) error {
		var s SignedMembership
		if err := json.NewDecoder(io.LimitReader(r.Body, maxMembership)).Decode(&s); err != nil {
			return fmt.Errorf("%w: %w", base.ErrInvalid, err)
		}
		_, err := n.guard.verify(&s)
		return err
	})
}

// nodesKnownTo asks a peer for the nodes that it knows. Where changes are signed, only a newer signed
// membership counts.
func (n *Node) nodesKnownTo(ctx context.Context, peer groups.NodeID) (nodes []Member, err error) {
	_, own := n.guard.current()
	if own == nil {
		if err = n.getJSON(ctx, peer, "/nodes", nil, &nodes); n.guard.Enforced() {
			return nil, errUnsigned
		}
		return nodes, err
	}
	var r memberReport
	if err := n.getJSON(ctx, peer, membershipPath, nil, &r); err != nil || r.Signed == nil {
		return nil, err
	}
	theirs, err := n.guard.verify(r.Signed)
	if err != nil || theirs.Serial <= own.Serial {
		return nil, err
	}
	return theirs.Nodes, nil
}
