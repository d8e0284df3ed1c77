package serve

import (
	"net"
	"net/http"
	"regexp"

	"golang.org/x/net/netutil"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/wire/accesskey"
)

var domainName = regexp.MustCompile(`^(?i)([a-z0-9-]+\.)*[a-z][a-z0-9-]*$`)

// checkS3 refuses an S3 address that would send objects to other machines in clear text, and a cluster
// whose nodes could not agree on secrets.
func (o *serveOptions) checkS3() error {
	if o.s3Listen == "" {
		return nil
	}
	for _, domain := range o.s3Domains {
		if !domainName.MatchString(domain) {
			return cli.Usage("--s3-domain %q: expected a host name without a scheme or a port, such as s3.example.com", domain)
		}
	}
	switch here, err := target.OnThisMachine(o.s3Listen); {
	case err != nil:
		return cli.Usage("--s3-listen %q: expected an address and a port, such as 127.0.0.1:9000", o.s3Listen)
	case !here && o.tls.Cert == "":
		return cli.Usage("--s3-listen %q is reachable from other machines, so it requires --tls-cert and --tls-key", o.s3Listen)
	case o.cluster != "" && o.tokenFile == "":
		return cli.Usage("--s3-listen with --cluster requires --token-file, with the same token on every node, because S3 secrets are derived from it")
	}
	return nil
}

// accessKeys returns the keys from which the server of a store derives S3 secrets. A tenant's worker
// cannot create the store key, and the other nodes of a cluster would not have it.
func (o *serveOptions) accessKeys(store, token string) *accesskey.Keys {
	keys := &accesskey.Keys{Store: store, Create: o.tenants == "", Shared: o.cluster != ""}
	if o.tokenFile != "" {
		keys.Token = token
	}
	return keys
}

// s3Endpoint limits S3 connections so that, together with the others, they leave files for the store.
func s3Endpoint(l net.Listener, h http.Handler) endpoint {
	return endpoint{netutil.LimitListener(l, maxConnections()/2+1), h}
}
