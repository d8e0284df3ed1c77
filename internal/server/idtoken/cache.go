package idtoken

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	fetchTimeout = 10 * time.Second // for discovery and the keys together
	tokenWait    = 4 * time.Second  // how long a token waits for keys
	retryAfter   = time.Second      // from a failed fetch to the next
	overtakeTime = 2 * time.Second  // a fetch that has run this long no longer holds up the next

	// Tokens that no cached key verifies may cause unknownBurst fetches at once, and then one every
	// unknownEvery.
	unknownBurst = 3
	unknownEvery = 5 * time.Second
)

// keyCache holds the newest key set of a provider, and decides when to fetch it again.
type keyCache struct {
	provider *provider
	log      *slog.Logger
	unknown  *rate.Limiter
	ctx      context.Context // of all fetches
	cancel   func()
	fetches  sync.WaitGroup

	mu        sync.Mutex    // guards the rest, and is never held during a fetch
	keys      *keySet       // nil until a fetch has succeeded
	started   int           // how many fetches have started; each is known by this count
	ended     int           // the newest fetch that has ended
	succeeded int           // the fetch that returned keys
	err       error         // the result of the fetch in ended
	notBefore time.Time     // when the next fetch may start
	changed   chan struct{} // closed and replaced whenever a fetch ends
}

func newKeyCache(ctx context.Context, p *provider, log *slog.Logger) *keyCache {
	c := &keyCache{provider: p, log: log, unknown: rate.NewLimiter(rate.Every(unknownEvery), unknownBurst), changed: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(ctx)
	return c
}

func (c *keyCache) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.fetches.Wait()
}

// current returns keys that have not expired.
func (c *keyCache) current(ctx context.Context) (*keySet, error) {
	c.mu.Lock()
	keys, now := c.keys, time.Now()
	fresh := keys != nil && now.Before(keys.received.Add(keys.lifetime))
	if fresh && now.After(keys.received.Add(keys.lifetime*3/4)) {
		c.start() // so that a busy server never has to wait, and rides out a short outage
	}
	c.mu.Unlock()
	if fresh {
		return keys, nil
	}
	return c.replace(ctx, keys)
}

func (c *keyCache) lastFetch() (succeeded time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keys != nil {
		succeeded = c.keys.received
	}
	isDue := c.keys == nil || c.err != nil || time.Since(succeeded) > c.keys.lifetime
	if isDue && c.ended == c.started {
		c.start()
	}
	return succeeded, c.err
}

// newerThan is for a token that old does not verify. It returns old itself if too many such tokens
// have caused fetches lately.
func (c *keyCache) newerThan(ctx context.Context, old *keySet) (*keySet, error) {
	c.mu.Lock()
	pending, failure := c.keys != old || c.ended < c.started, c.err
	c.mu.Unlock()
	switch {
	case pending || c.unknown.Allow():
		return c.replace(ctx, old)
	case failure != nil:
		return nil, unavailable(failure)
	}
	return old, nil
}

// replace waits for a key set other than old, and starts the fetches for it. It fails when a fetch has
// failed meanwhile, and no later one is running.
func (c *keyCache) replace(ctx context.Context, old *keySet) (*keySet, error) {
	giveUp := time.After(tokenWait)
	c.mu.Lock()
	endedBefore := c.ended
	c.mu.Unlock()
	for {
		c.mu.Lock()
		failed := c.ended > endedBefore && c.ended == c.started || c.ctx.Err() != nil
		if c.keys == old && !failed {
			c.start()
		}
		keys, failure, changed, next := c.keys, c.err, c.changed, c.notBefore
		c.mu.Unlock()
		switch {
		case keys != old:
			return keys, nil
		case failed:
			return nil, unavailable(cmp.Or(c.ctx.Err(), failure))
		}
		select {
		case <-changed:
		case <-time.After(time.Until(next)):
		case <-giveUp:
			return nil, fmt.Errorf("%w: no answer within %v", ErrUnavailable, tokenWait)
		case <-ctx.Done():
			return nil, unavailable(ctx.Err())
		}
	}
}

func unavailable(cause error) error { return fmt.Errorf("%w: %w", ErrUnavailable, cause) }

// start starts a fetch, unless it is too soon for one. The caller holds mu.
func (c *keyCache) start() {
	if time.Now().Before(c.notBefore) || c.ctx.Err() != nil {
		return
	}
	c.started++
	c.notBefore = time.Now().Add(overtakeTime)
	number := c.started
	c.fetches.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, fetchTimeout)
		defer cancel()
		keys, err := c.provider.fetchKeys(ctx)
		c.finish(number, keys, err)
	})
}

// finish records the result of a fetch. Fetches may end in any order.
func (c *keyCache) finish(number int, keys *keySet, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && number > c.succeeded {
		c.keys, c.succeeded = keys, number
	}
	if number > c.ended {
		switch {
		case err != nil && c.err == nil && c.ctx.Err() == nil:
			c.log.Warn("cannot fetch the OIDC provider's keys; ID tokens are refused while no unexpired keys are cached", "err", err)
		case err == nil && c.err != nil:
			c.log.Info("the OIDC provider is responding again")
		}
		c.ended, c.err = number, err
	}
	if number == c.started {
		c.notBefore = time.Now()
		if err != nil {
			c.notBefore = c.notBefore.Add(retryAfter)
		}
	}
	close(c.changed)
	c.changed = make(chan struct{})
}
