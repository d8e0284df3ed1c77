package server

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
	"graven/internal/wire/errkind"
	"graven/internal/wire/retentionwire"
)

// heartbeat is the longest silence in a long response. Proxies close a connection that is silent for a minute.
const heartbeat = 10 * time.Second

// postRenewal answers with one line of JSON for each step. The last line has the report, and the error if there is one. A
// renewal ends with its request or its lease, and the next request resumes it.
func (s *Server) postRenewal(w http.ResponseWriter, r *http.Request) {
	v, err := s.stamping(r)
	if err == nil {
		err = s.checkKnowledge(r.Context(), v)
	}
	if err != nil {
		fail(w, err)
		return
	}
	bound, stop := leaseOf(r.Context()).bind(r.Context())
	defer stop()
	ctx, done := s.untilDrained(bound)
	var report *stamping.Report
	steps := make(chan stamping.Progress, 1)
	go func() {
		defer close(steps)
		report, err = s.stamps(v).Renew(ctx, stamping.RenewRequest{Hash: r.URL.Query().Get("hash")}, func(p stamping.Progress) {
			select { // a slow client gets only the newest step
			case <-steps:
			default:
			}
			steps <- p
		})
	}()
	begun := false
	say := func(line object) {
		if !begun {
			begun = true
			w.Header().Set("Content-Type", "application/jsonl")
			unbuffered(w.Header())
		}
		_ = json.NewEncoder(w).Encode(notice.WithDetails(line)) // if the client has gone, ctx ends
		_ = http.NewResponseController(w).Flush()
	}
	beat := time.NewTicker(heartbeat)
	defer beat.Stop()
	for running := true; running; {
		select {
		case <-beat.C:
			say(object{})
		case step, more := <-steps:
			if running = more; more {
				say(object{"progress": step})
			}
		}
	}
	if err != nil && bound.Err() != nil {
		err = context.Cause(bound)
	}
	switch err = done(err); {
	case err == nil:
		say(object{"report": report})
	case !begun && len(report.Stamps) == 0:
		fail(w, err)
	default:
		say(object{"report": report, "error": errorObject(err)})
	}
}

// errorObject is an error for a response whose status has already been sent.
func errorObject(err error) object {
	code, kind := kindOf(err)
	said := object{"code": code.String(), "kind": kind, "refusal": errkind.Refusal(err), "commands": notice.Format(err), "message": err.Error()}
	if reason, _ := retentionwire.Reason(err); reason != "" {
		said["reason"] = reason
	}
	return said
}
