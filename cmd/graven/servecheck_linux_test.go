package main

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/anchortest"
)

// contentsBelow lists the names and hashes of everything in some folders.
func contentsBelow(t *testing.T, dirs ...string) string {
	var list strings.Builder
	for _, dir := range dirs {
		cli.Must(filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
			fmt.Fprintln(&list, name)
			if err == nil && !e.IsDir() {
				fmt.Fprintf(&list, "%x\n", sha256.Sum256(readFile(t, name)))
			}
			return err
		}))
	}
	return list.String()
}

func TestServeCheck(t *testing.T) {
	t.Parallel()
	s, authority := newStampedStore(t)
	dir, anchorLog := t.TempDir(), anchortest.New(t)
	in := func(name string) string { return filepath.Join(dir, name) }
	secrets(t, dir)
	setEnv(t, "GRAVEN_MASTER_KEY_FILE", saveFile(t, "master", strings.Repeat("0123456789abcdef", 4)))
	s.ok("", "retention", "set", "people", "--encrypt")
	s.ok("", "anchor", "set", "--log", anchorLog.URL, "--anchor-key", anchorLog.Key)
	logs := saveFile(t, "logs", "log "+strings.Fields(s.ok("", "key"))[0]+"\nquorum none\n")
	witness, url, keys := startWitness(t, "--dir", in("witness"), "--logs", logs, "--name", "w")
	s.ok("", "witnesses", "set", saveFile(t, "policy", fmt.Sprintf("witness w %v %s\nquorum none\n", keys[0], url)))
	cli.Must(os.WriteFile(in("recovery.pub"), []byte(s.ok("", "keygen", "--type", "recovery", "--out", in("recovery.key"))), 0o600))
	cli.Must(os.WriteFile(in("graven.toml"), []byte("[serve]\nlisten = '127.0.0.1:0'\ntls-cert = 'tls.crt'\ntls-key = 'tls.key'\n"+
		"token-file = 'token'\nkey-backup = 'new/keys'\nrecovery-key = 'recovery.pub'\n"), 0o600))
	check := func(flags string, code int, texts ...string) {
		t.Helper()
		s.wantRun("", append([]string{"serve", "--check", "--config", in("graven.toml")}, strings.Fields(flags)...), code, texts...)
	}
	passesUnchanged := func(dirs ...string) {
		t.Helper()
		before := contentsBelow(t, dirs...)
		check("", cli.ExitOK, "knows this log", "gave a valid token", "answers under its key", "keyring opens", "wrote and removed", "not tried  archive")
		if after := contentsBelow(t, dirs...); after != before {
			t.Errorf("the check changed files from\n%s\nto\n%s", before, after)
		}
	}
	passesUnchanged(dir, s.dir)
	if anchorLog.Submitted() > 0 {
		t.Error("the check submitted an anchor")
	}

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	check("--listen "+other.Listener.Addr().String(), cli.ExitOther, "failed     listen")
	check("--oidc-audience a --oidc-issuer "+other.URL, cli.ExitUnavailable, "failed     oidc-issuer")
	check("--tls-key "+in("token"), cli.ExitOther, "failed     tls-cert")
	cli.Must(os.Symlink("absent", in("unmounted")))
	check("--key-backup "+in("unmounted/keys"), cli.ExitNotFound, "failed     key-backup")
	relp := "--relp-listen 127.0.0.1:0 --tls-client-ca " + in("tls.crt")
	check(relp, cli.ExitOK, "ok         relp-stream main/syslog")
	check(relp+" --relp-stream no/x", cli.ExitNotFound, "failed     relp-stream")
	check("--signer-socket "+in("absent"), cli.ExitUnavailable, "not tried  signing")
	check("--store "+in("absent"), cli.ExitNotFound, "not tried  vaults")
	check("--master-key-file "+saveFile(t, "wrong", strings.Repeat("fedcba9876543210", 4)), cli.ExitDenied, "failed     vault main")

	server, at := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0")
	check("--listen "+strings.TrimPrefix(at.URL, "http://"), cli.ExitOK, "not tried  listen", "knows this log")
	server.Kill()
	passesUnchanged(s.dir) // it does not recover the vault

	witness.Kill()
	authority.onRequest(func(*http.Request) bool { return false })
	anchorLog.Intercept(func(http.ResponseWriter, *http.Request) bool { return true })
	check("", cli.ExitUnavailable, "failed     vault main, witness", "failed     vault main, time-stamp", "failed     vault main, anchor")
}

func TestServeCheckTriesArchiveFolders(t *testing.T) {
	t.Parallel()
	s, dir := newScratchStore(t), t.TempDir()
	s.ok("", "backup", "--ledger-only", dir+"/ours")
	newScratchStore(t).ok("", "backup", "--ledger-only", dir+"/theirs")
	before := contentsBelow(t, dir)
	for folder, code := range map[string]int{
		dir + "/new": cli.ExitOK, dir + "/ours": cli.ExitOK, dir + "/theirs": cli.ExitConflict, dir: cli.ExitConflict,
		dir + "/no/parent": cli.ExitNotFound, s.dir + "/inside": cli.ExitUsage,
	} {
		says(s, code, "on the file system of the store", "serve", "--check", "--listen", "127.0.0.1:0", "--archive", folder, "--recovery-key", recoveryPub)
	}
	if contentsBelow(t, dir) != before {
		t.Error("the check changed a folder")
	}
}

func TestServeCheckTriesUploads(t *testing.T) {
	t.Parallel()
	s, bucket := newScratchStore(t), newScratchStore(t)
	keys := map[string]s3Key{}
	for _, role := range []string{"read", "read,append"} {
		keys[role] = parseS3Key(t, bucket.ok("", "grant", "backup", "--role", role, "--s3"))
	}
	server, at := serveS3(t, bucket.dir)
	for role, want := range map[string]string{"read": "failed     archive", "read,append": "uploads are permitted"} {
		cmd := command(t, s.dir, "serve", "--check", "--listen", "127.0.0.1:0", "--archive", "s3://main/ledger", "--key-backup", t.TempDir(), "--recovery-key", recoveryPub)
		cmd.Env = append(cmd.Env, "AWS_ENDPOINT_URL="+at.S3, "AWS_ENDPOINT_URL_S3="+at.S3, "AWS_ENDPOINT_URL_STS="+at.S3, "AWS_EC2_METADATA_DISABLED=true",
			"AWS_ACCESS_KEY_ID="+keys[role].id, "AWS_SECRET_ACCESS_KEY="+keys[role].secret)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), want) || (err != nil) != (role == "read") {
			t.Errorf("role %s: %v: %s", role, err, out)
		}
	}
	cli.Must(server.Stop())
	if log := bucket.ok("", "log"); strings.Contains(log, "ledger/") {
		t.Errorf("the check stored an object:\n%s", log)
	}
}
