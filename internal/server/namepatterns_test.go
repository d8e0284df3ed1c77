package server_test

import (
	"net/url"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/server"
)

func TestSearchWithPatterns(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const (
		curly, straight = "a/O’Neill – Offer.docx", "b/O'Neill-Lease.DOC"
		copied, quoted  = "c/offer acme.docx.bak", "d/„Große“ Mu\u0308ller.xlsx"
		shot, odd       = "e/Shot 9.41\u202fAM.png", `f/12" [a+b] why?.txt`
	)
	tx := &vault.Tx{}
	for _, key := range []string{curly, straight, copied, quoted, shot, odd} {
		tx.Put([]byte(key), vault.Bytes(nil), vault.PutOptions{})
	}
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	search := func(name, flags string) string {
		found, _ := r.searchAll(t, token, "unaccent=true&limit=1&name="+url.QueryEscape(name)+flags)
		return strings.ReplaceAll(found, "#1:", "")
	}
	for name, want := range map[string][]string{
		"O'Neill": {curly, straight}, "o’neill": {curly, straight}, "o`neill": {curly, straight}, "O´Neill": {curly, straight},
		"neill—lease": {straight}, `"neill - offer"`: {curly}, "“offer acme”": {copied}, `"acme offer"`: nil, "acme offer": {copied},
		`"grosse" müller`: {quoted}, `"9.41 am"`: {shot}, `12"`: {odd}, `"why?"`: {odd}, `"*.docx"`: nil, `""`: nil,
		"*.docx": {curly}, "*.doc": {straight}, "*.doc*": {curly, straight, copied}, "*.xls?": {quoted}, "offer *.docx": {curly},
		"off*": {copied}, "*off*": {curly, copied}, "ffer*": nil, "a/*.docx": {curly}, "*gro?e*": {quoted}, "*m?ller*": {quoted}, "*[a+b]*": {odd},
		"*": {curly, straight, copied, quoted, shot, odd}, "\xff*": nil,
	} {
		if got := search(name, "&patterns=true"); got != strings.Join(want, " ") {
			t.Errorf("%s finds %q, expected %q", name, got, want)
		}
	}
	for name, want := range map[string]string{"O'Neill": straight, "*.docx": "", `"offer acme"`: ""} {
		if got := search(name, ""); got != want {
			t.Errorf("without patterns, %s finds %q, expected %q", name, got, want)
		}
	}
}
