package matrix

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"

	"connectrpc.com/connect"

	"graven/internal/server/tenants"
	"graven/internal/wire/ledgerpb"
)

func testHealth(c *cell) {
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	defer h2.CloseIdleConnections()
	for _, n := range c.nodes {
		n.awaitReady(c.t)
		method := func(name string) *connect.Client[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse] {
			return connect.NewClient[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse](&http.Client{Transport: h2}, n.gateway+"/grpc.health.v1.Health/"+name, connect.WithGRPC())
		}
		request := func() *connect.Request[ledgerpb.HealthCheckRequest] {
			r := connect.NewRequest(&ledgerpb.HealthCheckRequest{})
			if c.tenant {
				r.Header().Set(tenants.TenantHeader, tenant)
			}
			return r
		}
		eventually(c.t, func() error { // an election on a busy machine makes a node unready for a moment
			ctx, cancel := context.WithTimeout(c.t.Context(), longEnough)
			defer cancel()
			checked, err := method("Check").CallUnary(ctx, request())
			must(c.t, err)
			watch, err := method("Watch").CallServerStream(ctx, request())
			must(c.t, err)
			if !watch.Receive() {
				c.t.Fatalf("node %s: Watch: %v", n.name, watch.Err())
			}
			watched := watch.Msg().Status
			cancel()
			_ = watch.Close() // it was cancelled
			status := struct{ Ready bool }{true}
			if c.replicated {
				c.decode(c.at(n, "cluster", "status", "-o", "json"), &status)
			}
			if serving := ledgerpb.HealthCheckResponse_SERVING; checked.Msg.Status != serving || watched != serving || !status.Ready {
				return fmt.Errorf("node %s: Check says %v, Watch %v and cluster status %+v", n.name, checked.Msg.Status, watched, status)
			}
			return nil
		})
	}
}

// testConsole makes the requests of the Key page. Package internal/console/browser runs the pages in a browser.
func testConsole(c *cell) {
	c.put(c.entry, "k", "v")
	for _, n := range c.nodes {
		a, page := n.request(c.t, http.MethodGet, "/", "")
		if a.Request.URL.String() != n.url+"/console/" {
			c.t.Errorf("%s leads to %s", n.url, a.Request.URL)
		}
		c.contains(a.Header.Get("Content-Security-Policy"), "script-src 'self'")
		c.contains(page, "assets/overview.js")
		if c.tenant {
			c.contains(page, `data-tenant="`+tenant+`"`)
		}
		a, _ = n.request(c.t, http.MethodGet, "/console/verifier/index.js", "")
		c.contains(a.Header.Get("Content-Type"), "text/javascript")
		_, text := n.request(c.t, http.MethodPost, "/graven.v1.LedgerService/Prove", fmt.Sprintf(`{"vault":%q,"subject":"k"}`, c.vault))
		var answer struct{ Proof string }
		c.decode(text, &answer)
		c.local(c.t, "verify", c.write(c.t, c.file("proof"), answer.Proof), "--vkey", c.vkey, "--subject", "k")
	}
}

// shownCertificate returns the certificate that a node shows to other nodes, or nil.
func shownCertificate(n *node) (der []byte) {
	seen := errors.New("the certificate is all that is needed")
	_, _ = tls.DialWithDialer(&net.Dialer{Timeout: longEnough}, "tcp", n.peer, &tls.Config{
		InsecureSkipVerify: true, // the caller compares it with the ticket
		VerifyConnection: func(state tls.ConnectionState) error {
			der = state.PeerCertificates[0].Raw
			return seen
		},
	})
	return der
}

func testRenewal(c *cell) {
	args := []string{"cluster", "renew", "--authority", "tickets/authority", "--days", "90"}
	old := map[*node][]byte{}
	for _, n := range c.nodes {
		old[n], args = shownCertificate(n), append(args, "tickets/"+n.name)
	}
	c.local(c.t, args...)
	for _, n := range c.nodes {
		renewed, _ := pem.Decode([]byte(c.read(c.path("tickets", n.name, "node.pem"))))
		if renewed == nil || old[n] == nil || bytes.Equal(renewed.Bytes, old[n]) {
			c.t.Fatalf("node %s has no new certificate, or showed no old one", n.name)
		}
		eventually(c.t, func() error {
			c.put(n, "during", "v") // there is no downtime
			if !bytes.Equal(shownCertificate(n), renewed.Bytes) {
				return fmt.Errorf("node %s does not show its new certificate", n.name)
			}
			return nil
		})
	}
	c.put(c.entry, "after", "v")
	c.allHave("after", "v")
}

func testJoin(c *cell) {
	for i := range 5 {
		c.put(c.entry, fmt.Sprint("early/", i), "v")
	}
	c.admin("key", "rotate") // otherwise so small a vault comes from the Raft log
	var made snapshot
	c.decode(c.admin("snapshot", "make", "-o", "json"), &made)
	c.put(c.entry, "late", "v")
	for _, n := range c.nodes {
		c.awaitSnapshot(n, made)
	}
	d := c.newNode(c.t, "d")
	c.admin("cluster", "add", d.name, "--address", d.peer, "--authority", "tickets/authority")
	c.start(c.t, d)
	c.has(d, "early/0", "v")
	c.has(d, "late", "v")
	c.put(d, "joined", "v")
	c.allHave("joined", "v")
	if !regexp.MustCompile(`started from a verified snapshot.* vault=` + c.vault + ` `).MatchString(d.server.said()) {
		c.t.Errorf("the new node did not start from a snapshot:\n%s", d.server.said())
	}
	c.contains(c.at(d, "check"), "ok")
	c.admin("cluster", "remove", d.name, "--authority", "tickets/authority")
	_ = d.server.stop() // a removed node may have ended by itself
}
