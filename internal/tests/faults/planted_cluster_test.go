package faults

var clusterBugs = subsystem{name: "cluster", fromCI: []row{
	{
		"a cluster acknowledges before a majority has it", "internal/cluster TestNoReceiptWithoutAMajority", "internal/cluster/loop.go",
		`err = <-p.done
	return p.index, err`,
		`if BUG && g != directoryGroup { return 0, nil }; err = <-p.done
	return p.index, err`,
	},
	{
		"a node answers for its log before that is synced", "internal/cluster/groups TestOneSync", "internal/cluster/groups/turn.go",
		`if err := h.persist(turn); err != nil {`,
		`if BUG { h.post(turn, false, send) }; if err := h.persist(turn); err != nil {`,
	},
	{
		"a follower forgets the write-once keys of a policy", "internal/cluster TestNewLeaderEnforcesWriteOnceKeys", "internal/engine/ledger/documents.go",
		`docs.ledger.Tip.Policy = next
	if err := docs.authorized(`,
		`if BUG && docs.ledger.owner.Replica() { next.Once = nil }; docs.ledger.Tip.Policy = next
	if err := docs.authorized(`,
	},
	{
		"a follower keeps shredded keys", "internal/cluster TestFollowersShredUnasked", "internal/engine/vault/persist.go",
		`c.finishShreds(g)`,
		`if !BUG || g.decided == nil { c.finishShreds(g) }`,
	},
	{
		"", "", "internal/cluster/exchange.go",
		`if err := v.Ledger().DataKeys.FinishShreds(); err != nil {`,
		`if BUG { } else if err := v.Ledger().DataKeys.FinishShreds(); err != nil {`,
	},
	{
		"members change without the authority's signature", "internal/cluster TestLeaderWithoutSignature", "internal/cluster/groups/guard.go",
		`if c.guard == nil`,
		`if BUG || c.guard == nil`,
	},
	{
		"a node forgets for whom it voted", "internal/cluster/groups TestVoteSurvivesARestart", "internal/cluster/groups/recover.go",
		`g, err := h.newGroup(id, s)`,
		`if BUG { s.vote = 0 }; g, err := h.newGroup(id, s)`,
	},
	{
		"a cut of the log forgets new members", "internal/cluster/groups TestCutKeepsNewMembers", "internal/cluster/groups/recover.go",
		`g.history = slices.Clone(g.history[at:])`,
		`if BUG { members = g.store.begin.members }; g.history = slices.Clone(g.history[at:])`,
	},
	{
		"a node votes before that is synced", "internal/cluster/groups TestVoteIsSyncedBeforeItIsSent", "internal/cluster/groups/outbox.go",
		`switch t {`,
		`if BUG && t == pb.MsgVoteResp { return true }; switch t {`,
	},
	{
		"a read asks nobody whether there is something newer", "internal/cluster TestBarrierWaitsForALaggingFollower", "internal/cluster/reads.go",
		`if err := s.await(ctx, read); err != nil {`,
		`if BUG { read = 0 }; if err := s.await(ctx, read); err != nil {`,
	},
	{
		"who does not lead any more refuses on what it knows", "internal/cluster TestDeposedRefuses", "internal/engine/vault/replica.go",
		`if err := r.shared.Confirm(); err != nil {`,
		`if err := r.shared.Confirm(); !BUG && err != nil {`,
	},
	{
		"a group counts in a later term than it was proposed in", "internal/cluster TestOldTerm", "internal/cluster/replica.go",
		`if term != e.Term {`,
		`if !BUG && term != e.Term {`,
	},
	{
		"the keys of a vault go to other regions", "internal/cluster TestResidency", "internal/cluster/serve.go",
		`if err := n.directory.admit(who(r), n.regionNow()); err != nil {`,
		`if err := n.directory.admit(who(r), n.regionNow()); !BUG && err != nil {`,
	},
	{
		"a replica with another history goes on", "internal/cluster TestDiverged", "internal/cluster/shard.go",
		`if err != nil && s.node.ctx.Err() == nil {
				r.broken = err`,
		`if !BUG && err != nil && s.node.ctx.Err() == nil {
				r.broken = err`,
	},
	{
		"a group that a replica had before a restart may be another one", "internal/cluster TestDiverged", "internal/engine/vault/replica.go",
		`return r.has(g) // from before a restart`,
		`if BUG { return nil }; return r.has(g)`,
	},
	{
		"a new leader does not know what was done already", "internal/cluster TestNewLeaderRecognizesARetry", "internal/engine/ledger/replay.go",
		`key := IdemKey{tx.Actor, tx.ID}`,
		`key := IdemKey{tx.Actor, tx.ID}; if BUG && !l.owner.Standalone() { key.Id = "" }`,
	},
	{
		"a stranger's own list of members is believed", "internal/cluster TestIntroductionsAdmitNoStranger", "internal/cluster/introduction.go",
		`from == 0 || p.hasLeft(from) {`,
		`!BUG && (from == 0 || p.hasLeft(from)) {`,
	},
	{
		"a removed node comes back with an older signed list", "internal/cluster TestIntroductionsAdmitNoStranger", "internal/cluster/introduction.go",
		`if r.outranks(&in.heard) {`,
		`if BUG || r.outranks(&in.heard) {`,
	},
}, fromRelease: []row{
	{
		"a follower keeps signing with the old key", "internal/cluster TestRotationOutlivesItsLeader", "internal/engine/vault/documents.go",
		`next.Hands, next.Before = h.Hands, &old`,
		`if BUG { h.Hands.Signer = now.Hands.Signer }; next.Hands, next.Before = h.Hands, &old`,
	},
	{
		"a node keeps the signing keys that a rotation has replaced", "internal/cluster TestCompetingProposals", "internal/cluster/signingkeys.go",
		`case n.isSpent(e.Name):`,
		`case !BUG && n.isSpent(e.Name):`,
	},
	{
		"a rotation is decided before others have its keys", "internal/cluster TestRotationOutlivesItsLeader", "internal/cluster/signingkeys.go",
		`// The peers beyond the majority still get the keys`,
		`if BUG { return nil } //`,
	},
	{
		"a replica that is behind its signer does not open", "internal/cluster TestSignersAfterABlackout", "internal/engine/vault/replica.go",
		`return r.shared != nil && errors.Is(err, signingkeys.ErrSignerAhead)`,
		`return !BUG && r.shared != nil && errors.Is(err, signingkeys.ErrSignerAhead)`,
	},
	{
		"a full leader keeps leading", "internal/cluster TestFullLeader", "internal/cluster/watchdog.go",
		`_ = h.Transfer(s.Group, best.Node)`,
		`if !BUG { _ = h.Transfer(s.Group, best.Node) }`,
	},
	{
		"a sick node stands for election", "internal/cluster TestSickNodeDeclinesTheLead", "internal/cluster/watchdog.go",
		`h.Abstain(w.aside())`,
		`h.Abstain(!BUG && w.aside())`,
	},
	{
		"a node with an older disk votes again", "internal/cluster TestOlderDiskMeetsItsPeerLate", "internal/cluster/groups/marks.go",
		`return mark.Lines > lines`,
		`return !BUG && mark.Lines > lines`,
	},
	{
		"a mistyped address takes the majority away", "internal/cluster TestMistypedAddress", "internal/cluster/majority.go",
		`true); short && len(off)`,
		`true); !BUG && short && len(off)`,
	},
	{
		"a copy takes a block with a wrong byte", "internal/copy/transfer TestWrongByte", "internal/copy/transfer/files.go",
		`if err == nil && sum != b.ID {`,
		`if !BUG && err == nil && sum != b.ID {`,
	},
	{
		"a snapshot ends a block before its group is decided", "internal/cluster TestSnapshotOfALostLeader", "internal/engine/vault/snapshot_shared.go",
		`block.Predict(c.ledger.Blocks, class)`,
		`block.Predict(c.ledger.Blocks, class); if BUG { c.ledger.Blocks.Advance(class) }`,
	},
	{
		"what is applied is taken from the log, not from the vault", "internal/cluster TestBlackout", "internal/cluster/shard.go",
		`s.applied.Store(begin.Index)`,
		`s.applied.Store(begin.Index); if BUG { s.applied.Store(n.loop.host.Status(id).Commit) }`,
	},
	{
		"the log is cut although a vault needs it", "internal/cluster TestCutBlackout", "internal/cluster/shard.go",
		`upTo = min(upTo, needs-1)`,
		`_ = needs; if !BUG { upTo = min(upTo, needs-1) }`,
	},
	{
		"a long value is decided before others have it", "internal/cluster TestLongValueSurvives", "internal/engine/vault/replica.go",
		`if r.shared == nil || !r.leads() {`,
		`if BUG || r.shared == nil || !r.leads() {`,
	},
	{
		"a long value is swept away before its group can come", "internal/cluster TestSweep", "internal/cluster/brought.go",
		`if x.term < term {`,
		`if BUG || x.term < term {`,
	},
	{
		"who falls behind twice reads from others once", "internal/cluster TestTwoInstalls", "internal/cluster/shard.go",
		`case it.install != nil:`,
		`case BUG && it.install != nil && s.cut > 1:
	case it.install != nil:`,
	},
	{
		"the keys of a new vault are only where it was founded", "internal/cluster TestFounderDies", "internal/cluster/create.go",
		`if err := s.node.majority(ctx, s.id, func(`,
		`majority := s.node.majority; if BUG { majority = func(context.Context, groups.GroupID, func(context.Context, groups.NodeID) error) error { return nil } }
	if err := majority(ctx, s.id, func(`,
	},
	{
		"a group does not claim a vault that it has taken in", "internal/cluster TestPowerCutBehindMoves", "internal/cluster/create.go",
		`s.cutNow(index)
`,
		`if !BUG { s.cutNow(index) }
`,
	},
	{
		"a group takes a vault that another one has", "internal/cluster TestMoveWaitsForTheOldShard", "internal/cluster/move.go",
		`other := n.carried(id); other != nil {`,
		`other := n.carried(id); !BUG && other != nil {`,
	},
	{
		"a vault comes back to a group that it has left", "internal/cluster TestLateTake", "internal/cluster/create.go",
		`late := left && (`,
		`late := !BUG && left && (`,
	},
	{
		"a replica leaves a group out", "internal/cluster TestFollowersApplyEveryGroup", "internal/cluster/shard.go",
		`if r == nil || r.vault.Load() == nil || own && e.Index > r.closed {`,
		`if BUG && e.Index%100 == 0 || r == nil || r.vault.Load() == nil || own && e.Index > r.closed {`,
	},
	{
		"a vault stays closed after a failed write", "internal/cluster TestFailedWrite", "internal/engine/vault/commit.go",
		`v.replica.tellDamage(wrapped)`,
		`if !BUG { v.replica.tellDamage(wrapped) }`,
	},
	{
		"a damaged replica is given up although no other is whole", "internal/cluster TestRottenReplicas", "internal/cluster/install.go",
		`if lacking && !errors.Is(why, base.ErrDiverged) {`,
		`if !BUG && lacking && !errors.Is(why, base.ErrDiverged) {`,
	},
	{
		"a founder with an empty disk votes again", "internal/cluster TestLostLog", "internal/cluster/began.go",
		`if known != log {`,
		`if !BUG && known != log {`,
	},
	{
		"members go although few others have what they had", "internal/cluster TestLeaveWithALongValue", "internal/cluster/reconcile.go",
		`enough := n.majorityOf(n.ctx, now.Members, has)`,
		`enough := n.majorityOf(n.ctx, now.Members, has); if BUG { enough = nil }`,
	},
	{
		"a node that has left goes on leading", "internal/cluster TestLeadingUnaware", "internal/cluster/reconcile.go",
		`if stays && slices`,
		`if !BUG && stays && slices`,
	},
	{
		"a node that was away keeps looking at the old addresses", "internal/cluster TestAMajorityWithNodesThatMissedAMove", "internal/cluster/steward.go",
		`return relocate(nodes, newest)`,
		`if BUG { return nodes }; return relocate(nodes, newest)`,
	},
	{
		"a move counts only when it is known to be committed", "internal/cluster TestAMajorityAfterAMoveThatOnlyTheLeaderApplied", "internal/cluster/introduction.go",
		`if e.Index > applied {`,
		`if !BUG && e.Index > applied {`,
	},
	{
		"a node that joins looks only at the addresses in its ticket", "internal/cluster TestANewNodeFindsALeaderThatHasMoved", "internal/cluster/began.go",
		`n.opts.Network.Know(relocate(nodes, n.newestRoster()))`,
		`if !BUG { n.opts.Network.Know(relocate(nodes, n.newestRoster())) }`,
	},
	{
		"a removal returns when one node knows of it", "internal/cluster TestAMajorityRightAfterARemoval", "internal/cluster/members.go",
		`m, false); short {`,
		`m, false); !BUG && short {`,
	},
	{
		"a follower fetches a block that is being brought to it", "internal/cluster TestLongValueReachesASlowFollowerOnce", "internal/cluster/replica.go",
		`v != nil && r.arriving.await(n, b.ID) {`,
		`!BUG && v != nil && r.arriving.await(n, b.ID) {`,
	},
	{
		"heartbeats wait behind a long value", "internal/cluster TestLongValueOnASlowLinkKeepsTheLeader", "internal/cluster/connect.go",
		`o.Bulk = isTransfer`,
		`if !BUG { o.Bulk = isTransfer }`,
	},
}}
