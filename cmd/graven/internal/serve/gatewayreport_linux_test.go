package serve

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/server"
	"graven/internal/server/safeguards"
)

func TestOnlyTheGatewayReportsOnItself(t *testing.T) {
	worker, failure := &service{}, errors.New("/etc/ssl/secret.pem is cut short")
	gateway := withGatewayReport(worker.takingGatewayReports(http.NotFoundHandler()), server.Options{
		Certificates: func() []safeguards.Certificate {
			return []safeguards.Certificate{{Name: "the gateway's", Err: failure}}
		},
	})
	for _, path := range []string{"/t/acme/graven.v1.LedgerService/GetStatus", "/t/acme/values/main/k"} {
		r := httptest.NewRequest(http.MethodPost, path, nil)
		r.Header.Set(reportHeader, `{"Certificates":[{"Name":"a client's"}]}`)
		gateway.ServeHTTP(httptest.NewRecorder(), r)
		var at safeguards.Situation
		worker.gateway.Load().addTo(&at)
		if c := at.Certificates; len(c) != 1 || c[0].Name != "the gateway's" || c[0].Err == nil || strings.Contains(c[0].Err.Error(), "secret") {
			t.Errorf("after %s the worker knows of %+v", path, c)
		}
	}
}
