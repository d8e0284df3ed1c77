package matrix

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/client"
	"graven/internal/format/record"
)

// round is a row, an S3 object and a key, which are all encrypted, and were acknowledged in that order. The row has a
// data key of its own.
type round struct {
	name    string
	receipt *client.Receipt // of the key
}

// load writes rounds until it is stopped. A round that fails, as during an election, does not count.
type load struct {
	*cell
	cancel func()
	writer sync.WaitGroup

	mu      sync.Mutex
	written []round
	failure error // the latest
	lie     error // the latest failure that was a wrong proof
}

var visitID atomic.Int64

func startLoad(c *cell, as login, prefix string) *load {
	return startPacedLoad(c, as, prefix, 20*time.Millisecond) // leaves processor time for the servers
}

// startPacedLoad pauses after each round.
func startPacedLoad(c *cell, as login, prefix string, pause time.Duration) *load {
	ctx, cancel := context.WithCancel(c.t.Context())
	l, cl := &load{cell: c, cancel: cancel}, c.client(c.entry)
	c.t.Cleanup(func() { l.stop() })
	l.writer.Go(func() {
		defer cl.Close()
		for ctx.Err() == nil {
			id := visitID.Add(1)
			r := round{name: fmt.Sprintf("%s-%06d", prefix, id)}
			err := send(c.requestAs(as, http.MethodPost, c.entry.url+"/sql/"+c.vault, fmt.Sprintf(`{"sql":"INSERT INTO visits VALUES (%d, '%s')"}`, id, r.name)))
			if err == nil {
				err = c.sendToS3(as, http.MethodPut, "/trades/object-"+r.name, r.name)
			}
			if err == nil {
				r.receipt, err = cl.Commit(ctx, putOf("trades/key-"+r.name, r.name))
			}
			l.mu.Lock()
			if l.failure = err; err == nil {
				l.written = append(l.written, r)
			} else if errors.Is(err, client.ErrLie) {
				l.lie = err
			}
			l.mu.Unlock()
			time.Sleep(pause)
		}
	})
	return l
}

func (l *load) rounds() ([]round, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.written), l.failure
}

// await returns the size of the log after three more rounds.
func (l *load) await() (size uint64) {
	l.t.Helper()
	before, _ := l.rounds()
	eventually(l.t, func() error {
		now, err := l.rounds()
		if len(now) < len(before)+3 {
			return fmt.Errorf("only %d rounds were written: %w", len(now), err)
		}
		size = now[len(now)-1].receipt.Checkpoint.Size
		return nil
	})
	return size
}

func (l *load) stop() []round {
	l.cancel()
	l.writer.Wait()
	return l.written
}

// hasRounds checks that every round below a size can be read with a proof. It asks the last node, which in a cluster
// has only a copy of the restored store.
func (c *cell) hasRounds(as login, written []round, size uint64) {
	c.t.Helper()
	n := c.nodes[len(c.nodes)-1]
	rows, cl := c.at(n, "sql", "SELECT who FROM visits"), c.client(n) // both verify
	defer cl.Close()
	kept := slices.DeleteFunc(slices.Clone(written), func(r round) bool { return r.receipt.Seq >= size })
	if c.t.Logf("%d of %d rounds are below size %d", len(kept), len(written), size); len(kept) == 0 {
		c.t.Fatal("there is nothing to check")
	}
	for _, r := range kept {
		c.contains(rows, r.name)
		for _, key := range []string{"trades/key-", "trades/object-"} {
			found, err := cl.Get(c.t.Context(), []byte(key+r.name), record.Moment{})
			must(c.t, err)
			c.contains(string(found.Content), r.name)
		}
		_, object, err := exchange(c.requestToS3(as, http.MethodGet, "/trades/object-"+r.name, "", nil), http.StatusOK)
		must(c.t, err)
		c.contains(object, r.name)
	}
}
