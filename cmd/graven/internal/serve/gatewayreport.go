package serve

// The gateway has the TLS files and asks the OIDC provider, but each tenant's worker makes the status and the metrics.
// So the gateway adds what it knows to the requests for those.

import (
	"errors"
	"time"

	"graven/internal/server/safeguards"
)

// gatewayReport has no error texts, because a tenant is not meant to learn the gateway's paths and addresses.
type gatewayReport struct {
	Certificates []gatewayCertificate
	Provider     *gatewayProvider
}

type gatewayCertificate struct {
	Name    string
	Expires time.Time
	Notice  time.Duration
	Failed  bool
}

type gatewayProvider struct {
	Fetched time.Time
	Failed  bool
}

func (r *gatewayReport) addTo(at *safeguards.Situation) {
	errIf := func(failed bool) error {
		if failed {
			return errors.New("the gateway's log has the reason")
		}
		return nil
	}
	for _, c := range r.Certificates {
		at.Certificates = append(at.Certificates, safeguards.Certificate{Name: c.Name, Expires: c.Expires, Notice: c.Notice, Err: errIf(c.Failed)})
	}
	if p := r.Provider; p != nil {
		at.Provider = &safeguards.Attempts{Succeeded: p.Fetched, Err: errIf(p.Failed)}
	}
}
