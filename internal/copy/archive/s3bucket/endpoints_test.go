package s3bucket

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
)

// confine gives a client, and those that get its credentials, a dialer that allows only the account's listener.
func (a *account) confine(c *Client) {
	only := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		if "http://"+address != a.url {
			return nil, fmt.Errorf("the test does not allow %s", address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}}
	o := c.api.Options()
	if source, ok := o.Credentials.(*renewing); ok {
		source.client = only
	}
	o.HTTPClient = only
	c.api = s3.New(o)
}

// withoutEndpoints returns a confined client that has only the endpoints in variables.
func withoutEndpoints(t *testing.T, variables string) (*account, *Client) {
	a := newAccount(t, "AWS_MAX_ATTEMPTS=1 "+variables)
	for _, name := range []string{"AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS"} {
		if !strings.Contains(variables, name+"=") {
			a.unset(name)
		}
	}
	return a, a.client(FromEnvForKeys)
}

func TestSTSUsesTheConfiguredEndpoint(t *testing.T) {
	const (
		all = "AWS_ENDPOINT_URL=@/all "
		web = "AWS_WEB_IDENTITY_TOKEN_FILE=~/token AWS_ROLE_ARN=arn:aws:iam::123456789012:role/archive "
	)
	for _, c := range [][2]string{
		{all + web, "/all"},
		{all + web + "AWS_USE_FIPS_ENDPOINT=true", "/all"},
		{all + web + "AWS_ENDPOINT_URL_STS=", "/all"},
		{all + web + "AWS_ENDPOINT_URL_STS=@/sts", "/sts"},
		{all + "AWS_PROFILE=role", "/all"},
		{all + "AWS_PROFILE=private", "/all"},
		{all + "GRAVEN_KEY_BACKUP_PROFILE=private", "/private"},
		{"AWS_PROFILE=private", "/private"},
		{"AWS_PROFILE=split", "/split"},
	} {
		a, client := withoutEndpoints(t, c[0])
		a.expect(client, "role1")
		if got := strings.TrimSuffix(fmt.Sprint(a.asked.Load()), "/"); got != c[1] {
			t.Errorf("%s: STS was asked at %s, expected %s", c[0], got, c[1])
		}
	}
}

// TestFIPSEndpoints reads the address in a presigned URL, so it makes no request.
func TestFIPSEndpoints(t *testing.T) {
	for _, c := range [][2]string{
		{keyVariables, "https://abc.s3.us-east-1."},
		{keyVariables + "AWS_USE_FIPS_ENDPOINT=True", "https://abc.s3-fips.us-east-1."},
		{keyVariables + "AWS_USE_FIPS_ENDPOINT=true AWS_ENDPOINT_URL=@", "@/abc"},
		{"AWS_PROFILE=fips", "https://abc.s3-fips.us-east-1."},
		{"AWS_PROFILE=fips AWS_USE_FIPS_ENDPOINT=false", "https://abc.s3.us-east-1."},
	} {
		a, client := withoutEndpoints(t, c[0])
		r, err := s3.NewPresignClient(client.api).PresignGetObject(t.Context(), &s3.GetObjectInput{Bucket: optional("abc"), Key: optional("key")})
		if err != nil || !strings.HasPrefix(r.URL, a.expand(c[1])) {
			t.Errorf("%s: %v, %v", c[0], r, err)
		}
	}
}
