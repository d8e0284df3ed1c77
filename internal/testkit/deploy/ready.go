//go:build unix

package deploy

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"graven/internal/testkit/proctest"
)

// await calls try until it returns nil, the process ends, or [proctest.Limit] has passed.
func await(p *proctest.Process, try func() error) error {
	end := time.Now().Add(proctest.Limit)
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		}
		if p.Ended() || time.Now().After(end) {
			return fmt.Errorf("%w: %s", err, p.Report())
		}
		time.Sleep(pause)
	}
}

// answers returns a condition for await: a GET with the server's token gets the status 200.
func (d *Deployment) answers(url string) func() error {
	return func() error {
		roots := x509.NewCertPool()
		if d.opts.Cert != "" {
			cert, err := os.ReadFile(d.opts.Cert)
			if err != nil {
				return err
			}
			roots.AppendCertsFromPEM(cert)
		}
		r, err := http.NewRequest(http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+d.Token)
		transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}
		a, err := (&http.Client{Transport: transport, Timeout: proctest.Limit}).Do(r)
		if err != nil {
			return err
		}
		defer a.Body.Close()
		text, err := io.ReadAll(a.Body)
		if a.StatusCode != http.StatusOK {
			return fmt.Errorf("GET %s: %s: %s", url, a.Status, text)
		}
		return err
	}
}
