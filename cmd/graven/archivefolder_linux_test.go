package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// awaitRecoveryPoint waits until a status in JSON has a current recovery point, or one that is held back with some words.
func awaitRecoveryPoint(t *testing.T, server *proctest.Process, heldBack string, status func() string) {
	t.Helper()
	server.Await(t, func() error {
		var s struct {
			RecoveryPoint struct {
				Size, Behind uint64
				HeldBack     string
			}
		}
		err := json.Unmarshal([]byte(status()), &s)
		p := s.RecoveryPoint
		reached := p.Size > 0 && p.Behind == 0 && p.HeldBack == ""
		if heldBack != "" {
			reached = p.Size == 0 && strings.Contains(p.HeldBack, heldBack)
		}
		if !reached {
			return errors.Join(err, fmt.Errorf("the recovery point is %+v", p))
		}
		return err
	})
}

func TestArchiveFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, folder := filepath.Join(dir, "store"), filepath.Join(dir, "ledger")
	mustRun(t, store, "init")
	public := saveFile(t, "recovery.pub", mustRun(t, store, "keygen", "--type", "recovery", "--out", dir+"/recovery.key"))
	serve := func(more ...string) []string {
		words := []string{"serve", "--store", store, "--listen", "127.0.0.1:0", "--drain", "0s", "--recovery-key", public}
		for flag, value := range map[string]string{"--archive=": folder, "--key-backup=": dir + "/keys"} {
			if len(more) == 0 || !strings.HasPrefix(more[0], flag) {
				words = append(words, flag+value)
			}
		}
		return append(words, more...)
	}
	if err := os.Symlink(store, dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for flag, want := range map[string]string{
		"--archive=" + store:               "source itself",
		"--archive=" + dir + "/link/new":   "is inside",
		"--archive=" + dir:                 "holds a store",
		"--key-backup=" + folder + "/keys": "overlaps",
		"--evict-above=1GiB":               "s3://",
		"--cluster=" + dir:                 "s3://",
	} {
		if code, _, stderr := runWords(t, serve(flag)...); code != cli.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit code %d, %s", flag, code, stderr)
		}
	}

	status := func() string { return mustRun(t, store, "status", "-o", "json") }
	server, _ := startServer(t, store, serve()...)
	awaitRecoveryPoint(t, server, "", status)
	if got := status(); !strings.Contains(got, "the archive is on the same file system") {
		t.Errorf("the status does not warn of the shared disk: %s", got)
	}
	if err := errors.Join(server.Stop(), os.RemoveAll(folder)); err != nil {
		t.Fatal(err)
	}
	server, _ = startServer(t, store, serve()...)
	awaitRecoveryPoint(t, server, "mount its disk", status)
	stopBehind(t, server)
	if err := os.RemoveAll(dir + "/keys"); err != nil {
		t.Fatal(err)
	}
	server, _ = startServer(t, store, serve()...)
	awaitRecoveryPoint(t, server, "no longer holds the keys", status)
	if _, err := os.Stat(dir + "/keys"); err == nil {
		t.Error("the server has written keys below the mount point")
	}
}

// Each of the two ways to a folder knows what the other has written there.
func TestServerAndBackupSeeTheSameEmptyMount(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, served, copied := filepath.Join(dir, "store"), filepath.Join(dir, "disk", "served"), filepath.Join(dir, "disk", "copied")
	mustRun(t, store, "init")
	public := saveFile(t, "recovery.pub", mustRun(t, store, "keygen", "--type", "recovery", "--out", dir+"/recovery.key"))
	mustRun(t, store, "backup", copied, "--recovery-key", public)
	server, _ := startServer(t, store, "serve", "--store", store, "--listen", "127.0.0.1:0", "--drain", "0s", "--archive", served)
	awaitRecoveryPoint(t, server, "", func() string { return mustRun(t, store, "status", "-o", "json") })
	if err := errors.Join(server.Stop(), os.Rename(dir+"/disk", dir+"/unmounted"), os.Mkdir(dir+"/disk", 0o700)); err != nil {
		t.Fatal(err)
	}
	if said, code := tryRun(t, store, "backup", served); code != cli.ExitUnavailable || !strings.Contains(said, "no longer holds the backup") {
		t.Errorf("backup: exit code %d: %s", code, said)
	}
	if said, code := tryRun(t, store, "serve", "--check", "--listen", "127.0.0.1:0", "--archive", copied); code == cli.ExitOK || !strings.Contains(said, "is its disk mounted") {
		t.Errorf("serve --check: exit code %d: %s", code, said)
	}
	mustRun(t, store, "backup", dir+"/disk/new")
	mustRun(t, store, "backup", served, "--take-over")
}

func TestTenantArchiveFolder(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := t.TempDir()
	public := saveFile(t, "recovery.pub", mustRun(t, "unused", "keygen", "--type", "recovery", "--out", dir+"/recovery.key"))
	setEnv(t, "GRAVEN_TOKEN", tenantsToken)
	m := startTenants(t, []string{"acme"}, nil, "--archive", dir+"/ledger", "--archive-every", "1h", "--key-backup", dir+"/keys", "--recovery-key", public)
	remote := func(args ...string) string {
		return mustRun(t, "", append([]string{"--server", m.URL + "/t/acme", "--vkey", m.vkeys["acme"]}, args...)...)
	}
	m.await(t, "/t/acme/readyz", http.StatusOK)
	awaitRecoveryPoint(t, m.cmd, "", func() string { return remote("status", "-o", "json") })
	if got := remote("status"); !strings.Contains(got, "the key backup is on the same file system") {
		t.Errorf("the worker has not learned where its keys are: %s", got)
	}
	remote("retention", "set", "main", "--encrypt")
	remote("put", "trade", saveFile(t, "value", "buy 100"))
	remote("vault", "create", "books")
	m.end(t) // only the backup at the worker's stop has these
	out := mustRun(t, "unused", "restore", dir+"/ledger/acme", "--key-backup", dir+"/keys/acme", "--recovery-key", dir+"/recovery.key", "--vkey", m.vkeys["acme"], "--drill")
	if !strings.Contains(out, "decrypted 1 value") || !strings.Contains(out, "passed for 2 vaults") {
		t.Errorf("the drill says: %s", out)
	}
}

func TestArchiveFolderHasTheKeys(t *testing.T) {
	t.Parallel()
	s, folder := newScratchStore(t), filepath.Join(t.TempDir(), "ledger")
	s.ok("", "retention", "set", "main", "--encrypt")
	s.ok("buy 100", "put", "trade")
	status := func() string { return s.ok("", "status", "-o", "json") }
	serve := []string{"serve", "--store", s.dir, "--listen", "127.0.0.1:0", "--drain", "0s", "--archive", folder}
	server, _ := startServer(t, s.dir, append(serve, "--recovery-key", recoveryPub)...)
	awaitRecoveryPoint(t, server, "", status)
	cli.Must(server.Stop())
	if out := s.ok("", "restore", folder, "--recovery-key", recoveryKey, "--drill"); !strings.Contains(out, "decrypted 1 value") {
		t.Errorf("the drill says: %s", out)
	}

	// The store has remembered the key. No keys go below the mount point of a missing disk.
	cli.Must(os.RemoveAll(folder))
	server, _ = startServer(t, s.dir, serve...)
	awaitRecoveryPoint(t, server, "mount its disk", status)
	stopBehind(t, server)
	if _, err := os.Stat(folder); err == nil {
		t.Error("the server has written below the mount point")
	}
}

func TestTenantArchiveFolderHasTheKeys(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := t.TempDir()
	setEnv(t, "GRAVEN_TOKEN", tenantsToken)
	m := startTenants(t, []string{"acme"}, nil, "--archive", dir+"/ledger", "--archive-every", "1h", "--recovery-key", recoveryPub)
	remote := []string{"--server", m.URL + "/t/acme", "--vkey", m.vkeys["acme"]}
	m.await(t, "/t/acme/readyz", http.StatusOK)
	awaitRecoveryPoint(t, m.cmd, "", func() string { return mustRun(t, "", append(remote, "status", "-o", "json")...) })
	mustRun(t, "", append(remote, "retention", "set", "main", "--encrypt")...)
	mustRun(t, "", append(remote, "put", "trade", saveFile(t, "value", "buy 100"))...)
	m.end(t)
	if out := mustRun(t, "unused", "restore", dir+"/ledger/acme", "--recovery-key", recoveryKey, "--drill"); !strings.Contains(out, "decrypted 1 value") {
		t.Errorf("the drill says: %s", out)
	}
	check := []string{"serve", "--check", "--listen", "127.0.0.1:0", "--tenants", m.folder, "--token-file", saveFile(t, "token", tenantsToken), "--archive", dir + "/ledger"}
	expectRun(t, cli.ExitUsage, "requires a recovery key", check...)
	expectRun(t, cli.ExitUsage, "the tenant acme has no recovery key", append(check, "--recovery-key", t.TempDir())...)
}

func TestAServerSavesItsKeysForABackup(t *testing.T) {
	t.Parallel()
	s, dir := newScratchStore(t), t.TempDir()
	s.ok("", "retention", "set", "main", "--encrypt")
	token := saveFile(t, "token", fixtureToken)
	_, at := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--token-file", token,
		"--key-backup", dir+"/keys", "--recovery-key", recoveryPub, "--archive-every", "1h")
	remote := []string{"--server", at.URL, "--token-file", token, "--vkey", logKeyOf(s)}
	mustRun(t, "", append(remote, "backup", dir+"/ledger")...) // so the first round of the keys is over
	mustRun(t, "", append(remote, "put", "trade", saveFile(t, "value", "buy 100"))...)
	mustRun(t, "", append(remote, "backup", dir+"/ledger")...)
	s.ok("", "restore", dir+"/ledger", "--key-backup", dir+"/keys", "--recovery-key", recoveryKey, "--drill")

	if err := os.RemoveAll(dir + "/keys"); err != nil {
		t.Fatal(err)
	}
	if out, err := command(t, "", append(remote, "backup", dir+"/ledger")...).CombinedOutput(); err == nil || !strings.Contains(string(out), "no backup has the data keys and signing keys") {
		t.Errorf("without its key backup, a backup gives %v:\n%s", err, out)
	}
}

func TestAServerThatStopsBehindItsArchiveFails(t *testing.T) {
	t.Parallel()
	s, folder := newScratchStore(t), filepath.Join(t.TempDir(), "ledger")
	server, _ := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--archive", folder, "--archive-every", "1h", "--recovery-key", recoveryPub)
	awaitRecoveryPoint(t, server, "", func() string { return s.ok("", "status", "-o", "json") })
	cli.Must(os.Rename(folder, folder+"-unmounted"))
	s.ok("", "backup", folder+"-earlier")
	s.ok("buy 100", "put", "trade")
	stopBehind(t, server)
	for _, want := range []string{"failing", "ok"} { // until a command has saved what the archive lacks
		if got := s.ok("", "status"); !regexp.MustCompile(`safeguard +backup +` + want).MatchString(got) {
			t.Errorf("the backup is not %s:\n%s", want, got)
		}
		s.ok("", "backup", folder+"-later")
	}
}

// stopBehind stops a server whose archive fails.
func stopBehind(t *testing.T, server *proctest.Process) {
	t.Helper()
	err := server.Stop()
	if exit, is := errors.AsType[*exec.ExitError](err); !is || exit.ExitCode() != cli.ExitOther || !strings.Contains(server.Logged(), "is not up to date for vault main") {
		t.Errorf("the server ends with %v:\n%s", err, server.Logged())
	}
}

func TestTenantsThatStopBehindTheirArchiveFail(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "ledger")
	setEnv(t, "GRAVEN_TOKEN", tenantsToken)
	m := startTenants(t, []string{"acme"}, nil, "--archive", folder, "--archive-every", "1h", "--recovery-key", recoveryPub)
	remote := []string{"--server", m.URL + "/t/acme", "--vkey", m.vkeys["acme"]}
	m.await(t, "/t/acme/readyz", http.StatusOK)
	awaitRecoveryPoint(t, m.cmd, "", func() string { return mustRun(t, "", append(remote, "status", "-o", "json")...) })
	cli.Must(os.Rename(folder, folder+"-unmounted"))
	mustRun(t, "", append(remote, "put", "trade", saveFile(t, "value", "buy 100"))...)
	if err := m.cmd.Stop(); err == nil || !strings.Contains(m.cmd.Logged(), "did not stop cleanly") {
		t.Errorf("the supervisor ends with %v:\n%s", err, m.cmd.Logged())
	}
}
