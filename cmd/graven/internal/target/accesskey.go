package target

import (
	"context"
	"fmt"
	"regexp"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/format/record"
	"graven/internal/server"
	"graven/internal/wire/accesskey"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/signedwire"
)

// GrantAccessKey makes an S3 access key and grants g to it. It returns g with its credential and its
// record, and the key's secret.
func GrantAccessKey(ctx context.Context, v Ledger, g server.Grant) (_ server.Grant, secret string, err error) {
	if r, ok := v.(*Remote); ok {
		return r.grantAccessKey(ctx, g)
	}
	keys := &accesskey.Keys{Store: v.(Stored).App.Conf.Store, Create: true}
	id, secret, err := keys.Issue()
	if err != nil {
		return g, "", err
	}
	g.Credential = server.S3Credential + id
	g.Seq, err = v.Grant(ctx, g)
	return g, secret, err
}

// plainSecret matches what is safe to print for a shell to evaluate. The server is not trusted with that.
var plainSecret = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func (r *Remote) grantAccessKey(ctx context.Context, g server.Grant) (_ server.Grant, secret string, err error) {
	m := &ledgerpb.Grant{Credential: server.S3Credential, Actor: g.Actor, Roles: g.Roles, Prefix: g.Prefix}
	if !g.Expires.IsZero() {
		m.Expires = timestamppb.New(g.Expires)
	}
	if _, _, err := r.signer(); err != nil {
		return g, "", err
	}
	g.Credential = server.S3Credential
	prefix, value := g.Stored()
	ctx = signedwire.Expect(ctx, signedwire.Expected{Accepts: func(draft []record.Op) bool { // the server chooses the id
		key := string(draft[0].Key)
		return len(draft) == 1 && draft[0].Space == record.SpaceSystem && strings.HasPrefix(key, prefix) && signedwire.Writes(key, value)(draft[0])
	}})
	a, err := r.desk.CreateGrant(ctx, connect.NewRequest(&ledgerpb.CreateGrantRequest{Vault: r.Name(), Grant: m}))
	if err != nil {
		return g, "", Answered(err)
	}
	g.Credential, g.Seq = a.Msg.Grant.GetCredential(), a.Msg.Grant.GetSeq()
	if id, ok := strings.CutPrefix(g.Credential, server.S3Credential); !ok || !accesskey.Valid(id) || !plainSecret.MatchString(a.Msg.Token) {
		return g, "", fmt.Errorf("the server answered with a malformed access key, for the credential %.100q", g.Credential)
	}
	key, value := g.Stored()
	return g, a.Msg.Token, r.checkGrant(ctx, g.Seq, key, value)
}
