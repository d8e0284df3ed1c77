package trust

// This file warns of grants and token files that the next command would refuse.

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/fsx/private"
	"graven/server"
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
	a.Talk("Get a token that works with them with: graven grant %s --role %s --prefix %s%s", cli.Quote(a.Line(g.Actor)), roles, cli.Quote(a.Line(g.Prefix)), expires)
}

// protectTokenFile runs before a token is printed. A shell usually creates the file of a redirection readable by all, and
// --token-file refuses such a file. For a person, a new file is made private. A script may rely on the mode, so it gets a
// warning instead.
func protectTokenFile(a *cli.App) {
	file, ok := a.Out.(*os.File)
	if !ok || a.JSON() {
		return
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	name, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", file.Fd()))
	if err != nil {
		name = "FILE"
	}
	if private.Exposed(name, info) == 0 {
		return
	}
	if cli.ReachesTerminal(a.Err) && info.Size() == 0 && file.Chmod(0o600) == nil {
		a.Talk("note: only you can read the token's file now (mode 600), as --token-file requires")
		return
	}
	a.Talk("warning: others can read the token's file, so --token-file will refuse it. Fix that with: chmod 600 %s", cli.Quote(cli.OneLine(name)))
	a.ExplainChmod()
}
