package serve

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server"
	"graven/internal/server/tenants"
)

// settingsOf returns the settings that each tenant has its own value of.
func settingsOf(c *cli.Config, o *serveOptions) map[tenants.Setting]*string {
	return map[tenants.Setting]*string{
		tenants.Passphrase: &c.PassphraseFile, tenants.MasterKey: &c.MasterKeyFile, tenants.Signer: &c.SignerSocket,
		tenants.TSACredentials: &c.TSACredentials, tenants.AnchorToken: &c.AnchorTokenFile, tenants.Ticket: &o.cluster,
		tenants.Edges: &o.edges,
	}
}

// tenantSettings checks the directories of those settings, and returns the ones that are used.
func tenantSettings(a *cli.App, o *serveOptions) (map[tenants.Setting]string, error) {
	used, conf := map[tenants.Setting]string{}, a.Conf
	for setting, dir := range settingsOf(&conf, o) {
		if *dir == "" {
			continue
		}
		info, err := os.Stat(*dir)
		if err != nil {
			return nil, cli.Usage("--%s: with --tenants, expected a directory with an entry named after each tenant that uses it: %w", setting, err)
		}
		if !info.IsDir() {
			return nil, cli.Usage("--%s %s: with --tenants, expected a directory with an entry named after each tenant that uses it, because tenants share no secrets", setting, *dir)
		}
		if within(*dir, o.tenants) {
			return nil, cli.Usage("--%s %s is inside --tenants %s, where a worker could read it; move it elsewhere", setting, *dir, o.tenants)
		}
		used[setting] = *dir
	}
	if _, err := os.Stat(filepath.Join(o.cluster, ticketFile)); o.cluster != "" && err == nil {
		return nil, cli.Usage("--cluster %s is a ticket: with --tenants, expected a directory with a ticket named after each replicated tenant", o.cluster)
	}
	if _, port, err := net.SplitHostPort(o.clusterListen); o.clusterListen != "" && (err != nil || port != "0") {
		return nil, cli.Usage("--cluster-listen %q: with --tenants, expected HOST:0, such as 0.0.0.0:0, because each tenant listens on the port in its ticket", o.clusterListen)
	}
	if os.Getenv("GRAVEN_ANCHOR_TOKEN") != "" {
		a.Talk("note: GRAVEN_ANCHOR_TOKEN has no effect with --tenants; use --anchor-token-file DIR")
	}
	return used, nil
}

// within reports whether an existing path is a directory or is below it.
func within(name, dir string) bool {
	top, err := os.Stat(dir)
	if err == nil {
		name, err = filepath.Abs(name)
	}
	if err == nil {
		name, err = filepath.EvalSymlinks(name)
	}
	for ; err == nil && name != filepath.Dir(name); name = filepath.Dir(name) {
		if info, err := os.Stat(name); err == nil && os.SameFile(info, top) {
			return true
		}
	}
	return false
}

// peersOf reads the addresses in a tenant's ticket.
func (o *serveOptions) peersOf(dir string) (p tenants.Peers, err error) {
	t, err := readTicket(dir)
	if err != nil {
		return p, err
	}
	if t.Self == nil {
		return p, fmt.Errorf("%s is not a node's ticket; the authority directory is only for graven cluster add", dir)
	}
	for _, m := range slices.Concat(t.Founders, t.Known) {
		p.Addresses = append(p.Addresses, m.Address)
	}
	if p.Listen = t.Self.Address; o.clusterListen != "" {
		host, _, _ := net.SplitHostPort(o.clusterListen) // checked at the start
		_, port, err := net.SplitHostPort(t.Self.Address)
		p.Listen = net.JoinHostPort(host, port)
		return p, err
	}
	return p, nil
}

// destinations returns a function that lists where workers may connect. It reads the file for each
// call. No line of a file counts while it is missing or has a mistake, since the operator may have
// meant to remove one.
func (o *workerOptions) destinations(a *cli.App) (func() []tenants.Destination, error) {
	var fixed []tenants.Destination
	for _, text := range o.allow {
		d, err := tenants.ParseDestination(text)
		if err != nil {
			return nil, cli.Usage("--allow-connect %q: %w", text, err)
		}
		fixed = append(fixed, d)
	}
	read := func() (list []tenants.Destination, err error) {
		if o.allowFile == "" {
			return nil, nil
		}
		text, err := cli.ReadListFile(o.allowFile)
		if err == nil {
			list, err = tenants.ParseDestinations(string(text))
		}
		if err != nil {
			return nil, cli.Usage("--allow-connect-file %s: %w", o.allowFile, err)
		}
		return list, nil
	}
	if _, err := read(); err != nil {
		return nil, err
	}
	var (
		mu     sync.Mutex
		broken bool // guarded by mu: the file's mistake was reported
	)
	return func() []tenants.Destination {
		mu.Lock()
		defer mu.Unlock()
		list, err := read()
		if err != nil && !broken {
			a.Talk("%v; none of its destinations is allowed until the file is fixed", err)
		}
		broken = err != nil
		return slices.Concat(fixed, list)
	}, nil
}

// tenantEdges returns [server.Options.Edges] for a worker. A mistake in the file does not stop the tenant.
func (o *serveOptions) tenantEdges(a *cli.App) func() []server.Edge {
	if o.edges == "" {
		return nil
	}
	o.edgeList = &edgeList{name: o.edges, talk: a.Talk, confined: true}
	o.edgeList.now() // a mistake is reported at startup
	return o.edgeList.now
}
