package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTenantBackups loses a tenant whose only backup of a value is the one at its worker's stop, and serves it again.
func TestTenantBackups(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	run := func(store string, args ...string) string { // in a process, which has the test's AWS variables
		t.Helper()
		out, err := command(t, store, args...).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	mustRun(t, in("bucket"), "init")
	key := parseS3Key(t, mustRun(t, in("bucket"), "grant", "archive", "--role", "admin,append,read", "--s3"))
	_, bucket := serveS3(t, in("bucket"))
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": key.id, "AWS_SECRET_ACCESS_KEY": key.secret, "AWS_ENDPOINT_URL": bucket.S3, "AWS_ENDPOINT_URL_S3": bucket.S3,
		"AWS_EC2_METADATA_DISABLED": "true", "HOME": dir, "KEY_SERVICE": in("masters"), "GRAVEN_TOKEN": tenantsToken,
	} {
		setEnv(t, name, value)
	}
	public := []byte(mustRun(t, "unused", "keygen", "--type", "recovery", "--out", in("recovery.key")))
	check(os.Mkdir(in("public"), 0o700), os.WriteFile(in("public/acme"), public, 0o600), os.WriteFile(in("public/beta"), public, 0o600), os.Mkdir(in("masters"), 0o700),
		os.WriteFile(in("masters/acme"), []byte(strings.Repeat("0123456789abcdef", 4)), 0o600))
	m := startTenants(t, []string{"acme", "beta"}, nil, "--archive", "s3://main/all", "--archive-every", "1h", "--key-backup", in("keys"),
		"--recovery-key", in("public"), "--master-key-command", `sh -c 'cat "$KEY_SERVICE/$GRAVEN_TENANT"'`)
	defer m.end(t)
	remote := func(tenant string, args ...string) string {
		return mustRun(t, "", append([]string{"--server", m.URL + "/t/" + tenant, "--vkey", m.vkeys[tenant]}, args...)...)
	}
	awaitPoint := func(tenant, heldBack string) {
		t.Helper()
		m.await(t, "/t/"+tenant+"/readyz", http.StatusOK)
		m.cmd.Await(t, func() error {
			var status struct {
				RecoveryPoint struct {
					Size     uint64
					HeldBack string
				}
			}
			check(json.Unmarshal([]byte(remote(tenant, "status", "-o", "json")), &status))
			if p := status.RecoveryPoint; (p.Size > 0) != (heldBack == "") || !strings.Contains(p.HeldBack, heldBack) {
				return fmt.Errorf("the recovery point of %s is %+v", tenant, p)
			}
			return nil
		})
	}

	m.awaitLog(t, "--master-key-command: sh failed")
	m.await(t, "/t/beta/readyz", http.StatusServiceUnavailable)
	check(os.WriteFile(in("masters/beta"), []byte(strings.Repeat("fedcba9876543210", 4)), 0o600))
	awaitPoint("beta", "")
	awaitPoint("acme", "")
	for _, process := range []string{"worker acme", "gateway", "keeper"} {
		for _, file := range []string{"environ", "cmdline"} {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", m.process(t, process).Pid, file))
			if errors.Is(err, os.ErrPermission) && process != "keeper" { // it has another user, but the keeper's variables
				continue
			}
			for _, secret := range []string{"AWS_", "KEY_SERVICE", tenantsToken} {
				if err != nil || strings.Contains(string(text), secret) {
					t.Errorf("the %s of %s has %s: %v", file, process, secret, err)
				}
			}
		}
	}

	remote("acme", "retention", "set", "main", "--encrypt")
	check(os.WriteFile(in("value"), []byte("buy 100"), 0o600))
	remote("acme", "put", "trade", in("value"))
	worker, served, restored := m.process(t, "worker acme"), filepath.Join(m.folder, "acme"), filepath.Join(m.folder, "away", "restored")
	check(os.Mkdir(filepath.Dir(restored), 0o700), os.Rename(served, filepath.Join(m.folder, "away", "lost")))
	m.cmd.Await(t, func() error {
		if _, err := os.Stat(fmt.Sprint("/proc/", worker.Pid)); err == nil {
			return errors.New("the worker still runs")
		}
		return nil
	})
	master := "--master-key-file=" + in("masters/acme")
	run(restored, master, "restore", "s3://main/all/acme", "--key-backup", in("keys/acme"), "--recovery-key", in("recovery.key"), "--vkey", m.vkeys["acme"])
	run(restored, master, "adopt", "--nothing-newer")
	run(restored, master, "keyring", "backup", in("keys/acme"), "--recovery-key", in("public/acme"), "--take-over")
	if os.Geteuid() == 0 {
		check(exec.Command("chown", "-R", "40001", restored).Run())
	}
	check(os.Rename(restored, served))
	awaitPoint("acme", "")
	if got := remote("acme", "get", "trade"); got != "buy 100" {
		t.Errorf("the restored value is %q", got)
	}
	remote("acme", "put", "next", in("value"))
}
