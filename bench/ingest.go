package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"
)

// ingestPeer is a PostgreSQL with a publication of all its tables, and a store for graven ingest.
type ingestPeer struct {
	server             *sqlServer
	url, graven, store string
}

func (p *ingestPeer) Close() error { return p.server.Close() }

func openIngest(ctx context.Context, dir string) (*ingestPeer, error) {
	server, err := startPostgres(ctx, dir, "-c", "wal_level=logical")
	if err != nil {
		return nil, err
	}
	p := &ingestPeer{server: server, store: filepath.Join(dir, "store")}
	p.url = fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", server.conn.Config().Port)
	if p.graven, err = buildGraven(ctx, dir); err == nil {
		err = command(ctx, p.graven, "--store", p.store, "init")
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

func (p *ingestPeer) arguments(flags ...string) []string {
	return append([]string{"--store", p.store, "ingest", p.url, "--publication", "bench"}, flags...)
}

// ingests compares graven ingest with pgbench, which has a branch for each 100,000 entries.
func ingests(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *ingestPeer) ([]metric, error) {
		scale := max(1, t.N/100_000)
		if err := command(ctx, "pgbench", "--initialize", "--quiet", "--scale", fmt.Sprint(scale), p.url); err != nil {
			return nil, err
		}
		accounts := min(t.N, scale*100_000)
		if accounts < 100_000 { // pgbench has no smaller scale
			if _, err := p.server.Answer(ctx, fmt.Sprint("DELETE FROM pgbench_accounts WHERE aid > ", accounts)); err != nil {
				return nil, err
			}
			// Otherwise the first copy would prune the dead rows, and then wait for that WAL to be flushed.
			if _, err := p.server.Answer(ctx, "VACUUM pgbench_accounts"); err != nil {
				return nil, err
			}
		}
		if _, err := p.server.Answer(ctx, "CREATE PUBLICATION bench FOR ALL TABLES"); err != nil {
			return nil, err
		}
		began := time.Now()
		if err := command(ctx, p.graven, p.arguments("--once")...); err != nil {
			return nil, err
		}
		copied := more("first copy", "rows/s", float64(accounts+scale*11)/time.Since(began).Seconds())
		following, err := p.following(ctx, t)
		if err != nil {
			return nil, err
		}
		backlog, err := p.backlog(ctx, t)
		if err != nil {
			return nil, err
		}
		return append(append(following, backlog...), copied), command(ctx, p.graven, p.arguments("--compare")...)
	})
}

// following runs both at once. The ratio is 1 if the ledger has the last transaction when pgbench ends.
func (p *ingestPeer) following(ctx context.Context, t task) (_ []metric, err error) {
	addresses, err := freeAddresses(1)
	if err != nil {
		return nil, err
	}
	follower, err := startProcess(exec.Command(p.graven, p.arguments("--debug-listen", addresses[0])...))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, processes{follower}.Close()) }()
	if err := awaitIngestMetric(ctx, addresses[0], "connected", 1); err != nil {
		return nil, err
	}
	began := time.Now()
	n, took, err := p.pgbench(ctx, t)
	if err != nil {
		return nil, err
	}
	if err := awaitIngestMetric(ctx, addresses[0], "transactions_total", n); err != nil {
		return nil, err
	}
	return ingestRates("at the same time", n, took, time.Since(began)), nil
}

// backlog runs one after the other. A ratio above 1 is the reserve with which the ingest catches up.
func (p *ingestPeer) backlog(ctx context.Context, t task) ([]metric, error) {
	n, took, err := p.pgbench(ctx, t)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	err = command(ctx, p.graven, p.arguments("--once")...)
	return ingestRates("each alone", n, took, time.Since(began)), err
}

func ingestRates(how string, transactions float64, pgbench, ingest time.Duration) []metric {
	return []metric{
		more(how+": pgbench", "tx/s", transactions/pgbench.Seconds()),
		more(how+": ingest", "tx/s", transactions/ingest.Seconds()),
		more(how+": ingest / pgbench", "", pgbench.Seconds()/ingest.Seconds()),
	}
}

// pgbench runs the built-in transaction on four connections, as fast as it can.
func (p *ingestPeer) pgbench(ctx context.Context, t task) (transactions float64, took time.Duration, err error) {
	length := fmt.Sprint("--time=", int(t.Phase.Seconds()))
	if t.Phase < time.Second { // which pgbench cannot time
		length = "--transactions=25"
	}
	began := time.Now()
	out, err := exec.CommandContext(ctx, "pgbench", "--no-vacuum", "--client", "4", "--jobs", "2", length, p.url).CombinedOutput()
	took = time.Since(began)
	match := regexp.MustCompile(`actually processed: (\d+)`).FindSubmatch(out)
	if err != nil || match == nil {
		return 0, 0, errors.Join(errors.New("pgbench failed"), err, lastLines(string(out)))
	}
	transactions, err = strconv.ParseFloat(string(match[1]), 64)
	return transactions, took, err
}

// awaitIngestMetric returns when a metric has reached a value.
func awaitIngestMetric(ctx context.Context, address, name string, least float64) error {
	line := regexp.MustCompile(`(?m)^graven_ingest_` + name + `\S* (\S+)$`)
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		answer, err := http.Get("http://" + address + "/metrics")
		if err != nil {
			continue // it does not listen yet
		}
		text, err := io.ReadAll(answer.Body)
		if err := errors.Join(err, answer.Body.Close()); err != nil {
			return err
		}
		if match := line.FindSubmatch(text); match != nil {
			if value, err := strconv.ParseFloat(string(match[1]), 64); err != nil || value >= least {
				return err
			}
		}
	}
	return fmt.Errorf("graven_ingest_%s did not reach %v: %w", name, least, ctx.Err())
}
