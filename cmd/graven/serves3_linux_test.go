package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestS3ForTenants uses one key that a worker has issued, and one that was granted on the store.
func TestS3ForTenants(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	m := startTenants(t, []string{"acme"}, nil, "--s3-listen", "127.0.0.1:0")
	staging := filepath.Join(m.folder, ".new", "zeta")
	mustRun(t, staging, "init")
	zeta := parseS3Key(t, mustRun(t, staging, "grant", "zoe", "--role", "admin", "--s3"))
	if err := os.Rename(staging, filepath.Join(m.folder, "zeta")); err != nil {
		t.Fatal(err)
	}
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(tenantsToken), 0o600); err != nil {
		t.Fatal(err)
	}
	bucket := m.S3 + "/main/"
	for _, name := range []string{"acme", "zeta"} {
		m.await(t, "/t/"+name+"/status", http.StatusOK)
	}
	acme := parseS3Key(t, mustRun(t, "", "--server", m.URL+"/t/acme", "--token-file", token, "--vkey", m.vkeys["acme"], "grant", "ann", "--role", "admin", "--s3"))
	long := strings.Repeat("long", 10_000) // takes another way to the worker
	expectS3(t, acme.sign("PUT", bucket+"a//b%20c", long), http.StatusOK, "")
	expectS3(t, zeta.sign("GET", bucket+"a//b%20c", ""), http.StatusNotFound, "NoSuchKey")
	expectS3(t, zeta.sign("PUT", bucket+"a//b%20c", "short"), http.StatusOK, "")
	expectS3(t, acme.sign("GET", bucket+"a//b%20c", ""), http.StatusOK, long)
	expectS3(t, zeta.sign("GET", bucket+"a//b%20c", ""), http.StatusOK, "short")
	expectS3(t, s3Key{acme.id, zeta.secret}.sign("GET", bucket, ""), http.StatusForbidden, "SignatureDoesNotMatch")
	expectS3(t, s3Key{"admin", tenantsToken}.sign("GET", bucket, ""), http.StatusForbidden, "InvalidAccessKeyId")
	own := parseS3Key(t, mustRun(t, "", "grant", "tenant-key", "acme", "--token-file", token))
	ownOfZeta := parseS3Key(t, mustRun(t, "", "grant", "tenant-key", "zeta", "--token-file", token))
	expectS3(t, acme.sign("PUT", m.S3+"/made", ""), http.StatusForbidden, "AccessDenied")
	expectS3(t, own.sign("PUT", m.S3+"/made", ""), http.StatusOK, "")
	expectS3(t, own.sign("GET", bucket+"a//b%20c", ""), http.StatusOK, long)
	expectS3(t, ownOfZeta.sign("GET", m.S3+"/made", ""), http.StatusNotFound, "NoSuchBucket")
	for _, secret := range []string{own.secret, zeta.secret, tenantsToken} {
		expectS3(t, s3Key{ownOfZeta.id, secret}.sign("GET", bucket, ""), http.StatusForbidden, "SignatureDoesNotMatch")
	}
	for _, c := range []struct {
		url, body string
		status    int
	}{{bucket + "empty", "", http.StatusContinue}, {bucket + "long", long, http.StatusContinue}, {m.S3 + "/other/long", long, http.StatusForbidden}} {
		if got := firstStatus(t, acme.sign("PUT", c.url, c.body)); got != c.status {
			t.Errorf("PUT %s with Expect: first status %d, expected %d", c.url, got, c.status)
		}
	}
	m.end(t)
}

// firstStatus sends only the header of a request, with Expect: 100-continue.
func firstStatus(t *testing.T, r *http.Request) int {
	t.Helper()
	conn, err := net.Dial("tcp", r.Host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(proctest.Limit))
	var head strings.Builder
	_ = r.Header.Write(&head)
	fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\nExpect: 100-continue\r\nContent-Length: %d\r\n%s\r\n", r.URL.RequestURI(), r.Host, r.ContentLength, &head)
	var status int
	if _, err := fmt.Fscanf(conn, "HTTP/1.1 %d", &status); err != nil {
		t.Fatal(err)
	}
	return status
}
