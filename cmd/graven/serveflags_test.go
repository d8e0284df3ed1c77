package main

import (
	"strings"
	"testing"
)

// A line that gets only a note has another mistake too, so that the command ends at once.
func TestIneffectiveServiceFlags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for line, want := range map[string]string{
		"serve --apart W0 --listen x":                             "requires --tenants",
		"serve --cluster-listen 127.0.0.1:0":                      "requires --cluster",
		"serve --worker-timeout 5s --listen x":                    "note: --worker-timeout",
		"serve --tenants DIR --worker-timeout 0s":                 "at least 1s",
		"serve --allow-connect 127.0.0.1:1":                       "require --tenants",
		"serve --tenants DIR --store DIR":                         "--store",
		"serve --tenants DIR --lock-wait 1s --listen x":           "note: --lock-wait",
		"serve --rate -1":                                         "not negative",
		"serve --rate NaN":                                        "--rate",
		"serve --drain -1s":                                       "not negative",
		"serve --sql-timeout -1s":                                 "not negative",
		"serve --max-grant-age -1s":                               "at least 1s",
		"serve --max-grant-age 1m --listen x":                     "note: --max-grant-age",
		"serve --queue -1":                                        "not negative",
		"serve --batch-bytes 600000000 --listen x":                "note: --batch-bytes",
		"serve --public-url ledger.example":                       "expected a URL",
		"serve --allow-origin *":                                  "wildcards",
		"serve --allow-origin https://App.example:443/":           "as https://app.example",
		"serve --trusted-proxy proxy.example":                     "an IP address or a network",
		"serve --oidc-issuer login.example --oidc-audience a":     "expected a URL",
		"audit URL --dir DIR --once --workers 0":                  "--workers",
		"audit URL --dir DIR --once --state-memory 0":             "--state-memory",
		"audit --dir DIR --depth probe --state-memory 8":          "note: --state-memory",
		"audit URL --dir DIR --once --values sampled --samples 0": "verifies no value",
		"audit --dir DIR --consistency eventual":                  "note: --consistency",
		"audit --server URL --dir DIR --once":                     "--server",
		"audit --dir DIR --tiles --token-file DIR --vkey x":       "note: --token-file",
		"audit --dir DIR --tiles --trust-first-key":               "note: --trust-first-key",
		"witness --dir DIR --logs DIR --log-origin name":          "a key name, a space and an origin",
	} {
		args := strings.Fields(strings.NewReplacer("DIR", dir, "URL", "http://127.0.0.1:0").Replace(line))
		var out strings.Builder
		if code := runFor(t.Context(), t, args, strings.NewReader(""), &out, &out); code != 2 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d, expected 2 and %q: %s", line, code, want, &out)
		}
	}
}
