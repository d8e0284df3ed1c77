package server

import (
	"fmt"
	"net/http"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/server/routes"
)

// The User-Agent headers of Graven's own clients. The graven command uses the Go client.
const goClient, pythonClient = "graven-client/2", "graven-python"

// refuseOldClient refuses a verifying client that is older than the oldest supported release. Such a client could take an
// honest answer for a lie. It shows its age by lacking a preference that its successors always send.
func refuseOldClient(r *http.Request) error {
	downloads := r.Method == http.MethodGet && strings.HasPrefix(r.URL.Path, "/values/") || r.Pattern == "GET /records/{vault}/{seq}/{op}"
	var client string
	switch agent := r.UserAgent(); {
	case agent == goClient && !routes.Prefers(r.Header, routes.PreferPackage4):
		client = "command or Go client"
	case agent == pythonClient && downloads && !routes.Prefers(r.Header, routes.PreferMoves):
		client = "Python client"
	default:
		return nil
	}
	return fmt.Errorf("%w: this %s is too old for the server, or a proxy removes its header Prefer; upgrade it to 0.5.0 or later", base.ErrUnsupported, client)
}
