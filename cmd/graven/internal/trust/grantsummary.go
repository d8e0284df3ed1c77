package trust

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/server"
)

// describeGrant says what a new grant allows. expires is the flag's text.
func describeGrant(a *cli.App, v target.Ledger, g server.Grant, expires string) {
	a.Talk("Record %d grants access to %s.", g.Seq, cli.OneLine(g.Credential))
	a.Talk("  %s", cli.OneLine(grantSummary(g)))
	if strings.TrimLeft(expires, "0123456789") == "m" {
		a.Talk("note: m stands for minutes; for months, write --expires %so", expires)
	}
	if !a.ForPerson() { // a script that makes thousands of grants must not list them each time
		return
	}
	all, _ := target.UnverifiedGrants(v)
	others := 0
	for _, old := range all {
		valid := old.Expires.IsZero() || old.Expires.After(time.Now())
		if valid && old.Actor == g.Actor && old.Credential != g.Credential {
			others++
		}
	}
	if others > 0 {
		a.Talk("note: %s still has %s in force; see %s", cli.OneLine(g.Actor), cli.CountOf(others, "other grant"), notice.Run("graven grant list"))
	}
}

func grantSummary(g server.Grant) string {
	text := fmt.Sprintf("actor: %s; roles: %s", g.Actor, cmp.Or(strings.Join(g.Roles, ","), "none"))
	switch {
	case len(g.Roles) == 0:
	case g.Prefix == "":
		text += " in the entire vault"
	default:
		text += fmt.Sprintf(" under the prefix %q", g.Prefix)
	}
	if len(g.Tables) > 0 {
		text += "; tables: " + formatTableGrants(g.Tables)
	}
	if g.Expires.IsZero() {
		return text + "; expires: never"
	}
	return text + "; expires: " + cli.FormatTime(g.Expires)
}

func rolesInSQL(g server.Grant) string {
	return fmt.Sprintf("in SQL, these roles allow %s on every table", strings.ToUpper(strings.Join(g.RoleActions(), ", ")))
}
