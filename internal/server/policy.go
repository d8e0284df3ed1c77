package server

import (
	"net/http"
	"strconv"
)

// getPolicy answers with the policy document that a record names by its hash. An auditor needs it to know which rules
// are in force.
func (s *Server) getPolicy(w http.ResponseWriter, r *http.Request) {
	text, err := s.policyOf(r)
	if err == nil {
		err = settle(r.Context(), int64(cap(text)))
	}
	if err == nil {
		err = bodyOf(r.Context()).showLines(r.URL.RequestURI(), text)
	}
	if err != nil {
		fail(w, err)
		return
	}
	private(w, r, "no-cache")
	send(w, r, "application/json", text)
}

func (s *Server) policyOf(r *http.Request) ([]byte, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	seq, err := strconv.ParseUint(r.PathValue("seq"), 10, 64)
	if err != nil {
		return nil, invalid("path %q: expected /records/VAULT/SEQ/policy, where SEQ is a number", r.URL.Path)
	}
	v, err := d.vault(readLog, nil)
	if err == nil { // a public log has only the document's hash
		v, err = d.vault(read, nil)
	}
	if err != nil {
		return nil, err
	}
	return v.View().PolicyText(seq)
}
