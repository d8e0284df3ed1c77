package server

import (
	"encoding/json"
	"net/http"
	"strings"

	"graven/internal/server/routes"
)

// accessRoutes tell who has access to a vault.
func (s *Server) accessRoutes() []routes.Route {
	return []routes.Route{
		{
			Pattern: "GET /access/{vault}", Handler: answerJSON(s.getAccess), Status: "200", Gives: anyJSON,
			Does: "Returns {grants}: the actor, roles, prefix, tables, expiry, record and credential of each grant. A token is named only as token. Requires the audit or admin role.",
		},
		{
			Pattern: "GET /access/{vault}/self", Handler: answerJSON(s.getOwnAccess), Status: "200", Gives: anyJSON,
			Does: "Returns the caller's actor, roles, prefix and expiry in the vault, and whether it may write and manage.",
		},
	}
}

// getAccess shows an auditor nothing that a backup or a sync would not.
func (s *Server) getAccess(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	d.Public = false // a public log has only the hashes of grants
	v, err := d.vault(readLog, nil)
	if err != nil {
		return nil, err
	}
	grants, err := Grants(v)
	if err != nil {
		return nil, err
	}
	type listed struct {
		Grant
		Credential string `json:"credential"`
		Seq        uint64 `json:"seq"`
	}
	list := make([]listed, len(grants))
	for i, g := range grants {
		if list[i] = (listed{g, g.Credential, g.Seq}); strings.HasPrefix(g.Credential, "token:") {
			list[i].Credential = "token"
		}
	}
	text, _ := json.Marshal(object{"grants": list}) // it has only strings, numbers and times
	return json.RawMessage(text), bodyOf(r.Context()).showLines(r.URL.RequestURI(), text)
}

func (s *Server) getOwnAccess(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	d.Public = false // only a grant has rights to report
	if _, err := d.vault(look, nil); err != nil {
		return nil, err
	}
	_, noWrite := d.May(write, d.Scope(write))
	_, noManage := d.May(manage, nil)
	return struct {
		Grant
		Root   bool    `json:"root"`
		Write  bool    `json:"write"`
		Manage bool    `json:"manage"`
		Groups []Grant `json:"groups,omitempty"`
	}{Grant{Actor: d.actor(), Roles: d.Roles, Prefix: d.Prefix, Expires: d.Expires}, d.Root, noWrite == nil, noManage == nil, d.grant.parts}, nil
}
