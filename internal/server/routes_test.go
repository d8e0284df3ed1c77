package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// right is what a request needs of its caller, and stands here a second time: a slip in the
// server's own table shows as a difference.
type right struct {
	roles []string // that have it
	part  bool     // it is enough to have it for the keys that begin with p/
	named bool     // but then the role must be named for it
	all   bool     // anybody who is known has it in all vaults

	granted bool // any grant in the vault is enough
}

var (
	looks   = right{roles: []string{"append", "read", "prove", "audit", "admin"}, part: true}
	writes  = right{roles: []string{"append", "admin"}, part: true}
	reads   = right{roles: []string{"read", "audit", "admin"}, part: true}
	readAll = right{roles: []string{"read", "audit", "admin"}}
	proves  = right{roles: []string{"read", "prove", "audit", "admin"}, part: true, named: true}
	audits  = right{roles: []string{"audit", "admin"}}
	manages = right{roles: []string{"admin"}}
	nobodys = right{} // the server's own token alone
)

// entry is a request to a route. VAULT stands for the name of a vault, UPLOAD for a value that
// its caller has sent, as far as he may.
type entry struct {
	right
	path, body string
	gone       string // what who may do it hears in the end; empty: that it was done
}

const ledgerAPI, adminAPI = "/graven.v1.LedgerService/", "/graven.v1.AdminService/"

const retentionAPI = "/graven.v1.RetentionService/"

const somePolicy = `{"v":1,"kind":"policy","features":["tx/1"],"classes":["main"]}`

// entries has one for each route: TestRights fails if one is missing.
var entries = map[string]entry{
	"GET /log/{vault}/{path...}":               {right: looks, path: "/log/VAULT/checkpoint"},
	"GET /values/{vault}/{key...}":             {right: reads, path: "/values/VAULT/p%2Fa"},
	"PUT /values/{vault}/{key...}":             {right: writes, path: "/values/VAULT/p%2Fb", body: "v"},
	"DELETE /values/{vault}/{key...}":          {right: writes, path: "/values/VAULT/p%2Fnone", gone: "not_found"},
	"GET /values/{vault}":                      {right: reads, path: "/values/VAULT?key=p%2Fa"},
	"PUT /values/{vault}":                      {right: writes, path: "/values/VAULT?key=p%2Fb", body: "v"},
	"DELETE /values/{vault}":                   {right: writes, path: "/values/VAULT?key=p%2Fnone", gone: "not_found"},
	"GET /versions/{vault}":                    {right: reads, path: "/versions/VAULT?prefix=p%2F"},
	"GET /records/{vault}/{seq}":               {right: readAll, path: "/records/VAULT/2"},
	"GET /records/{vault}/{seq}/{op}":          {right: readAll, path: "/records/VAULT/2/0"},
	"GET /records/{vault}/{seq}/reason":        {right: reads, path: "/records/VAULT/2/reason", gone: "not_found"},
	"GET /records/{vault}/{seq}/claimed-actor": {right: reads, path: "/records/VAULT/2/claimed-actor", gone: "not_found"},
	"GET /records/{vault}/{seq}/policy":        {right: audits, path: "/records/VAULT/0/policy"},
	"POST /keys/{vault}":                       {right: nobodys, path: "/keys/VAULT"},
	"GET /sync/{vault}/position":               {right: nobodys, path: "/sync/VAULT/position", gone: "already_exists"},
	"POST /sync/{vault}/delta":                 {right: nobodys, path: "/sync/VAULT/delta", body: "graven-delta 1 0 0 2 0\n", gone: "already_exists"},
	"GET /sync/{vault}/delta":                  {right: audits, path: "/sync/VAULT/delta"},
	"GET /sync/{vault}/files/{path...}":        {right: audits, path: "/sync/VAULT/files/checkpoint"},
	"GET /witnesses/{vault}":                   {right: manages, path: "/witnesses/VAULT"},
	"PUT /witnesses/{vault}":                   {right: nobodys, path: "/witnesses/VAULT", body: `{"policy":"quorum none\n"}`},
	"GET /sql/{vault}/proof":                   {right: readAll, path: "/sql/VAULT/proof?query=x"},
	"POST /sql/{vault}":                        {right: readAll, path: "/sql/VAULT", body: `{}`},
	"GET /reads/{vault}":                       {right: looks, path: "/reads/VAULT"}, // each his own
	"POST /uploads/{vault}":                    {right: writes, path: "/uploads/VAULT"},
	"HEAD /uploads/{vault}/{id}":               {right: writes, path: "/uploads/VAULT/UPLOAD"},
	"PATCH /uploads/{vault}/{id}":              {right: writes, path: "/uploads/VAULT/UPLOAD", body: "v"},
	"DELETE /uploads/{vault}/{id}":             {right: writes, path: "/uploads/VAULT/UPLOAD"},

	"GET /policy/{vault}":               {right: audits, path: "/policy/VAULT"},
	"PUT /policy/{vault}":               {right: manages, path: "/policy/VAULT?after=99", body: somePolicy, gone: "failed_precondition"},
	"POST /policy/{vault}/proposals":    {right: manages, path: "/policy/VAULT/proposals?after=99", body: somePolicy, gone: "failed_precondition"},
	"POST /authority/{vault}/proposals": {right: manages, path: "/authority/VAULT/proposals", body: `{}`, gone: "invalid_argument"},
	"POST /witnesses/{vault}/proposals": {right: manages, path: "/witnesses/VAULT/proposals", body: `{"policy":"none"}`, gone: "invalid_argument"},
	"POST /documents/{vault}":           {right: manages, path: "/documents/VAULT", body: "none", gone: "invalid_argument"},

	"GET /vaults":                             {right: right{all: true}, path: "/vaults"},
	"POST /checks/{vault}":                    {right: manages, path: "/checks/VAULT?quick=true"},
	"POST /checks/{vault}/snapshots/{number}": {right: manages, path: "/checks/VAULT/snapshots/99", gone: "not_found"},
	"POST /backups/{vault}":                   {right: audits, path: "/backups/VAULT", body: `{}`, gone: "invalid_argument"},

	"PUT /retention/{vault}/bindings":  {right: manages, path: "/retention/VAULT/bindings", body: `{}`, gone: "invalid_argument"},
	"PUT /retention/{vault}/approvers": {right: manages, path: "/retention/VAULT/approvers", body: `{}`, gone: "invalid_argument"},
	"PUT /retention/{vault}/approvals": {right: manages, path: "/retention/VAULT/approvals", body: `{}`, gone: "invalid_argument"},
	"PUT /retention/{vault}/write-off": {right: manages, path: "/retention/VAULT/write-off", body: `{}`, gone: "invalid_argument"},
	"PUT /retention/{vault}/removal":   {right: nobodys, path: "/retention/VAULT/removal", body: `{"reason":1}`, gone: "invalid_argument"},
	"GET /retention/{vault}/end":       {right: audits, path: "/retention/VAULT/end"},
	"GET /retention/{vault}/coverage":  {right: readAll, path: "/retention/VAULT/coverage"},
	"GET /retention/{vault}/expiry":    {right: readAll, path: "/retention/VAULT/expiry"},
	"GET /retention/{vault}/effect":    {right: readAll, path: "/retention/VAULT/effect?kind=release&target=hold/m"},
	"GET /access/{vault}":              {right: audits, path: "/access/VAULT"},
	"GET /access/{vault}/self":         {right: looks, path: "/access/VAULT/self"},

	"GET /retention/{vault}/inventory":       {right: audits, path: "/retention/VAULT/inventory?values=true"},
	"PUT /retention/{vault}/holds-confirmed": {right: manages, path: "/retention/VAULT/holds-confirmed", body: `{}`},

	// This server asks no time-stamp authorities.
	"GET /timestamps/{vault}":                {right: right{roles: proves.roles, part: true}, path: "/timestamps/VAULT"},
	"PUT /timestamps/{vault}":                {right: manages, path: "/timestamps/VAULT", body: `{"authorities":[]}`, gone: "failed_precondition"},
	"POST /timestamps/{vault}/stamps":        {right: manages, path: "/timestamps/VAULT/stamps", gone: "failed_precondition"},
	"POST /timestamps/{vault}/renewals":      {right: manages, path: "/timestamps/VAULT/renewals", gone: "failed_precondition"},
	"GET /timestamps/{vault}/evidence/{seq}": {right: proves, path: "/timestamps/VAULT/evidence/2?value=sha256:4c94485e0c21ae6c41ce1dfe7b6bfaceea5ab68e40a2476f50208e526f506080", gone: "failed_precondition"},
	"GET /packages/{vault}":                  {right: audits, path: "/packages/VAULT?prefix=p%2Fa"},

	// Nor does it ask other logs.
	"GET /anchoring/{vault}":          {right: right{roles: proves.roles}, path: "/anchoring/VAULT"},
	"PUT /anchoring/{vault}":          {right: manages, path: "/anchoring/VAULT", body: `{"off":true}`, gone: "failed_precondition"},
	"GET /anchoring/{vault}/anchors":  {right: right{roles: proves.roles}, path: "/anchoring/VAULT/anchors"},
	"POST /anchoring/{vault}/anchors": {right: manages, path: "/anchoring/VAULT/anchors", gone: "failed_precondition"},
	"GET /timeproofs/{vault}":         {right: right{roles: proves.roles}, path: "/timeproofs/VAULT?subject=p%2Fa&stamped=true", gone: "failed_precondition"},

	"GET /events/{vault}":                   {right: reads, path: "/events/VAULT"},
	"PUT /events/{vault}/{stream}":          {right: manages, path: "/events/VAULT/app", body: `{"time":1}`, gone: "invalid_argument"},
	"POST /events/{vault}/{stream}":         {right: right{roles: writes.roles}, path: "/events/VAULT/app", body: `{"n":1}`},
	"POST /events/{vault}/{stream}/v1/logs": {right: right{roles: writes.roles}, path: "/events/VAULT/app/v1/logs", gone: "invalid_argument"},

	"GET /status": {right: right{all: true}, path: "/status"},

	// This server has no SQL sessions, in which each statement is checked by itself.
	"POST /sql/{vault}/sessions":      {right: right{granted: true}, path: "/sql/VAULT/sessions", gone: "not_found"},
	"POST /sql/{vault}/sessions/{id}": {right: right{granted: true}, path: "/sql/VAULT/sessions/none?offset=0", body: "v", gone: "not_found"},

	// This server is of no cluster.
	"GET /cluster/status":               {right: nobodys, path: "/cluster/status", gone: "not_found"},
	"POST /cluster/nodes":               {right: nobodys, path: "/cluster/nodes", body: `{"name":"d"}`, gone: "not_found"},
	"PUT /cluster/nodes/{name}":         {right: nobodys, path: "/cluster/nodes/d", body: `{"address":"d:7412"}`, gone: "not_found"},
	"DELETE /cluster/nodes/{name}":      {right: nobodys, path: "/cluster/nodes/d", gone: "not_found"},
	"POST /cluster/vaults/{vault}/move": {right: nobodys, path: "/cluster/vaults/main/move?group=2", gone: "not_found"},
	"PUT /cluster/membership":           {right: nobodys, path: "/cluster/membership", body: `{"statement":"s"}`, gone: "not_found"},
	"POST /cluster/transfer":            {right: nobodys, path: "/cluster/transfer", gone: "not_found"},

	ledgerAPI + "ListVaults":       {right: right{all: true}, body: `{}`},
	ledgerAPI + "Commit":           {right: writes, body: `{"vault":"VAULT","ops":[{"put":{"key":"p/c","text":"v"}}]}`},
	ledgerAPI + "CommitStream":     {right: writes, body: `{"vault":"VAULT","ops":[{"put":{"key":"p/c","text":"v"}}]}`},
	ledgerAPI + "Get":              {right: reads, body: `{"vault":"VAULT","key":"p/a"}`},
	ledgerAPI + "List":             {right: reads, body: `{"vault":"VAULT","prefix":"p/"}`},
	ledgerAPI + "ListVersions":     {right: reads, body: `{"vault":"VAULT","key":"p/a"}`},
	ledgerAPI + "Diff":             {right: reads, body: `{"vault":"VAULT","prefix":"p/","from":{"seq":1}}`},
	ledgerAPI + "Find":             {right: audits, body: `{"vault":"VAULT","value":"sha256:4c94485e0c21ae6c41ce1dfe7b6bfaceea5ab68e40a2476f50208e526f506080"}`},
	ledgerAPI + "ListRecords":      {right: audits, body: `{"vault":"VAULT"}`},
	ledgerAPI + "Follow":           {right: audits, body: `{"vault":"VAULT"}`},
	ledgerAPI + "Prove":            {right: proves, body: `{"vault":"VAULT","subject":"p/a"}`},
	ledgerAPI + "ProveConsistency": {right: looks, body: `{"vault":"VAULT","oldSizes":[2]}`},
	ledgerAPI + "GetStatus":        {right: audits, body: `{"vault":"VAULT"}`},
	ledgerAPI + "ListSnapshots":    {right: audits, body: `{"vault":"VAULT"}`},

	adminAPI + "CreateVault":    {right: nobodys, body: `{"name":"VAULT"}`, gone: "already_exists"},
	adminAPI + "CreateSnapshot": {right: manages, body: `{"vault":"VAULT"}`},
	adminAPI + "DropSnapshot":   {right: manages, body: `{"vault":"VAULT","number":99}`, gone: "not_found"},
	adminAPI + "CreateGrant":    {right: manages, body: `{"vault":"VAULT","grant":{"actor":"x","roles":["read"]}}`},
	adminAPI + "ListGrants":     {right: manages, body: `{"vault":"VAULT"}`},
	adminAPI + "RevokeGrant":    {right: manages, body: `{"vault":"VAULT","credential":"cert:dns:none"}`, gone: "not_found"},

	retentionAPI + "GetRetention":    {right: readAll, body: `{"vault":"VAULT"}`},
	retentionAPI + "ListHolds":       {right: readAll, body: `{"vault":"VAULT"}`},
	retentionAPI + "ShowRetention":   {right: reads, body: `{"vault":"VAULT","key":"p/a"}`},
	retentionAPI + "SetClass":        {right: manages, body: `{"vault":"VAULT"}`, gone: "invalid_argument"},
	retentionAPI + "ExtendRetention": {right: manages, body: `{"vault":"VAULT"}`, gone: "invalid_argument"},
	retentionAPI + "RecordEvent":     {right: manages, body: `{"vault":"VAULT"}`, gone: "invalid_argument"},
	retentionAPI + "PlaceHold":       {right: manages, body: `{"vault":"VAULT"}`, gone: "invalid_argument"},
	retentionAPI + "ReleaseHold":     {right: manages, body: `{"vault":"VAULT","matter":"m","reason":"r"}`, gone: "not_found"},
	retentionAPI + "Dispose":         {right: manages, body: `{"vault":"VAULT"}`},
	retentionAPI + "Shred":           {right: manages, body: `{"vault":"VAULT","expired":true}`},
	retentionAPI + "ConfirmClock":    {right: manages, body: `{"vault":"VAULT"}`},
}

// tusHeaders are the headers that a request to a route of uploads needs.
func tusHeaders(route string) []string {
	switch route {
	case "POST /uploads/{vault}":
		return []string{"Upload-Length", "9"}
	case "PATCH /uploads/{vault}/{id}":
		return []string{"Upload-Offset", "0", "Content-Type", "application/offset+octet-stream"}
	}
	return nil
}

// try sends the request of an entry, as somebody.
func (r *running) try(t *testing.T, as, route, vault string, e entry) (end said) {
	t.Helper()
	body := strings.ReplaceAll(e.body, "VAULT", vault)
	if strings.HasPrefix(route, "/") {
		end, _ = r.ask(t, as, route, body)
		return end
	}
	path := strings.ReplaceAll(e.path, "VAULT", vault)
	if strings.Contains(path, "UPLOAD") {
		id := "none"
		if a, _ := r.do(t, "POST", "/uploads/"+vault, nil, "Authorization", "Bearer "+as, "Upload-Length", "9"); a.StatusCode == http.StatusCreated {
			id = strings.TrimPrefix(a.Header.Get("Location"), "/uploads/"+vault+"/")
			defer r.do(t, "DELETE", "/uploads/"+vault+"/"+id, nil, "Authorization", "Bearer "+as)
		}
		path = strings.ReplaceAll(path, "UPLOAD", id)
	}
	method, _, _ := strings.Cut(route, " ")
	headers := append(tusHeaders(route), "Authorization", "Bearer "+as)
	a, text := r.do(t, method, path, strings.NewReader(body), headers...)
	if strings.HasPrefix(route, "POST /uploads/") && a.StatusCode == http.StatusCreated {
		r.do(t, "DELETE", a.Header.Get("Location"), nil, "Authorization", "Bearer "+as)
	}
	if a.StatusCode < 300 {
		return said{}
	}
	if method == "HEAD" { // which has no body to say it in
		return said{Code: map[int]string{401: "unauthenticated", 403: "permission_denied", 404: "not_found", 503: "unavailable"}[a.StatusCode]}
	}
	if err := json.Unmarshal([]byte(text), &end); err != nil {
		t.Errorf("%s: %s: %s", route, a.Status, text)
	}
	return end
}

// enters answers any SQL of whoever may read the vault.
func enters(ctx context.Context, who *server.Guest, _ []byte) (any, error) {
	_, _, limits, err := who.EnterTables(ctx, false)
	if limits != nil {
		err = base.ErrDenied
	}
	return map[string]any{"rows": [][]string{{"done"}}}, err
}

// TestRights has everybody try everything, everywhere.
func TestRights(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: enters})
	routes := r.handler.Routes()
	services := ledgerpb.File_internal_wire_ledgerpb_ledger_proto.Services()
	for i := range services.Len() {
		for j := range services.Get(i).Methods().Len() {
			routes = append(routes, fmt.Sprintf("/%s/%s", services.Get(i).FullName(), services.Get(i).Methods().Get(j).Name()))
		}
	}
	if len(routes) != len(entries) {
		t.Errorf("%d routes, and %d entries in this test", len(routes), len(entries))
	}
	other, err := r.store.CreateVault(t.Context(), base.CreateOptions{Vault: "other"})
	if err != nil {
		t.Fatal(err)
	}
	r.put(t, "p/a", "v")

	type somebody struct {
		name, token, role string
		part, known       bool
	}
	all := []somebody{{name: "nobody"}, {name: "a stranger", token: server.NewToken()}, {name: "the operator", token: token, role: "root", known: true}}
	for _, role := range server.Roles {
		all = append(all,
			somebody{role, r.grant(t, server.Grant{Actor: "a " + role, Roles: []string{role}}), role, false, true},
			somebody{role + " of p/", r.grant(t, server.Grant{Actor: "a " + role, Roles: []string{role}, Prefix: "p/"}), role, true, true},
			somebody{role + " of q/", r.grant(t, server.Grant{Actor: "a " + role, Roles: []string{role}, Prefix: "q/"}), role + " elsewhere", true, true},
			somebody{role + " of another vault", grantIn(t, other, server.Grant{Actor: "a " + role, Roles: []string{role}}), "", false, true},
			somebody{role + " of yesterday", r.grant(t, server.Grant{Actor: "a " + role, Roles: []string{role}, Expires: time.Now().Add(-time.Hour)}), "", false, false},
		)
	}
	everyTable := []server.TableGrant{{Table: "*", Actions: server.TableActions()}} // gives nothing outside SQL
	all = append(all,
		somebody{"rights on tables", r.grant(t, server.Grant{Actor: "an app", Tables: everyTable}), "", false, true},
		somebody{"append with rights on tables", r.grant(t, server.Grant{Actor: "an app", Roles: []string{"append"}, Tables: everyTable}), "append", false, true},
	)
	gone := r.grant(t, server.Grant{Actor: "gone", Roles: []string{"admin"}})
	if _, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "a test"}, server.TokenCredential(gone)); err != nil {
		t.Fatal(err)
	}
	all = append(all, somebody{name: "who was dismissed", token: gone})

	tried := 0
	for _, route := range routes {
		e, ok := entries[route]
		if !ok {
			t.Errorf("%s: who may do this? There is no entry in this test", route)
			continue
		}
		for _, who := range all {
			role, elsewhere := strings.CutSuffix(who.role, " elsewhere")
			may := who.role == "root" || e.all || slices.Contains(e.roles, role) && (!who.part || e.part && !elsewhere)
			if elsewhere && (e.path == "/log/VAULT/checkpoint" || e.path == "/reads/VAULT" || route == "GET /timestamps/{vault}" || route == "GET /events/{vault}" || route == "GET /access/{vault}/self" || strings.HasSuffix(route, "/ProveConsistency") || strings.Contains(route, " /uploads/")) {
				may = slices.Contains(e.roles, role) // it is about no key
			}
			if e.granted {
				may = !strings.HasSuffix(who.name, "another vault")
			}
			if who.part && e.named && role != "prove" {
				may = false
			}
			want := "permission_denied"
			switch {
			case !who.known:
				want = "unauthenticated"
			case may:
				want = e.gone
			}
			end := r.try(t, who.token, route, "main", e)
			if tried++; end.Code != want {
				t.Errorf("%s, as %s: %q (%s), wanted %q", route, who.name, end.Code, end.Message, want)
			}
			if e.all || who.role == "root" {
				continue
			}
			// Who has nothing in a vault hears the same as if there were none.
			there, not := r.try(t, who.token, route, "other", e), r.try(t, who.token, route, "no-vault", e)
			if who.known && strings.HasSuffix(who.name, "another vault") {
				there = r.try(t, who.token, route, "main", e)
				there.Message = strings.ReplaceAll(there.Message, `"main"`, `"other"`)
			}
			there.Message = strings.ReplaceAll(there.Message, `"other"`, `"no-vault"`)
			want = "permission_denied"
			if !who.known {
				want = "unauthenticated"
			}
			if tried++; there != not || not.Code != want {
				t.Errorf("%s, as %s: of a vault that there is %+v, of one that there is not %+v, wanted %q", route, who.name, there, not, want)
			}
		}
		if strings.Contains(e.body+e.path, "VAULT") && e.right.roles != nil {
			if end := r.try(t, token, route, "no-vault", e); end.Code != "not_found" {
				t.Errorf("%s: the operator hears %+v of a vault that there is not", route, end)
			}
		}
	}
	t.Logf("%d tries", tried)
	if tried < 1500 {
		t.Errorf("%d tries", tried)
	}
}

// TestCaches: what somebody has to be known for, no cache keeps for others.
func TestCaches(t *testing.T) {
	for public, want := range map[bool]string{false: "private, ", true: "public, "} {
		r := start(t, server.Options{PublicLogs: public})
		if a, _ := r.do(t, "GET", "/log/main/tile/entries/000.p/2", nil); a.StatusCode != 200 || !strings.HasPrefix(a.Header.Get("Cache-Control"), want) {
			t.Errorf("public: %v: %s, %q", public, a.Status, a.Header.Get("Cache-Control"))
		}
	}
}

// TestPublicLogs: everybody may read the logs then, and nothing else.
func TestPublicLogs(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{PublicLogs: true, SQL: enters})
	r.put(t, "p/a", "v")
	for route, e := range entries {
		want := "unauthenticated"
		if strings.HasPrefix(route, "GET /log/") {
			want = ""
		}
		for _, who := range []string{"", "wrong"} {
			if end := r.try(t, who, route, "main", e); end.Code != want {
				t.Errorf("%s, as nobody: %+v, wanted %q", route, end, want)
			}
		}
	}
	if a, text := r.do(t, "GET", "/log/main/tile/entries/000.p/2", nil, "Authorization", ""); a.StatusCode != 200 {
		t.Errorf("records: %s: %s", a.Status, text)
	}
	// What this program does not understand of a grant may be a bound on it.
	other, err := r.store.CreateVault(t.Context(), base.CreateOptions{Vault: "other"})
	if err != nil {
		t.Fatal(err)
	}
	odd := grantIn(t, other, server.Grant{Actor: "odd", Roles: []string{"read"}})
	r.putSystem(t, "grant/"+server.TokenCredential(odd), `{"actor":"odd","roles":["admin"],"only":"on Sundays"}`)
	for route, e := range entries {
		if e.all || e.right.roles == nil || strings.HasPrefix(route, "GET /log/") || slices.Contains([]string{"ListRecords", "Follow", "GetStatus", "ListSnapshots", "Find", "ProveConsistency", "end"}, route[strings.LastIndexByte(route, '/')+1:]) {
			continue
		}
		if end := r.try(t, odd, route, "main", e); end.Code != "permission_denied" {
			t.Errorf("%s with a grant that is not understood: %+v", route, end)
		}
	}
}
