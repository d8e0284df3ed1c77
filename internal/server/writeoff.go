package server

import (
	"encoding/json"
	"net/http"
	"os"

	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/routes"
)

func (l *retentionService) writeOffRoute() routes.Route {
	return routes.Route{
		Pattern: "PUT /retention/{vault}/write-off", Handler: answerJSON(l.putWriteOff), Does: "Records the data keys that are lost, and returns {dryRun, records, lost, erasedByLostRecord, pseudonymKey, rules, warnings}. The body is {reason, dryRun}. Requires the admin role, and an approval if shreds do.",
		Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"reason", "dryrun"}, Status: "200", Gives: anyJSON,
	}
}

func (l *retentionService) putWriteOff(r *http.Request) (any, error) {
	q := retention.WriteOffRequest{Exists: func(path string) bool {
		_, err := os.Stat(path)
		return err == nil
	}}
	ctx := newest(r.Context())
	if err := decodeKnown(r, &q); err != nil { // a misspelled dryRun would write
		return nil, invalid("request body: %v", err)
	}
	v, by, err := l.author(ctx, plainRequest{r.PathValue("vault"), &q.Change})
	if err != nil {
		return nil, err
	}
	if q.Change = by; q.DryRun { // it is a read: it names keys, and leaves no record in the vault
		manager, done, err := l.longRead(ctx, v.Name(), nil)
		if err != nil {
			return nil, err
		}
		defer done()
		report, err := manager.WriteOff(ctx, q)
		if err != nil {
			return nil, &changeError{error: err}
		}
		text, err := json.Marshal(notice.WithDetails(report))
		if err != nil {
			return nil, err
		}
		return json.RawMessage(text), bodyOf(ctx).showLines(r.URL.RequestURI(), text)
	}
	report, err := control(ctx, l.s, v, func() (*retention.WriteOffReport, error) { return retentionadmin.New(v).WriteOff(ctx, q) })
	if err != nil {
		return nil, &changeError{error: err}
	}
	if n := len(report.Records); n > 0 {
		if _, late := l.s.Witnessed(ctx, v, report.Records[n-1], 0); late != nil { // no error, because the caller needs the report
			report.Warnings = append(report.Warnings, notice.Witnesses.Of("the records of this write-off have no quorum of witnesses yet; see ", notice.Run("graven witnesses")))
		}
	}
	return report, nil
}
