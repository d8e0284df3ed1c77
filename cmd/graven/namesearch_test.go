package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestListAndConsoleFindTheSameNames(t *testing.T) {
	t.Parallel()
	const (
		curly, straight = "a/O’Neill – Offer.docx", "b/O'Neill-Lease.DOC"
		copied, german  = "c/offer acme.docx.bak", "d/Große Mu\u0308ller.xlsx"
		swiss, shot     = "e/Grosse", "f/Shot 9.41\u202fAM.png"
		wide, danish    = "g/Ｑ１ ﬁle？", `h\Ærø`
	)
	s := newScratchStore(t)
	for _, key := range []string{curly, straight, copied, german, swiss, shot, wide, danish} {
		s.ok("text", "put", key)
	}
	cases := map[string][]string{
		"o'neill": {curly, straight}, "O´Neill": {curly, straight}, "neill—lease": {straight}, "9.41 am": {shot},
		"offer acme": {copied}, "acme offer": nil, "muller": {german}, "GROSSE": {german, swiss}, "große": {german, swiss},
		"q1 file": {wide}, "le？": {wide}, "aero": {danish},
		"*.docx": {curly}, "*.doc": {straight}, "*.doc*": {curly, straight, copied}, "a/*.docx": {curly},
		"off*": {copied}, "ffer*": nil, "m?ller": nil, "*m?ller.xls?": {german},
		"gro?e*": {german}, "gro??e": {swiss}, "gros*": {german, swiss}, "groß?": {swiss}, `h\?rø`: {danish}, `?\ær?`: {danish},
		"*gro?e*m?ller*": {german},
	}
	for term, want := range cases {
		var got []string
		for line := range strings.Lines(s.ok("", "list", "--match", term)) {
			key, err := cli.ParseKey(strings.TrimSuffix(line, "\n")) // a key with an invisible character is in base64
			cli.Must(err)
			got = append(got, string(key))
		}
		if !slices.Equal(got, want) {
			t.Errorf("list --match %s finds %q, expected %q", term, got, want)
		}
	}
	_, handler := serveAnchoring(t, s)
	for term, want := range cases {
		if strings.Contains(term, " ") {
			term = `"` + term + `"` // the search box splits at spaces, as a shell does
		}
		if got := searchAsConsole(t, handler, term); !slices.Equal(got, want) {
			t.Errorf("the console's search for %s finds %q, expected %q", term, got, want)
		}
	}
}

func searchAsConsole(t *testing.T, handler http.Handler, line string) (keys []string) {
	t.Helper()
	request := httptest.NewRequest(http.MethodGet, "http://127.0.0.1/versions/main?unaccent=true&patterns=true&name="+url.QueryEscape(line), nil)
	request.Header.Set("Authorization", "Bearer "+fixtureToken)
	response := httptest.NewRecorder()
	if handler.ServeHTTP(response, request); response.Code != http.StatusOK {
		t.Fatalf("the search for %s: status %d: %s", line, response.Code, response.Body)
	}
	var found struct{ Versions []struct{ Key64 []byte } }
	cli.Must(json.Unmarshal(response.Body.Bytes(), &found))
	for _, version := range found.Versions {
		keys = append(keys, string(version.Key64))
	}
	return keys
}
