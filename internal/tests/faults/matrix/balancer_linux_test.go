package matrix

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/client"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
)

// TestBalancer sends each request to another node than the one before. The last row stops a node.
func TestBalancer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program := proctest.Program(t)
	for _, d := range deployments {
		if !d.replicated || d.tenant && !tally.Release() {
			continue
		}
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			d.listeners = []string{"--s3-listen"}
			s := newSite(t, program, d)
			balancer := s.balancer(t)
			for _, row := range []struct {
				name string
				test func(*cell)
			}{
				{"values", balancedValues},
				{"request", balancedRequest},
				{"libraries", balancedLibraries},
				{"multipart", balancedMultipart},
				{"session", balancedSession},
				{"signed", balancedDraft},
				{"owner", balancedOwner},
			} {
				t.Run(row.name, func(t *testing.T) {
					c := newCell(t, s, row.name)
					c.entry = balancer
					row.test(c)
				})
			}
		})
	}
}

// balancer returns round-robin proxies for the API and for S3, in the form of a node. The first has nginx's limit on a body.
func (s *site) balancer(t *testing.T) *node {
	start := func(limit int64, address func(*node) string) string {
		var turn atomic.Int32
		proxy := &httputil.ReverseProxy{FlushInterval: -1, Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "http", address(s.nodes[int(turn.Add(1))%len(s.nodes)])
		}}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			if err != nil || int64(len(body)) > limit {
				http.Error(w, "too large", http.StatusRequestEntityTooLarge)
				return
			}
			r.Body = io.NopCloser(strings.NewReader(string(body)))
			proxy.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	api := start(1<<20, func(n *node) string { return strings.TrimPrefix(n.gateway, "http://") })
	s3 := start(8<<20, func(n *node) string { return n.flag("--s3-listen") })
	return &node{name: "balancer", url: "http://" + api + strings.TrimPrefix(s.nodes[0].url, s.nodes[0].gateway), flags: []string{"--s3-listen", s3}}
}

func randomText(size int) string { return strings.Repeat(rand.Text(), size/26+1)[:size] }

// balancedValues commits values that were staged on all nodes. Then it repeats a commit through each node.
func balancedValues(c *cell) {
	c.admin("retention", "set", "people", "--encrypt")
	write := func(prefix, class string) {
		tx, values := &client.Tx{ID: prefix, Class: class}, map[string]string{}
		for _, n := range append(slices.Clone(c.nodes), c.entry) {
			cl, value := c.client(n), randomText(300_000)
			defer cl.Close()
			source := strings.NewReader(value)
			content, err := cl.StageFor(c.t.Context(), source, source.Size(), class)
			must(c.t, err)
			tx.Put([]byte(prefix+n.name), content, client.PutOptions{})
			values[prefix+n.name] = value
		}
		_, err := c.commit(c.entry, tx)
		must(c.t, err)
		for key, value := range values {
			c.has(c.entry, key, value)
		}
	}
	write("clear/", "")
	write("secret/", "people")
	c.admin("retention", "bind", "people", "--prefix", "bound/")
	write("bound/", "")
	write("unbound/", "") // staged as ciphertext, and stored in clear text

	as := login{token: token}
	for _, key := range []string{"bound/again", "unbound/again"} {
		id := c.upload(as, c.nodes[0], randomText(300_000))
		records := map[string]bool{}
		for _, n := range c.nodes {
			a, text := n.request(c.t, http.MethodPost, "/graven.v1.LedgerService/Commit",
				fmt.Sprintf(`{"vault":%q,"id":%q,"ops":[{"put":{"key":%[2]q,"upload":%q}}]}`, c.vault, key, id))
			var receipt struct{ Seq string }
			c.decode(text, &receipt)
			if records[receipt.Seq] = true; a.StatusCode != http.StatusOK || len(records) != 1 {
				c.t.Errorf("%s through node %s: %s", key, n.name, text)
			}
		}
	}
}

// upload begins an upload on a node, sends it in three parts through the entry node, and returns its id.
func (c *cell) upload(as login, owner *node, value string) string {
	r := c.requestAs(as, http.MethodPost, owner.url+"/uploads/"+c.vault, "")
	r.Header.Set("Upload-Length", fmt.Sprint(len(value)))
	created, _, err := exchange(r, http.StatusCreated)
	must(c.t, err)
	id := path.Base(created.Get("Location"))
	for offset, part := range []string{value[:1], value[1:2], value[2:]} {
		r = c.requestAs(as, http.MethodPatch, c.entry.url+"/uploads/"+c.vault+"/"+id, part)
		r.Header.Set("Upload-Offset", fmt.Sprint(offset))
		_, _, err := exchange(r, http.StatusNoContent)
		must(c.t, err)
	}
	return id
}

// balancedRequest commits more than the proxy allows in one request.
func balancedRequest(c *cell) {
	tx, value := new(client.Tx), randomText(client.MaxInline)
	for i := range 9 {
		tx.Put(fmt.Append(nil, i), client.Bytes([]byte(value)), client.PutOptions{})
	}
	_, err := c.commit(c.entry, tx)
	must(c.t, err)
	c.has(c.entry, "8", value)
}

// libraries returns a write by each client library. Only Go's is quick to prepare.
func libraries() map[string]func(*sample) error {
	if !tally.Release() {
		return map[string]func(*sample) error{"go": byGoClient}
	}
	return map[string]func(*sample) error{"go": byGoClient, "python": byPython, "typescript": byTypeScript}
}

func balancedLibraries(c *cell) {
	for name, write := range libraries() {
		c.t.Run(name, func(t *testing.T) {
			s := c.in(t).sampleOf(name)
			must(t, write(s))
			s.has(c.entry, s.key(), s.value)
		})
	}
}

func balancedMultipart(c *cell) {
	as := c.login("app", "append", "read")
	call := func(status int, method, path, body string, header http.Header) string {
		c.t.Helper()
		_, text, err := exchange(c.requestToS3(as, method, path, body, header), status)
		must(c.t, err)
		return text
	}
	all := func(element, text string) (values []string) {
		for _, m := range regexp.MustCompile("<"+element+">(.*?)<").FindAllStringSubmatch(text, -1) {
			values = append(values, m[1])
		}
		return values
	}
	const key = "/a//b"
	call(200, "PUT", "/source", "the end", nil)
	var ids []string
	for range c.nodes {
		ids = append(ids, all("UploadId", call(200, "POST", key+"?uploads", "", nil))...)
	}
	if listed := all("UploadId", call(200, "GET", "?uploads", "", nil)); len(ids) != 3 || !slices.Equal(listed, ids) {
		c.t.Fatalf("listed %q, expected %q", listed, ids)
	}
	upload, first := key+"?uploadId="+ids[0], randomText(5<<20)
	call(200, "PUT", upload+"&partNumber=1", first, http.Header{"Expect": {"100-continue"}})
	call(200, "PUT", upload+"&partNumber=2", "", http.Header{"X-Amz-Copy-Source": {c.vault + "/source"}})
	var parts strings.Builder
	for i, tag := range all("ETag", call(200, "GET", upload, "", nil)) {
		fmt.Fprintf(&parts, "<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, tag)
	}
	call(200, "POST", upload, "<CompleteMultipartUpload>"+parts.String()+"</CompleteMultipartUpload>", nil)
	for _, id := range ids[1:] {
		call(204, "DELETE", key+"?uploadId="+id, "", nil)
		c.contains(call(404, "GET", key+"?uploadId="+id, "", nil), "NoSuchUpload")
	}
	if call(200, "GET", key, "", nil) != first+"the end" {
		c.t.Error("the object differs from its parts")
	}
}

func balancedSession(c *cell) {
	c.admin("sql", createTable("t"))
	c.admin("load", "t", c.write(c.t, c.file("csv"), "id\n40\n2\n"))
	c.contains(c.admin("sql", "SELECT sum(id) FROM t"), "42")
}

// balancedDraft signs a change that creates the key for pseudonyms, of which each node would choose its own.
func balancedDraft(c *cell) {
	key := firstLine(c.local(c.t, "keygen", "clerk", "--out", c.file("skey")))
	c.admin("policy", "set", "--key", "clerk="+key, "--others", "refuse")
	c.admin("retention", "set", "people", "--encrypt", "--actor", "clerk", "--sign", c.file("skey"))
	value := randomText(300_000)
	c.admin("put", "scan", c.write(c.t, c.file("scan"), value), "--actor", "clerk", "--sign", c.file("skey"))
	c.has(c.entry, "scan", value)
}

// balancedOwner checks that an upload stays its caller's, and what happens when its node stops.
func balancedOwner(c *cell) {
	as, other, owner := c.login("app", "append"), c.login("other", "append"), c.nodes[0]
	id := c.upload(as, owner, "a short value")
	put := &ledgerpb.Put{Key: "key", Value: &ledgerpb.Put_Upload{Upload: id}}
	c.entry = c.nodes[1]
	remove := func(as login) string {
		return fmt.Sprint(send(c.requestAs(as, http.MethodDelete, c.entry.url+"/uploads/"+c.vault+"/"+id, "")))
	}
	c.contains(fmt.Sprint(writeByCall(c, other, put)), "not_found")
	c.contains(remove(other), "404: ")
	c.contains(remove(login{}), "401: ")
	must(c.t, writeByStream(c, as, put))
	c.allHave("key", "a short value")

	must(c.t, owner.server.stop())
	c.contains(remove(as), `node \"a\"`)
	refusal := fmt.Sprint(writeByCall(c, as, put))
	c.contains(refusal, "unavailable")
	c.contains(refusal, `node "a"`)
}

// sampleOf returns a value that is large enough to be uploaded.
func (c *cell) sampleOf(name string) *sample {
	return (&trial{cell: c, programs: &programs{owner: c.t}}).newSample(boundWay{name: name}, true, false)
}
