package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/people"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/server/idtoken"
)

type tokenClaims = map[string]any

// organisation is a server with a provider, which also accepts what a gateway sends in the header Shown.
type organisation struct {
	*running
	t        *testing.T
	provider *provider
	oidc     *server.OIDC
}

func newOrganisation(t *testing.T) *organisation {
	t.Parallel()
	p := newProvider(t)
	o, err := server.StartOIDC(t.Context(), idtoken.Options{Issuer: p.URL, Audience: "graven"})
	if err != nil {
		t.Fatal(err)
	}
	return &organisation{start(t, server.Options{OIDC: o, Gateway: "Shown"}), t, p, o}
}

func (o *organisation) signIn(subject string, more tokenClaims) string {
	claims := tokenClaims{}
	maps.Copy(claims, more)
	maps.Copy(claims, tokenClaims{"iss": o.provider.URL, "sub": subject, "aud": "graven", "exp": time.Now().Add(24 * time.Hour).Unix()})
	return o.provider.token(o.t, "ES256", claims)
}

func (o *organisation) give(kind, name string, g server.Grant) (credential string) {
	o.t.Helper()
	g.Credential = kind + ":" + o.provider.URL + " " + name
	if _, err := g.Put(o.t.Context(), o.vault, retention.Change{Actor: "a test"}); err != nil {
		o.t.Fatal(err)
	}
	return g.Credential
}

func (o *organisation) revoke(credential string) {
	o.t.Helper()
	if _, err := server.Revoke(o.t.Context(), o.vault, retention.Change{Actor: "a test"}, credential); err != nil {
		o.t.Fatal(err)
	}
}

// nameOf returns the actor of a token, or "" if it has no access. A gateway must lead to the same.
func (o *organisation) nameOf(token string) string {
	o.t.Helper()
	shown, err := server.GatewayTokenCredential(o.t.Context(), token, o.oidc)
	var direct, forwarded struct{ Actor string }
	_, first := o.do(o.t, "GET", "/access/main/self", nil, "Authorization", "Bearer "+token)
	_, second := o.do(o.t, "GET", "/access/main/self", nil, "Authorization", "", "Shown", shown)
	err = errors.Join(err, json.Unmarshal([]byte(first), &direct), json.Unmarshal([]byte(second), &forwarded))
	if err != nil || direct != forwarded {
		o.t.Fatalf("%s, but through a gateway %s: %v", first, second, err)
	}
	return direct.Actor
}

func TestPeopleVectors(t *testing.T) {
	o := newOrganisation(t)
	var vectors struct {
		Claims                    tokenClaims
		Member                    string
		Proves, Others, Malformed []string
	}
	text, err := os.ReadFile("../../testdata/format/grant/people.json")
	text = []byte(strings.ReplaceAll(string(text), "https://login.example", o.provider.URL))
	if err := errors.Join(err, json.Unmarshal(text, &vectors)); err != nil {
		t.Fatal(err)
	}
	ann := o.signIn("17", vectors.Claims)
	for _, credential := range slices.Concat(vectors.Proves, vectors.Others, vectors.Malformed) {
		_, err := server.Grant{Credential: credential, Actor: "label", Roles: []string{"read"}}.Put(t.Context(), o.vault, retention.Change{Actor: "a test"})
		if (err != nil) != (slices.Contains(vectors.Malformed, credential) || people.CheckNew(credential) != nil) {
			t.Fatalf("%s: %v", credential, err)
		}
		if err != nil {
			continue
		}
		want := vectors.Member
		if slices.Contains(vectors.Others, credential) {
			want = ""
		} else if strings.HasPrefix(credential, "oidc-email:") {
			want = "label"
		}
		if got := o.nameOf(ann); got != want {
			t.Errorf("%s: the actor is %q, expected %q", credential, got, want)
		}
		o.revoke(credential)
	}
}

func TestOwnGrantPrecedesGroups(t *testing.T) {
	o, read := newOrganisation(t), []string{"read"}
	o.give("oidc-claim", "groups=staff", server.Grant{Actor: "staff", Roles: []string{"admin"}})
	o.give("oidc-email", "kim@example.com", server.Grant{Actor: "kim", Roles: read})
	o.give("oidc", "own", server.Grant{Actor: "olga", Roles: read})
	o.give("oidc", "left", server.Grant{Actor: "lee", Roles: read, Expires: time.Now().Add(-time.Hour)})
	member := "s@" + o.provider.URL
	for _, c := range []struct {
		subject, want string
		claims        tokenClaims
	}{
		{"own", "olga", tokenClaims{"email_verified": true}},
		{"left", "", nil},
		{"", "", nil},
		{"s", "kim", tokenClaims{"email_verified": "true"}},
		{"s", "kim", tokenClaims{"xms_edov": true}},
		{"s", "kim", tokenClaims{"xms_edov": "1"}},
		{"s", member, tokenClaims{"xms_edov": "0"}},
		{"s", member, tokenClaims{"name": "kim", "preferred_username": "kim"}},
		{"s", member, tokenClaims{"email_verified": false, "xms_edov": true}},
		{"s", member, tokenClaims{"email_verified": true, "email": "\u212aim@example.com"}},
		{"s", member, tokenClaims{"email_verified": true, "email": strings.Repeat("k", 24<<10) + "@example.com"}},
	} {
		claims := tokenClaims{"groups": []string{"staff"}, "email": "kim@example.com"}
		maps.Copy(claims, c.claims)
		if got := o.nameOf(o.signIn(c.subject, claims)); got != c.want {
			t.Errorf("%q with %.40v is %q, expected %q", c.subject, c.claims, got, c.want)
		}
	}
	if name := o.nameOf(o.signIn(strings.Repeat("s", 255), tokenClaims{"groups": "staff"})); name == "" || len(name) > 256 {
		t.Errorf("a long subject is named %q", name)
	}
	overage := o.signIn("s", tokenClaims{"_claim_names": tokenClaims{"groups": "src1"}, "_claim_sources": tokenClaims{"src1": tokenClaims{"endpoint": o.provider.URL}}})
	if _, text := o.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+overage); !strings.Contains(text, "left the groups out") {
		t.Error(text)
	}
}

// The oracle is a plain token for each group, with the same grant.
func TestMemberGetsWhatEachGroupGives(t *testing.T) {
	o := newOrganisation(t)
	o.put(t, "a/k", "1", "a/b/k", "2", "c/k", "3", "k", "4")
	requests := []string{"GET /access/main", "GET /log/main/checkpoint", "GET /timestamps/main", "GET /events/main", "GET /versions/main?prefix=c/&actor=x"}
	for _, key := range []string{"a/k", "a/b/k", "c/k", "k"} {
		requests = append(requests, "GET /values/main/"+key, "PUT /values/main/"+key, "GET /versions/main?prefix="+key)
	}
	allowed := func(token string) (set uint64) {
		for i, request := range requests {
			method, path, _ := strings.Cut(request, " ")
			a, text := o.do(t, method, path, nil, "Authorization", "Bearer "+token)
			if a.StatusCode == http.StatusOK {
				set |= 1 << i
			} else if a.StatusCode != http.StatusForbidden {
				t.Fatalf("%s: %s", request, text)
			}
		}
		return set
	}
	gives := map[string]uint64{}
	for _, role := range server.Roles {
		for _, prefix := range []string{"", "a/", "a/b/", "c/"} {
			g := server.Grant{Actor: "group", Roles: []string{role}, Prefix: prefix}
			o.give("oidc-claim", "groups="+role+" "+prefix, g)
			gives[role+" "+prefix] = allowed(o.grant(t, g))
		}
	}
	o.give("oidc-claim", "groups=former", server.Grant{Actor: "group", Roles: []string{"admin"}, Expires: time.Now().Add(-time.Hour)})
	names, random := slices.Sorted(maps.Keys(gives)), rand.New(rand.NewPCG(1, 2))
	for range 40 {
		groups, want := []string{"former"}, uint64(0)
		for range 2 + random.IntN(2) {
			name := names[random.IntN(len(names))]
			groups, want = append(groups, name), want|gives[name]
		}
		if got := allowed(o.signIn("ann", tokenClaims{"groups": groups})); got != want {
			t.Errorf("%q allow the requests %b, expected %b", groups, got, want)
		}
	}
}

func TestGroupsDoNotCombineInSQL(t *testing.T) {
	o := newOrganisation(t)
	o.give("oidc-claim", "groups=r", server.Grant{Actor: "r", Roles: []string{"read"}})
	o.give("oidc-claim", "groups=w", server.Grant{Actor: "w", Roles: []string{"append"}})
	o.give("oidc-claim", "groups=p", server.Grant{Actor: "p", Roles: []string{"admin", "prove"}, Prefix: "p/"})
	o.give("oidc-claim", "groups=t", server.Grant{Actor: "t", Tables: []server.TableGrant{{Table: "t", Actions: []string{"select"}}}})
	o.give("oidc-claim", "groups=z", server.Grant{Actor: "z", Roles: []string{"admin"}})
	for groups, want := range map[string]string{
		"r w": "&{[{* [select]} {* [insert]}] true true}",
		"p t": "&{[{t [select]}] false false}",
		"t z": "<nil>",
		"p r": "denied",
	} {
		guest, err := o.handler.Guest(t.Context(), "main", o.signIn("ann", tokenClaims{"groups": strings.Fields(groups)}))
		if err != nil {
			t.Fatal(err)
		}
		_, _, limits, err := guest.EnterTables(t.Context(), true)
		got := fmt.Sprint(limits)
		if errors.Is(err, base.ErrDenied) {
			got = "denied"
		}
		if oversees := guest.Oversee(t.Context(), true) == nil; got != want || oversees != (groups == "t z") {
			t.Errorf("%s: %s, expected %s; oversees: %v; %v", groups, got, want, oversees, err)
		}
	}
}

func TestApprovalsCountPeople(t *testing.T) {
	o := newOrganisation(t)
	admins := server.Grant{Actor: "admins", Roles: []string{"admin"}}
	group := o.give("oidc-claim", "groups=admins", admins)
	own := o.give("oidc", "olga", server.Grant{Actor: "olga", Roles: admins.Roles})
	o.give("oidc-email", "kim@example.com", server.Grant{Actor: "kim", Roles: admins.Roles})
	try := func(name, method, path, body string, allowed bool) {
		t.Helper()
		token := o.signIn(name, tokenClaims{"groups": "admins", "email": name + "@example.com", "email_verified": true})
		a, text := o.do(t, method, path, strings.NewReader(body), "Authorization", "Bearer "+token, "Content-Type", "application/json")
		if (a.StatusCode == http.StatusOK) != allowed {
			t.Fatalf("%s, %s: %s", name, path, text)
		}
		if !allowed && !strings.Contains(text, "approv") {
			t.Fatalf("%s, %s is refused for another reason: %s", name, path, text)
		}
	}
	ann := "ann@" + o.provider.URL
	approval := fmt.Sprintf(`{"kind":"release","target":"hold/m","until":%q,"reason":"r"}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	const release = `{"vault":"main","matter":"m","reason":"r"}`
	if _, err := retentionadmin.New(o.vault).PlaceHold(t.Context(), "m", retention.Scope{Kind: retention.OfPrefix, Value: "a/"}, retention.Change{Actor: "a test", Reason: "r", Future: true}); err != nil {
		t.Fatal(err)
	}
	try("bob", "PUT", "/retention/main/approvers", `{"actions":["release"],"actors":["admins"]}`, false)
	try("bob", "PUT", "/retention/main/approvers", `{"actions":["release"],"actors":["`+ann+`","kim","olga"],"reason":"r"}`, true)
	try("bob", "PUT", "/retention/main/approvals", approval, false)
	try("ann", "PUT", "/retention/main/approvals", approval, true)
	try("ann", "POST", retentionAPI+"ReleaseHold", release, false)
	try("ann", "POST", adminAPI+"CreateGrant", fmt.Sprintf(`{"vault":"main","grant":{"credential":%q,"actor":%q,"roles":["admin"]}}`, group+"2", ann), false)

	o.revoke(group) // which ends the approval
	o.give("oidc-claim", "groups=admins", admins)
	try("bob", "POST", retentionAPI+"ReleaseHold", release, false)
	try("ann", "PUT", "/retention/main/approvals", approval, true)

	o.revoke(own)
	try("olga", "POST", retentionAPI+"ReleaseHold", release, false)
	if name := o.nameOf(o.signIn("kim", tokenClaims{"groups": "admins"})); name != "" {
		t.Errorf("without an address, the approver kim is %q", name)
	}
	try("bob", "POST", retentionAPI+"ReleaseHold", release, true)
}

func TestRevokingOneGroupEndsItsWork(t *testing.T) {
	o := newOrganisation(t)
	o.give("oidc-claim", "groups=r", server.Grant{Actor: "r", Roles: []string{"read"}})
	writers := o.give("oidc-claim", "groups=w", server.Grant{Actor: "w", Roles: []string{"append"}})
	guest, err := o.handler.Guest(t.Context(), "main", o.signIn("ann", tokenClaims{"groups": []string{"r", "w"}}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := guest.Bind(t.Context())
	defer stop()
	if _, _, _, err := guest.EnterTables(ctx, true); err != nil {
		t.Fatal(err)
	}
	o.revoke(writers)
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, base.ErrDenied) {
		t.Error(err)
	}
}
