// Package s3bucket implements [archive.Bucket] with the AWS SDK.
//
// A client is built from explicit settings. It reads no configuration files, asks no metadata service and follows no
// redirects, so it connects only to its endpoint, or to the proxy that the environment names.
package s3bucket

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go/logging"

	"graven"
	"graven/internal/service/archive"
)

// Client reaches the buckets of one endpoint. It is safe for concurrent use.
type Client struct{ api *s3.Client }

// FromEnv builds a client from the usual AWS variables, which docs/archive.md lists. getenv is [os.Getenv] or a stand-in.
// It makes no request. The error is [graven.ErrInvalid].
func FromEnv(getenv func(string) string) (*Client, error) {
	keys := aws.Credentials{AccessKeyID: getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: getenv("AWS_SECRET_ACCESS_KEY"), SessionToken: getenv("AWS_SESSION_TOKEN")}
	if !keys.HasKeys() {
		return nil, fmt.Errorf("%w: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to reach the bucket; profiles and instance roles are not used", graven.ErrInvalid)
	}
	attempts, err := strconv.Atoi(cmp.Or(getenv("AWS_MAX_ATTEMPTS"), "3"))
	if err != nil || attempts < 1 {
		return nil, fmt.Errorf("%w: AWS_MAX_ATTEMPTS is %q, expected a number from 1", graven.ErrInvalid, getenv("AWS_MAX_ATTEMPTS"))
	}
	o := s3.Options{
		Region:      cmp.Or(getenv("AWS_REGION"), getenv("AWS_DEFAULT_REGION"), "us-east-1"),
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) { return keys, nil }),
		Retryer: retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts, o.MaxBackoff, o.RateLimiter = attempts, time.Second, ratelimit.None
		}),
		Logger: logging.Nop{},
		// Uploads bring their own checksum, and the caller hashes what it reads.
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	}
	if endpoint := cmp.Or(getenv("AWS_ENDPOINT_URL_S3"), getenv("AWS_ENDPOINT_URL")); endpoint != "" {
		if u, err := url.Parse(endpoint); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
			return nil, fmt.Errorf("%w: AWS_ENDPOINT_URL must be a URL such as https://s3.example.com, without a user or a query", graven.ErrInvalid)
		}
		o.BaseEndpoint, o.UsePathStyle = &endpoint, true
	}
	if o.HTTPClient, err = httpClient(getenv("AWS_CA_BUNDLE")); err != nil {
		return nil, err
	}
	return &Client{s3.New(o)}, nil
}

func httpClient(bundle string) (*http.Client, error) {
	dialer := &net.Dialer{Timeout: 10 * time.Second}
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: 10 * time.Second, ExpectContinueTimeout: time.Second,
		IdleConnTimeout: stallLimit / 4, MaxIdleConnsPerHost: 16, DisableCompression: true,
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
			return nil, fmt.Errorf("%w: AWS_CA_BUNDLE: %w", graven.ErrInvalid, err)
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
	return &bucket{api: c.api, name: name, partSize: partSize}
}

// ReadAt fills p from an offset of the object at an [archive.Location]. If that version does not exist, as in a copy of
// the bucket, it reads the current one. The caller must hash the bytes.
func (c *Client) ReadAt(ctx context.Context, location string, p []byte, offset int64) error {
	l, err := archive.ParseLocation(location)
	if err != nil || len(p) == 0 {
		return err
	}
	b := c.Bucket(l.Bucket)
	body, _, err := b.Get(ctx, l.Object, offset, int64(len(p)))
	if errors.Is(err, archive.ErrNoObject) && l.Version != "" {
		body, _, err = b.Get(ctx, archive.Object{Key: l.Key}, offset, int64(len(p)))
	}
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err = io.ReadFull(body, p); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: %s ends before offset %d", graven.ErrDamaged, location, offset+int64(len(p)))
	}
	return err
}
