package main

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// A stream that would last for ever gets the same last answer as from a single server, and is not cut off.
func TestTenantsEndTheirStreams(t *testing.T) {
	t.Parallel()
	m := startTenants(t, []string{"acme"}, nil)
	m.await(t, "/t/acme/readyz", http.StatusOK)
	request := connect.NewRequest(&ledgerpb.FollowRequest{Vault: "main"})
	request.Header().Set("Authorization", "Bearer "+tenantsToken)
	stream, err := ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, m.URL+"/t/acme").Follow(t.Context(), request)
	if err != nil || !stream.Receive() {
		t.Fatal(errors.Join(err, stream.Err()))
	}
	defer stream.Close()
	said := m.end(t)
	for stream.Receive() {
	}
	if strings.Contains(said, "cut off") || connect.CodeOf(stream.Err()) != connect.CodeUnavailable || !connect.IsWireError(stream.Err()) {
		t.Errorf("the stream has ended with %v, and the server has said:\n%s", stream.Err(), said)
	}
}
