package trust

// This file warns of grants that the next command would refuse.

import (
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/server"
)

// warnIfUnprovable is for a grant that may read a prefix but not get the proofs that clients check reads with.
func warnIfUnprovable(a *cli.App, g server.Grant, isToken bool) {
	has := func(role string) bool { return slices.Contains(g.Roles, role) }
	if g.Prefix == "" || !has("read") || has("prove") || has("audit") || has("admin") || strings.HasPrefix(g.Credential, server.S3Credential) {
		return
	}
	a.Talk("warning: the commands get and list will refuse this grant, and the console will show its documents as not verified.\n" +
		"Under a prefix, verifying needs the role prove too, because proofs show the names of neighbouring keys. Plain HTTP downloads work.")
	roles := strings.Join(append(slices.Clone(g.Roles), "prove"), ",")
	if !isToken {
		a.Talk("To allow them, repeat this command with --role %s.", roles)
		return
	}
	expires := ""
	if !g.Expires.IsZero() {
		expires = " --expires " + cli.FormatTime(g.Expires)
	}
	a.Talk("Get a token that works with them with: %s", notice.Run("graven grant %s --role %s --prefix %s%s", cli.Quote(a.Line(g.Actor)), roles, cli.Quote(a.Line(g.Prefix)), expires))
}
