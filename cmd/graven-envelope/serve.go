//go:build linux || darwin || freebsd

package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/envelope"
	"graven/internal/envelope/web"
)

type serveFlags struct {
	guestFlags
	listen, tokenFile, tlsCert, tlsKey    string
	tenants, appliance                    bool
	publicLogs, publicReads, publicWrites bool
	memory                                size
	timeout                               time.Duration
}

func serveCommand() *cobra.Command {
	o := &serveFlags{memory: envelope.DefaultMemory}
	cmd := &cobra.Command{
		Use:   "serve FOLDER",
		Short: "Serve an envelope over HTTP",
		Long: "Serve the envelope in FOLDER over HTTP until the process receives SIGINT or SIGTERM: values,\n" +
			"transactions, proofs, and the log as C2SP tlog-tiles. With --tenants, serve each envelope in\n" +
			"FOLDER under /t/NAME, with a guest, a store and keys of its own. With --appliance, FOLDER is\n" +
			"the socket of a running seL4 appliance, and this server holds no key and no data.\n\n" +
			"The server's token allows everything. Without --token-file, a token is generated and printed\n" +
			"once at startup. A file named token in an envelope's folder holds a token for that envelope\n" +
			"alone. Listening on a non-loopback address requires TLS and --token-file.",
		Example: "  graven-envelope serve ledger --public-logs &\n" +
			"  curl -H \"Authorization: Bearer $TOKEN\" -T report.pdf http://localhost:7410/values/main/report\n" +
			"  curl http://localhost:7410/log/main/checkpoint",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.serve(cmd, args[0]) },
	}
	f := cmd.Flags()
	f.StringVar(&o.listen, "listen", "127.0.0.1:7410", "address and port to listen on; port 0 picks a free port")
	f.BoolVar(&o.tenants, "tenants", false, "FOLDER holds one envelope for each tenant")
	f.BoolVar(&o.appliance, "appliance", false, "FOLDER is the Unix socket of a seL4 appliance's serial channel")
	f.StringVar(&o.tokenFile, "token-file", "", "file with the server's token (at least 16 bytes); must be readable only by its owner")
	f.BoolVar(&o.publicLogs, "public-logs", false, "let anyone read the log without a token")
	f.BoolVar(&o.publicReads, "public-reads", false, "let anyone read the log, values and proofs without a token")
	f.BoolVar(&o.publicWrites, "public-writes", false, "let anyone read and write without a token")
	f.StringVar(&o.tlsCert, "tls-cert", "", "PEM file with the server's certificate")
	f.StringVar(&o.tlsKey, "tls-key", "", "PEM file with the certificate's private key")
	f.Var(&o.memory, "memory", "limit of each guest's memory, from 128M to 4G")
	f.DurationVar(&o.timeout, "timeout", envelope.DefaultTimeout, "how long a guest may take to answer before it is restarted")
	o.add(f)
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	for _, hosted := range []string{"tenants", "memory", "guest", "cache"} {
		cmd.MarkFlagsMutuallyExclusive("appliance", hosted)
	}
	return cmd
}

func (o *serveFlags) serve(cmd *cobra.Command, top string) (err error) {
	switch {
	case o.memory < envelope.MinMemory || o.memory > envelope.MaxMemory:
		return invalid("--memory is %v, expected 128M to 4G", &o.memory)
	case o.timeout <= 0:
		return invalid("--timeout is %v, expected more than 0", o.timeout)
	}
	token := rand.Text()
	if o.tokenFile != "" {
		if token, err = readToken(o.tokenFile); err != nil {
			return err
		}
	}
	tenants, err := o.findTenants(cmd, top, token)
	if err != nil {
		return err
	}
	listener, url, err := o.open()
	if err != nil {
		return err
	}
	defer listener.Close()
	handler, guests, err := o.start(cmd, tenants)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "url    %s\n", url)
	if o.tokenFile == "" {
		fmt.Fprintf(cmd.OutOrStdout(), "token  %s\n", token)
	}
	err = serveUntil(cmd.Context(), listener, &http.Server{
		Handler: handler, ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
		ErrorLog: log.New(cmd.ErrOrStderr(), "", log.LstdFlags),
	})
	var closing errgroup.Group
	for _, g := range guests {
		closing.Go(g.Close)
	}
	return errors.Join(err, closing.Wait())
}

// serveUntil serves until ctx ends, and then gives the requests under way some time to finish.
func serveUntil(ctx context.Context, listener net.Listener, server *http.Server) error {
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	if server.Shutdown(grace) != nil {
		return server.Close()
	}
	return nil
}

// open listens, and returns the server's URL.
func (o *serveFlags) open() (listener net.Listener, url string, err error) {
	address, err := net.ResolveTCPAddr("tcp", o.listen)
	if err != nil {
		return nil, "", invalid("--listen: %v", err)
	}
	if !address.IP.IsLoopback() && (o.tlsCert == "" || o.tokenFile == "") {
		return nil, "", invalid("--listen %q is reachable from other machines, so it requires --tls-cert, --tls-key and --token-file", o.listen)
	}
	var certificate tls.Certificate
	if o.tlsCert != "" {
		if certificate, err = readKeyPair(o.tlsCert, o.tlsKey); err != nil {
			return nil, "", fmt.Errorf("--tls-cert and --tls-key: %w", err)
		}
	}
	if listener, err = net.ListenTCP("tcp", address); err != nil {
		return nil, "", err
	}
	if o.tlsCert == "" {
		return listener, "http://" + listener.Addr().String(), nil
	}
	config := &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12}
	return tls.NewListener(listener, config), "https://" + listener.Addr().String(), nil
}

type tenant struct {
	folder envelope.Folder
	access web.Access
}

var tenantName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,39}$`)

// findTenants returns the envelopes to serve. A mistake in one tenant's folder does not hold up the others.
func (o *serveFlags) findTenants(cmd *cobra.Command, top, token string) (tenants []tenant, err error) {
	if o.appliance {
		return []tenant{{envelope.Folder(top), o.access(token)}}, nil
	}
	entries, err := os.ReadDir(top)
	if info, _ := os.Stat(top); info != nil && info.Mode().Type() == fs.ModeSocket {
		return nil, invalid("%s is a socket; to serve an appliance, add --appliance", top)
	}
	if err != nil {
		return nil, fmt.Errorf("%w; name the folder of an envelope, which graven-envelope init creates", err)
	}
	var folders []string
	for _, e := range entries {
		folder := filepath.Join(top, e.Name())
		switch exists := envelope.Folder(folder).Exists(); {
		case exists && !o.tenants && !envelope.Folder(top).Exists():
			return nil, invalid("%s is not an envelope, but %s is; serve that folder, or add --tenants", top, folder)
		case exists && o.tenants && !tenantName.MatchString(e.Name()):
			cmd.PrintErrf("graven-envelope: warning: %s is not served; rename it to at most 40 characters from a-z, 0-9, '.', '_' and '-', "+
				"with a letter or digit first\n", folder)
		case exists:
			folders = append(folders, folder)
		case o.tenants && e.IsDir():
			cmd.PrintErrf("graven-envelope: warning: %s is not served: %v\n", folder, envelope.Folder(folder).Missing())
		}
	}
	if !o.tenants {
		folders = []string{top}
	}
	if len(folders) == 0 || !envelope.Folder(folders[0]).Exists() {
		return nil, envelope.Folder(top).Missing()
	}
	if folders = withoutCopies(cmd, folders); len(folders) == 0 {
		return nil, invalid("no tenant in %s can be served", top)
	}
	for _, folder := range folders {
		access := o.access(token)
		if own, err := readToken(filepath.Join(folder, "token")); err == nil && own != token {
			access.Tokens[own] = "tenant"
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			if !o.tenants {
				return nil, err
			}
			cmd.PrintErrf("graven-envelope: warning: %s accepts only the server's token: %v\n", folder, err)
		}
		tenants = append(tenants, tenant{envelope.Folder(folder), access})
	}
	return tenants, nil
}

// withoutCopies leaves out all envelopes that share a signing key. Serving both would sign two histories
// of one log, and nothing tells which is the original.
func withoutCopies(cmd *cobra.Command, folders []string) (distinct []string) {
	keys, byKey := map[string]string{}, map[string][]string{}
	for _, folder := range folders {
		if key, err := envelope.Folder(folder).VKey(); err == nil { // otherwise the start of its guest says why
			keys[folder], byKey[key] = key, append(byKey[key], folder)
		}
	}
	for _, folder := range folders {
		if same := byKey[keys[folder]]; len(same) < 2 {
			distinct = append(distinct, folder)
		} else if folder == same[0] {
			cmd.PrintErrf("graven-envelope: warning: %s are not served, because they have the same signing key; "+
				"keep only the original here, and create other tenants with graven-envelope init\n", strings.Join(same, " and "))
		}
	}
	return distinct
}

func (o *serveFlags) access(token string) web.Access {
	return web.Access{Tokens: map[string]string{token: "admin"}, Public: o.public()}
}

func (o *serveFlags) public() web.Level {
	switch {
	case o.publicWrites:
		return web.Writes
	case o.publicReads:
		return web.Reads
	case o.publicLogs:
		return web.Logs
	}
	return web.Probes
}

// start starts the guests. A single envelope must open, but one tenant that fails does not hold up the others.
func (o *serveFlags) start(cmd *cobra.Command, tenants []tenant) (http.Handler, []*envelope.Guest, error) {
	options := envelope.Options{Memory: uint64(o.memory), Timeout: o.timeout, Log: cmd.ErrOrStderr()}
	if !o.appliance {
		if err := o.load(cmd, &options); err != nil {
			return nil, nil, err
		}
	}
	if !o.tenants {
		g, err := o.startOne(cmd, string(tenants[0].folder), options)
		if err != nil {
			return nil, nil, err
		}
		return web.New(g, envelope.Vault, tenants[0].access), []*envelope.Guest{g}, nil
	}
	var guests []*envelope.Guest
	routes := map[string]http.Handler{}
	for _, t := range tenants {
		g := envelope.StartInBackground(t.folder, options)
		guests, routes[filepath.Base(string(t.folder))] = append(guests, g), web.New(g, envelope.Vault, t.access)
	}
	return web.Tenants(routes), guests, nil
}

func (o *serveFlags) startOne(cmd *cobra.Command, path string, options envelope.Options) (*envelope.Guest, error) {
	if !o.appliance {
		g, err := envelope.Start(cmd.Context(), envelope.Folder(path), options)
		return g, advise(err, path)
	}
	cmd.PrintErrln("Waiting for the appliance to open its vault. It answers only one server at a time.")
	g, err := envelope.Attach(cmd.Context(), path, options)
	if errors.Is(err, base.ErrReadOnly) { // which a refusal of the signer also matches
		err = fmt.Errorf("%w\nAn appliance opens only the newest store.img that belongs to its keys.img; see \"graven manual envelope\"", err)
	}
	return g, err
}
