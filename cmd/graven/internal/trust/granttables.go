package trust

import (
	"regexp"
	"strings"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server"
	"graven/internal/util/slicex"
)

const sqlNamePart = `(\*|"(?:[^"]|"")+"|[\pL_][\pL\pN_$]*)`

// tableGrantForm matches the value of grant --table: a name of one or two parts, and the actions.
var tableGrantForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:` + sqlNamePart + `\.)?` + sqlNamePart + `=([^=]+)$`)
})

// parseTableGrants reads the values of grant --table. As in SQL, names without quotes are folded to lower case.
func parseTableGrants(values []string) (list []server.TableGrant, err error) {
	for _, value := range values {
		m := tableGrantForm().FindStringSubmatch(value)
		if m == nil || m[1] == "*" || m[2] == `"*"` {
			return nil, cli.Usage("--table %q: expected NAME=ACTION[,ACTION…], such as orders=select,insert; NAME is written as in SQL, or is SCHEMA.* or *", value)
		}
		t := server.TableGrant{Table: foldSQLName(m[2])}
		if schema := foldSQLName(m[1]); schema != "" && (schema != "public" || m[2] == "*") {
			t.Table = schema + "." + t.Table
		}
		for action := range strings.SplitSeq(strings.ToLower(m[3]), ",") {
			if action = strings.TrimSpace(action); action == "all" {
				t.Actions = append(t.Actions, server.TableActions()...)
			} else {
				t.Actions = append(t.Actions, action)
			}
		}
		list = append(list, t)
	}
	return list, nil
}

func foldSQLName(part string) string {
	if strings.HasPrefix(part, `"`) {
		return strings.ReplaceAll(part[1:len(part)-1], `""`, `"`)
	}
	return strings.Map(func(r rune) rune {
		if r >= 'A' && r <= 'Z' {
			return r - 'A' + 'a'
		}
		return r
	}, part)
}

// formatTableGrants writes the rights on tables for a listing.
func formatTableGrants(list []server.TableGrant) string {
	parts := slicex.Map(list, func(t server.TableGrant) string { return t.Table + "=" + strings.Join(t.Actions, ",") })
	return strings.Join(parts, " ")
}
