package trust

// This file finds the existing grants that a command replaces or revokes.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/people"
	"graven/internal/server"
)

// credentialsOf returns those that an argument names: itself, or all of an actor.
func credentialsOf(v target.Ledger, name string) (list []string, err error) {
	kinds := []string{"token:", "cert:", server.S3Credential, people.Subject, people.Email, people.Claim}
	if name == "" || slices.ContainsFunc(kinds, func(kind string) bool { return strings.HasPrefix(name, kind) }) {
		return []string{name}, nil
	}
	grants, err := v.Grants()
	for _, g := range grants {
		if g.Actor == name || g.Credential == name {
			list = append(list, g.Credential)
		}
	}
	if err == nil && len(list) == 0 { // the argument is not repeated, because it may be a token
		err = cli.WithHint(fmt.Errorf("%w: no grant has this actor or credential", base.ErrNotFound), "See the grants with: ", notice.Run("graven grant list"))
	}
	return list, err
}

// revokeGrants writes one record for each grant that name stands for.
func revokeGrants(ctx context.Context, a *cli.App, v target.Ledger, name string) error {
	credentials, err := credentialsOf(v, name)
	if err != nil {
		return err
	}
	for i, credential := range credentials {
		err := revokeGrant(ctx, a, v, credential)
		if err != nil && i > 0 {
			return cli.WithHint(err, "These may still be in force: "+cli.OneLine(strings.Join(credentials[i:], ", ")))
		} else if err != nil {
			return err
		}
	}
	for _, credential := range credentials {
		warnOfRemaining(a, v, credential)
	}
	return nil
}

func revokeGrant(ctx context.Context, a *cli.App, v target.Ledger, credential string) error {
	seq, err := v.Revoke(ctx, credential)
	if errors.Is(err, base.ErrNotFound) && strings.HasPrefix(credential, people.Subject) {
		return cli.WithHint(err, shutOutAdvice)
	}
	if err != nil {
		return err
	}
	return a.Print(map[string]any{"seq": seq, "credential": credential}, func(w io.Writer) {
		fmt.Fprintf(w, "ok: record %d revoked the grant for %s\n", seq, cli.OneLine(credential))
	})
}
