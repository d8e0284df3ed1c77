package serve

import (
	"errors"
	"maps"
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// maxBatchBytes is the largest value of --batch-bytes that the store honours.
const maxBatchBytes = 512 << 20

// idleFlags returns a note for each harmless flag of serve that has no effect with the others.
func (o *serveOptions) idleFlags(f *pflag.FlagSet, conf *cli.Config) []string {
	if o.part != "" {
		return nil // the supervisor has printed them
	}
	tenants := o.tenants != ""
	// A setting may be shared by all servers.
	limitsGrants := f.Changed("max-grant-age") && conf.Origin("max-grant-age") == ""
	return notesWhere(map[string]bool{
		"--s3-domain has no effect without --s3-listen":                                       f.Changed("s3-domain") && o.s3Listen == "",
		"--max-grant-age has no effect without --cluster":                                     limitsGrants && o.cluster == "",
		"--worker-timeout has no effect without --tenants":                                    f.Changed("worker-timeout") && !tenants,
		"--lock-wait has no effect with --tenants, where each worker waits 10s for its store": f.Changed("lock-wait") && tenants,
		"--batch-bytes has no effect above 512 MiB, which is used instead":                    o.store.BatchBytes > maxBatchBytes,
	})
}

// workerOptions are the flags for the workers of tenants.
type workerOptions struct {
	allow     []string
	allowFile string
	timeout   time.Duration
}

func (o *workerOptions) addFlags(f *pflag.FlagSet) {
	f.StringSliceVar(&o.allow, "allow-connect", nil, "with --tenants, [TENANT=]HOST:PORT of a witness, time-stamp authority, anchor log or node that workers may connect to; may be repeated")
	f.StringVar(&o.allowFile, "allow-connect-file", "", "file with one value of --allow-connect on each line; changes apply to new connections at once")
	f.DurationVar(&o.timeout, "worker-timeout", 30*time.Second, "with --tenants, how long a process may hang before it is killed and replaced")
}

// notesWhere returns the notes that apply, in order.
func notesWhere(applies map[string]bool) []string {
	maps.DeleteFunc(applies, func(_ string, yes bool) bool { return !yes })
	return slices.Sorted(maps.Keys(applies))
}

// checkFlags refuses values of serve's flags that make no sense, and flags that promise what the
// server would not do.
func (o *serveOptions) checkFlags(f *pflag.FlagSet) error {
	switch {
	case o.clusterListen != "" && o.cluster == "":
		return cli.Usage("--cluster-listen sets the address for other nodes, so it requires --cluster")
	case f.Changed("store") && o.tenants != "":
		return cli.Usage("--store and --tenants cannot be used together: each tenant's store is a directory in %s", o.tenants)
	case f.Changed("vkey") && o.tenants != "":
		return cli.Usage("--vkey cannot be used with --tenants, whose stores are not compared with a key")
	case f.Changed("apart") && o.tenants == "":
		return cli.Usage("--apart sets the isolation level of tenants, so it requires --tenants")
	case (f.Changed("allow-connect") || f.Changed("allow-connect-file")) && o.tenants == "":
		return cli.Usage("--allow-connect and --allow-connect-file limit the connections of tenants, so they require --tenants")
	case o.workers.timeout < time.Second:
		return cli.Usage("--worker-timeout %v: expected at least 1s", o.workers.timeout)
	case math.IsNaN(o.rate) || math.IsInf(o.rate, 0):
		return cli.Usage("--rate %v: expected a number of requests per second, or 0 for no limit", o.rate)
	}
	for _, name := range []string{"rate", "drain", "sql-timeout", "witness-timeout", "batch-ops", "batch-bytes", "queue", "cache-bytes"} {
		if value := f.Lookup(name).Value.String(); strings.HasPrefix(value, "-") {
			return cli.Usage("--%s %s: expected a value that is not negative", name, value)
		}
	}
	if o.url != "" {
		u, err := url.Parse(o.url)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(o.url, "?#") {
			return cli.Usage("--public-url %q: expected a URL such as https://ledger.example.com or https://example.com/graven", o.url)
		}
	}
	for _, origin := range o.origins {
		if err := checkOrigin(origin); err != nil {
			return err
		}
	}
	if err := o.checkEviction(f); err != nil {
		return err
	}
	return o.archive.check(f)
}

// checkOrigin refuses a value of --allow-origin that no browser would send in its Origin header.
func checkOrigin(origin string) error {
	if origin == "null" { // sent by pages that were opened from a file
		return nil
	}
	u, err := url.Parse(origin)
	if err != nil || u.Scheme == "" || u.Host == "" || strings.Contains(origin, "*") {
		return cli.Usage("--allow-origin %q: expected a scheme and a host without wildcards, such as https://app.example.com", origin)
	}
	defaultPort := map[string]string{"http": ":80", "https": ":443"}[u.Scheme]
	if sent := u.Scheme + "://" + strings.TrimSuffix(strings.ToLower(u.Host), defaultPort); sent != origin {
		return cli.Usage("--allow-origin %q would never match: browsers send this origin as %s", origin, sent)
	}
	return nil
}

// proxyList is the value of --trusted-proxy. It implements [pflag.Value].
type proxyList []netip.Prefix

func (l *proxyList) Type() string { return "strings" }

func (l *proxyList) String() string {
	var texts []string
	for _, network := range *l {
		texts = append(texts, network.String())
	}
	return strings.Join(texts, ",")
}

func (l *proxyList) Set(list string) error {
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimSpace(text)
		network, err := netip.ParsePrefix(text)
		if address, other := netip.ParseAddr(text); other == nil {
			address = address.Unmap()
			network, err = address.Prefix(address.BitLen())
		}
		if err != nil || network.Addr().Is4In6() { // clients are compared as plain IPv4
			return errors.New("an IP address or a network, such as 127.0.0.1 or 10.0.0.0/8")
		}
		*l = append(*l, network)
	}
	return nil
}
