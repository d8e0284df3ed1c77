package main

import (
	"context"
	"errors"
	"net"
	"net/http"

	"graven/internal/server"
)

// gravenServer is Graven's server, and a client of its typed API over the loopback interface,
// both in this process.
type gravenServer struct {
	*gravenPeer
	*gravenClient
	handler *server.Server
	http    *http.Server

	url, token string
}

func openGravenServer(ctx context.Context, dir string) (*gravenServer, error) {
	store, err := openGraven(withBudget())(ctx, dir)
	if err != nil {
		return nil, err
	}
	p := &gravenServer{gravenPeer: store}
	token := server.NewToken()
	if p.handler, err = server.New(store.store, server.Options{Token: token}); err != nil {
		return nil, errors.Join(err, store.Close())
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	p.http = &http.Server{Handler: p.handler, Protocols: new(http.Protocols)}
	p.http.Protocols.SetHTTP1(true)
	p.http.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = p.http.Serve(l) }() // until it is closed
	p.url, p.token = "http://"+l.Addr().String(), token
	p.gravenClient = dialGraven(p.url, token)
	return p, nil
}

// Commit and Get go over the network; gravenPeer has the others.

func (p *gravenServer) Commit(ctx context.Context, entries []Entry) error {
	return p.gravenClient.Commit(ctx, entries)
}

func (p *gravenServer) Get(ctx context.Context, key []byte) ([]byte, error) {
	return p.gravenClient.Get(ctx, key)
}

func (p *gravenServer) Close() error {
	err := p.http.Close()
	p.handler.Close()
	return errors.Join(err, p.gravenPeer.Close())
}
