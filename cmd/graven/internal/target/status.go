package target

import (
	"context"
	"path/filepath"
	"strings"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/cosign"
	"graven/internal/server/safeguards"
	"graven/internal/server/storesocket"
	"graven/internal/storage/health"
	"graven/internal/util/platform"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// Lack is something that a vault in production should have, with the commands that supply it.
type Lack struct {
	Kind     string   `json:"kind"`
	Text     string   `json:"text"`
	Commands []string `json:"commands"`
}

// Report is everything that graven status shows. Of a server's vault, Closed and Predecessors are verified, and the rest
// is one answer of one node.
type Report struct {
	vault.Status
	Local        bool           // it was made from the store's files
	Node         string         // empty without a cluster
	Closed       *record.Policy // nil while the vault is open
	Predecessors []record.Predecessor
	Warnings     []notice.Notice
	Point        *recovery.Point // nil if no server has backed the vault up
	Evicted      vault.Eviction
	Stamp        *stamping.Stamp // the newest; nil if there is none, or if it cannot be read
	Safeguards   []*ledgerpb.Safeguard
	Lacks        []Lack
	Problems     []Problem  // of this vault, and of all others unless the user has chosen one
	Counts       *KeyCounts // only for a person, and nil if they are not known
}

// WithReport calls fn with the report on the chosen vault. writable says whether a local vault with a status would accept
// writes.
func WithReport(ctx context.Context, a *cli.App, writable func(vault.Status) bool, fn func(*Report) error) error {
	finish := func(v Ledger, docs Documents, r *Report, others func() []Problem) (err error) {
		a.Unverified("this status")
		if a.Conf.VaultGiven {
			r.judge(nil)
		} else {
			r.judge(others())
		}
		r.Closed = Closing(ctx, v)
		if a.ForPerson() {
			r.Counts = countKeys(ctx, v)
		}
		if r.Epoch > 0 { // each new origin begins an epoch
			if r.Predecessors, err = docs.Predecessors(ctx); err != nil {
				return err
			}
		}
		return fn(r)
	}
	return With(ctx, a, true, func(remote *Remote) error {
		r, err := remote.report(ctx)
		if err != nil {
			return err
		}
		return finish(remote, remoteDocuments{remote, remote.Client.Documents()}, r, func() []Problem { return remote.otherProblems(ctx) })
	}, inOwnLog(true, func(stored Stored) error {
		r, err := stored.report(ctx, writable)
		if err != nil {
			return err
		}
		server := askOwnServer(ctx, a)
		defer server.close()
		r.Safeguards = server.of(ctx, stored.Name(), r.Safeguards)
		return finish(stored, storedDocuments{stored.Vault}, r, func() []Problem { return stored.otherProblems(ctx, server, writable) })
	}))
}

func (v Stored) report(ctx context.Context, writable func(vault.Status) bool) (r *Report, err error) {
	r = &Report{Local: true, Point: recovery.PointOf(v.Vault)}
	if r.Status, err = v.Status(); err != nil {
		return nil, err
	}
	if r.Warnings, err = v.Warnings(); err != nil {
		return nil, err
	}
	r.Evicted, _ = v.Eviction() // the rest of a status must not depend on the folder of the stubs, which a check reports
	at := v.situation(ctx, writable(r.Status))
	if at.Stamps != nil {
		r.Stamp = at.Stamps.Newest
	}
	assessed := safeguards.Assess(v.Vault, at)
	r.Safeguards, r.Lacks = assessed.Checks, lacksOf(assessed, safeguards.ServerFlag)
	return r, nil
}

func (r *Remote) report(ctx context.Context) (*Report, error) {
	answer, err := r.api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: r.Name()}))
	if err != nil {
		return nil, Answered(err)
	}
	m, e := answer.Msg, answer.Msg.GetEviction()
	report := &Report{
		Node: m.Node, Warnings: notice.Plain(m.Warnings), Point: recovery.FromMessage(m.RecoveryPoint), Stamp: safeguards.StampOf(m.NewestStamp),
		Evicted:    vault.Eviction{Blocks: int(e.GetBlocks()), Bytes: int64(e.GetBytes()), LocalBytes: int64(e.GetLocalBytes()), Archives: e.GetArchives()},
		Safeguards: m.GetSafeguards().GetChecks(), Lacks: lacksOf(m.Safeguards, r.App.Conf.Place().Flag),
	}
	report.Status, err = statusOf(m)
	return retentionwire.WithNotices(report, m.Notices), err
}

// lacksOf puts server into the advised commands. It returns nil for nil, and an empty list if nothing is lacking.
func lacksOf(report *ledgerpb.Safeguards, server string) []Lack {
	if report == nil {
		return nil
	}
	lacks := []Lack{}
	for _, m := range report.Lacks {
		lack := Lack{Kind: m.Kind, Text: m.Text, Commands: []string{}}
		for _, command := range m.Commands {
			lack.Commands = append(lack.Commands, strings.Replace(command, safeguards.ServerFlag, server, 1))
		}
		lacks = append(lacks, lack)
	}
	return lacks
}

func (v Stored) situation(ctx context.Context, writable bool) safeguards.Situation {
	store := v.App.Conf.Store
	s := safeguards.Situation{Now: v.App.Now, Witnesses: cosign.StatusOf(v.Vault), Writable: writable, Cluster: OfNoCluster(store) != nil}
	s.Served = s.Cluster || backupset.HasWriter(store)
	if free, err := platform.FreeBytes(store); err == nil && free < health.LeastFree {
		s.Faults = health.Full.Reasons()
	}
	if !IsLocked(store) && storesocket.HasNote(store) {
		s.Faults = append(s.Faults, "the store's server has crashed or was killed; start it again, or remove "+storesocket.NoteFile+" from the store if none is meant to run")
	}
	if filepath.Clean(store) != cli.DefaultStore {
		s.Flags = "--store " + cli.Quote(store)
	}
	if status, err := v.Timestamps().Status(ctx); err == nil { // the status has these errors among its warnings
		s.Stamps = status
	}
	if status, err := anchors.StatusOf(v.Vault.View(), s.Now); err == nil {
		s.Anchors = status
	}
	return s
}
