// Package s3bucket implements [archive.Bucket] with the AWS SDK.
//
// With keys in the environment, a client reads no configuration files and connects only to its endpoint, or to the proxy
// that the environment names. Otherwise the SDK finds and renews the credentials. The instance metadata service is asked
// only if a variable allows it, and a bucket's redirects are never followed. docs/operate/archive.md lists the settings.
package s3bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"graven/internal/copy/archive"
	"graven/internal/engine/base"
)

// Client reaches the buckets of one endpoint. It is safe for concurrent use.
type Client struct {
	api *s3.Client
	uploads
}

const defaultRegion = "us-east-1"

// FromEnv builds the client of an archive. getenv is [os.Getenv] or a stand-in; if it has no keys, the SDK also reads the
// variables of the process. FromEnv makes no request. The error is [base.ErrInvalid].
func FromEnv(getenv func(string) string) (*Client, error) {
	c, err := newClient(getenv, "")
	if err == nil {
		c.uploads, err = uploadsOf(getenv)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return c, nil
}

// FromEnvForKeys is [FromEnv] for a key backup, which can have its own profile and KMS key. It has no storage class.
func FromEnvForKeys(getenv func(string) string) (*Client, error) {
	const variable = "GRAVEN_KEY_BACKUP_PROFILE"
	c, err := newClient(getenv, getenv(variable))
	if err == nil {
		c.kmsKey = kmsKeyForKeys(getenv, getenv(variable))
		return c, nil
	}
	if getenv(variable) != "" {
		err = fmt.Errorf("%s=%s: %w", variable, getenv(variable), err)
	}
	return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
}

func newClient(getenv func(string) string, profile string) (*Client, error) {
	a, err := accessOf(getenv, profile)
	if err != nil {
		return nil, err
	}
	o := s3.Options{
		Region: cmp.Or(a.region, defaultRegion), Credentials: a.credentials, Logger: logging.Nop{},
		// Uploads bring their own checksum, and the caller hashes what it reads.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}
	if o.Retryer, err = newRetryer(getenv("AWS_MAX_ATTEMPTS"), a.credentials); err != nil {
		return nil, err
	}
	if a.endpoint != "" {
		if u, err := url.Parse(a.endpoint); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return nil, errors.New("AWS_ENDPOINT_URL must be a URL such as https://s3.example.com, without a user or a query, and so must a profile's endpoint_url")
		}
		o.BaseEndpoint, o.UsePathStyle = &a.endpoint, true
	}
	if a.fips {
		o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
	}
	if o.HTTPClient, err = httpClient(a.bundle); err != nil {
		return nil, err
	}
	return &Client{api: s3.New(o)}, nil
}

//safeguard:backup,key_backup,eviction
func httpClient(bundle string) (*http.Client, error) {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: 10 * time.Second, ExpectContinueTimeout: time.Second,
		IdleConnTimeout: stallLimit / 4, MaxIdleConnsPerHost: 32, DisableCompression: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return watchedConn{c}, nil
		},
	}
	if bundle != "" {
		text, err := os.ReadFile(bundle)
		roots := x509.NewCertPool()
		if err == nil && !roots.AppendCertsFromPEM(text) {
			err = errors.New("the file has no certificate in PEM form")
		}
		if err != nil {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
		}
		t.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}, nil
}

// stallLimit is how long a connection may be silent. A whole transfer has no time limit.
const stallLimit = 2 * time.Minute

// watchedConn fails when nothing moves for [stallLimit].
type watchedConn struct{ net.Conn }

func (c watchedConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallLimit)) // it fails only if Read does
	return c.Conn.Read(p)
}

func (c watchedConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(stallLimit))
	return c.Conn.Write(p)
}

// Bucket returns the bucket with a name.
func (c *Client) Bucket(name string) archive.Bucket {
	return &bucket{api: c.api, name: name, partSize: partSize, uploads: c.uploads}
}

// ReadAt fills p from an offset of the object at an [archive.Location]. If that version does not exist, as in a copy of
// the bucket, it reads the current one. The caller must hash the bytes.
func (c *Client) ReadAt(ctx context.Context, location string, p []byte, offset int64) error {
	l, err := archive.ParseLocation(location)
	if err != nil {
		return err
	}
	return archive.ReadAt(ctx, c.Bucket(l.Bucket), l, p, offset)
}
