package server

import (
	"cmp"
	"context"
	"net/http"

	"graven/internal/engine/vault"
	"graven/internal/oversight/timeproof"
	"graven/internal/server/reads"
)

func (s *Server) getTimeProof(w http.ResponseWriter, r *http.Request) {
	file, err := s.timeProof(r)
	if err != nil {
		fail(w, err)
		return
	}
	private(w, r, "no-cache")
	send(w, r, "text/plain; charset=utf-8", file)
}

// mayProveTimed requires the rights for the subject, and those for a record, because the support shows one whole.
func (s *Server) mayProveTimed(ctx context.Context, vault, subject string) (*vault.Vault, error) {
	l := &ledgerService{s}
	v, err := l.vault(ctx, vault, proveRight, nil)
	if err == nil && hasTables(v) { // as in Prove
		_, err = l.vault(ctx, vault, read, nil)
	}
	if a, prefix := scopeOf(subject); err == nil {
		_, err = l.vault(ctx, vault, a, prefix)
	}
	return v, err
}

func (s *Server) timeProof(r *http.Request) ([]byte, error) {
	ctx, subject := r.Context(), r.URL.Query().Get("subject")
	v, err := s.mayProveTimed(ctx, r.PathValue("vault"), subject)
	if err != nil {
		return nil, err
	}
	stamped, badStamped := querySwitch(r, "stamped")
	anchored, badAnchored := querySwitch(r, "anchored")
	cosigned, badCosigned := querySwitch(r, "cosigned")
	if err := cmp.Or(badStamped, badAnchored, badCosigned); err != nil {
		return nil, err
	}
	if subject == "" || !stamped && !anchored {
		return nil, invalid("expected the query parameter subject, with stamped=true, anchored=true or both")
	}
	view := v.View()
	if cosigned {
		if view, err = s.cosigned(ctx, v); err != nil {
			return nil, err
		}
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	done, err := (&ledgerService{s}).turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	file, err := timeproof.Make(ctx, view, v.VKeys()[0], subject, timeproof.Options{Stamped: stamped, Anchored: anchored})
	if err != nil {
		return nil, err
	}
	var items reads.Items
	items.Line(file)
	event := reads.Event{How: "Prove", Query: r.URL.RequestURI()}
	event.Key, event.Range = keysOf(subject)
	return file, bodyOf(ctx).record(event, &items)
}
