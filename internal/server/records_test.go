package server_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"graven/internal/engine/prove"
	"graven/internal/format/merkle"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// records asks ListRecords of the vault main, and returns the answer or the code of the error.
func (r *running) records(t *testing.T, as, fields string) (*ledgerpb.ListRecordsResponse, string) {
	t.Helper()
	end, heard := r.ask(t, as, ledgerAPI+"ListRecords", `{"vault":"main",`+fields+`}`)
	a := &ledgerpb.ListRecordsResponse{}
	if err := protojson.Unmarshal([]byte(heard), a); end.Code == "" && err != nil {
		t.Fatal(err)
	}
	return a, end.Code
}

// startWithKinds serves a log with rare records.
func startWithKinds(t *testing.T) *running {
	t.Helper()
	r := start(t, server.Options{})
	for i := range 3 {
		r.put(t, "k", strings.Repeat(fmt.Sprint(i), 5000))
		if _, err := r.vault.Snapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		if _, err := r.vault.Rotate(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	return r
}

func TestRecordsOfAKind(t *testing.T) {
	t.Parallel()
	r := startWithKinds(t)
	all, _ := r.records(t, token, `"from":0`)
	for _, kind := range []string{"genesis", "block", "snapshot", "authority"} {
		var want []string
		for seq, line := range all.Records {
			if strings.Contains(line, `"kind":"`+kind+`"`) {
				want = slices.Insert(want, 0, line)
			}
			for _, most := range []int{1, 2, 1<<31 - 1} {
				q := fmt.Sprintf(`"kind":%q,"before":%d,"limit":%d`, kind, seq+1, most)
				if a, code := r.records(t, token, q); code != "" || !slices.Equal(a.Records, want[:min(most, len(want))]) {
					t.Fatalf("%s: %s %q, wanted the first of %q", q, code, a.Records, want)
				}
			}
		}
		if a, _ := r.records(t, token, `"kind":"`+kind+`"`); len(want) == 0 || len(a.Records) < len(want) {
			t.Errorf("%s: %d records from the newest on, of %d", kind, len(a.Records), len(want))
		}
	}
}

func TestRecordsAtTheirBounds(t *testing.T) {
	t.Parallel()
	r := startWithKinds(t)
	const invalid = "invalid_argument"
	for q, want := range map[string]string{
		`"kind":"tx"`:                                invalid,
		`"kind":"commit"`:                            invalid,
		`"kind":"snapshot\u0000"`:                    invalid,
		`"kind":"block","from":1`:                    invalid,
		`"kind":"block","prove":true`:                invalid,
		`"before":3`:                                 invalid,
		`"kind":"snap"`:                              "",
		`"from":"18446744073709551615","prove":true`: "",
	} {
		if a, code := r.records(t, token, q); code != want || len(a.Records) > 0 || a.Proof != "" {
			t.Errorf("%s: %q, wanted %q and nothing: %v", q, code, want, a)
		}
	}
}

// edgeHashes is the edge of an answer, as a [merkle.HashReader].
type edgeHashes []string

func (e edgeHashes) ReadHashes([]merkle.NodeID) (hashes []merkle.Hash, err error) {
	for _, text := range e {
		hash, err := merkle.ParseHash(text)
		if err != nil {
			return nil, err
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}

func TestRecordsWithAProof(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for range 5 {
		r.put(t, "k", "v")
	}
	w := r.vault.View()
	for from := range w.Size() {
		a, code := r.records(t, token, fmt.Sprintf(`"from":%d,"limit":3,"prove":true`, from))
		tree, err := merkle.ReadTree(from, edgeHashes(a.Edge))
		if code != "" || err != nil {
			t.Fatalf("from %d: %s: %v", from, code, err)
		}
		for _, line := range a.Records {
			tree.Append(merkle.LeafHash([]byte(line)))
		}
		want, err := prove.Consistency(w, min(from+3, w.Size()))
		if err != nil || a.Proof != string(want) || !strings.Contains(a.Proof, tree.Root().String()) {
			t.Errorf("from %d: edge and records give %v at %d: %v\n%s", from, tree.Root(), tree.Size(), err, a.Proof)
		}
	}
}

func TestRecordsAreForAuditorsAndRecorded(t *testing.T) {
	t.Parallel()
	r := startWithKinds(t)
	auditor := r.grant(t, server.Grant{Actor: "eve", Roles: []string{"audit"}})
	writer := r.grant(t, server.Grant{Actor: "bob", Roles: []string{"append"}})
	recordReads(t, r.vault, false)
	for word, q := range map[string]string{"snapshot": `"kind":"snapshot","limit":2`, "prove": `"prove":true,"limit":2`} {
		for as, want := range map[string]string{"": "unauthenticated", writer: "permission_denied"} {
			if _, code := r.records(t, as, q); code != want {
				t.Errorf("%s: %q, wanted %s", q, code, want)
			}
		}
		_, code := r.records(t, auditor, q)
		list := events(t, r.store)
		if e := list[len(list)-1]; code != "" || e.Actor != "eve" || e.How != "ListRecords" || e.Count != 2 || !strings.Contains(e.Query, word) {
			t.Errorf("%s: %q, recorded as %+v", q, code, e)
		}
	}
}

func TestPagesOfOtherSitesDoNotWrite(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Origins: []string{"https://friend.example"}})
	for _, c := range []struct {
		origin, site string
		want         int
	}{
		{"", "", http.StatusOK},
		{r.URL, "", http.StatusOK},
		{"https://proxy.example", "same-origin", http.StatusOK},
		{"https://friend.example", "cross-site", http.StatusOK},
		{"https://other.example", "cross-site", http.StatusForbidden},
		{"https://other.example", "", http.StatusForbidden},
		{"http://127.0.0.1:1", "same-site", http.StatusForbidden},
		{"null", "", http.StatusForbidden},
		{"", "cross-site", http.StatusForbidden},
	} {
		for method, path := range map[string]string{"PUT": "/values/main/k", "POST": ledgerAPI + "Commit"} {
			size := r.vault.View().Size()
			a, body := r.do(t, method, path, strings.NewReader(onePut), "Content-Type", "application/json", "Origin", c.origin, "Sec-Fetch-Site", c.site)
			if wrote := r.vault.View().Size() > size; a.StatusCode != c.want || wrote != (c.want == http.StatusOK) {
				t.Errorf("%s, %+v: %s, written: %v: %s", path, c, a.Status, wrote, body)
			}
		}
	}
}

const onePut = `{"vault":"main","ops":[{"put":{"key":"k","text":"v"}}]}`

func TestStatusCountsWrites(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.do(t, "PUT", "/values/main/k", strings.NewReader("v"))
	r.ask(t, token, ledgerAPI+"Commit", onePut)
	r.do(t, "GET", "/values/main/k", nil)
	r.do(t, "DELETE", "/values/main/k", nil)
	var status struct {
		Writes struct{ Count, Seconds float64 }
	}
	_, body := r.do(t, "GET", "/status", nil)
	if err := json.Unmarshal([]byte(body), &status); err != nil || status.Writes.Count != 3 || status.Writes.Seconds <= 0 {
		t.Errorf("after three writes: %s: %v", body, err)
	}
	local := r.grant(t, server.Grant{Actor: "eve", Roles: []string{"admin"}})
	if a, body := r.do(t, "GET", "/status", nil, "Authorization", "Bearer "+local); a.StatusCode != http.StatusOK || strings.Contains(body, "writes") {
		t.Errorf("who manages one vault hears of all: %s %s", a.Status, body)
	}
}
