package server

import (
	"encoding/json"
	"net/http"

	"graven"
	"graven/internal/service/retentionwire"
	"graven/record/retention"
	"graven/server/internal/routes"
)

// retentionRoutes are plain routes, because a new method of the typed API would break those who implement its interfaces.
func (s *Server) retentionRoutes() []routes.Route {
	l := &retentionService{ledger{s}}
	return []routes.Route{
		{
			Pattern: "PUT /retention/{vault}/bindings", Handler: answerJSON(l.putBinding), Does: "Binds a class to a key prefix or a table, and returns {seq}. The body is {class, scope, requireSubject, subjectSegment, subjectColumn, override, reason}, or {remove: true, scope, override, reason}. A scope is {kind, value}, of the kind prefix or table. Requires the admin role, and for an override also governance.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"class", "scope", "requiresubject", "subjectsegment", "subjectcolumn", "remove", "override", "reason"}, Status: "200", Gives: anyJSON,
		},
	}
}

// plainRequest is the [changeRequest] of a plain route.
type plainRequest struct {
	vault string
	by    *retention.Change
}

func (r plainRequest) GetVault() string  { return r.vault }
func (r plainRequest) GetReason() string { return r.by.Reason }
func (r plainRequest) GetOverride() bool { return r.by.Override }

// plainChange decodes a request into body, of which asked is a part, and lets apply make the change.
func (l *retentionService) plainChange(r *http.Request, body any, asked *retention.Change, apply func(*graven.Vault, retention.Change) (uint64, error)) (any, error) {
	in := json.NewDecoder(r.Body)
	in.DisallowUnknownFields() // a misspelled value of a scope would select the whole vault
	if err := in.Decode(body); err != nil {
		return nil, invalid("request body: %v", err)
	}
	seq, err := l.changeVault(newest(r.Context()), plainRequest{r.PathValue("vault"), asked}, apply)
	return object{"seq": seq}, err
}

func (l *retentionService) putBinding(r *http.Request) (any, error) {
	var q retentionwire.BindingChange
	return l.plainChange(r, &q, &q.Change, func(v *graven.Vault, by retention.Change) (uint64, error) {
		switch {
		case !q.Remove:
			return v.Retention().Bind(r.Context(), q.Binding, by)
		case q.Binding != retention.Binding{Scope: q.Scope}:
			return 0, invalid("remove: expected a scope, without a class or a subject")
		}
		return v.Retention().Unbind(r.Context(), q.Scope, by)
	})
}
