package stamping

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Settings say who stamps a vault, and how often.
type Settings struct {
	// Authorities are asked in this order, until one gives a valid token.
	Authorities []Authority `json:"authorities"`
	// EverySeconds is how often a server stamps new records. 0 means [DefaultEvery].
	EverySeconds int64 `json:"everySeconds,omitempty"`
	// MaxSkewSeconds is how far a token's time may be from the host's clock. 0 means [DefaultMaxSkew], and [AnySkew]
	// accepts any time, for a host without a reliable clock.
	MaxSkewSeconds int64 `json:"maxSkewSeconds,omitempty"`
}

// Defaults and limits of the settings.
const (
	DefaultEvery   = 10 * time.Minute
	DefaultMaxSkew = 10 * time.Minute
	AnySkew        = -1
	MaxAuthorities = 16
	// MaxSettings bounds the encoded settings in bytes.
	MaxSettings = 128 << 10

	maxSeconds = 366 * 24 * 60 * 60
)

// Authority is an RFC 3161 time-stamp authority.
type Authority struct {
	URL string `json:"url"`
	// Roots are the certificates, in DER, of which one must have issued the authority's.
	Roots [][]byte `json:"roots"`
	// Policy is the object identifier of the policy to request, such as "0.4.0.2023.1.1". It may be empty.
	Policy string `json:"policy,omitempty"`
}

// Every returns how often a server stamps new records.
func (s *Settings) Every() time.Duration {
	if s.EverySeconds == 0 {
		return DefaultEvery
	}
	return time.Duration(s.EverySeconds) * time.Second
}

// MaxSkew returns how far a token's time may be from the host's clock, and whether there is a limit.
func (s *Settings) MaxSkew() (time.Duration, bool) {
	if s.MaxSkewSeconds == 0 {
		return DefaultMaxSkew, true
	}
	return time.Duration(s.MaxSkewSeconds) * time.Second, s.MaxSkewSeconds != AnySkew
}

// Check returns what is wrong with the settings.
func (s *Settings) Check() error {
	switch {
	case len(s.Authorities) > MaxAuthorities:
		return fmt.Errorf("there are %d authorities, and the limit is %d", len(s.Authorities), MaxAuthorities)
	case s.EverySeconds < 0 || s.EverySeconds > maxSeconds:
		return errors.New("the interval between stamps must be from one second to 366 days")
	case s.MaxSkewSeconds < AnySkew || s.MaxSkewSeconds > maxSeconds:
		return errors.New("the allowed skew must be from one second to 366 days")
	}
	seen := map[string]bool{}
	for i := range s.Authorities {
		a := &s.Authorities[i]
		if err := a.check(); err != nil {
			return fmt.Errorf("authority %d: %w", i+1, err)
		}
		if seen[a.URL] {
			return fmt.Errorf("the authority %s is named twice", a.URL)
		}
		seen[a.URL] = true
	}
	return nil
}

func (a *Authority) check() error {
	u, err := url.Parse(a.URL)
	switch {
	case err == nil && u.User != nil:
		return errors.New("its URL must not contain a user name or a password, because the ledger keeps it for good")
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || len(a.URL) > 2048:
		return fmt.Errorf("%.100q is not an http or https URL", a.URL)
	case len(a.Roots) == 0:
		return errors.New("it needs a root certificate")
	}
	if _, err := a.Certificates(); err != nil {
		return err
	}
	_, err = a.PolicyID()
	return err
}

// Certificates parses the roots.
func (a *Authority) Certificates() ([]*x509.Certificate, error) {
	certs := make([]*x509.Certificate, len(a.Roots))
	for i, der := range a.Roots {
		var err error
		if certs[i], err = x509.ParseCertificate(der); err != nil {
			return nil, fmt.Errorf("root certificate %d: %w", i+1, err)
		}
	}
	return certs, nil
}

// PolicyID parses the policy. It is nil if there is none.
func (a *Authority) PolicyID() (id asn1.ObjectIdentifier, err error) {
	if a.Policy == "" {
		return nil, nil
	}
	for arc := range strings.SplitSeq(a.Policy, ".") {
		n, bad := strconv.ParseUint(arc, 10, 31)
		id, err = append(id, int(n)), errors.Join(err, bad)
	}
	if _, bad := asn1.Marshal(id); err != nil || bad != nil {
		return nil, fmt.Errorf("the policy %.100q is not an object identifier, such as 0.4.0.2023.1.1", a.Policy)
	}
	return id, nil
}
