package client

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/signedwire"
)

// WriteOff records the data keys that the server has lost. It is proven that the records of the report are write-offs with
// the request's reason. The rest of the report is unverified.
func (r *Retention) WriteOff(ctx context.Context, q retention.WriteOffRequest) (_ *retention.WriteOffReport, err error) {
	defer r.c.translateError(&err)
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	known, err := r.c.memory.refresh()
	if err != nil {
		return nil, err
	}
	reason := putsNote(named(retain.WriteOffKey), retain.Note{Reason: q.Reason})
	sending, drafts := ctx, 0
	if !q.DryRun {
		sending = signedwire.Expect(ctx, signedwire.Expected{ID: new(""), Accepts: func(draft []record.Op) bool {
			drafts++
			return !slices.ContainsFunc(draft, func(op record.Op) bool {
				return !retain.IsFact(&op) || !reason(op) && !puts(retain.PseudonymKey)(op) && !strings.HasPrefix(string(op.Key), retain.LostPrefix)
			})
		}})
	}
	report := &retention.WriteOffReport{}
	if err := r.c.callJSON(sending, http.MethodPut, "/retention/"+r.c.vault+"/write-off", body, report); err != nil {
		return nil, err
	}
	for _, seq := range report.Records {
		if _, err := r.proveChange(ctx, seq, known, []func(record.Op) bool{reason}); err != nil {
			return nil, err
		}
	}
	if drafts > 1 {
		report.Warnings = append(report.Warnings, notice.PartialList.Of(`this write-off took several signatures, and the report may list only the last step; "`, notice.Run("graven log"), `" shows all`))
	}
	return report, nil
}
