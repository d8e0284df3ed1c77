package main

import (
	"context"
	"errors"
	"net/http"

	"connectrpc.com/connect"

	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// gravenClient is a client of Graven's typed API.
type gravenClient struct {
	client ledgerpbconnect.LedgerServiceClient
	// stream is a client with a connection of its own, of HTTP/2, which streams need, and ends that.
	stream func() (client ledgerpbconnect.LedgerServiceClient, hangUp func())
	echo   *connect.Client[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse]
	admin  ledgerpbconnect.AdminServiceClient
}

func dialGraven(url, token string) *gravenClient {
	show := connect.WithInterceptors(showing(token))
	// A connection for each caller, as if they were processes of their own.
	each := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: manyWriters}}
	return &gravenClient{
		client: ledgerpbconnect.NewLedgerServiceClient(each, url, show),
		echo:   connect.NewClient[ledgerpb.HealthCheckRequest, ledgerpb.HealthCheckResponse](each, url+"/grpc.health.v1.Health/Check"),
		admin:  ledgerpbconnect.NewAdminServiceClient(each, url, show),
		stream: func() (ledgerpbconnect.LedgerServiceClient, func()) {
			two := &http.Transport{Protocols: new(http.Protocols)}
			two.Protocols.SetUnencryptedHTTP2(true)
			return ledgerpbconnect.NewLedgerServiceClient(&http.Client{Transport: two}, url, connect.WithGRPC(), show), two.CloseIdleConnections
		},
	}
}

// showing shows a token with every request.
type showing string

func (t showing) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		r.Header().Set("Authorization", "Bearer "+string(t))
		return next(ctx, r)
	}
}

func (t showing) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		c := next(ctx, spec)
		c.RequestHeader().Set("Authorization", "Bearer "+string(t))
		return c
	}
}

func (t showing) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}

func commitRequest(vault string, entries []Entry) *ledgerpb.CommitRequest {
	r := &ledgerpb.CommitRequest{Vault: vault}
	for _, e := range entries {
		r.Ops = append(r.Ops, &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key64: e.Key, Value: &ledgerpb.Put_Bytes{Bytes: e.Value}}}})
	}
	return r
}

func (p *gravenClient) Commit(ctx context.Context, entries []Entry) error {
	_, err := p.client.Commit(ctx, connect.NewRequest(commitRequest("main", entries)))
	return err
}

func (p *gravenClient) Get(ctx context.Context, key []byte) ([]byte, error) {
	a, err := p.client.Get(ctx, connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key64: key}))
	if connect.CodeOf(err) == connect.CodeNotFound {
		return nil, errAbsent
	}
	if err != nil {
		return nil, err
	}
	return a.Msg.Value, nil
}

// Echo implements [Caller].
func (p *gravenClient) Echo(ctx context.Context) error {
	_, err := p.echo.CallUnary(ctx, connect.NewRequest(&ledgerpb.HealthCheckRequest{}))
	return err
}

// Stream implements [Caller].
func (p *gravenClient) Stream(ctx context.Context) (send func(Entry) error, receive, end func() error) {
	return p.streamTo(ctx, "main")
}

func (p *gravenClient) streamTo(ctx context.Context, vault string) (send func(Entry) error, receive, end func() error) {
	client, hangUp := p.stream()
	s := client.CommitStream(ctx)
	send = func(e Entry) error { return s.Send(commitRequest(vault, []Entry{e})) }
	receive = func() error {
		a, err := s.Receive()
		if err == nil && a.Receipt == nil {
			err = errors.New(a.Message)
		}
		return err
	}
	return send, receive, func() error {
		defer hangUp()
		return errors.Join(s.CloseRequest(), s.CloseResponse())
	}
}
