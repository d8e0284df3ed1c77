package server

// An event that names several data subjects cannot be stored. A shipper would lose or repeat its whole request after an ordinary
// error, so the other events are stored, and the answer says which were left out.

import (
	"encoding/json"
	"fmt"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/events/eventfiling"
	"graven/internal/events/eventlog"
)

// mostNumbers bounds [eventRefusals.Numbers].
const mostNumbers = 100

// eventRefusals are the events of a request that were not stored.
type eventRefusals struct {
	Refused int   `json:"refused,omitempty"`
	Numbers []int `json:"refused_numbers,omitempty"` // of the first of them among the request's events, from 1

	cause error // it names no person
}

// filter returns the input without the events that have several subjects in a field. Each pass over it counts them anew.
func (r *eventRefusals) filter(input eventInput, field string) eventInput {
	all := input.each
	input.each = func(by *eventfiling.Splitter, add func([]byte) error) error {
		*r = eventRefusals{}
		number := 0
		return all(by, func(line []byte) error {
			number++
			err := eventlog.CheckSubject(line, field)
			if err == nil {
				return add(line)
			}
			if r.Refused++; r.Refused <= mostNumbers {
				r.Numbers, r.cause = append(r.Numbers, number), err
			}
			return nil
		})
	}
	return input
}

// refusal says what was refused, or is empty. RELP shows only its start.
func (r *eventReceipt) refusal() string {
	if r.Refused == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d events were refused, and the other %d are stored; the first is number %d: %v", r.Refused, r.Refused+r.Events, r.Events, r.Numbers[0], r.cause)
}

// sendPartlyRefused answers with a receipt as an error, whose status shippers do not retry.
func sendPartlyRefused(w http.ResponseWriter, receipt *eventReceipt) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusUnprocessableEntity)
	_ = json.NewEncoder(w).Encode(struct { // the client may have gone
		Code    string `json:"code"`
		Message string `json:"message"`
		*eventReceipt
	}{connect.CodeInvalidArgument.String(), receipt.refusal(), receipt})
}
