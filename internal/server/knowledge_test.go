package server_test

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/server"
)

const putOp = `"ops":[{"put":{"key":"k","text":"v"}}]`

func knowing(vault string, size uint64, root merkle.Hash) []string {
	return []string{"Content-Type", "application/json", "Prefer", fmt.Sprintf(`graven-package-2, graven-known="%s %d %v"`, vault, size, root)}
}

func TestWritesOfAClientThatKnowsMore(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{
		SQLSession: func(_ context.Context, _ *server.Guest, c net.Conn) { _ = c.Close() },
		SQL: func(ctx context.Context, g *server.Guest, _ []byte) (any, error) {
			_, _, _, err := g.EnterTables(ctx, true)
			return nil, err
		},
	})
	r.put(t, "k", "v")
	head := r.vault.View().Head()
	for route, body := range map[string]string{
		"PUT /values/main/k": "v", "DELETE /values/main/k": "", "POST /keys/main": "", "POST /sql/main": "{}", "POST /sql/main/sessions": "",
		"POST " + ledgerAPI + "Commit":             `{"vault":"main",` + putOp + `}`,
		"POST " + retentionAPI + "ConfirmClock":    `{"vault":"main"}`,
		"POST " + retentionAPI + "Shred":           `{"vault":"main","expired":true}`,
		"POST /graven.v1.AdminService/CreateGrant": `{"vault":"main","grant":{"actor":"a","roles":["read"]}}`,
	} {
		method, url, _ := strings.Cut(route, " ")
		for size, kind := range map[uint64]error{head.Size + 2: base.ErrLost, head.Size: base.ErrFork, head.Size - 1: base.ErrFork, head.Size - 2: base.ErrFork} {
			if a, text := r.do(t, method, url, strings.NewReader(body), knowing("main", size, merkle.Hash{1})...); a.Header.Get("Graven-Error") != kind.Error() {
				t.Errorf("%s at size %d: %s %s", route, size, a.Status, text)
			}
		}
	}
	for _, method := range []string{"Commit", "CommitStream"} { // as released clients send it
		if end, heard := r.ask(t, token, ledgerAPI+method, `{"vault":"main","knownSize":99,`+putOp+`}`); !strings.Contains(end.Message+heard, "knows 99 records") {
			t.Errorf("%s: %v %s", method, end, heard)
		}
	}
	if a, _ := r.do(t, "PUT", "/values/main/k", nil, "Prefer", "graven-known=4"); a.StatusCode != 400 || r.vault.View().Head() != head {
		t.Errorf("a malformed checkpoint: %s, with %d records", a.Status, r.vault.View().Size())
	}
	for _, headers := range [][]string{nil, knowing("main", head.Size, head.Root), knowing("other", 99, head.Root)} {
		if a, text := r.do(t, "PUT", "/values/main/k", nil, headers...); a.StatusCode != 200 {
			t.Errorf("%q: %s", headers, text)
		}
	}
}

// laggingNode gets two more records with each barrier.
type laggingNode struct{ node }

func (n *laggingNode) Barrier(ctx context.Context, name string) (*vault.Vault, error) {
	v, err := n.Vault(ctx, name)
	if err == nil {
		tx := &vault.Tx{}
		tx.Append(vault.Bytes(nil), "")
		_, err = v.Commit(ctx, tx)
	}
	return v, err
}

func TestALaggingNodeCatchesUpBeforeItRefuses(t *testing.T) {
	t.Parallel()
	r := unstarted(t, server.Options{})
	n := &laggingNode{node{Store: r.store}}
	h, err := server.New(n, server.Options{Token: token, Cluster: n})
	if err != nil {
		t.Fatal(err)
	}
	r.listen(t, httptest.NewUnstartedServer(h))
	for ahead, code := range map[uint64]string{2: "", 4: "failed_precondition"} {
		if end, _ := r.ask(t, token, ledgerAPI+"Commit", fmt.Sprintf(`{"vault":"main","knownSize":%d,%s}`, r.vault.View().Size()+ahead, putOp)); end.Code != code {
			t.Errorf("%d records ahead: %v", ahead, end)
		}
	}
}
