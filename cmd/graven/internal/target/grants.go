package target

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/record"
	"graven/internal/server"
	"graven/internal/util/slicex"
	"graven/internal/wire/accesskey"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/signedwire"
)

// Grants implements [Ledger].
func (v Stored) Grants() ([]server.Grant, error) { return server.Grants(v.Vault) }

// Grant implements [Ledger].
func (v Stored) Grant(ctx context.Context, g *server.Grant) (secret string, err error) {
	if g.Credential == server.S3Credential {
		var id string
		if id, secret, err = (&accesskey.Keys{Store: v.App.Conf.Store, Create: true}).Issue(); err != nil {
			return "", err
		}
		g.Credential += id
	}
	by, err := v.App.Change("")
	if err != nil {
		return "", err
	}
	warnings, err := g.Issue(ctx, v.Vault, by)
	v.App.Warn(warnings...)
	return secret, err
}

// Revoke implements [Ledger].
func (v Stored) Revoke(ctx context.Context, credential string) (uint64, error) {
	by, err := v.App.Change("")
	if err != nil {
		return 0, err
	}
	return server.Revoke(ctx, v.Vault, by, credential)
}

// Grants implements [Ledger].
func (r *Remote) Grants() ([]server.Grant, error) {
	list, err := UnverifiedGrants(r)
	if err != nil {
		return nil, err
	}
	return list, r.checkGrants(list)
}

// UnverifiedGrants is [Ledger.Grants] without a proof from a server. It serves only for advice.
func UnverifiedGrants(v Ledger) ([]server.Grant, error) {
	r, remote := v.(*Remote)
	if !remote {
		return v.Grants()
	}
	a, err := r.desk.ListGrants(r.ctx, connect.NewRequest(&ledgerpb.ListGrantsRequest{Vault: r.Name()}))
	if err != nil {
		return nil, Answered(err)
	}
	return slicex.Map(a.Msg.Grants, server.GrantFrom), nil
}

// plainSecret matches what is safe to print for a shell to evaluate. The server is not trusted with that.
var plainSecret = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// Grant implements [Ledger].
func (r *Remote) Grant(ctx context.Context, g *server.Grant) (secret string, err error) {
	if _, _, err := r.signer(); err != nil {
		return "", err
	}
	key, value := g.Stored()
	isNewKey := g.Credential == server.S3Credential
	if isNewKey { // the server chooses the id
		ctx = signedwire.Expect(ctx, signedwire.Expected{Accepts: func(draft []record.Op) bool {
			chosen := string(draft[0].Key)
			return len(draft) == 1 && draft[0].Space == record.SpaceSystem && strings.HasPrefix(chosen, key) && signedwire.Writes(chosen, value)(draft[0])
		}})
	} else {
		ctx = signedwire.ExpectOnly(ctx, signedwire.Writes(key, value))
	}
	a, err := r.desk.CreateGrant(ctx, connect.NewRequest(&ledgerpb.CreateGrantRequest{Vault: r.Name(), Grant: g.Message()}))
	if err != nil {
		return "", Answered(err)
	}
	r.App.Warn(a.Header().Values("Graven-Warning")...)
	if g.Seq = a.Msg.Grant.GetSeq(); isNewKey {
		g.Credential, secret = a.Msg.Grant.GetCredential(), a.Msg.Token
		if id, ok := strings.CutPrefix(g.Credential, server.S3Credential); !ok || !accesskey.Valid(id) || !plainSecret.MatchString(secret) {
			return "", fmt.Errorf("the server answered with a malformed access key, for the credential %.100q", g.Credential)
		}
		key, _ = g.Stored()
	}
	return secret, r.checkGrant(ctx, g.Seq, key, value)
}

// Revoke implements [Ledger].
func (r *Remote) Revoke(ctx context.Context, credential string) (uint64, error) {
	if _, _, err := r.signer(); err != nil {
		return 0, err
	}
	key, _ := server.Grant{Credential: credential}.Stored()
	ctx = signedwire.ExpectOnly(ctx, signedwire.Writes(key, nil))
	a, err := r.desk.RevokeGrant(ctx, connect.NewRequest(&ledgerpb.RevokeGrantRequest{Vault: r.Name(), Credential: credential}))
	if err != nil {
		return 0, Answered(err)
	}
	return a.Msg.Seq, r.checkGrant(ctx, a.Msg.Seq, key, nil)
}
