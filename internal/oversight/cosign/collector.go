package cosign

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
)

// Options say how witnesses are asked. The zero value of each is its default.
type Options struct {
	// Timeout is how long a witness has for its answer, and a round for its quorum. Default: 5 seconds.
	Timeout time.Duration
	// Every is the least time between two rounds, unless somebody waits. Default: 1 second.
	Every time.Duration
	// Refresh is how often the checkpoint of an idle vault is cosigned anew. Default: 10 minutes.
	Refresh time.Duration
	// Logger hears when a witness begins to fail, and when it is back. Nil: nobody does.
	Logger *slog.Logger
	// Transport sends the requests to witnesses. Nil: a transport of the collector's own. Redirects are never followed.
	Transport http.RoundTripper
	// Cluster is this process's node if the vaults are replicated, and otherwise nil.
	Cluster Cluster
}

// Collector collects cosignatures for any number of vaults. It is safe for concurrent use.
type Collector struct {
	opts    Options
	http    *http.Client
	ctx     context.Context // of all that it does
	end     func()          // ends ctx; called with mu held, so that nobody is followed behind it
	running sync.WaitGroup

	mu     sync.Mutex
	vaults map[*vault.Vault]*followed // guarded by mu
}

// New makes a collector. It asks nobody yet.
//
//safeguard:witness
func New(o Options) *Collector {
	o.Timeout = cmp.Or(max(0, o.Timeout), 5*time.Second)
	o.Every = cmp.Or(max(0, o.Every), time.Second)
	o.Refresh = cmp.Or(max(0, o.Refresh), 10*time.Minute)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	c := &Collector{opts: o, vaults: map[*vault.Vault]*followed{}, http: &http.Client{
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: o.Timeout, IdleConnTimeout: time.Minute,
			MaxIdleConnsPerHost: 16, MaxResponseHeaderBytes: 64 << 10,
			HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second}, // or all would go down a dead line again
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if o.Transport != nil {
		c.http.Transport = o.Transport
	}
	c.ctx, c.end = context.WithCancel(context.Background())
	return c
}

// Timeout is that of the options.
func (c *Collector) Timeout() time.Duration { return c.opts.Timeout }

// Follow collects for a vault from now on, until one of the two is closed; later witness records
// are followed too. It does nothing, and costs next to nothing, if the vault has no witnesses now.
// One that cannot be written, as a mirror, is passed over.
func (c *Collector) Follow(v *vault.Vault) { c.follow(v) }

//safeguard:witness
func (c *Collector) follow(v *vault.Vault) *followed {
	if !v.View().Witnesses().Any() {
		return nil
	}
	c.mu.Lock()
	f := c.vaults[v]
	c.mu.Unlock()
	if f != nil || !v.Status().Writable {
		return f
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.vaults[v] == nil && c.ctx.Err() == nil {
		f := &followed{c: c, vault: v, wake: make(chan struct{}, 1), changed: make(chan struct{}), gone: make(chan struct{})}
		c.vaults[v] = f
		c.running.Go(func() {
			f.run()
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.vaults, v)
		})
	}
	return c.vaults[v]
}

func (c *Collector) all() []*followed {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.vaults))
}

// Await returns a view of so many records or more whose checkpoint, also in its proofs, has the
// quorum of the vault's witnesses. The vault has that size already. If it asks for no quorum, or
// not any more, that is its newest view.
//
// When ctx ends first, the error wraps its error and says who is missing. [base.ErrClosed]: nothing
// is collected for this vault.
//
// In a cluster, the checkpoint also has the cosignatures of the nodes if they can be had.
func (c *Collector) Await(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	if c.opts.Cluster != nil {
		return c.opts.Cluster.AwaitCosigned(ctx, v.Name(), size)
	}
	return c.Collect(ctx, v, size)
}

// Collect is like [Collector.Await], but waits for this collector's own requests. In a cluster it sends
// requests only while its node leads the vault.
func (c *Collector) Collect(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	for {
		w := v.View()
		if !wantsQuorum(w) {
			return w, nil
		}
		f := c.follow(v)
		if f == nil {
			if v.View().Witnesses() != w.Witnesses() {
				continue
			}
			return nil, errNotFollowed(v)
		}
		shown, changed := f.want(size)
		if shown != nil {
			return shown, nil
		}
		if v.View().Witnesses() != w.Witnesses() { // and changed may not tell of it any more
			continue
		}
		select {
		case <-changed:
		case <-f.gone:
			return nil, errNotFollowed(v)
		case <-ctx.Done():
			return nil, fmt.Errorf("%s: %w", cmp.Or(status(v, f).Missing, "still waiting for the witnesses"), ctx.Err())
		}
	}
}

func wantsQuorum(w *ledger.View) bool {
	if !w.Witnesses().Any() {
		return false
	}
	_, ok := w.Witnesses().Quorum.Quorum()
	return ok
}

func errNotFollowed(v *vault.Vault) error {
	return fmt.Errorf("vault %q: witnesses are not contacted, because the vault cannot be written or is being %w", v.Name(), base.ErrClosed)
}

// Close gives the witnesses one more Timeout for the newest checkpoints, which the vaults then
// publish with their signatures, and ends all requests. Call it when nobody writes any more.
func (c *Collector) Close() {
	ctx, cancel := context.WithTimeout(c.ctx, c.opts.Timeout)
	defer cancel()
	var last sync.WaitGroup
	for _, f := range c.all() {
		if c.opts.Cluster != nil {
			break // the next leader asks
		}
		last.Go(func() {
			if _, err := c.Await(ctx, f.vault, f.vault.View().Size()); err != nil {
				c.opts.Logger.Warn("the last checkpoint has no quorum of witnesses, and will have none until the next start", "vault", f.vault.Name(), "err", err)
			}
		})
	}
	last.Wait()
	c.mu.Lock()
	c.end()
	c.mu.Unlock()
	c.running.Wait()
	c.http.CloseIdleConnections()
}
