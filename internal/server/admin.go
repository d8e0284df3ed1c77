package server

import (
	"context"
	"fmt"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/reads"
	"graven/internal/server/ruleadvice"
	"graven/internal/wire/ledgerpb"
)

// administration implements [ledgerpbconnect.AdminServiceHandler].
type administration struct{ ledgerService }

// desk is a vault with the right to manage it, and who has it.
func (l *administration) desk(ctx context.Context, name string) (v *vault.Vault, by retention.Change, err error) {
	d, err := l.s.desk(ctx, name)
	if err != nil {
		return nil, by, err
	}
	v, err = d.vault(manage, nil)
	return v, d.author(ctx), err
}

func (l *administration) CreateVault(ctx context.Context, r *connect.Request[ledgerpb.CreateVaultRequest]) (*connect.Response[ledgerpb.CreateVaultResponse], error) {
	if !callerOf(ctx).root {
		return nil, fmt.Errorf("%w: only the server's own token can create vaults", base.ErrDenied)
	}
	if _, self := reads.Of(r.Msg.Name); self || r.Msg.Name == "" {
		return nil, invalid("name %q: expected a vault name that is not empty and not that of a read ledger; the server creates read ledgers itself", r.Msg.Name)
	}
	v, err := l.s.create(ctx, base.CreateOptions{Vault: r.Msg.Name, Origin: r.Msg.Origin})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&ledgerpb.CreateVaultResponse{Vault: vaultOf(v)}), nil
}

func (l *administration) CreateSnapshot(ctx context.Context, r *connect.Request[ledgerpb.CreateSnapshotRequest]) (*connect.Response[ledgerpb.CreateSnapshotResponse], error) {
	v, _, err := l.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	made, err := control(ctx, l.s, v, func() (vault.SnapshotInfo, error) { return v.Snapshot(ctx) })
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&ledgerpb.CreateSnapshotResponse{Snapshot: snapshotOf(made)}), nil
}

func (l *administration) DropSnapshot(ctx context.Context, r *connect.Request[ledgerpb.DropSnapshotRequest]) (*connect.Response[ledgerpb.DropSnapshotResponse], error) {
	v, _, err := l.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	err = l.s.write(ctx, v, controlWrite, func() error { return v.DropSnapshot(ctx, r.Msg.Number) })
	return connect.NewResponse(&ledgerpb.DropSnapshotResponse{}), err
}

func (l *administration) CreateGrant(ctx context.Context, r *connect.Request[ledgerpb.CreateGrantRequest]) (*connect.Response[ledgerpb.CreateGrantResponse], error) {
	v, by, err := l.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	m := r.Msg.Grant
	if m.GetSeq() != 0 {
		return nil, invalid("grant.seq is %d, but the server assigns it; leave it out", m.GetSeq())
	}
	g := GrantFrom(m)
	if t := m.GetExpires(); t != nil && (t.CheckValid() != nil || !g.Expires.After(l.s.now())) {
		return nil, invalid("grant.expires: expected a time in the future")
	}
	if err := mayGrant(v, by.Actor, g); err != nil {
		return nil, err
	}
	out := &ledgerpb.CreateGrantResponse{}
	switch g.Credential {
	case "":
		out.Token = NewToken()
		g.Credential = TokenCredential(out.Token)
	case S3Credential:
		if g.Credential, out.Token, err = l.s.issueAccessKey(ctx); err != nil {
			return nil, err
		}
	}
	warnings, err := control(ctx, l.s, v, func() ([]string, error) { return g.Issue(ctx, v, by) })
	if err != nil {
		return nil, err
	}
	warnCaller(ctx, warnings...)
	out.Grant = g.Message()
	return connect.NewResponse(out), nil
}

// Issue is [Grant.Put] for a person's request. It sets g.Seq, and warns if the grant replaces another or probably
// covers something else than was meant.
func (g *Grant) Issue(ctx context.Context, v *vault.Vault, by retention.Change) (warnings []string, err error) {
	if old, err := GrantTo(v, g.Credential); err == nil {
		warnings = []string{ruleadvice.Replaced(old.Seq, old.Actor, old.Roles, old.Prefix)}
	}
	if g.Seq, err = g.Put(ctx, v, by); err != nil {
		return nil, err
	}
	return append(warnings, grantWarnings(v, *g)...), nil
}

// GrantFrom is the reverse of [Grant.Message].
func GrantFrom(m *ledgerpb.Grant) Grant {
	g := Grant{Credential: m.GetCredential(), Actor: m.GetActor(), Roles: slices.Clone(m.GetRoles()), Prefix: m.GetPrefix(), Seq: m.GetSeq()}
	for _, t := range m.GetTables() {
		g.Tables = append(g.Tables, TableGrant{Table: t.GetTable(), Actions: t.GetActions()})
	}
	if t := m.GetExpires(); t != nil {
		g.Expires = t.AsTime()
	}
	return g
}

// Message returns the grant as the API sends it.
func (g Grant) Message() *ledgerpb.Grant {
	m := &ledgerpb.Grant{Credential: g.Credential, Actor: g.Actor, Roles: g.Roles, Prefix: g.Prefix, Expires: timeOf(g.Expires), Seq: g.Seq}
	for _, t := range canonicalTables(g.Tables) {
		m.Tables = append(m.Tables, &ledgerpb.TableGrant{Table: t.Table, Actions: t.Actions})
	}
	return m
}

func (l *administration) ListGrants(ctx context.Context, r *connect.Request[ledgerpb.ListGrantsRequest]) (*connect.Response[ledgerpb.ListGrantsResponse], error) {
	v, _, err := l.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	list, err := Grants(v)
	out := &ledgerpb.ListGrantsResponse{}
	for _, g := range list {
		out.Grants = append(out.Grants, g.Message())
	}
	return connect.NewResponse(out), err
}

func (l *administration) RevokeGrant(ctx context.Context, r *connect.Request[ledgerpb.RevokeGrantRequest]) (*connect.Response[ledgerpb.RevokeGrantResponse], error) {
	v, by, err := l.desk(ctx, r.Msg.Vault)
	if err != nil {
		return nil, err
	}
	seq, err := control(ctx, l.s, v, func() (uint64, error) { return Revoke(ctx, v, by, r.Msg.Credential) })
	return connect.NewResponse(&ledgerpb.RevokeGrantResponse{Seq: seq}), err
}
