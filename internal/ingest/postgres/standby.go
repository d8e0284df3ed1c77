package postgres

import (
	"context"
	"regexp"
	"strings"
	"time"

	"graven/internal/ingest"
)

// checkAsynchronous refuses a source that could count the stream as a synchronous standby. Its commits would then wait for
// the ledger, and not for the real standby.
func (in *ingester) checkAsynchronous(ctx context.Context) error {
	in.asked = time.Time{}
	row, err := in.src.row(ctx, "SELECT current_setting('synchronous_standby_names'), current_setting('application_name')")
	if err != nil {
		return err
	}
	if !namesStandby(row[0], row[1]) {
		in.asked = time.Now()
		return nil
	}
	return ingest.Errorf(nil, "List only the real standbys, by their application_name: ALTER SYSTEM SET synchronous_standby_names = 'NAME'; then SELECT pg_reload_conf().",
		"the source would count the ingest as a synchronous standby, because synchronous_standby_names = %s matches its name %q", ingest.Literal(&row[0]), row[1])
}

// standbyToken is a name, a number or an opening parenthesis, as PostgreSQL's syncrep_scanner.l reads them.
var standbyToken = regexp.MustCompile(`"(?:[^"]|"")*"|[^\s\v,()"]+|\(`)

// namesStandby reports whether a valid synchronous_standby_names matches an application_name. The setting is a list of names,
// either alone or in parentheses after [FIRST | ANY] and a number. Quotes change neither the meaning of * nor that case is ignored.
func namesStandby(setting, application string) (matches bool) {
	for _, name := range standbyToken.FindAllString(setting, -1) {
		if name == "(" {
			matches = false
			continue
		}
		if name[0] == '"' {
			name = strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
		}
		matches = matches || name == "*" || strings.EqualFold(name, application)
	}
	return matches
}
