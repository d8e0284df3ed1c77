package server

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/routes"
	"graven/internal/wire/retentionwire"
)

// retentionRoutes are the plain routes of retention, which the typed API lacks.
func (s *Server) retentionRoutes() []routes.Route {
	l := &retentionService{ledgerService{s}}
	return []routes.Route{
		l.writeOffRoute(), l.endRoute(), l.removalRoute(),
		{
			Pattern: "PUT /retention/{vault}/bindings", Handler: answerJSON(l.putBinding), Does: "Binds a class to a key prefix or a table, and returns {seq}. The body is {class, scope, requireSubject, subjectSegment, subjectColumn, override, reason}, or {remove: true, scope, override, reason}. A scope is {kind, value}, of the kind prefix or table. With dryRun: true it only checks the change, and seq is 0. Requires the admin role, and for an override also governance.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"class", "scope", "requiresubject", "subjectsegment", "subjectcolumn", "remove", "override", "reason", "dryrun"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "PUT /retention/{vault}/approvers", Handler: answerJSON(l.putApprovers), Does: "Sets which of the actions release, override and shred require a second actor's approval, and returns {seq}. The body is {actions, actors, reason}, or {off: true, reason}. Requires the admin role.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"actions", "actors", "off", "reason"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "PUT /retention/{vault}/approvals", Handler: answerJSON(l.putApproval), Does: "Approves one action, and returns {seq}. The body is {kind, target, to, until, reason}, or has withdraw: true in place of until. The target of a shred is subject/PSEUDONYM. Requires an approver with the admin role.",
			Takes: []string{onceID}, Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"kind", "target", "to", "until", "withdraw", "reason"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /retention/{vault}/coverage", Handler: answerJSON(l.getCoverage), Does: "Returns {seq, values, groups}: how many values of each key prefix and table lack each protection. Without a prefix, it reads the whole log. Requires the right to read all keys.",
			Takes: []string{"query prefix: count only the keys that begin with it"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /retention/{vault}/expiry", Handler: answerJSON(l.getExpiry), Does: "Returns {seq, now, before, groups}: how many values of each key prefix and table have a retention that has ended, or ends soon. Requires the right to read all keys.",
			Takes: []string{"query days: how far to look ahead, from 0 to 36500; 90 if omitted", "query prefix: count only the keys that begin with it"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /retention/{vault}/effect", Handler: answerJSON(l.getEffect), Does: "Returns {seq, now, due, later, unkept, deleted}: the tables, streams and prefixes whose stored values a change of the rules would make due. The change is given as in its approval. It may read the whole log. Requires the right to read all keys.",
			Takes: []string{"query kind: override or release", "query target: the rule, such as class/trades", "query value: its new value; omitted for a removal"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "GET /retention/{vault}/inventory", Handler: answerJSON(l.getInventory), Does: "Counts the data keys that are readable, locked, erased, erasedLater, writtenOff and missing. Requires the audit or admin role.",
			Takes: []string{"query values: if true, read the whole log to count the values, and name the tables and keys that cannot be read"}, Status: "200", Gives: anyJSON,
		},
		{
			Pattern: "PUT /retention/{vault}/holds-confirmed", Handler: answerJSON(l.putHoldsConfirmed), Does: "Confirms the legal holds after a restore, so that scheduled expiry and disposal resume, and returns {seq}. The body is {reason}. Requires the admin role.",
			Body: anyJSON, Use: routes.SmallJSON, Fields: []string{"reason"}, Status: "200", Gives: anyJSON,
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
func (l *retentionService) plainChange(r *http.Request, body any, asked *retention.Change, apply func(*vault.Vault, retention.Change) (uint64, error)) (any, error) {
	if err := decodeKnown(r, body); err != nil { // a misspelled value of a scope would select the whole vault
		return nil, invalid("request body: %v", err)
	}
	seq, err := l.changeVault(newest(r.Context()), plainRequest{r.PathValue("vault"), asked}, apply)
	return object{"seq": seq}, err
}

// checkTable refuses a new rule that misspells the name of a table, if the manager knows the tables.
func checkTable(manager retention.Administrator, s retention.Scope) error {
	tables, ok := manager.(interface{ CheckTable(name string) error })
	if s, _ = s.Dates(); !ok || s.Kind != retention.OfTable {
		return nil
	}
	return tables.CheckTable(s.Value)
}

func (l *retentionService) putBinding(r *http.Request) (any, error) {
	var q retentionwire.BindingChange
	return l.plainChange(r, &q, &q.Change, func(v *vault.Vault, by retention.Change) (uint64, error) {
		ctx := rehearsedIf(r.Context(), q.DryRun)
		if !q.Remove {
			if err := checkTable(l.s.opts.Retention(v), q.Scope); err != nil {
				return 0, err
			}
			warnCaller(r.Context(), scopeWarnings(v, q.Scope)...)
		}
		switch {
		case !q.Remove && by.Sign != nil: // a client cannot sign the rows of an altered table
			return retentionadmin.New(v).Bind(ctx, q.Binding, by)
		case !q.Remove:
			return l.s.opts.Retention(v).Bind(ctx, q.Binding, by)
		case q.Binding != retention.Binding{Scope: q.Scope}:
			return 0, invalid("remove: expected a scope, without a class or a subject")
		}
		return retentionadmin.New(v).Unbind(ctx, q.Scope, by)
	})
}

func (l *retentionService) putApprovers(r *http.Request) (any, error) {
	var q retentionwire.ApproversChange
	return l.plainChange(r, &q, &q.Change, func(v *vault.Vault, by retention.Change) (uint64, error) {
		if q.Off != q.IsZero() {
			return 0, invalid("expected either actions and actors, or off: true")
		}
		if err := l.s.canApprove(v, q.Approvers); err != nil {
			return 0, err
		}
		return retentionadmin.New(v).SetApprovers(r.Context(), q.Approvers, by)
	})
}

func (l *retentionService) putApproval(r *http.Request) (any, error) {
	var q retentionwire.Approval
	return l.plainChange(r, &q, &q.Change, func(v *vault.Vault, by retention.Change) (uint64, error) {
		if q.Withdraw != q.Until.IsZero() {
			return 0, invalid("expected either until, or withdraw: true")
		}
		once := &vault.Once{ID: r.Header.Get(routes.IdempotencyHeader)} // a late copy must not renew an approval that was used
		return retentionadmin.New(v).Approve(once.In(r.Context()), q.Action, q.Until, by)
	})
}

// survey answers with a report that reads the whole log.
func (l *retentionService) survey(r *http.Request, report func(*disposal.Retention) (any, error)) (any, error) {
	manager, done, err := l.longRead(r.Context(), r.PathValue("vault"), nil)
	if err != nil {
		return nil, err
	}
	defer done()
	made, err := report(manager)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(made)
	if err != nil {
		return nil, err
	}
	return json.RawMessage(text), bodyOf(r.Context()).showLines(r.URL.RequestURI(), text)
}

func (l *retentionService) getCoverage(r *http.Request) (any, error) {
	return l.survey(r, func(m *disposal.Retention) (any, error) { return m.Coverage(r.Context(), r.URL.Query().Get("prefix")) })
}

func (l *retentionService) getExpiry(r *http.Request) (any, error) {
	const maxDays = 36500
	asked := cmp.Or(r.URL.Query().Get("days"), "90")
	days, err := strconv.Atoi(asked)
	if err != nil || days < 0 || days > maxDays {
		return nil, invalid("days %.40q: expected a number from 0 to %d", asked, maxDays)
	}
	return l.survey(r, func(m *disposal.Retention) (any, error) {
		return m.Expiry(r.Context(), r.URL.Query().Get("prefix"), time.Duration(days)*24*time.Hour)
	})
}

func (l *retentionService) getEffect(r *http.Request) (any, error) {
	q := r.URL.Query()
	change := retention.Action{Kind: retention.ActionKind(q.Get("kind")), Target: q.Get("target"), To: q.Get("value")}
	return l.survey(r, func(m *disposal.Retention) (any, error) { return m.Effect(r.Context(), change) })
}
