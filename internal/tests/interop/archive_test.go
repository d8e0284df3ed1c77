package interop

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

const archivePlace = "s3://records/ledger"

// An archiveUser runs graven in a folder of its own, with a bucket that has Object Lock.
type archiveUser struct {
	t      *testing.T
	bucket *versitygw
	dir    string
}

func newArchiveUser(t *testing.T) *archiveUser {
	u := &archiveUser{t, startVersitygw(t), t.TempDir()}
	u.bucket.createBucket(t, "records")
	u.write("log.vkey", u.run(0, "init"))
	return u
}

func (u *archiveUser) write(name, text string) {
	sure(0, os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o600))
}

func (u *archiveUser) command(args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = u.dir, append(u.bucket.env(), "HOME="+u.dir, "AWS_MAX_ATTEMPTS=1")
	return cmd
}

// run returns the output of a command, or its messages if it is expected to fail.
func (u *archiveUser) run(code int, args ...string) string {
	u.t.Helper()
	var out, messages bytes.Buffer
	cmd := u.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &messages
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != code {
		u.t.Fatalf("graven %q: %v, expected exit code %d\n%.500s%s", args, err, code, &out, &messages)
	}
	if code != 0 {
		return messages.String()
	}
	return out.String()
}

func (u *archiveUser) put(key, value string, flags ...string) {
	u.t.Helper()
	u.write("value", value)
	u.run(0, append([]string{"put", key, "value"}, flags...)...)
}

func (u *archiveUser) expectValue(key, want string, flags ...string) {
	u.t.Helper()
	if got := u.run(0, append([]string{"get", key}, flags...)...); got != want {
		u.t.Errorf("%s has %d bytes, %.40q; expected %d, %.40q", key, len(got), got, len(want), want)
	}
}

type archivedVersion struct {
	Key       string
	VersionID string `xml:"VersionId"`
}

func (v archivedVersion) target() string {
	return "/records/" + v.Key + "?versionId=" + url.QueryEscape(v.VersionID)
}

func (u *archiveUser) versions() []archivedVersion {
	var list struct{ Version []archivedVersion }
	sure(0, xml.Unmarshal([]byte(u.bucket.call(u.t, "GET", "/records?versions=", "").body), &list))
	return list.Version
}

// lockOf returns the lock of the first version whose key contains a text.
func (u *archiveUser) lockOf(text string) (mode string, years int, held bool) {
	u.t.Helper()
	for _, v := range u.versions() {
		if strings.Contains(v.Key, text) {
			h := u.bucket.call(u.t, "HEAD", v.target(), "").header
			until, _ := time.Parse(time.RFC3339, h.Get("X-Amz-Object-Lock-Retain-Until-Date"))
			return h.Get("X-Amz-Object-Lock-Mode"), int(time.Until(until).Hours()/24/365.25 + 0.5), h.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
		}
	}
	u.t.Fatalf("no key contains %q", text)
	return "", 0, false
}

// raid deletes every version that can be deleted. It overwrites all keys, and hides every second one.
func (u *archiveUser) raid() (refused int) {
	versions := u.versions()
	for _, v := range versions {
		if strings.Contains(v.Key, "/priv/") || strings.Contains(v.Key, "keys/data") {
			u.t.Errorf("the bucket has %s", v.Key)
		}
		if u.bucket.call(u.t, "DELETE", v.target(), "").status != http.StatusNoContent {
			refused++
		}
	}
	for i, v := range versions {
		if r := u.bucket.call(u.t, "PUT", "/records/"+v.Key, "pay the ransom"); r.status != http.StatusOK {
			u.t.Fatalf("overwriting %s: %d %s", v.Key, r.status, r.body)
		}
		if i%2 == 0 {
			u.bucket.call(u.t, "DELETE", "/records/"+v.Key, "")
		}
	}
	return refused
}

func TestArchiveRestoresADeletedStore(t *testing.T) {
	u := newArchiveUser(t)
	large := make([]byte, 17<<20) // more than one part of an upload
	sure(rand.NewChaCha8([32]byte{}).Read(large))
	u.run(0, "retention", "set", "trades", "--keep", "2y")
	u.run(0, "vault", "create", "finance")
	u.run(0, "retention", "set", "main", "--keep", "10y", "--mode", "compliance", "--vault", "finance")
	u.put("t/1", "first", "--class", "trades")
	u.put("scan", string(large), "--class", "trades")
	u.put("invoice", "paid", "--vault", "finance")
	u.run(2, "backup", archivePlace, "--recovery-key", "recovery.pub")
	u.run(3, "backup", archivePlace, "--vault", "typo")
	u.run(0, "backup", "--ledger-only", archivePlace)
	if mode, years, held := u.lockOf("blocks/sealed/"); mode != "GOVERNANCE" || years != 2 || held {
		t.Errorf("the block is locked in mode %q for %d years, held: %v", mode, years, held)
	}

	u.run(0, "retention", "set", "trades", "--keep", "6y", "--mode", "compliance")
	u.run(0, "hold", "place", "case-17", "--key", "scan", "--reason", "subpoena")
	u.put("t/2", "second", "--class", "trades")
	if out := u.run(0, "backup", "--ledger-only", archivePlace); !strings.Contains(out, "KiB written after the backup of size") {
		t.Errorf("the second backup says: %s", out)
	}
	if mode, years, held := u.lockOf("blocks/sealed/"); mode != "COMPLIANCE" || years != 6 || !held {
		t.Errorf("the block is locked in mode %q for %d years, held: %v", mode, years, held)
	}
	u.run(0, "hold", "release", "case-17", "--reason", "settled")
	u.run(0, "backup", "--ledger-only", archivePlace, "--verify")
	if _, _, held := u.lockOf("blocks/sealed/"); held {
		t.Error("the hold was not released")
	}
	u.write("newest", u.run(0, "checkpoint"))
	sure(0, os.Rename(filepath.Join(u.dir, "graven-data/vaults/main/meta/keys/priv"), filepath.Join(u.dir, "keys")))
	sure(0, os.RemoveAll(filepath.Join(u.dir, "graven-data")))

	if refused := u.raid(); refused < 20 {
		t.Errorf("only %d versions were locked", refused)
	}
	u.bucket.stop()
	if said := u.run(5, "restore", "--ledger-only", archivePlace); !strings.Contains(said, "unavailable") || strings.Contains(said, "damaged") {
		t.Errorf("in an outage: %s", said)
	}
	u.bucket.start(t)
	u.run(3, "restore", "--ledger-only", archivePlace, "--uploaded-before", "2020-01-01")
	u.run(0, "restore", "--ledger-only", archivePlace, "--vkey", "@log.vkey")
	u.expectValue("t/1", "first")
	u.expectValue("t/2", "second")
	u.expectValue("scan", string(large))
	u.expectValue("invoice", "paid", "--vault", "finance")
	u.run(0, "prove", "t/2", "--out", "t2.proof")
	u.run(0, "verify", "t2.proof", "--vkey", "@log.vkey")

	// The restored store continues the same archive.
	u.run(0, "adopt", "--vault", "main", "--newest", "newest", "--key", "keys/log.skey", "--key", "keys/cosigner.skey")
	u.put("t/3", "third", "--class", "trades")
	u.run(0, "backup", "--ledger-only", archivePlace, "--take-over")
	u.run(0, "restore", "--ledger-only", archivePlace, "--store", "again", "--vault", "main")
	u.expectValue("t/3", "third", "--store", "again")
}

// serve starts a server. It returns its addresses by name, and what kills it.
func (u *archiveUser) serve(flags ...string) (said map[string]string, kill func()) {
	u.write("token", "a-dummy-token-for-the-archive")
	cmd := u.command(append([]string{"serve", "--listen", "127.0.0.1:0", "--debug-listen", "127.0.0.1:0", "--token-file", "token"}, flags...)...)
	server := proctest.Start(u.t, cmd)
	return server.Fields(u.t, "debug"), server.Kill
}

// awaitMetric waits until a metric of the vault main is zero, or until it is not.
func (u *archiveUser) awaitMetric(debug, name string, zero bool) {
	u.t.Helper()
	proctest.Eventually(u.t, func() error {
		response := sure(http.Get(debug + "/metrics"))
		text := string(sure(io.ReadAll(response.Body)))
		response.Body.Close()
		if _, value, found := strings.Cut(text, fmt.Sprintf("\ngraven_archive_%s{vault=\"main\"} ", name)); found && strings.HasPrefix(value, "0\n") == zero {
			return nil
		}
		return fmt.Errorf("%s has not changed", name)
	})
}

// A vault that has crashed cannot be recovered without its signing key, so its backup may lack writes.
func TestArchiveOfAnUnrecoveredVault(t *testing.T) {
	u := newArchiveUser(t)
	u.put("k", "v")
	if out := u.run(0, "backup", "--ledger-only", archivePlace, "-o", "json"); strings.Contains(out, "warnings") {
		t.Errorf("the backup of a closed vault says: %s", out)
	}
	meta := "graven-data/vaults/main/meta/"
	sure(0, os.Rename(filepath.Join(u.dir, meta, "keys/priv"), filepath.Join(u.dir, "keys")))
	u.write(meta+"host/clean", "open\n")
	if out := u.run(7, "backup", "--ledger-only", archivePlace); !strings.Contains(out, "may lack acknowledged writes") {
		t.Errorf("the backup of a crashed vault says: %s", out)
	}
}

func TestArchiveFromAServer(t *testing.T) {
	u := newArchiveUser(t)
	u.run(0, "retention", "set", "main", "--keep", "6y", "--mode", "compliance")
	u.run(2, "serve", "--listen", "127.0.0.1:0", "--tenants", "tenants", "--evict-above", "0")
	u.bucket.stop()
	said, kill := u.serve(append(keyBackupFlags(), "--archive", archivePlace, "--archive-every", "50ms")...)
	remote := []string{"--server", said["url"], "--token-file", "token", "--vkey", "@log.vkey"}
	u.put("a", "written in an outage", remote...)
	u.awaitMetric(said["debug"], "failures_total", false)
	u.awaitMetric(said["debug"], "lag_records", false)
	u.bucket.start(t)
	u.awaitMetric(said["debug"], "lag_records", true)
	u.put("b", "written later", remote...)
	u.awaitMetric(said["debug"], "lag_records", true)

	u.run(0, append([]string{"backup", "--ledger-only", "s3://records/fetched"}, remote...)...)
	if mode, years, _ := u.lockOf("fetched/pieces/log/"); mode != "COMPLIANCE" || years != 6 {
		t.Errorf("a backup through the server is locked in mode %q for %d years", mode, years)
	}
	kill()
	u.raid()
	for store, place := range map[string]string{"continuous": archivePlace, "fetched": "s3://records/fetched"} {
		u.run(0, "restore", "--ledger-only", place, "--store", store, "--vkey", "@log.vkey")
		u.expectValue("a", "written in an outage", "--store", store)
		u.expectValue("b", "written later", "--store", store)
	}
}

// keyBackupFlags are those without which a server refuses an archive in a bucket.
func keyBackupFlags() []string {
	return []string{"--key-backup", "saved-keys", "--recovery-key", sure(filepath.Abs("../../../cmd/graven/testdata/recovery/test.pub"))}
}
