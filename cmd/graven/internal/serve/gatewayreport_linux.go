package serve

import (
	"encoding/json"
	"net/http"
	"path"

	"graven/internal/server"
)

// reportHeader has a [gatewayReport] as JSON. Only the gateway can reach a worker, and it removes a client's.
const reportHeader = "Graven-Gateway-Report"

// withGatewayReport is for every handler of the gateway that passes a client's headers on to the API or the metrics.
func withGatewayReport(next http.Handler, options server.Options) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del(reportHeader)
		if last := path.Base(r.URL.Path); last == "GetStatus" || last == "metrics" {
			text, _ := json.Marshal(reportOf(options)) // without it, the worker keeps the last one
			r.Header.Set(reportHeader, string(text))
		}
		next.ServeHTTP(w, r)
	})
}

func reportOf(options server.Options) (r gatewayReport) {
	if options.Certificates != nil {
		for _, c := range options.Certificates() {
			r.Certificates = append(r.Certificates, gatewayCertificate{c.Name, c.Expires, c.Notice, c.Err != nil})
		}
	}
	if options.OIDC != nil {
		fetched, err := options.OIDC.LastFetch()
		r.Provider = &gatewayProvider{fetched, err != nil}
	}
	return r
}

// takingGatewayReports keeps the report of a request before next answers it. It must not see the requests of S3 clients.
func (s *service) takingGatewayReports(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if text := r.Header.Get(reportHeader); text != "" {
			if report := new(gatewayReport); json.Unmarshal([]byte(text), report) == nil {
				s.gateway.Store(report)
			}
		}
		next.ServeHTTP(w, r)
	})
}
