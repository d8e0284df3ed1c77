package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

// BenchmarkTenants reports, from one run:
//
//	hop-us       what the way through the gateway adds to a request: the difference of the medians of a server with
//	             tenants and one of a single store, asked in turn
//	limit-us     the same for a process in between that only passes bytes on
//	flood-times  how much longer the slowest in a hundred answers of a tenant take while another one has 64 clients
//	             who never pause
//	apart-times  the same for the server of a single store beside it, which shares nothing but the machine
//	crash-times  as flood-times, while the other one's worker is killed over and over
func BenchmarkTenants(b *testing.B) {
	m := startTenants(b, []string{"acme", "beta"}, nil)
	store := filepath.Join(b.TempDir(), "store")
	mustRun(b, store, "init")
	token := filepath.Join(b.TempDir(), "token")
	if err := os.WriteFile(token, []byte(tenantsToken), 0o600); err != nil {
		b.Fatal(err)
	}
	_, alone := startServer(b, store, "serve", "--listen", "127.0.0.1:0", "--token-file", token)
	relayed := proctest.Start(b, exec.Command("relay", strings.TrimPrefix(alone.URL, "http://"))).Line(b)
	tenant, single, relay := m.URL+"/t/acme/values/main/a", alone.URL+"/values/main/a", "http://"+relayed+"/values/main/a"
	for _, url := range []string{tenant, single} {
		if err := request(b.Context(), "PUT", url, "value"); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(0, "ns/op")
	quiet := ask(b, tenant, single, relay)
	b.ReportMetric(float64(quantile(quiet[0], 0.5)-quantile(quiet[1], 0.5))/1000, "hop-us")
	b.ReportMetric(float64(quantile(quiet[2], 0.5)-quantile(quiet[1], 0.5))/1000, "limit-us")

	// From another process, which stands back: its clients would be on other machines.
	flood := proctest.Start(b, exec.Command("nice", "-n", "19", "flood", m.URL+"/t/beta/values/main/none"))
	busy := ask(b, tenant, single)
	flood.Kill()
	b.ReportMetric(float64(quantile(busy[0], 0.99))/float64(quantile(quiet[0], 0.99)), "flood-times")
	b.ReportMetric(float64(quantile(busy[1], 0.99))/float64(quantile(quiet[1], 0.99)), "apart-times")

	ctx, end := context.WithCancel(b.Context())
	var killing sync.WaitGroup
	killing.Go(func() {
		for ctx.Err() == nil {
			if request(ctx, "GET", m.URL+"/t/beta/readyz", "") == nil {
				_ = m.process(b, "worker beta").Kill() // it may have ended just now
			}
		}
	})
	busy = ask(b, tenant)
	end()
	killing.Wait()
	b.ReportMetric(float64(quantile(busy[0], 0.99))/float64(quantile(quiet[0], 0.99)), "crash-times")
}

// ask asks servers in turn, and returns how long each answer took.
func ask(b *testing.B, urls ...string) [][]time.Duration {
	took := make([][]time.Duration, len(urls))
	requests := 3000
	if testing.Short() {
		requests = 50
	}
	for range requests {
		for i, url := range urls {
			began := time.Now()
			if err := request(b.Context(), "GET", url, ""); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(began))
		}
	}
	return took
}

func quantile(took []time.Duration, q float64) time.Duration {
	took = slices.Sorted(slices.Values(took))
	return took[int(q*float64(len(took)))]
}
