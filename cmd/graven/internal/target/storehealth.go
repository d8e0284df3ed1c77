package target

// The verdict on a store comes from the reports on its vaults.

import (
	"context"
	"errors"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/server/safeguards"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// Problem is something about a vault that needs an operator.
type Problem struct {
	Vault string `json:"vault"`
	// Kind is that of a safeguard, or "warning", or "vault" if there is no report.
	Kind string        `json:"kind"`
	Text notice.Notice `json:"text"`
	// Unknown says that it could not be checked, and Damage that the vault is damaged.
	Unknown bool `json:"unknown,omitempty"`
	Damage  bool `json:"damage,omitempty"`
}

func problemsOf(vault string, checks []*ledgerpb.Safeguard, warnings []notice.Notice, damaged bool) (problems []Problem) {
	for _, c := range checks {
		p := Problem{Vault: vault, Kind: c.Kind, Text: notice.Safeguard.Of(strings.TrimSuffix(c.Failure+": "+c.Cause, ": ")), Damage: damaged}
		if c.Failure == "" && safeguards.IsUnknown(c) {
			p.Text.Text, p.Unknown, p.Damage = c.Detail, true, false
		}
		if p.Text.Commands = notice.FromLines(c.Commands); p.Text.Text != "" {
			problems = append(problems, p)
		}
	}
	for _, text := range warnings {
		if text.Kind != notice.MirrorKeys {
			problems = append(problems, Problem{Vault: vault, Kind: "warning", Text: text})
		}
	}
	return problems
}

func warningsOf(m *ledgerpb.GetStatusResponse) []notice.Notice {
	warnings := notice.Plain(m.Warnings)
	return *retentionwire.WithNotices(&warnings, m.Notices)
}

// withoutReport returns nothing for a mirror in the making, or a vault that has just been removed.
func withoutReport(vault string, err error) []Problem {
	if errors.Is(err, base.ErrUnfinished) || errors.Is(err, base.ErrNoVault) {
		return nil
	}
	unknown := errors.Is(err, base.ErrDenied) || errors.Is(err, base.ErrBusy)
	return []Problem{{Vault: vault, Kind: "vault", Text: notice.Safeguard.Of(err), Unknown: unknown, Damage: errors.Is(err, base.ErrDamaged)}}
}

// judge adds the problems of the chosen vault, and then those of the others that are not the same fault of their machine.
func (r *Report) judge(others []Problem) {
	r.Problems = problemsOf(r.Name, r.Safeguards, r.Warnings, len(r.Damage) > 0)
	own := slices.Clone(r.Problems)
	for _, p := range others {
		if !safeguards.KindOf(p.Kind).Shared || !slices.ContainsFunc(own, func(q Problem) bool { return q.Kind == p.Kind && q.Text.Text == p.Text.Text }) {
			r.Problems = append(r.Problems, p)
		}
	}
}

func (v Stored) otherProblems(ctx context.Context, server *ownChecks, writable func(vault.Status) bool) (problems []Problem) {
	names, err := v.Store.Vaults(ctx)
	if err != nil {
		return withoutReport("", err)
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == v.Name() }) {
		vault, err := v.Store.Vault(ctx, name)
		if err != nil {
			problems = append(problems, withoutReport(name, err)...)
			continue
		}
		other, st := Stored{vault, v.App, v.Store}, vault.Status()
		warnings, err := other.Warnings()
		if err != nil {
			warnings = []notice.Notice{notice.Safeguard.Of(err)}
		}
		checks := server.of(ctx, name, safeguards.Assess(vault, other.situation(ctx, writable(st))).Checks)
		problems = append(problems, problemsOf(name, checks, warnings, len(st.Damage) > 0)...)
	}
	return problems
}

// otherProblems covers the vaults that the caller may see. It does not wait for a node that is behind.
func (r *Remote) otherProblems(ctx context.Context) []Problem {
	const atOnce = 4
	o, err := Options(r.App)
	if err != nil {
		return withoutReport("", err)
	}
	said, err := askNames(acceptingStale(ctx), o)
	if err != nil {
		return withoutReport("", err)
	}
	names := slices.DeleteFunc(said.names, func(name string) bool { return name == r.Name() })
	found := make([][]Problem, len(names))
	var asking errgroup.Group
	asking.SetLimit(atOnce)
	for i, name := range names {
		asking.Go(func() error {
			answer, err := r.api.GetStatus(acceptingStale(ctx), connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: name}))
			if err != nil {
				found[i] = withoutReport(name, Answered(err))
			} else {
				found[i] = problemsOf(name, answer.Msg.GetSafeguards().GetChecks(), warningsOf(answer.Msg), len(answer.Msg.Damage) > 0)
			}
			return nil
		})
	}
	_ = asking.Wait() // a failure is a problem of its vault
	if said.partial {
		found = append(found, []Problem{{Kind: "vault", Text: notice.Of(nodeIsBehind), Unknown: true}})
	}
	return slices.Concat(found...)
}
