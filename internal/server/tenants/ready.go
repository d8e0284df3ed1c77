package tenants

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
)

// probeTimeout is how long a worker may take to answer a readiness probe. The
// supervisor's socket accepts connections before a worker runs, so only an
// answer shows that a tenant is served.
const probeTimeout = 2 * time.Second

// readiness decides what the gateway answers on /readyz.
//
// Anyone may ask, so a question must be cheap: concurrent questions share one
// round of probes, and the tenant that answered last time is probed first.
type readiness struct {
	draining atomic.Bool
	rounds   singleflight.Group
	last     string // the tenant that answered last; only the running round uses it
}

// Drain makes /readyz answer 503 from now on, so that a load balancer stops
// sending requests before the gateway shuts down. Requests are still served.
func (g *Gateway) Drain() { g.ready.draining.Store(true) }

// Ready returns nil if at least one tenant can be served, and otherwise why none can.
func (g *Gateway) Ready() error { return g.ready.check(g.Sockets) }

// lateProbe is the cause of the end of a probe that has waited for [probeTimeout].
type lateProbe struct{ unanswered bool }

func (*lateProbe) Error() string {
	return fmt.Sprintf("this tenant's worker did not answer within %v; it is starting or hangs", probeTimeout)
}

// Probe is [Gateway.ServeHTTP] for a health check, which must not wait for a worker that hangs. If the
// worker does not answer within two seconds, Probe writes nothing and returns an error.
func (g *Gateway) Probe(w http.ResponseWriter, r *http.Request) error {
	late := new(lateProbe)
	ctx, cancel := context.WithTimeoutCause(r.Context(), probeTimeout, late)
	defer cancel()
	if g.ServeHTTP(w, r.WithContext(ctx)); late.unanswered {
		return late
	}
	return nil
}

// serveReady answers 200 if at least one tenant can be served, and 503 otherwise.
func (g *Gateway) serveReady(w http.ResponseWriter) {
	if err := g.Ready(); err != nil {
		w.Header().Set("Retry-After", "1")
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "ok")
}

// check returns why the gateway is not ready. sockets is the folder of the workers' sockets.
func (r *readiness) check(sockets string) error {
	if r.draining.Load() {
		return errors.New("the server is shutting down")
	}
	_, err, _ := r.rounds.Do("", func() (any, error) { return nil, r.findWorker(sockets) })
	return err
}

// findWorker looks for one worker that is ready.
func (r *readiness) findWorker(sockets string) error {
	if r.last != "" && firstReady(sockets, []string{r.last}) != "" {
		return nil
	}
	entries, err := os.ReadDir(sockets)
	if err != nil {
		return errors.New("no tenant can be served: the gateway cannot list the sockets of the workers")
	}
	var names []string
	for _, e := range entries {
		if Name.MatchString(e.Name()) { // leaves out the sockets for SQL
			names = append(names, e.Name())
		}
	}
	if len(names) == 0 {
		return errors.New("no tenant can be served: there are no tenants yet")
	}
	if r.last = firstReady(sockets, names); r.last == "" {
		return errors.New("no tenant can be served: no worker is ready; see the server's log")
	}
	return nil
}

// firstReady probes the workers of the named tenants concurrently, so that one
// that hangs hides no other. It returns a tenant that is ready, or "".
func firstReady(sockets string, names []string) string {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	answers := make(chan string)
	for _, name := range names {
		go func() {
			if !probe(ctx, filepath.Join(sockets, name)) {
				name = ""
			}
			answers <- name
		}()
	}
	found := ""
	for range names {
		if name := <-answers; name != "" && found == "" {
			found = name
			cancel()
		}
	}
	return found
}

// probe reports whether the worker on a socket answers /readyz with 200. It uses
// a connection of its own, so it does not queue behind the tenant's requests.
func probe(ctx context.Context, socket string) bool {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
		DisableKeepAlives:      true,
		MaxResponseHeaderBytes: maxHeader,
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://worker/readyz", nil)
	if err != nil {
		return false
	}
	response, err := t.RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
