package target

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/knadh/koanf/parsers/toml/v2"

	"graven/cmd/graven/internal/cli"
	"graven/internal/oversight/timestamps"
	"graven/internal/util/cleartext"
	"graven/internal/util/textfile"
)

// StampOptions returns the options for asking time-stamp authorities, with the logins of the setting tsa-credentials.
// That file has one table for each authority that needs a login:
//
//	["https://tsa.example.com/tsr"]
//	user = "acme"              HTTP basic authentication, with password
//	client-cert = "acme.pem"   with client-key; paths are relative to the file
//	server-ca = "ca.pem"       who signs the authority's TLS certificate, instead of the system's roots
//
// A login is sent only to exactly that URL. So whoever may change a vault's authorities cannot obtain it.
func StampOptions(a *cli.App) (timestamps.Options, error) {
	return StampOptionsThrough(a, http.DefaultTransport.(*http.Transport))
}

// StampOptionsThrough is [StampOptions] with another transport than the default.
func StampOptionsThrough(a *cli.App, base *http.Transport) (timestamps.Options, error) {
	name := a.Conf.TSACredentials
	if name == "" {
		return timestamps.Options{Client: WithoutRedirects(base)}, nil
	}
	f, err := cli.OpenSecret("--tsa-credentials", name)
	if err != nil {
		return timestamps.Options{}, err
	}
	defer f.Close()
	text, err := textfile.Read(f, 64<<10)
	all := logins{base: base}
	if err == nil {
		all.byURL, err = parseLogins(text, filepath.Dir(name), base)
	}
	if err != nil {
		return timestamps.Options{}, cli.Usage("--tsa-credentials %s: %w", name, err)
	}
	return timestamps.Options{Client: WithoutRedirects(all)}, nil
}

// WithoutRedirects returns a client that sends requests only to the addresses that it is given.
func WithoutRedirects(transport http.RoundTripper) *http.Client {
	return &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// logins is a transport that has a login for some URLs.
type logins struct {
	base  *http.Transport
	byURL map[string]*login
}

type login struct {
	user, password string
	transport      http.RoundTripper
}

func (all logins) RoundTrip(r *http.Request) (*http.Response, error) {
	l := all.byURL[r.URL.String()]
	if l == nil {
		return all.base.RoundTrip(r)
	}
	if l.user != "" {
		r = r.Clone(r.Context())
		r.SetBasicAuth(l.user, l.password)
	}
	return l.transport.RoundTrip(r)
}

func parseLogins(text []byte, dir string, base *http.Transport) (map[string]*login, error) {
	tables, err := toml.Parser().Unmarshal(text)
	var located interface{ Position() (line, column int) }
	if errors.As(err, &located) {
		line, _ := located.Position()
		return nil, fmt.Errorf("line %d is not valid TOML", line) // the parser's message could quote a password
	} else if err != nil {
		return nil, err
	}
	all := map[string]*login{}
	for address, table := range tables {
		u, err := url.Parse(address)
		fields, isTable := table.(map[string]any)
		if err != nil || !isTable || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
			return nil, errors.New(`each login must be under its authority's URL, as in ["https://tsa.example.com/tsr"]`)
		}
		if err := cleartext.Check(u.String()); err != nil && fields["password"] != nil {
			return nil, err
		}
		if all[u.String()], err = parseLogin(fields, u.Scheme == "https", dir, base); err != nil {
			return nil, fmt.Errorf("%s: %w", address, err)
		}
	}
	return all, nil
}

func parseLogin(fields map[string]any, secure bool, dir string, base *http.Transport) (*login, error) {
	l := &login{}
	var cert, key, ca string
	places := map[string]*string{"user": &l.user, "password": &l.password, "client-cert": &cert, "client-key": &key, "server-ca": &ca}
	for name, value := range fields {
		text, isText := value.(string)
		if places[name] == nil {
			return nil, fmt.Errorf("unknown setting %q; the settings are user, password, client-cert, client-key and server-ca", name)
		} else if !isText {
			return nil, fmt.Errorf("%s must be in quotation marks", name)
		}
		*places[name] = text
	}
	for _, path := range []*string{&cert, &key, &ca} {
		if *path != "" && !filepath.IsAbs(*path) {
			*path = filepath.Join(dir, *path)
		}
	}
	switch {
	case l.user == "" && l.password != "", strings.Contains(l.user, ":"):
		return nil, errors.New("a password requires a user, whose name has no colon")
	case cert+key+ca != "" && !secure:
		return nil, errors.New("client-cert, client-key and server-ca require an https URL")
	}
	transport := base.Clone()
	transport.TLSClientConfig, l.transport = &tls.Config{}, transport
	if cert+key != "" {
		pair, err := readClientCert(cert, key)
		if err != nil {
			return nil, fmt.Errorf("client-cert with client-key: %w", err)
		}
		transport.TLSClientConfig.Certificates = []tls.Certificate{pair}
	}
	if ca == "" {
		return l, nil
	}
	text, err := cli.ReadListFile(ca)
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	if err == nil && !transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(text) {
		err = fmt.Errorf("server-ca %s has no PEM certificate", ca)
	}
	return l, err
}
