package server_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
)

func TestAHoldOnAPersonCoversTheOtherVaults(t *testing.T) {
	t.Parallel()
	r, ctx := start(t, server.Options{}), t.Context()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	vaults := map[string]*vault.Vault{"main": r.vault}
	for _, name := range []string{"calls", "plain"} {
		v, err := r.store.CreateVault(ctx, base.CreateOptions{Vault: name})
		check(v, err)
		vaults[name] = v
	}
	for name, subjects := range map[string][]string{"main": {"ann", "bob"}, "calls": {"ann", "cy"}} {
		check(retentionadmin.New(vaults[name]).SetClass(ctx, retention.Class{Name: "people", Mode: retention.Governance, Encrypt: true}, retention.Change{}))
		for _, subject := range subjects {
			tx := &vault.Tx{Class: "people", DataSubject: subject}
			tx.Put([]byte(subject), vault.Bytes(nil), vault.PutOptions{})
			check(vaults[name].Commit(ctx, tx))
		}
	}
	clerk := r.grant(t, server.Grant{Actor: "clerk", Roles: []string{"admin"}})
	hold := func(vault, matter, subject, more string) string {
		return fmt.Sprintf(`PlaceHold {"vault":%q,"matter":%q,"reason":"r","scope":{"kind":"data-subject","value":%q}%s}`, vault, matter, subject, more)
	}
	extend := func(year int, more string) string {
		return fmt.Sprintf(`ExtendRetention {"vault":"main","until":"%d-01-01T00:00:00Z","scope":{"kind":"data-subject","value":"ann"}%s}`, year, more)
	}
	const signer = "the root token, with a signed request"
	past := retention.Scope{Kind: retention.OfDataSubject, Value: "ann"}.During(retention.Dates{Before: time.Unix(1e9, 0).UTC()})
	for _, c := range []struct {
		as, request   string
		status        int
		refusal, says string
		written       string
	}{
		{token, hold("main", "a", "ann", `,"dryRun":true`), http.StatusOK, "", "calls", ""},
		{token, hold("main", "a", "ann", ""), http.StatusOK, "", "calls", "calls main"},
		{token, hold("main", "a", "ann", ""), http.StatusBadRequest, "already-held", "", ""},
		{token, hold("main", "a", "bob", ""), http.StatusOK, "", "", "main"},
		{token, hold("main", "a", "cy", ""), http.StatusOK, "", "calls", "calls main"},
		{token, hold("main", "a", "dee", ""), http.StatusNotFound, "none", "", ""},
		{token, hold("plain", "b", "ann", ""), http.StatusBadRequest, "other-vaults", `make it in vault \"calls\"`, ""},
		{token, hold("main", "b", "ann", `,"oneVault":true`), http.StatusOK, "", "", "main"},
		{token, hold("main", "b", "ann", ""), http.StatusBadRequest, "other-vaults", `make it in vault \"calls\"`, ""},
		{token, hold("calls", "b", "ann", ""), http.StatusOK, "", "main", "calls"},
		{token, fmt.Sprintf(`PlaceHold {"vault":"main","matter":"c","reason":"r","scope":{"kind":"dates","value":%q}}`, past.Value), http.StatusNotFound, "empty-dates", "", ""},
		{token, extend(2200, ""), http.StatusOK, "", "calls", "calls main"},
		{token, extend(2202, `,"oneVault":true`), http.StatusOK, "", "", "main"},
		{token, extend(2201, ""), http.StatusForbidden, "period-fixed", "", ""},
		{token, strings.Replace(extend(2204, `,"oneVault":true`), "main", "calls", 1), http.StatusOK, "", "", "calls"},
		{token, extend(2203, ""), http.StatusForbidden, "period-fixed, other-vaults", "calls", ""},
		{signer, hold("main", "c", "ann", ""), http.StatusForbidden, "other-vaults", "a signature counts in one vault", ""},
		// The answer is the same whether or not the hidden vault has the person.
		{clerk, hold("main", "d", "ann", ""), http.StatusForbidden, "other-vaults", "one_vault", ""},
		{clerk, hold("main", "d", "bob", ""), http.StatusForbidden, "other-vaults", "one_vault", ""},
		{clerk, hold("main", "d", "ann", `,"oneVault":true`), http.StatusOK, "", "", "main"},
	} {
		before := map[string]uint64{}
		for name, v := range vaults {
			before[name] = v.View().Size()
		}
		method, body, _ := strings.Cut(c.request, " ")
		path, headers := retentionAPI+method, []string{"Content-Type", "application/json", "Authorization", "Bearer " + c.as}
		if c.as == signer {
			path, headers = "/signed"+path, append(headers[:2], "Graven-Author", "actor=counsel&nonce="+strings.Repeat("n", 26))
		}
		answer, said := r.do(t, http.MethodPost, path, strings.NewReader(body), headers...)
		var written []string
		for name, v := range vaults {
			if v.View().Size() != before[name] {
				written = append(written, name)
			}
		}
		slices.Sort(written)
		if refusal := answer.Header.Get("Graven-Refusal"); answer.StatusCode != c.status || refusal != c.refusal || !strings.Contains(said, c.says) || strings.Join(written, " ") != c.written {
			t.Errorf("%s: status %d, refusal %q, records in %q; expected %d, %q, %q and %q: %s", c.request, answer.StatusCode, refusal, written, c.status, c.refusal, c.written, c.says, said)
		}
		if c.as == clerk && strings.Contains(said, "calls") {
			t.Errorf("%s names a hidden vault: %s", c.request, said)
		}
	}
}
