// Package access decides what a caller may do in a vault. A [Desk] hands out its vault only together with a decision,
// so a handler cannot reach the vault unchecked:
//
//	desk := access.NewDesk(vault, rights)
//	v, err := desk.May(access.Write, key)
package access

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/proof"
	"graven/internal/server/reads"
)

// Action is what somebody wants to do in a vault.
type Action int

// The actions.
const (
	Look     Action = iota // at checkpoints and hashes, and that the log has only grown
	Write                  // commit ops
	Read                   // keys and their values
	Prove                  // anything about keys and records, without values
	ReadLog                // the records as they are, and how the vault is
	Manage                 // grants and snapshots, and retention
	Override               // weaken a class in governance mode
)

// Roles lists the roles, which package server documents.
var Roles = []string{"append", "read", "prove", "audit", "admin", "governance"}

var roles = map[string][]Action{
	"append": {Look, Write},
	"read":   {Look, Read, Prove},
	"prove":  {Look, Prove},
	"audit":  {Look, Read, Prove, ReadLog},
	"admin":  {Look, Read, Prove, ReadLog, Write, Manage},

	"governance": {Override},
}

// Allows reports whether one of the given roles allows an action.
func Allows(given []string, a Action) bool {
	return slices.ContainsFunc(given, func(role string) bool { return slices.Contains(roles[role], a) })
}

// Rights are what a caller has in one vault, at the time of its request.
type Rights struct {
	Root   bool // it has the server's own token
	Public bool // everybody may read the log

	// The rest is from its grant, and zero without one.
	Actor, Prefix string
	Roles         []string
	Tables        bool // the grant names SQL tables
	Expires       time.Time
	Expired       bool

	// Parts are the rights from each of several grants. If there are any, they decide.
	Parts []Rights
}

// Desk is a vault with the rights of one caller.
type Desk struct {
	Rights
	open *vault.Vault
}

// NewDesk puts a vault behind a caller's rights.
func NewDesk(v *vault.Vault, r Rights) Desk { return Desk{r, v} }

// Facts is what the server must know of a vault to record a request, even one that it refuses.
type Facts interface {
	Name() string
	Reads() (how string, purpose bool)
}

// About describes the vault.
func (d *Desk) About() Facts { return d.open }

// Head returns the vault's newest checkpoint.
func (d *Desk) Head() proof.Checkpoint { return d.open.View().Head() }

// Encrypts reports whether the vault has an encrypted class.
func (d *Desk) Encrypts() bool { return reads.Encrypts(d.open.View()) }

// Granted returns the vault if the caller has a role in it now, and otherwise nil.
func (d *Desk) Granted() *vault.Vault {
	if d.Root || len(d.Roles) > 0 && !d.Expired {
		return d.open
	}
	return nil
}

// ForTables returns the vault if SQL must check the caller's rights table by table. It returns nil if the roles alone decide.
func (d *Desk) ForTables() *vault.Vault {
	if len(d.Parts) > 0 {
		return d.partsForTables()
	}
	_, readLedger := reads.Of(d.open.Name())
	mayWrite := d.Prefix == "" && Allows(d.Roles, Write)
	if d.Root || readLedger || d.Expired || mayWrite && Allows(d.Roles, Read) || !mayWrite && !d.Tables {
		return nil
	}
	return d.open
}

// May is the one place that decides.
func (d *Desk) May(a Action, prefix []byte) (*vault.Vault, error) {
	if len(d.Parts) > 0 {
		return d.anyPartMay(a, prefix)
	}
	g := &d.Rights
	how, _ := d.open.Reads()
	_, self := reads.Of(d.open.Name())
	all := d.Public && (a == Look || a == ReadLog && how == "" && !self)
	can := Allows(g.Roles, a)
	if a == Prove && g.Prefix != "" {
		can = slices.Contains(g.Roles, "prove")
	}
	within := bytes.HasPrefix(prefix, []byte(g.Prefix)) || a == Look
	live := !g.Expired
	switch {
	case self && (a == Write || a == Manage):
		return nil, fmt.Errorf("%w: vault %q is a read ledger, and only the server writes to it", base.ErrDenied, d.open.Name())
	case self && !g.Root && !all && (g.Prefix != "" || !slices.Contains(g.Roles, "audit") && !slices.Contains(g.Roles, "admin")):
		return nil, errreason.NeedsGrant.Errorf("%w: reading a read ledger requires the audit or admin role for the entire vault", base.ErrDenied)
	case g.Root, all, can && within && live:
		return d.open, nil
	case !live:
		return nil, errreason.NeedsGrant.Errorf("%w: the grant to %q in vault %q expired at %s", base.ErrDenied, g.Actor, d.open.Name(), g.Expires.Format(time.RFC3339))
	case len(g.Roles) == 0 && g.Tables:
		return nil, errreason.NeedsGrant.Errorf("%w: the grant to %q in vault %q covers only SQL tables, not keys or the log; to use those tables, connect with a PostgreSQL client, or send statements to /sql/%s", base.ErrDenied, g.Actor, d.open.Name(), d.open.Name())
	case !can:
		wanted := slices.DeleteFunc(slices.Clone(Roles), func(role string) bool {
			return !slices.Contains(roles[role], a) || a == Prove && g.Prefix != "" && role != "prove"
		})
		return nil, errreason.NeedsGrant.Errorf("%w: %q has the roles %q in vault %q, but this request requires %s", base.ErrDenied, g.Actor, g.Roles, d.open.Name(), strings.Join(wanted, " or "))
	case len(prefix) == 0:
		return nil, errreason.NeedsGrant.Errorf("%w: %q may see in vault %q only keys that begin with %q, but this request covers other keys too, as every proof of a record or of the past does", base.ErrDenied, g.Actor, d.open.Name(), g.Prefix)
	}
	return nil, errreason.NeedsGrant.Errorf("%w: %q may do this in vault %q only to keys that begin with %q", base.ErrDenied, g.Actor, d.open.Name(), g.Prefix)
}

// Hush takes out of an error what a key holds that the caller may write and not read, or that he would have read without a
// record of it.
func (d *Desk) Hush(err error) error {
	if c := new(base.ConflictError); errors.As(err, &c) && c.Key != "" {
		how, _ := d.open.Reads()
		if _, no := d.mayReadWritten(); no != nil || how != "" {
			return fmt.Errorf("%w: a condition is not met", base.ErrConflict)
		}
	}
	return err
}
