package accesskey

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const token = "0123456789abcdef"

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func golden(t testing.TB, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../testdata/format/accesskey", name))
	must(t, err)
	return text
}

func storeWith(t testing.TB, key []byte) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, FileName), key, 0o600))
	return dir
}

func TestGoldenSecrets(t *testing.T) {
	var v struct {
		Store, Token string
		Secrets      map[string]string
	}
	must(t, json.Unmarshal(golden(t, "secrets.json"), &v))
	if len(v.Secrets) != 2 {
		t.Fatalf("%d vectors", len(v.Secrets))
	}
	keys := &Keys{Store: storeWith(t, golden(t, "v1.txt")), Token: v.Token}
	for id, want := range v.Secrets {
		if got, err := keys.Secret(id); got != want || TagOf(id) != Tag(v.Store) {
			t.Errorf("%s: secret %q, tag %s: %v", id, got, Tag(v.Store), err)
		}
	}
}

func TestIssueChoosesALastingKey(t *testing.T) {
	existing := storeWith(t, golden(t, "v1.txt"))
	for name, c := range map[string]struct {
		keys   *Keys
		prefix string
	}{
		"standalone":              {&Keys{Store: t.TempDir(), Create: true, Token: token}, storePrefix},
		"tenant with a store key": {&Keys{Store: existing, Token: token}, storePrefix},
		"tenant without":          {&Keys{Store: t.TempDir(), Token: token}, tokenPrefix},
		"node":                    {&Keys{Store: existing, Create: true, Token: token, Shared: true}, tokenPrefix},
	} {
		id, secret, err := c.keys.Issue()
		must(t, err)
		other, otherSecret, err := c.keys.Issue()
		must(t, err)
		again, err := (&Keys{Store: c.keys.Store, Token: token}).Secret(id)
		if !strings.HasPrefix(id, c.prefix+Tag(filepath.Base(c.keys.Store))) || again != secret || other == id || otherSecret == secret {
			t.Errorf("%s: %s has the secret %q, and after a restart %q: %v", name, id, secret, again, err)
		}
		if _, err := (&Keys{Store: t.TempDir()}).Secret(id); !errors.Is(err, ErrUnknown) {
			t.Errorf("%s: on a server without keys: %v", name, err)
		}
	}
	if _, _, err := (&Keys{Store: t.TempDir()}).Issue(); !errors.Is(err, ErrNoServerKey) {
		t.Errorf("without any key: %v", err)
	}
}

// TestUnusableKeyFileIsKept checks that a new key never takes the place of one that may still be repaired.
func TestUnusableKeyFileIsKept(t *testing.T) {
	good := golden(t, "v1.txt")
	exposed := storeWith(t, good)
	must(t, os.Chmod(filepath.Join(exposed, FileName), 0o644))
	for dir, want := range map[string]string{
		exposed: "chmod 600", storeWith(t, golden(t, "v2.txt")): "later version", storeWith(t, good[:41]): "damaged", storeWith(t, nil): "damaged",
	} {
		before, _ := os.ReadFile(filepath.Join(dir, FileName))
		_, _, err := (&Keys{Store: dir, Create: true, Token: token}).Issue()
		if after, _ := os.ReadFile(filepath.Join(dir, FileName)); err == nil || !strings.Contains(err.Error(), want) || string(after) != string(before) {
			t.Errorf("%q: %v, expected %q", before, err, want)
		}
	}
}

func TestValid(t *testing.T) {
	for _, id := range []string{"", "admin", "AKIAIOSFODNN7EXAMPLE", "GVXAMM3CW7ABCDEFGHIJKLMN", "GVSAMM3CW7ABC/EFGHIJKLMN", "GVSAMM3CW7ABCDEFGHIJKLM"} {
		if _, err := (&Keys{Token: token}).Secret(id); Valid(id) || TagOf(id) != "" || !errors.Is(err, ErrUnknown) {
			t.Errorf("%q: %v", id, err)
		}
	}
}
