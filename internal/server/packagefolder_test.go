package server_test

import (
	"archive/zip"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"graven/internal/server"
)

func TestPackageInTopFolder(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.do(t, "PUT", "/values/main/a", strings.NewReader("text"))
	_, body := r.do(t, "GET", "/packages/main?zip=true&folder=doors-proof", nil)
	archive, err := zip.NewReader(strings.NewReader(body), int64(len(body)))
	if err != nil {
		t.Fatal(err)
	}
	hasValue := false
	for _, f := range archive.File {
		hasValue = hasValue || strings.HasPrefix(f.Name, "doors-proof/files/")
		if !strings.HasPrefix(f.Name, "doors-proof/") || strings.Count(f.Name, "doors-proof/") != 1 {
			t.Errorf("the archive has %s", f.Name)
		}
	}
	if !hasValue {
		t.Error("the archive has no value")
	}
	for _, name := range []string{"", "..", "a/b", `a\b`, "a.", "c:", strings.Repeat("a", 101)} {
		if a, _ := r.do(t, "GET", "/packages/main?folder="+url.QueryEscape(name), nil); a.StatusCode != http.StatusBadRequest {
			t.Errorf("the folder %q gives %s", name, a.Status)
		}
	}
}
