package matrix

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestOtherRegion asks a node for a vault of another region, in every protocol.
func TestOtherRegion(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	there := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("a client followed the address: %s %s", r.Method, r.URL)
	}))
	defer there.Close()
	s := &site{deployment: deployment{replicated: true, listeners: []string{"--s3-listen", "--sql-listen"}}, program: proctest.Program(t), dir: t.TempDir()}
	t.Cleanup(func() { s.end(t) })
	s.write(t, "token", token)
	must(t, os.Mkdir(s.path("tmp"), 0o700))
	eu, us := s.newNode(t, "a"), s.newNode(t, "b")
	s.local(t, "cluster", "new", "tickets", "--shards", "1", "--node", "a="+eu.peer+",region=eu,api="+there.URL, "--node", "b="+us.peer+",region=us")
	s.start(t, eu, us)
	create := func(n *node, vault string) *cell {
		return &cell{site: s, t: t, vault: vault, entry: us, vkey: firstLine(s.local(t, "--server", n.url, "--token-file", "token", "vault", "create", vault))}
	}
	c, advice := create(eu, "far"), "ask "+there.URL
	root := login{token: token, s3: aws.Credentials{AccessKeyID: "admin", SecretAccessKey: token}}
	for _, r := range []*http.Request{
		c.requestAs(root, "GET", us.url+"/values/far/key", ""),
		c.requestAs(root, "HEAD", us.url+"/uploads/far/ID-a", ""),
		c.requestAs(root, "GET", us.url+"/log/far/checkpoint", ""),
		c.requestAs(root, "POST", us.url+"/graven.v1.LedgerService/Get", `{"vault":"far","key":"key"}`),
		c.requestAs(root, "POST", us.url+"/sql/far", `{"sql":"SELECT 1"}`),
		c.requestToS3(root, "HEAD", "/key", "", nil),
		c.requestToS3(root, "PUT", "/key?uploadId=ID-a&partNumber=1", "part", nil),
	} {
		r.Header.Set("Content-Type", "application/json")
		if h, _, err := exchange(r, http.StatusMisdirectedRequest); err != nil || h.Get("Graven-Address") != there.URL {
			t.Errorf("%s %s: %v, %v", r.Method, r.URL, h, err)
		}
	}
	const message = `: vault "far" is not served here; it belongs to region "eu", `
	c.contains(fmt.Sprint(writeByCall(c, root, textPut("key", "value"))), "failed_precondition"+message+advice)
	c.contains(fmt.Sprint(writeByStream(c, root, textPut("key", "value"))), "failed_precondition"+message+advice)
	const exitUnavailable = 5
	c.contains(c.failsAt(us, exitUnavailable, "get", "key"), advice)
	for name, write := range libraries() {
		t.Run(name, func(t *testing.T) { c.in(t).contains(fmt.Sprint(write(c.in(t).sampleOf(name))), advice) })
	}

	absent := "sha256:" + strings.Repeat("0", 64)
	c.contains(c.failsAt(us, exitUnavailable, "find", "--all-vaults", absent), `region "eu" are not served here; also `+advice)

	stranger := create(us, "near").login("stranger", "admin")
	for _, vault := range []string{"far", "absent"} {
		h, text, err := exchange(c.requestAs(stranger, "GET", us.url+"/values/"+vault+"/key", ""), http.StatusForbidden)
		if c.contains(text, "you have no grant"); err != nil || h.Get("Graven-Address") != "" {
			t.Errorf("vault %s without a grant: %v, %v", vault, h, err)
		}
	}
	c.contains(fmt.Sprint(writeByPostgres(c, root, "t")), "08004"+message+advice)
	c.contains(c.failsAt(us, exitUnavailable, "sql", "SELECT 1"), advice)
}
