package target

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/server/safeguards"
	"graven/internal/server/storesocket"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// ownServerAnswersWithin bounds the wait of a local status for the store's server.
const ownServerAnswersWithin = 5 * time.Second

// ownChecks gets the safeguards of a local store from its server, which alone knows how its jobs are doing.
type ownChecks struct {
	socket  *storesocket.Client
	api     ledgerpbconnect.LedgerServiceClient // nil if no server answers
	failure error                               // of the last request
}

// askOwnServer never fails, because a status must work when nothing else does.
func askOwnServer(ctx context.Context, a *cli.App) *ownChecks {
	socket, err := storesocket.Find(ctx, a.Conf.Store, "")
	if err != nil {
		return &ownChecks{}
	}
	api, _, _ := client.Raw(client.Options{URL: storesocket.URL, Vault: a.Conf.Vault, Patience: time.Nanosecond, HTTP: &http.Client{Transport: roundTripper{socket, a}}})
	return &ownChecks{socket: socket, api: api}
}

// of returns the server's checks of a vault. Otherwise it returns those from the files, which say what they cannot know.
func (o *ownChecks) of(ctx context.Context, vault string, fromFiles []*ledgerpb.Safeguard) []*ledgerpb.Safeguard {
	if o.api == nil {
		return o.explain(fromFiles)
	}
	ctx, cancel := context.WithTimeout(acceptingStale(ctx), ownServerAnswersWithin)
	defer cancel()
	request := connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: vault})
	request.Header().Set(storesocket.OnlyChecksHeader, "true")
	answer, err := o.api.GetStatus(ctx, request)
	if ctx.Err() != nil {
		o.api = nil // the wait must not repeat for each vault
	}
	if o.failure = Answered(err); err != nil {
		return o.explain(fromFiles)
	}
	return answer.Msg.GetSafeguards().GetChecks()
}

// explain says in the checks that are unknown why the server was of no help.
func (o *ownChecks) explain(checks []*ledgerpb.Safeguard) []*ledgerpb.Safeguard {
	for _, c := range checks {
		if o.failure != nil && safeguards.IsUnknown(c) {
			c.Detail = "the store's server gave no status: " + o.failure.Error()
		}
	}
	return checks
}

func (o *ownChecks) close() {
	if o.socket != nil {
		o.socket.Close()
	}
}
