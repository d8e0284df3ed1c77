package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/retentionwire"
	"graven/internal/wire/signedwire"
)

// Bind gives a class to all later values under a prefix or in a table. An override also requires the role governance.
func (r *Retention) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := b.Scope.Check(); err != nil { // JSON would replace what is not UTF-8
		return 0, fmt.Errorf("client: %w", err)
	}
	binds := putsNote(named(retain.BindKey(b.Scope)), retain.Note{Binding: &b, Reason: by.Reason})
	return r.put(expectScoped(ctx, b.Scope, binds, overrides(by)), "bindings", retentionwire.BindingChange{Binding: b, Change: by, DryRun: retain.IsRehearsal(ctx)}, binds)
}

// Unbind removes the binding of a scope. Stored values keep their class.
func (r *Retention) Unbind(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	unbinds := signedwire.Writes(retain.BindKey(s), nil)
	q := retentionwire.BindingChange{Binding: retention.Binding{Scope: s}, Change: by, Remove: true, DryRun: retain.IsRehearsal(ctx)}
	return r.put(signedwire.ExpectOnly(ctx, unbinds, overrides(by)), "bindings", q, unbinds)
}

// bindings returns those in force. It is proven that none is left out.
func (r *Retention) bindings(ctx context.Context) (list []retention.Binding, _ error) {
	for f, err := range r.c.facts(ctx, retain.BindPrefix, 0) {
		if err == nil && f.note.Binding == nil {
			err = lie(fmt.Errorf("the fact %q has no binding", f.key))
		}
		if err != nil {
			return nil, err
		}
		list = append(list, *f.note.Binding)
	}
	return list, nil
}

// put is [change] for a plain route.
func (r *Retention) put(ctx context.Context, route string, request any, expected ...func(record.Op) bool) (_ uint64, err error) {
	defer r.c.translateError(&err)
	body, err := json.Marshal(request)
	if err != nil {
		return 0, err
	}
	known, err := r.c.memory.refresh()
	if err != nil {
		return 0, err
	}
	var answer struct{ Seq uint64 }
	if err := r.c.callJSON(signedwire.ExpectOnly(ctx, expected...), http.MethodPut, "/retention/"+r.c.vault+"/"+route, body, &answer); err != nil || retain.IsRehearsal(ctx) {
		return 0, err
	}
	return r.proveChange(ctx, answer.Seq, known, expected)
}

// overrides accepts the fact of an override, if the change asks for one.
func overrides(by retention.Change) func(record.Op) bool {
	is := putsNote(named(retain.OverrideKey), retain.Note{Reason: by.Reason})
	return func(op record.Op) bool { return by.Override && is(op) }
}

// expectScoped is [signedwire.ExpectOnly] for a fact about a scope. The first one about a table comes with the table's
// markers, and a condition on its definition.
func expectScoped(ctx context.Context, s retention.Scope, allowed ...func(record.Op) bool) context.Context {
	if s, _ = s.Dates(); s.Kind != retention.OfTable {
		return signedwire.ExpectOnly(ctx, allowed...)
	}
	return signedwire.Expect(ctx, signedwire.Expected{Accepts: func(draft []record.Op) bool {
		for _, op := range draft {
			ok := strings.HasPrefix(string(op.Key), retain.TablePrefix+s.Value+"/")
			for _, accepts := range allowed {
				ok = ok || accepts(op)
			}
			if op.Kind != record.OpIf && (!ok || op.Space != record.SpaceSystem) {
				return false
			}
		}
		return true
	}})
}
