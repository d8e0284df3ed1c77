package main

import (
	"context"
	"errors"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
)

// gravenVerifying is Graven's server and one verifying client that all callers share, both in this process.
type gravenVerifying struct {
	server *gravenServer
	client *client.Client
}

func openGravenVerifying(ctx context.Context, dir string) (*gravenVerifying, error) {
	s, err := openGravenServer(ctx, dir)
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Options{URL: s.url, Vault: "main", VKey: s.vault.VKeys()[0], Token: s.token, State: client.NoState})
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return &gravenVerifying{s, c}, nil
}

// Commit returns when the receipt is verified.
func (p *gravenVerifying) Commit(ctx context.Context, entries []Entry) error {
	tx := &client.Tx{}
	for _, e := range entries {
		tx.Put(e.Key, client.Bytes(e.Value), client.PutOptions{})
	}
	_, err := p.client.Commit(ctx, tx)
	return err
}

// Get verifies a proof, as every read of this client does.
func (p *gravenVerifying) Get(ctx context.Context, key []byte) ([]byte, error) {
	found, err := p.client.Get(ctx, key, record.Moment{})
	if errors.Is(err, errvalue.ErrNotFound) {
		return nil, errAbsent
	}
	if err != nil {
		return nil, err
	}
	return found.Content, nil
}

func (p *gravenVerifying) Close() error { return errors.Join(p.client.Close(), p.server.Close()) }
