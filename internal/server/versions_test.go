package server_test

import (
	"archive/zip"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	packverify "graven/internal/oversight/pack/verify"
	"graven/internal/server"
)

// searchAll follows the cursors of a search, and describes each version as KEY#N:ACTOR.
func (r *running) searchAll(t *testing.T, as, query string) (found string, pages int) {
	t.Helper()
	var list []string
	for cursor := ""; pages == 0 || cursor != ""; pages++ {
		a, text := r.do(t, "GET", "/versions/main?"+query+"&cursor="+cursor, nil, "Authorization", "Bearer "+as)
		var page struct {
			Cursor   string
			Versions []struct {
				Key64 []byte
				N     int
				Actor string
			}
		}
		if a.StatusCode != http.StatusOK {
			return a.Status, pages
		}
		if err := json.Unmarshal([]byte(text), &page); err != nil {
			t.Fatal(err)
		}
		for _, v := range page.Versions {
			list = append(list, fmt.Sprintf("%s#%d:%s", v.Key64, v.N, v.Actor))
		}
		cursor = page.Cursor
	}
	return strings.Join(list, " "), pages
}

func TestSearchVersions(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const decomposed = "p/Mu\u0308ller.pdf"
	var times []string
	var seqs []uint64
	for _, change := range [][3]string{
		{"Ada", "p/a", "1"}, {"Bob", decomposed, "1"}, {"Bob", "p/a", "2"}, {"Eve", "o/a", "1"}, {"Ada", "p/ab", "1"}, {"Ada", "p/a", ""},
	} {
		tx := &vault.Tx{Actor: change[0]}
		if change[2] == "" {
			tx.Delete([]byte(change[1]), vault.DeleteOptions{})
		} else {
			tx.Put([]byte(change[1]), vault.Bytes([]byte(change[2])), vault.PutOptions{})
		}
		receipt, err := r.vault.Commit(t.Context(), tx)
		if err != nil {
			t.Fatal(err)
		}
		times, seqs = append(times, url.QueryEscape(receipt.Time.Format(time.RFC3339Nano))), append(seqs, receipt.Seq)
	}
	limited := r.grant(t, server.Grant{Actor: "clerk", Roles: []string{"read"}, Prefix: "p/"})
	const muller, ofA, denied, bad = decomposed + "#1:Bob", "p/a#3:Ada p/a#2:Bob p/a#1:Ada", "403 Forbidden", "400 Bad Request"
	for _, c := range []struct{ as, query, want string }{
		{token, "name=", "o/a#1:Eve " + muller + " p/ab#1:Ada"},
		{token, "name=PDF+" + url.QueryEscape("MÜLL"), muller},
		{token, "name=pdf+none", ""},
		{token, "name=muller", ""},
		{token, "name=muller&unaccent=true", muller},
		{token, "unaccent=true&actor=" + url.QueryEscape("BØB") + "&name=" + url.QueryEscape("MÚŁL"), muller},
		{token, "start=p/a&history=true&status=any", ofA + " p/ab#1:Ada"},
		{limited, "start=o/a", decomposed + "#1: p/ab#1:"},
		{token, "status=held&history=true", ""},
		{token, "status=gone", bad},
		{token, "erasedFrom=2001-01-01T00:00:00Z", bad},
		{token, "matter=case", bad},
		{token, "actor=bo", muller},
		{token, "actor=bo&history=true", muller + " p/a#2:Bob"},
		{token, "prefix=p/a&deleted=true", "p/a#3:Ada p/ab#1:Ada"},
		{token, "key=p/a&history=true", ofA},
		{token, fmt.Sprint("key=p/a&seq=", seqs[3]), "p/a#2:Bob"},
		{token, "history=true&from=" + times[2] + "&before=" + times[4], "o/a#1:Eve p/a#2:Bob"},
		{token, "history=true&before=" + times[1], "p/a#1:Ada"},
		{token, "history=true&before=2001-01-01T00:00:00Z", ""},
		{token, "history=true&from=2999-01-01T00:00:00Z", ""},
		{token, "key=p/a&history=true&from=2001-01-01T00:00:00Z&before=2999-01-01T00:00:00Z", ofA},
		{limited, "history=true", decomposed + "#1: p/a#3: p/a#2: p/a#1: p/ab#1:"},
		{limited, "actor=ada", denied},
		{limited, "prefix=o/", denied},
		{limited, "key=o/a", denied},
		{limited, "key=p", denied},
		{token, "from=yesterday", bad},
		{token, "key=a&prefix=a", bad},
		{token, "seq=0", bad},
	} {
		for _, limit := range []string{"", "&limit=1"} {
			if got, _ := r.searchAll(t, c.as, c.query+limit); got != c.want {
				t.Errorf("%s%s: got %q, expected %q", c.query, limit, got, c.want)
			}
		}
	}
	if _, text := r.do(t, "GET", "/versions/main?cursor=by9h.99", nil, "Authorization", "Bearer "+limited); strings.Contains(text, `"by9h"`) || !strings.Contains(text, `"cC9hYg=="`) {
		t.Errorf("a cursor before the grant's prefix gives %s", text)
	}
	if a, _ := r.do(t, "GET", "/versions/main?cursor=x", nil); a.Status != bad {
		t.Errorf("a malformed cursor gives %s", a.Status)
	}

	// A long search ends its page before it has a match, and loses none.
	tx := &vault.Tx{Actor: "Bulk"}
	for i := range 10_000 {
		tx.Put(fmt.Appendf(nil, "b/%d", i), vault.Bytes(nil), vault.PutOptions{})
	}
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	if got, pages := r.searchAll(t, token, "actor=eve"); got != "o/a#1:Eve" || pages != 1 {
		t.Errorf("the search for a rare actor gives %q in %d pages", got, pages)
	}
	tx = &vault.Tx{Actor: "Eve"} // too many ops to find her keys from her records
	for range 10_000 {
		tx.Append(vault.Bytes(nil), "")
	}
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	if got, pages := r.searchAll(t, token, "actor=eve"); got != "o/a#1:Eve" || pages != 2 {
		t.Errorf("a long search gives %q in %d pages", got, pages)
	}
}

func TestZippedPackage(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "p/a.txt", "one", "o/b.txt", "two")
	a, body := r.do(t, "GET", "/packages/main?prefix=p/&zip=true", nil)
	archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil || a.Header.Get("Content-Type") != "application/zip" {
		t.Fatalf("%s, %v: %v", a.Status, a.Header, err)
	}
	verifier, err := proof.NewVerifier(r.vault.VKeys()[0])
	if err == nil {
		_, err = packverify.Package(t.Context(), archive, verifier, packverify.Options{})
	}
	if err != nil {
		t.Error(err)
	}
}

func TestPackageHasTheSameNamesWithAnyPreference(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "Müller.eml", "one")
	const name = "-Müller.eml"
	for _, prefer := range []string{"", "graven-package-2", "graven-package-2, graven-package-3, graven-package-4"} {
		_, body := r.do(t, "GET", "/packages/main?zip=true", nil, "Prefer", prefer)
		archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(archive.File, func(f *zip.File) bool { return strings.HasSuffix(f.Name, name) }) {
			t.Errorf("the package for %q has no file %s", prefer, name)
		}
	}
}
