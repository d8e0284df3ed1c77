package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// act is what a client did, from call to back. It was sent as often as it took to get an answer.
type act struct {
	client  int
	key, id string       // id: of a write
	value   string       // written or read; "": none
	cond    *record.Cond // of the write
	wanted  string       // the value that cond asks for; "": none
	refused bool         // by cond

	call, back time.Duration // since the clients began
	sent       int64
	seq        uint64           // of a write
	covered    proof.Checkpoint // by this one
}

func (a *act) String() string {
	text := fmt.Sprintf("%d get %s: %q", a.client, a.key, a.value)
	if a.id != "" {
		text = fmt.Sprintf("%d put %s = %q as record %d", a.client, a.key, a.value, a.seq)
	}
	if a.cond != nil {
		text += fmt.Sprintf(" if it is %q, refused: %v", a.wanted, a.refused)
	}
	return fmt.Sprintf("%s [%v %v], sent %d times", text, a.call, a.back, a.sent)
}

// crowd are clients that read and write a few keys at once, through all nodes.
type crowd struct {
	nodes *nodes
	pause time.Duration // of each client between two acts
	began time.Time
	over  chan struct{}
	work  sync.WaitGroup
	count atomic.Int64 // acts that ended

	mu     sync.Mutex // guards what follows
	acts   []*act
	failed error
}

const crowdKeys = 8

// newCrowd lets n clients begin. End them.
func newCrowd(c *nodes, n int, pause time.Duration) *crowd {
	w := &crowd{nodes: c, pause: pause, began: time.Now(), over: make(chan struct{})}
	for i := range n {
		w.work.Go(func() { w.live(i) })
	}
	return w
}

// end waits for what is under way, and returns what all did. An error is an act that failed:
// whatever happens to a minority of the nodes, clients should only have to ask again.
func (w *crowd) end() ([]*act, error) {
	close(w.over)
	w.work.Wait()
	return w.acts, w.failed
}

// problem is an act that failed until now.
func (w *crowd) problem() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// wait returns when the clients have done so much more.
func (w *crowd) wait(n int64) {
	w.nodes.t.Helper()
	want, why := w.count.Load()+n, "they stand still"
	w.nodes.until(fmt.Sprint("clients do ", n, " more"), func() bool { return w.count.Load() >= want || w.problem() != nil }, &why)
}

// way sends each request to a node that chance chooses, over a connection of its own, and counts.
type way struct {
	http.Transport
	sent atomic.Int64
}

// RoundTrip implements [http.RoundTripper].
func (w *way) RoundTrip(r *http.Request) (*http.Response, error) {
	w.sent.Add(1)
	return w.Transport.RoundTrip(r)
}

// client talks to those nodes. It gives up a request that takes too long, and asks again.
func (c *nodes) client(tooLong time.Duration, all ...*node) (*client.Client, *way) {
	w := &way{}
	w.DisableKeepAlives = true
	w.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return all[rand.IntN(len(all))].place.dial(ctx, nodePort)
	}
	o := client.Options{URL: "http://localhost", Vault: "main", State: client.NoState, VKey: c.vkey, Token: nodeToken, HTTP: &http.Client{Transport: w, Timeout: tooLong}, Patience: longEnough}
	cl, err := client.New(o)
	if err != nil {
		c.t.Error(err)
	}
	return cl, w
}

// live acts until the crowd ends, or something fails.
func (w *crowd) live(number int) {
	cl, way := w.nodes.client(1500*time.Millisecond, w.nodes.all...)
	known := map[string]string{}
	for n := 0; ; n++ {
		select {
		case <-w.over:
			return
		case <-time.After(w.pause):
		}
		a := &act{client: number, key: fmt.Sprint("key", rand.IntN(crowdKeys))}
		if n%2 == 0 {
			a.id = fmt.Sprintf("%d/%d", number, n)
			a.value = a.id
			if n%4 == 0 {
				a.wanted = known[a.key]
				a.cond = &record.Cond{Kind: record.Absent}
				if a.wanted != "" {
					a.cond = &record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte(a.wanted))}
				}
			}
		}
		before := way.sent.Load()
		a.call = time.Since(w.began)
		err := a.do(cl)
		a.back = time.Since(w.began)
		a.sent = way.sent.Load() - before
		w.mu.Lock()
		if err != nil {
			w.failed = errors.Join(w.failed, fmt.Errorf("%v: %w", a, err))
		} else {
			w.acts = append(w.acts, a)
		}
		w.mu.Unlock()
		if err != nil {
			return
		}
		if known[a.key] = a.value; a.refused {
			delete(known, a.key)
		}
		w.count.Add(1)
	}
}

func (a *act) do(cl *client.Client) error {
	if a.id == "" {
		found, err := cl.Get(context.Background(), []byte(a.key), record.Moment{})
		if errors.Is(err, errvalue.ErrNotFound) {
			return nil
		}
		if err == nil {
			a.value = string(found.Content)
		}
		return err
	}
	tx := new(client.Tx).Put([]byte(a.key), client.Bytes([]byte(a.value)), client.PutOptions{If: a.cond})
	tx.ID = a.id
	r, err := cl.Commit(context.Background(), tx)
	if err == nil {
		a.seq, a.covered = r.Seq, r.Checkpoint
		return nil
	}
	var said *connect.Error
	if errors.As(err, &said) && a.cond != nil {
		for _, d := range said.Details() {
			if v, bad := d.Value(); bad == nil {
				c, ok := v.(*ledgerpb.Conflict)
				a.refused = ok && c.Id == ""
			}
		}
	}
	if a.refused {
		return nil
	}
	return err
}
