package server

import (
	"context"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/server/access"
	"graven/internal/server/reads"
)

// SQLUser is what one credential allows in SQL.
type SQLUser struct {
	Actor   string
	Expires time.Time
	// Limits are those that [Guest.EnterTables] returns. If there are none, Read and Write say what it admits.
	Limits      *TableLimits
	Read, Write bool
	// Monitor and Manage say whether [Guest.Oversee] admits the credential.
	Monitor, Manage bool
}

// SQLUsers returns what the server's own token, and then each grant in grants, allows in v at a time. The two vaults
// are the same unless v is a read ledger.
func SQLUsers(v, grants *vault.Vault, now time.Time) ([]SQLUser, error) {
	list, err := Grants(grants)
	if err != nil {
		return nil, err
	}
	var users []SQLUser
	for i, g := range slices.Insert(list, 0, Grant{Actor: admin}) {
		if g.Actor == "" || strings.HasPrefix(g.Credential, "s3:") { // neither an unreadable grant nor an access key can use SQL
			continue
		}
		rights := g.rights(now)
		rights.Root = i == 0
		d := access.NewDesk(v, rights)
		u := SQLUser{Actor: g.Actor, Expires: g.Expires, Monitor: oversees(rights, false), Manage: oversees(rights, true)}
		if d.ForTables() != nil {
			u.Limits = g.tableLimits()
		} else if _, err := d.May(read, nil); err == nil {
			_, err = d.May(write, nil)
			u.Read, u.Write = true, err == nil
		}
		users = append(users, u)
	}
	return users, nil
}

// SQLUsers is the function [SQLUsers] for a vault of this server. It checks no caller's rights.
func (s *Server) SQLUsers(ctx context.Context, v *vault.Vault) (_ []SQLUser, err error) {
	grants := v
	if of, isReadLedger := reads.Of(v.Name()); isReadLedger {
		if grants, err = s.vault(ctx, of, false); err != nil {
			return nil, err
		}
	}
	return SQLUsers(v, grants, s.now())
}

// rights returns what a grant gives at a time.
func (g *Grant) rights(now time.Time) access.Rights {
	r := access.Rights{Actor: g.Actor, Prefix: g.Prefix, Roles: g.Roles, Tables: len(g.Tables) > 0, Expires: g.Expires, Expired: !g.live(now)}
	for _, part := range g.parts {
		r.Parts = append(r.Parts, part.rights(now))
	}
	return r
}

// oversees decides by the roles alone, because a public log shows neither grants nor statements.
func oversees(r access.Rights, signals bool) bool {
	if slices.ContainsFunc(r.Parts, func(part access.Rights) bool { return oversees(part, signals) }) {
		return true
	}
	return r.Root || !r.Expired && r.Prefix == "" && access.Allows(r.Roles, readLog) && (!signals || access.Allows(r.Roles, manage))
}

// Oversee refuses a guest who may not see the grants and the SQL sessions of others, or with signals, end those sessions.
func (g *Guest) Oversee(ctx context.Context, signals bool) error {
	d, err := g.desk(ctx)
	if err == nil && !oversees(d.Rights, signals) {
		err = errreason.NeedsGrant.Errorf("%w: seeing other users requires the role audit or admin, and ending their sessions requires admin", base.ErrDenied)
	}
	return err
}
