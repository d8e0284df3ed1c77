package main

import (
	"crypto/rand"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/s3fake"
	"graven/internal/testkit/tally"
)

// onObjectStore returns a store with a recovery key, whose commands reach a new server with some quirks.
func onObjectStore(t *testing.T, quirks s3fake.Quirks) (bucket *s3fake.Server, dir, store string) {
	bucket, dir = &s3fake.Server{Quirks: quirks}, t.TempDir()
	server := httptest.NewServer(bucket)
	t.Cleanup(server.Close)
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL_STS"} {
		t.Setenv(name, server.URL)
	}
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "dummy", "AWS_SECRET_ACCESS_KEY": "dummy", "AWS_EC2_METADATA_DISABLED": "true"} {
		t.Setenv(name, value)
	}
	store = filepath.Join(dir, "store")
	for name, text := range map[string]string{
		"r.pub": mustRun(t, store, "keygen", "--type", "recovery", "--out", filepath.Join(dir, "r.key")),
		"small": "a private text", "token": rand.Text(),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	mustRun(t, store, "init", "--recovery-key", filepath.Join(dir, "r.pub"))
	mustRun(t, store, "retention", "set", "main", "--keep", "1y", "--mode", "compliance")
	mustRun(t, store, "retention", "set", "people", "--encrypt")
	return bucket, dir, store
}

func checkWithBuckets(t *testing.T, dir, store, keys string) (string, int) {
	return tryRun(t, store, "serve", "--check", "--listen", "127.0.0.1:0", "--token-file", filepath.Join(dir, "token"),
		"--archive", "s3://locked/ledger", "--key-backup", keys, "--recovery-key", filepath.Join(dir, "r.pub"))
}

func TestBackupsOnCephAndB2(t *testing.T) {
	tally.FromCI(t)
	for name, quirks := range map[string]s3fake.Quirks{"Ceph 16": s3fake.Ceph16, "B2": s3fake.B2} {
		t.Run(name, func(t *testing.T) {
			bucket, dir, store := onObjectStore(t, quirks)
			if out, code := checkWithBuckets(t, dir, store, "s3://plain/keys"); code != cli.ExitOK || len(bucket.Versions()) > 0 {
				t.Fatalf("the check exits with %d, and leaves %d objects:\n%s", code, len(bucket.Versions()), out)
			}
			large := make([]byte, 17<<20)
			rand.Read(large)
			if err := os.WriteFile(filepath.Join(dir, "large"), large, 0o600); err != nil {
				t.Fatal(err)
			}
			mustRun(t, store, "put", "recording", filepath.Join(dir, "large"))
			for _, step := range [][]string{
				{"put", "ann", filepath.Join(dir, "small"), "--class", "people", "--data-subject", "ann"},
				{"put", "bob", filepath.Join(dir, "small"), "--class", "people", "--data-subject", "bob"},
				{"shred", "--data-subject", "ann"},
			} {
				mustRun(t, store, step...)
				mustRun(t, store, "keyring", "backup", "s3://plain/keys", "--recovery-key", filepath.Join(dir, "r.pub"))
			}
			mustRun(t, store, "backup", "s3://locked/ledger")
			seen, multipart := map[string]bool{}, 0
			for _, v := range bucket.Versions() {
				if strings.HasPrefix(v.Key, "plain/") && seen[v.Key] {
					t.Errorf("%s has an earlier version, with shredded keys perhaps", v.Key)
				}
				if seen[v.Key] = true; len(v.Data) > 16<<20 {
					if multipart++; v.Mode != "COMPLIANCE" {
						t.Errorf("%s has no lock", v.Key)
					}
				}
			}
			restored := filepath.Join(dir, "restored")
			mustRun(t, restored, "restore", "s3://locked/ledger", "--key-backup", "s3://plain/keys", "--recovery-key", filepath.Join(dir, "r.key"))
			if multipart != 1 || mustRun(t, restored, "get", "bob") != "a private text" || mustRun(t, restored, "get", "recording") != string(large) {
				t.Errorf("%d large objects, or other values than were stored", multipart)
			}
		})
	}
}

func TestAnObjectStoreThatIgnoresRequests(t *testing.T) {
	_, dir, store := onObjectStore(t, s3fake.Quirks{IgnoresConditions: true, IgnoresLocks: true})
	for keys, want := range map[string]string{"s3://plain/keys": "ignores If-Match", "s3://locked/keys": "Object Lock may be on"} {
		if out, code := checkWithBuckets(t, dir, store, keys); code == cli.ExitOK || !strings.Contains(out, want) {
			t.Errorf("the check of %s exits with %d:\n%s", keys, code, out)
		}
	}
	mustRun(t, store, "put", "a", filepath.Join(dir, "small"))
	held := filepath.Join(dir, "held") // it has no period
	mustRun(t, held, "init")
	mustRun(t, held, "put", "a", filepath.Join(dir, "small"))
	mustRun(t, held, "hold", "place", "case", "--all", "--reason", "a subpoena")
	for _, store := range []string{store, held} {
		out, code := tryRun(t, store, "backup", "s3://locked/"+filepath.Base(store), "--ledger-only")
		if code != cli.ExitDenied || !strings.Contains(out, "does not show it") {
			t.Errorf("the backup of %s exits with %d:\n%s", store, code, out)
		}
	}
}
