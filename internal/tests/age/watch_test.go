package age

import (
	"errors"
	"net/http/httptest"

	"graven/internal/client"
	"graven/internal/format/record/events"
	"graven/internal/server"
	"graven/internal/testkit/aging"
)

// served returns a job that uses a client of the store's server. The server's startup, up to its first answer, does not count.
func served(run func(*visit, *client.Client) error) func(*visit) error {
	return func(v *visit) error {
		const token = "a-token-of-the-tests"
		h, err := server.New(v.store, server.Options{Token: token})
		if err != nil {
			return err
		}
		defer h.Close()
		s := httptest.NewServer(h)
		defer s.Close()
		c, err := client.New(client.Options{URL: s.URL, Vault: "main", VKey: v.vault.VKeys()[0], Token: token, State: client.NoState})
		if err != nil {
			return err
		}
		if _, err := c.Prove(v.ctx, "case/1", client.ProveOptions{}); err != nil {
			return err
		}
		if err := aging.AwaitIdle(v.ctx); err != nil {
			return err
		}
		v.meter.Take()
		return run(v, c)
	}
}

// missChanges watches a key with a long history up to its newest version, and then changes it twice.
func (v *visit) missChanges(c *client.Client) error {
	newest, err := v.vault.View().Get([]byte("config/hot"))
	if err != nil {
		return err
	}
	for change, err := range c.Watch(v.ctx, []byte("config/"), client.WatchOptions{}) {
		if err != nil {
			return err
		}
		if v.position = &change.Position; change.Seq == newest.Seq {
			break
		}
	}
	return errors.Join(v.put("config/hot", "1"), v.put("config/hot", "2"))
}

func (v *visit) resumeWatch(c *client.Client) error {
	return take(2, c.Watch(v.ctx, []byte("config/"), client.WatchOptions{After: v.position}))
}

func (v *visit) watchStream(c *client.Client) error {
	return take(10, c.WatchEvents(v.ctx, events.Query{Stream: "small"}, client.WatchOptions{}))
}
